/* The table of all options (server/options/options.h): their names, bounds, defaults and help texts. */
#ifndef RAFTD_OPTIONS_TABLE_H
#define RAFTD_OPTIONS_TABLE_H

#include "server/base/command_line.h"
#include "server/options/options.h"

#include <stddef.h>

enum option_kind {
    OPTION_NUMBER,
    OPTION_DURATION,
    OPTION_SIZE,
    OPTION_ADDRESS,
    OPTION_URL,
    OPTION_PATH, /* Any text. Its field is owned: options_clear frees it. */
    OPTION_WORD, /* Text that is parsed later. Its field is owned, too. */
    OPTION_CLUSTER,
    OPTION_MACHINE,
    OPTION_LOG_LEVEL,
    OPTION_LOG_FORMAT,
    OPTION_SWITCH,
    OPTION_LIST
};

/* An option, and the field that stores its value. The field of a duration is a uint32_t, that of a number or a size a
 * uint64_t. */
struct option {
    const char *name; /* Without the dashes. */
    const char *value_name;
    const char *initial;   /* Read like a given value; NULL for none. */
    const char *etcd_flag; /* Its counterpart among etcd's options. NULL: its variable. "": it has none. */
    bool places_node;      /* It places a node in its cluster, so beside etcd's options its variable is ignored. */
    enum option_kind kind;
    size_t offset; /* Of the field in struct options. */
    uint64_t minimum;
    uint64_t maximum;
    const char *help; /* For --help and the manual. If `initial` is NULL, it may end with the default in parentheses. */
};

enum { OPTIONS_MAX = 128 }; /* Upper bound of options_count, checked at compile time. */

extern const struct option options_table[];
extern const size_t options_count;

/* Formats the flag of etcd, or else the variable, that stands for the option whose name is the `size` bytes at `name`.
 * Returns that option, or NULL if there is none or it has no meaning beside etcd's options. */
const struct option *options_find_counterpart(const char *name, size_t size, char out[COMMAND_LINE_VARIABLE_SIZE]);
/* Replaces the flags of raftd in a message with their counterparts, as far as `capacity` allows. */
void options_substitute_counterparts(char *message, size_t capacity);

#endif
