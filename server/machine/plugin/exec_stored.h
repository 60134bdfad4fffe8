/* The two forms in which a program's snapshot is stored.
 *
 * Plain:    the JSON value of the response to `snapshot`.
 * Chunked:  the byte '#', with which no JSON begins; a head (snapshot_stream.h) with the name "exechunk" and the version 1;
 *           each chunk as a size of 4 bytes and that much JSON; and the size 0. */
#ifndef RAFTD_MACHINE_EXEC_STORED_H
#define RAFTD_MACHINE_EXEC_STORED_H

#include "server/machine/snapshot_stream.h"

/* Returns a writer for the chunked form. The caller frees it with snapshot_writer_finish. */
struct snapshot_writer *exec_stored_begin(struct machine_output output);
void exec_stored_write_chunk(struct snapshot_writer *writer, struct json_span chunk);
void exec_stored_write_end(struct snapshot_writer *writer);

enum exec_stored_part { EXEC_STORED_PLAIN, EXEC_STORED_CHUNK, EXEC_STORED_END };

/* Receives valid JSON, borrowed for the call, or an empty span with EXEC_STORED_END. Returns false to stop the reading. */
typedef bool (*exec_stored_visitor)(void *context, enum exec_stored_part part, struct json_span value);

/* Passes either one plain value, or each chunk and then the end. Returns false if the visitor does, or, with a reason in
 * `why`, if the snapshot is invalid. */
bool exec_stored_read(struct machine_input input, exec_stored_visitor visit, void *context, struct machine_output why);

#endif
