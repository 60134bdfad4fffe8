/* Parses the output of a program. A frame is a length in decimal digits, a line feed, that many bytes of JSON, and another
 * line feed. */
#ifndef RAFTD_MACHINE_FRAME_H
#define RAFTD_MACHINE_FRAME_H

#include "server/json/json.h"
#include "server/machine/program_message.h"

enum {
    PROGRAM_FRAME_BYTES_MAX = 1024 * 1024 * 1024,
    PROGRAM_HEAD_SIZE_MAX = 12 /* Bytes of a frame's first line, its line feed included. */
};

enum frame_status {
    FRAME_COMPLETE,
    FRAME_PARTIAL,
    FRAME_STRAY, /* The output begins with other text, such as that of a print statement. */
    FRAME_INVALID
};

struct frame {
    struct json_span object; /* Borrowed from the output. */
    size_t size;             /* Bytes of the whole frame. */
};

/* Parses the first frame of `output`. Sets `out_frame` for FRAME_COMPLETE, and `out_message` for FRAME_INVALID. */
enum frame_status frame_parse(struct json_span output, struct frame *out_frame, struct program_message *out_message);

/* Formats the error for output that is no response. It quotes the first line that is not empty. */
void frame_describe_stray(struct json_span output, struct program_message *out_message);

#endif
