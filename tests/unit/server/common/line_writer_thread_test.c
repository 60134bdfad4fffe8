#include "server/common/diagnostics.h"
#include "server/common/line_writer.h"

#include "tests/support/check_main.h"

#include <fcntl.h>
#include <inttypes.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* A sink that accepts a line only when the test allows it. */
struct reader {
    sem_t offered; /* Posted when the writer offers a line. */
    sem_t may_take;
    sem_t released;
    bool fails;
    char text[4096]; /* Owned by the writer's thread until the queue is drained. */
    size_t size;
};

static bool on_line(void *context, const char *line, size_t size) {
    struct reader *reader = context;
    sem_post(&reader->offered);
    sem_wait(&reader->may_take);
    if (reader->fails) {
        return false;
    }
    if (reader->size + size < sizeof reader->text) {
        memcpy(reader->text + reader->size, line, size);
        reader->size += size;
    }
    return true;
}

static bool on_lost(void *context, uint64_t count) {
    struct reader *reader = context;
    if (!reader->fails) {
        reader->size +=
            (size_t)snprintf(reader->text + reader->size, sizeof reader->text - reader->size, "(%" PRIu64 " lost)", count);
    }
    return !reader->fails;
}

static void release(void *context) {
    struct reader *reader = context;
    sem_post(&reader->released);
}

static struct line_writer *open_writer(struct reader *reader) {
    *reader = (struct reader){.size = 0};
    sem_init(&reader->offered, 0, 0);
    sem_init(&reader->may_take, 0, 0);
    sem_init(&reader->released, 0, 0);
    const struct line_writer_sink sink = {reader, on_line, on_lost, release};
    struct line_writer *writer = line_writer_open(&sink);
    ck_assert_ptr_nonnull(writer);
    return writer;
}

static void allow_lines(struct reader *reader, size_t lines) {
    for (size_t i = 0; i < lines; i++) {
        sem_post(&reader->may_take);
    }
}

START_TEST(lines_are_written_in_order_and_flushed_on_close) {
    struct reader reader;
    struct line_writer *writer = open_writer(&reader);
    ck_assert(line_writer_put(writer, "a\n", 2));
    allow_lines(&reader, 1);
    ck_assert(line_writer_drain(writer, 10000));
    ck_assert_str_eq(reader.text, "a\n");
    allow_lines(&reader, 2);
    ck_assert(line_writer_put(writer, "b\n", 2));
    ck_assert(line_writer_put(writer, "c\n", 2));
    line_writer_close(writer);
    ck_assert_str_eq(reader.text, "a\nb\nc\n");
    ck_assert_int_eq(sem_trywait(&reader.released), 0);
}
END_TEST

START_TEST(full_queue_drops_lines_and_reports_them_at_the_gap) {
    struct reader reader;
    struct line_writer *writer = open_writer(&reader);
    static const char large[LINE_WRITER_BYTES_MAX / 2];
    ck_assert(line_writer_put(writer, "a\n", 2));
    ck_assert_int_eq(sem_wait(&reader.offered), 0); /* The thread is now blocked on that line. */
    ck_assert(line_writer_put(writer, large, sizeof large));
    ck_assert(!line_writer_put(writer, large, sizeof large));
    ck_assert(!line_writer_put(writer, "b\n", 2)); /* It would fit, but the gap must be contiguous. */
    ck_assert(!line_writer_drain(writer, 1));
    allow_lines(&reader, 2);
    ck_assert(line_writer_drain(writer, 10000));
    allow_lines(&reader, 1);
    ck_assert(line_writer_put(writer, "c\n", 2));
    line_writer_close(writer);
    ck_assert_str_eq(reader.text, "a\n(2 lost)c\n");
}
END_TEST

START_TEST(failed_writes_are_reported_before_the_next_line) {
    struct reader reader;
    struct line_writer *writer = open_writer(&reader);
    reader.fails = true;
    allow_lines(&reader, 2);
    line_writer_put(writer, "a\n", 2);
    line_writer_put(writer, "b\n", 2);
    ck_assert(line_writer_drain(writer, 10000));
    reader.fails = false;
    allow_lines(&reader, 1);
    line_writer_put(writer, "c\n", 2);
    line_writer_close(writer);
    ck_assert_str_eq(reader.text, "(2 lost)c\n");
}
END_TEST

START_TEST(close_abandons_a_stalled_sink) {
    static struct reader reader; /* Outlives the owner. */
    struct line_writer *writer = open_writer(&reader);
    line_writer_put(writer, "a\n", 2);
    line_writer_close(writer);
    ck_assert_int_ne(sem_trywait(&reader.released), 0);
    allow_lines(&reader, 1);
    sem_wait(&reader.released);
}
END_TEST

START_TEST(diagnostics_do_not_block_on_a_stalled_reader) {
    int ends[2];
    char bytes[8192];
    ck_assert_int_eq(pipe(ends), 0);
    fcntl(ends[1], F_SETPIPE_SZ, 4096);
    struct diagnostics diagnostics = {.descriptor = ends[1], .level = DIAGNOSTICS_INFO, .node_id = 1};
    diagnostics_open(&diagnostics);
    ck_assert_ptr_nonnull(diagnostics.writer);
    for (int i = 0; i < 10000; i++) {
        diagnostics_write(&diagnostics, DIAGNOSTICS_INFO, "raft", "line %d", i);
    }
    ck_assert_int_eq(fcntl(ends[0], F_SETFL, O_NONBLOCK), 0);
    bool reported = false;
    ssize_t size = 0;
    while (!reported) {
        size = read(ends[0], bytes, sizeof bytes - 1);
        bytes[size > 0 ? size : 0] = '\0';
        reported = strstr(bytes, "warning diagnostics ") != NULL && strstr(bytes, " lines are missing here") != NULL;
    }
    diagnostics_close(&diagnostics);
    close(ends[0]);
    close(ends[1]);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, lines_are_written_in_order_and_flushed_on_close);
    tcase_add_test(tcase, full_queue_drops_lines_and_reports_them_at_the_gap);
    tcase_add_test(tcase, failed_writes_are_reported_before_the_next_line);
    tcase_add_test(tcase, close_abandons_a_stalled_sink);
    tcase_add_test(tcase, diagnostics_do_not_block_on_a_stalled_reader);
}

CHECK_MAIN(add_tests)
