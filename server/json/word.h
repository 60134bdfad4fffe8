/* Several bytes of text at a time: the characters of strings are most of what a scanner reads, and few of them matter.
 * The compiler turns the vectors here into SSE2 or NEON, which need no detection, and elsewhere into scalar code. */
#ifndef RAFTD_JSON_WORD_H
#define RAFTD_JSON_WORD_H

#include <endian.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#define JSON_WORD_HIGHS UINT64_C(0x8080808080808080)

/* The first byte in memory is the lowest one of the word, on every machine. */
static inline uint64_t json_word_load(const char *at) {
    uint64_t word;
    memcpy(&word, at, sizeof word);
    return le64toh(word);
}

enum { JSON_STEP = 16 }; /* Bytes. Most strings end within one step. */

/* Counts the bytes of one step before the first quote, backslash, or byte whose signed value is below `lowest`. */
static inline unsigned json_count_step(const char *at, int8_t lowest) {
    int8_t bytes __attribute__((vector_size(JSON_STEP)));
    uint64_t stops __attribute__((vector_size(JSON_STEP)));
    memcpy(&bytes, at, sizeof bytes);
    stops = (__typeof__(stops))((bytes == '"') | (bytes == '\\') | (bytes < lowest));
    if (stops[0] != 0)
        return (unsigned)__builtin_ctzll(le64toh(stops[0])) / 8;
    return stops[1] != 0 ? 8 + (unsigned)__builtin_ctzll(le64toh(stops[1])) / 8 : JSON_STEP;
}

/* Returns the first byte that json_count_step stops at, or `end`. */
static inline const char *json_find_stop(const char *at, const char *end, int8_t lowest) {
    for (; end - at >= JSON_STEP; at += JSON_STEP) {
        unsigned count = json_count_step(at, lowest);
        if (count < JSON_STEP)
            return at + count;
    }
    while (at < end && *at != '"' && *at != '\\' && (int8_t)*at >= lowest)
        at++;
    return at;
}

/* Skips the ASCII characters that need no escape. */
static inline const char *json_skip_plain(const char *at, const char *end) {
    return json_find_stop(at, end, ' ');
}

static inline bool json_is_white(char byte) {
    return byte == ' ' || byte == '\n' || byte == '\r' || byte == '\t';
}

static inline const char *json_skip_white(const char *at, const char *end) {
    while (at < end && __builtin_expect(*at <= ' ', 0) && json_is_white(*at))
        at++;
    return at;
}

static inline bool json_is_digit(char byte) {
    return byte >= '0' && byte <= '9';
}

static inline const char *json_skip_digits(const char *at, const char *end) {
    while (at < end && json_is_digit(*at))
        at++;
    return at;
}

#endif
