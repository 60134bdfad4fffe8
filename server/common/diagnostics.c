#include "server/common/diagnostics.h"

#include "server/base/memory.h"
#include "server/base/now.h"
#include "server/base/text.h"
#include "server/base/utc_text.h"
#include "server/common/line_writer.h"
#include "server/json/json.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { DIAGNOSTICS_LINE_MAX = 1000 /* Bytes of a line with its newline. */ };

static const char *const level_names[] = {
    [DIAGNOSTICS_DEBUG] = "debug",
    [DIAGNOSTICS_INFO] = "info",
    [DIAGNOSTICS_WARNING] = "warning",
    [DIAGNOSTICS_ERROR] = "error",
};

bool diagnostics_level_parse(const char *name, enum diagnostics_level *out_level) {
    for (size_t i = 0; i < sizeof level_names / sizeof level_names[0]; i++) {
        if (strcmp(name, level_names[i]) == 0) {
            *out_level = (enum diagnostics_level)i;
            return true;
        }
    }
    return false;
}

/* -- Output -- */

static void hand_on(const struct diagnostics *diagnostics, const char *line, size_t size) {
    if (diagnostics->writer != NULL) {
        line_writer_put(diagnostics->writer, line, size);
    } else {
        (void)line_writer_write_blocking(diagnostics->descriptor, line, size);
    }
}

/* -- Text -- */

/* Appends `message` with control bytes as \xNN, so that external input cannot forge a second line. Returns the line's new
 * size. */
static size_t append_escaped(char *line, size_t size, const char *message) {
    for (const char *at = message; *at != '\0'; at++) {
        unsigned char byte = (unsigned char)*at;
        char piece[5] = {(char)byte, '\0'};
        if (byte < 0x20 || byte == 0x7F) {
            snprintf(piece, sizeof piece, "\\x%02x", byte);
        }
        size_t piece_size = strlen(piece);
        if (size + piece_size > DIAGNOSTICS_LINE_MAX - 1) {
            return text_without_partial_character(line, size);
        }
        memcpy(line + size, piece, piece_size);
        size += piece_size;
    }
    return size;
}

/* Formats a line as text, and returns its size. */
static size_t text_line(char line[DIAGNOSTICS_LINE_MAX], const char *time, const char *level, const char *part,
                        const char *message) {
    int head = snprintf(line, DIAGNOSTICS_LINE_MAX, "%s %s %s ", time, level, part);
    size_t size = head < DIAGNOSTICS_LINE_MAX - 1 ? (size_t)head : DIAGNOSTICS_LINE_MAX - 1;
    size = append_escaped(line, size, message);
    line[size] = '\n';
    return size + 1;
}

/* -- JSON -- */

static char *json_line_of(const struct diagnostics *diagnostics, const char *time, const char *level, const char *part,
                          const char *message, size_t message_size, size_t *out_size) {
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_text(&writer, "time", time);
    json_write_member_text(&writer, "level", level);
    json_write_member_uint64(&writer, "node", diagnostics->node_id);
    json_write_member_text(&writer, "part", part);
    json_write_member_string(&writer, "message", message, message_size);
    json_write_object_end(&writer);
    json_write_bytes(&writer, "\n", 1);
    return json_writer_take(&writer, out_size);
}

static char *json_line(const struct diagnostics *diagnostics, const char *time, const char *level, const char *part,
                       const char *message, size_t *out_size) {
    size_t message_size = strlen(message);
    size_t size;
    char *line = json_line_of(diagnostics, time, level, part, message, message_size, &size);
    while (size > DIAGNOSTICS_LINE_MAX && message_size > 0) {
        /* Only the message is cut, so that the line stays JSON. A byte takes at most six in a JSON string. */
        size_t excess = (size - DIAGNOSTICS_LINE_MAX + 5) / 6;
        message_size = text_without_partial_character(message, excess < message_size ? message_size - excess : 0);
        free(line);
        line = json_line_of(diagnostics, time, level, part, message, message_size, &size);
    }
    *out_size = size;
    return line;
}

/* -- Writing -- */

/* Returns the formatted line, which the caller frees. */
static char *make_line(const struct diagnostics *diagnostics, enum diagnostics_level level, const char *part,
                       const char *message, size_t *out_size) {
    char time[UTC_TEXT_SIZE];
    utc_text(now_us(CLOCK_REALTIME) / 1000, time);
    if (diagnostics->json) {
        return json_line(diagnostics, time, level_names[level], part, message, out_size);
    }
    char *line = memory_alloc(DIAGNOSTICS_LINE_MAX);
    *out_size = text_line(line, time, level_names[level], part, message);
    return line;
}

void diagnostics_write(const struct diagnostics *diagnostics, enum diagnostics_level level, const char *part,
                       const char *format, ...) {
    if (diagnostics == NULL || level < diagnostics->level) {
        return;
    }
    char message[DIAGNOSTICS_LINE_MAX];
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    if (size >= (int)sizeof message) {
        message[text_without_partial_character(message, sizeof message - 1)] = '\0';
    }
    size_t line_size;
    char *line = make_line(diagnostics, level, part, message, &line_size);
    hand_on(diagnostics, line, line_size);
    free(line);
}

/* -- Writing on a separate thread, which has its own copy of the settings -- */

static bool write_line(void *context, const char *line, size_t size) {
    const struct diagnostics *own = context;
    return line_writer_write_blocking(own->descriptor, line, size);
}

static bool report_lost_lines(void *context, uint64_t count) {
    const struct diagnostics *own = context;
    char message[128];
    snprintf(message, sizeof message, "%" PRIu64 " lines are missing here: the output was not read in time", count);
    size_t size;
    char *line = make_line(own, DIAGNOSTICS_WARNING, "diagnostics", message, &size);
    bool told = write_line(context, line, size);
    free(line);
    return told;
}

void diagnostics_open(struct diagnostics *diagnostics) {
    struct diagnostics *own = memory_copy(diagnostics, sizeof *diagnostics);
    const struct line_writer_sink sink = {
        .context = own, .write = write_line, .report_lost = report_lost_lines, .release = free};
    diagnostics->writer = line_writer_open(&sink);
}

void diagnostics_close(struct diagnostics *diagnostics) {
    line_writer_close(diagnostics->writer);
    diagnostics->writer = NULL;
}
