/* The values of options: text to number, size, address. Pure; each answers false for text that is not exactly one
 * such value. */
#ifndef RAFTD_OPTION_VALUE_H
#define RAFTD_OPTION_VALUE_H

#include "server/base/command_line.h"
#include "server/options/options.h"

/* A whole number in decimal digits, at most `maximum`. */
bool option_value_number(const char *text, uint64_t maximum, uint64_t *out_number);

/* `1048576`, `64KiB`, `1MiB`, `2GiB`: in bytes. */
bool option_value_size(const char *text, uint64_t maximum, uint64_t *out_bytes);

/* Returns the form of this value of --machine, which is a name, a library's path or a command. */
enum command_line_form option_value_machine_form(const char *text);

/* `host:port` or `[address]:port`. */
bool option_value_address(const char *text, struct options_address *out_address);
/* Like option_value_address, but accepts ports from `port_min` on, which may be 0. */
bool option_value_host_port(const char *text, uint16_t port_min, struct options_address *out_address);

/* True for 0.0.0.0 and ::, every address of the machine and none that others could call. */
bool option_value_wildcard(const char *host);

/* The items of a list with commas between them, NULL-terminated; white space around them is dropped, empty ones are left
 * out. Owned by the caller, see option_value_free_list. */
char **option_value_list(const char *text);
/* The list with that item behind the others; it may have been moved. */
char **option_value_list_add(char **list, const char *item);
void option_value_free_list(char **list); /* NULL is a no-op. */

#endif
