/* The flags of etcd 3.4 to 3.6, and what each of them means in raftd (docs/etcd-options.md). */
#ifndef RAFTD_OPTIONS_ETCD_FLAG_TABLE_H
#define RAFTD_OPTIONS_ETCD_FLAG_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

enum etcd_flag_type {
    ETCD_FLAG_TEXT, /* A path or a name. This type and the next three differ in their enum command_line_form. */
    ETCD_FLAG_LITERAL,
    ETCD_FLAG_WORD,
    ETCD_FLAG_LIST,
    ETCD_FLAG_SWITCH,
    ETCD_FLAG_NUMBER,
    ETCD_FLAG_DURATION,
    ETCD_FLAG_OBSOLETE /* Takes any value, but only after an equals sign. */
};

enum etcd_flag_use {
    ETCD_USE_IGNORE, /* Logs `text`, the reason, if the flag is given. */
    ETCD_USE_WARN,   /* The same as a warning, unless the value is `initial`. */
    ETCD_USE_REJECT, /* Stops the start with `text`, unless the value is `initial`. */
    ETCD_USE_TEXT,   /* Stores the value in the `char *` at `offset`. */
    ETCD_USE_SWITCH, /* Stores the value in the `bool` at `offset`. */
    ETCD_USE_LIST,   /* Stores the items of the value in the `char **` at `offset`. */
    ETCD_USE_RULE    /* A rule reads the flag by its name, mostly together with others. */
};

struct etcd_flag {
    const char *name; /* Without dashes. */
    enum etcd_flag_type type;
    enum etcd_flag_use use;
    const char *initial;  /* etcd's default; NULL: empty, or of no concern. */
    const char *text;     /* For --help, and for the log as `use` describes. */
    size_t offset;        /* In struct options. */
    const char *file_key; /* MAP.KEY in the configuration file; NULL: the key is `name`. */
};

enum { ETCD_FLAGS_MAX = 192 }; /* Upper bound of etcd_flag_count, checked at compile time. */

extern const struct etcd_flag etcd_flags[];
extern const size_t etcd_flag_count;

/* Returns the flag whose name is the `size` bytes at `name`, or NULL. */
const struct etcd_flag *etcd_flag_find(const char *name, size_t size);

/* Prints the flags in the layout of `etcd --help`, in which tools search for a flag at the start of a line. The brief help
 * has only the main flags, in at most 40 rows. */
void etcd_flags_print_help(FILE *file, bool is_brief);

#endif
