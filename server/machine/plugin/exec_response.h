/* The members of a program's response to any request but hello. */
#ifndef RAFTD_MACHINE_EXEC_RESPONSE_H
#define RAFTD_MACHINE_EXEC_RESPONSE_H

#include "server/json/json.h"
#include "server/machine/machine.h"

/* The spans are borrowed from the response. An absent member has the size 0. */
struct exec_response {
    struct json_span value;   /* The member that the request expects, such as "result". */
    struct json_span refused; /* Always a string. */
    struct json_span due_ms;
    struct json_span size_bytes;
    struct json_span digest;
    bool is_done;
};

/* The numbers that a program reports whenever its state changes. */
struct exec_gauges {
    uint64_t due_ms; /* UINT64_MAX if nothing will expire. */
    uint64_t size_bytes;
};

/* Returns the members of `object`, which it reads in one pass. `expected` is the name of the member for `value`. */
struct exec_response exec_response_parse(struct json_span object, const char *expected);

/* Appends the decoded text of "refused", which must be present. */
void exec_response_write_reason(const struct exec_response *response, struct machine_output output);

/* Reads the value of the member `name`: a number in any notation, rounded up, because many languages write 552 as 552.0.
 * Returns false, and leaves `out_number` unchanged, if there is none. Logs a wrong value once. */
bool exec_response_read_number(struct json_span value, const char *name, uint64_t *out_number);

#endif
