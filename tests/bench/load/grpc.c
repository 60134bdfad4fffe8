/* A minimal HTTP/2 and gRPC client for the load generator: one call at a time on each connection. */
#include "tests/bench/load/load.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DATA = 0, HEADERS = 1, RST_STREAM = 3, SETTINGS = 4, PING = 6, GOAWAY = 7, WINDOW_UPDATE = 8 };
enum { END_STREAM = 1, ACK = 1, END_HEADERS = 4, PADDED = 8, PRIORITY = 32 };
enum {
    SETTING_BYTES = 6,
    INITIAL_WINDOW_SIZE = 4, /* ID of the setting. */
    WINDOW_MAX = 0x7fffffff,
    WINDOW_BYTES = 65535, /* HTTP/2's default window. */
};

/* -- Sending frames -- */

/* Appends `size` bytes to the output, and returns where to write them. */
static char *extend_output(struct grpc *grpc, size_t size) {
    struct request *out = &grpc->out;
    if (out->length + size > grpc->room) {
        grpc->room = 2 * (out->length + size);
        out->bytes = realloc(out->bytes, grpc->room);
        if (!out->bytes)
            abort();
    }
    out->length += size;
    return out->bytes + out->length - size;
}

static void put_frame(struct grpc *grpc, int type, int flags, uint32_t stream, const char *bytes, size_t size) {
    char *out = put_number(extend_output(grpc, FRAME_HEAD + size), (int32_t)(size << 8 | (size_t)type));
    *out++ = (char)flags;
    memcpy(put_number(out, (int32_t)stream), bytes, size);
}

static void widen_window(struct grpc *grpc, size_t bytes) {
    char number[4];
    put_number(number, (int32_t)bytes);
    put_frame(grpc, WINDOW_UPDATE, 0, 0, number, sizeof number);
}

void grpc_open(struct grpc *grpc) {
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    static const char settings[] = {0, INITIAL_WINDOW_SIZE, '\x7f', '\xff', '\xff', '\xff'};
    if (grpc->fields)
        nghttp2_hd_inflate_del(grpc->fields);
    *grpc = (struct grpc){
        .out.bytes = grpc->out.bytes, .room = grpc->room, .window = WINDOW_BYTES, .first_window = WINDOW_BYTES};
    if (nghttp2_hd_inflate_new(&grpc->fields) != 0)
        abort();
    memcpy(extend_output(grpc, sizeof preface - 1), preface, sizeof preface - 1);
    put_frame(grpc, SETTINGS, 0, 0, settings, sizeof settings);
    widen_window(grpc, WINDOW_MAX - WINDOW_BYTES);
}

static char *put_text(char *out, char name, const char *text) {
    *out++ = name;
    *out++ = (char)strlen(text);
    return stpcpy(out, text);
}

void grpc_begin(struct grpc *grpc, size_t size, const struct options *options, const char *host) {
    /* POST and http are in HPACK's static table. The first call adds the other fields to the dynamic table. */
    char fields[256] = "\x83\x86\xc2\xc1\xc0\xbf\xbe", *end = fields + 7;
    if (grpc->stream == 0) {
        static const char *const paths[] = {"/etcdserverpb.KV/Put", "/etcdserverpb.KV/Txn", "/etcdserverpb.KV/Range"};
        end = put_text(fields + 2, 0x44, paths[options->reads ? 2 : options->batch > 1 || options->compare]);
        end = put_text(put_text(end, 0x41, host), 0x5f, "application/grpc");
        end = stpcpy(put_text(end, 0x7a, "load"), "\x40\x02te\x08trailers");
    }
    grpc->stream += grpc->stream ? 2 : 1;
    grpc->stream_window = grpc->first_window;
    grpc->left = size;
    grpc->response_size = 0;
    grpc->answered = grpc->good = false;
    put_frame(grpc, HEADERS, END_HEADERS, grpc->stream, fields, (size_t)(end - fields));
}

const struct request *grpc_frames(struct grpc *grpc, const struct request *request, size_t *sent) {
    if (*sent == grpc->out.length)
        *sent = grpc->out.length = 0;
    for (;;) {
        int64_t room = grpc->window < grpc->stream_window ? grpc->window : grpc->stream_window;
        size_t size = grpc->left < FRAME_MAX ? grpc->left : FRAME_MAX;
        if (size == 0 || room <= 0)
            return &grpc->out;
        size = (int64_t)size < room ? size : (size_t)room;
        const char *bytes = request->bytes + request->length - grpc->left;
        grpc->left -= size;
        grpc->window -= (int64_t)size;
        grpc->stream_window -= (int64_t)size;
        put_frame(grpc, DATA, grpc->left ? 0 : END_STREAM, grpc->stream, bytes, size);
    }
}

