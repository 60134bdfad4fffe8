/* Writes lines on a background thread, because their destination may stall: an unread pipe, a stopped terminal, a hung
 * disk. No other thread waits for it. While the queue is full, further lines are dropped and counted.
 *
 * Any thread may call line_writer_put. Only the owner's thread may call the other functions on a writer. */
#ifndef RAFTD_LINE_WRITER_H
#define RAFTD_LINE_WRITER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    LINE_WRITER_BYTES_MAX = 256 * 1024, /* Capacity of the queue. */
    LINE_WRITER_CLOSE_TIMEOUT_MS = 1000 /* How long line_writer_close waits for queued lines. */
};

struct line_writer;

/* The destination of the lines. The writer owns `context` until it calls `release`. */
struct line_writer_sink {
    void *context;
    /* Writes one line, including its newline. Returns false if the line is lost. Called on the writer's thread. */
    bool (*write)(void *context, const char *line, size_t size);
    /* Reports that `count` lines were lost at this point. Returns false if that fails too; the writer then retries later.
     * Called on the writer's thread, before the next line or after the last one. */
    bool (*report_lost)(void *context, uint64_t count);
    void (*release)(void *context); /* Called once, on either thread. */
};

/* Starts a writer. If no thread can be created, releases the sink's context and returns NULL. */
struct line_writer *line_writer_open(const struct line_writer_sink *sink);
/* Waits up to LINE_WRITER_CLOSE_TIMEOUT_MS for queued lines; the rest may be lost. NULL is a no-op. */
void line_writer_close(struct line_writer *writer);
/* Queues a copy of the line. `write` is also called for an empty one (size 0). Returns false if it was dropped. */
bool line_writer_put(struct line_writer *writer, const char *line, size_t size);
/* Waits until all queued lines are written. Returns false if that takes longer than `wait_ms`. */
bool line_writer_drain(struct line_writer *writer, uint32_t wait_ms);

/* Writes a line with a single write(2), however long that blocks. Returns false if it fails. For use in sinks. */
bool line_writer_write_blocking(int descriptor, const char *line, size_t size);

#endif
