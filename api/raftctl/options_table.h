/* The tables of raftctl's commands and options, which the parser and the help share. */
#ifndef RAFTCTL_OPTIONS_TABLE_H
#define RAFTCTL_OPTIONS_TABLE_H

#include "api/raftctl/options.h"

/* -- Commands -- */

struct command {
    const char *name;
    const char *usage;   /* One line for each form of the command. -h shows the first, in one row. */
    const char *details; /* Shown only by the command's own help. */
};

/* In the order of enum options_command. */
extern const struct command command_table[OPTIONS_COMMANDS];

/* -- Options -- */

enum kind {
    TEXT,
    ANY_TEXT,
    EXCEPT,
    PATH,
    LIST,
    ENCODING,
    DURATION,
    LIFETIME,
    TIMEOUT,
    NUMBER32,
    NUMBER64,
    OUTPUT,
    CONSISTENCY,
    FROM,
    SWITCH,
    STRICT_SWITCH
};

#define OF(command) (1 << OPTIONS_##command)

enum {
    ALL = (1 << OPTIONS_COMMANDS) - 1,
    WITH_HISTORY = OF(HISTORY) | OF(REVERT) | OF(PURGE),
    WITH_PROGRAM = OF(LOCK) | OF(EXEC),
    WITHOUT_ARGUMENTS = OF(BENCH) | OF(DOCTOR) | OF(FAILOVER) | OF(STATUS) | OF(UPGRADE)
};

struct row {
    const char *name;
    const char
        *value_name; /* "" for a switch. The completion offers files for FILE, and the help's words for FORMAT and LEVEL. */
    int of;          /* The commands that know it. Rows of different commands may have the same name. */
    enum kind kind;
    size_t offset;
    uint64_t minimum, maximum;
    const char *help; /* NULL: not shown. */
};

/* Returns true if the command is in a set of OF(...). */
static inline bool command_is_in(enum options_command command, int set) {
    return (set & (1 << command)) != 0;
}

enum { OPTION_ROWS = 60 };

/* In the order of the help. It has OPTION_ROWS rows. */
extern const struct row option_table[];

#endif