/* -- Receiving frames -- */

/* Decodes all fields, since later ones refer to them, but keeps only grpc-status. Returns false on an error. */
static bool read_fields(struct grpc *grpc, const char *bytes, size_t size) {
    int flags = 0;
    while (!(flags & NGHTTP2_HD_INFLATE_FINAL)) {
        nghttp2_nv field;
        ssize_t read = nghttp2_hd_inflate_hd2(grpc->fields, &field, &flags, (const uint8_t *)bytes, size, 1);
        if (read < 0)
            return false;
        bytes += read;
        size -= (size_t)read;
        if (flags & NGHTTP2_HD_INFLATE_EMIT && field.namelen == 11 && memcmp(field.name, "grpc-status", 11) == 0)
            grpc->good = field.valuelen == 1 && *field.value == '0';
    }
    return nghttp2_hd_inflate_end_headers(grpc->fields) == 0;
}

static void read_settings(struct grpc *grpc, const char *bytes, size_t size) {
    for (; size >= SETTING_BYTES; bytes += SETTING_BYTES, size -= SETTING_BYTES) {
        if (bytes[0] == 0 && bytes[1] == INITIAL_WINDOW_SIZE) {
            int64_t window = number_at(bytes + 2);
            grpc->stream_window += window - grpc->first_window;
            grpc->first_window = window;
        }
    }
    put_frame(grpc, SETTINGS, ACK, 0, "", 0);
}

static void handle_data(struct grpc *grpc, const char *bytes, size_t size) {
    size_t room = sizeof grpc->response - grpc->response_size, kept = size < room ? size : room;
    memcpy(grpc->response + grpc->response_size, bytes, kept);
    grpc->response_size += kept;
    grpc->answered = grpc->answered || size > 0;
    grpc->taken += size;
    if (grpc->taken > WINDOW_MAX / 2) {
        widen_window(grpc, grpc->taken);
        grpc->taken = 0;
    }
}

static void handle_frame(struct grpc *grpc, struct answer *answer) {
    const char *frame = grpc->frame, *bytes = frame + FRAME_HEAD;
    size_t size = grpc->frame_size - FRAME_HEAD;
    int type = (unsigned char)frame[3], flags = (unsigned char)frame[4];
    uint32_t stream = (uint32_t)number_at(frame + 5);
    if (type == DATA)
        handle_data(grpc, bytes, size);
    else if (type == HEADERS && (flags & (END_HEADERS | PADDED | PRIORITY)) != END_HEADERS)
        answer->state = ANSWER_BROKEN; /* No measured server sends such frames. */
    else if (type == HEADERS && !read_fields(grpc, bytes, size))
        answer->state = ANSWER_BROKEN;
    else if (type == SETTINGS && !(flags & ACK))
        read_settings(grpc, bytes, size);
    else if (type == PING && !(flags & ACK))
        put_frame(grpc, PING, ACK, 0, bytes, size);
    else if (type == GOAWAY)
        answer->closes = true;
    else if (type == WINDOW_UPDATE && stream == 0)
        grpc->window += number_at(bytes);
    else if (type == WINDOW_UPDATE && stream == grpc->stream)
        grpc->stream_window += number_at(bytes);
    if (stream == grpc->stream && answer->state == ANSWER_HEAD &&
        (type == RST_STREAM || (type <= HEADERS && flags & END_STREAM))) {
        answer->status = type == HEADERS && grpc->answered && grpc->good ? 200 : 500;
        answer->state = ANSWER_DONE;
        grpc->left = 0;
    }
}

static size_t frame_bytes(const struct grpc *grpc) {
    return FRAME_HEAD + (grpc->frame_size < FRAME_HEAD ? 0 : (uint32_t)number_at(grpc->frame) >> 8);
}

void grpc_feed(struct grpc *grpc, struct answer *answer, const char *bytes, size_t count) {
    while (count > 0 && answer->state != ANSWER_BROKEN) {
        size_t missing = frame_bytes(grpc) - grpc->frame_size, size = count < missing ? count : missing;
        memcpy(grpc->frame + grpc->frame_size, bytes, size);
        grpc->frame_size += size;
        bytes += size;
        count -= size;
        if (frame_bytes(grpc) > sizeof grpc->frame) {
            answer->state = ANSWER_BROKEN;
        } else if (grpc->frame_size == frame_bytes(grpc)) {
            handle_frame(grpc, answer);
            grpc->frame_size = 0;
        }
    }
}
