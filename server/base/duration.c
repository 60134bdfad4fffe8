#include "server/base/duration.h"

#include <stdbool.h>
#include <string.h>

enum { FRACTION_SCALE_MAX = 1000000000 };

static bool has_digit(const char *at, const char *end) {
    return at < end && *at >= '0' && *at <= '9';
}

/* Parses one number with its unit, such as "1.5s", and adds it to `*io_ms`. Returns the rest of the text, or NULL. */
static const char *add_part(const char *at, const char *end, uint64_t maximum_ms, uint64_t *io_ms) {
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000}};
    uint64_t whole = 0, fraction = 0, scale = 1;
    if (!has_digit(at, end)) {
        return NULL;
    }
    for (; has_digit(at, end) && whole <= maximum_ms; at++) {
        whole = (10 * whole) + (uint64_t)(*at - '0');
    }
    if (at < end && *at == '.' && has_digit(at + 1, end)) {
        for (at++; has_digit(at, end) && scale < FRACTION_SCALE_MAX; at++, scale *= 10) {
            fraction = (10 * fraction) + (uint64_t)(*at - '0');
        }
    }
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        const size_t size = strlen(units[i].name);
        if (size <= (size_t)(end - at) && memcmp(at, units[i].name, size) == 0) {
            *io_ms += (whole * units[i].ms) + ((fraction * units[i].ms + scale - 1) / scale);
            return whole <= maximum_ms / units[i].ms && *io_ms <= maximum_ms ? at + size : NULL;
        }
    }
    return NULL;
}

uint64_t duration_parse(const char *text, size_t size, uint64_t maximum_ms) {
    uint64_t ms = 0;
    const char *at = text;
    while (at != NULL && at < text + size) {
        at = add_part(at, text + size, maximum_ms, &ms);
    }
    return at != NULL ? ms : 0;
}
