/* Parsing of command lines and environment variables, shared by raftd, its subcommands and raftctl. Each of them has its
 * own table of options. Strings are borrowed, unless a comment names their owner. */
#ifndef RAFTD_COMMAND_LINE_H
#define RAFTD_COMMAND_LINE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

enum { COMMAND_LINE_VARIABLE_SIZE = 64, COMMAND_LINE_COLUMNS = 80 };

/* Returns the row of `table` that matches `--name` or `--name=value`, or `count` if none does. Each row must begin with a
 * `const char *`, the name without dashes. Sets `out_value` to NULL if there is no equals sign. */
size_t command_line_find(const char *argument, const void *table, size_t row_size, size_t count, const char **out_value);

/* The one rule for the values of all options and variables: white space is dropped wherever it cannot be a part of the
 * value. The form of a value decides where that is. */
enum command_line_form {
    COMMAND_LINE_LITERAL, /* Data, such as a key or a password. Nothing is dropped. */
    COMMAND_LINE_PATH,    /* A path or a command. A final line end is dropped, unless a file has exactly that name. */
    COMMAND_LINE_WORD,    /* A number or an address. White space around it is dropped. */
    COMMAND_LINE_TOKEN,   /* A word, unless it has a colon: it may then be NAME:PASSWORD, and nothing is dropped. */
    COMMAND_LINE_KEYWORD, /* A word from a fixed set. It is also converted to lower case. */
    COMMAND_LINE_LIST     /* Words with commas between them. Empty ones are dropped, unless there are no others. */
};

/* Returns the value as that rule reads it. The caller frees it. */
char *command_line_copy_value(const char *text, enum command_line_form form);
/* Like command_line_copy_value, for a caller that only borrows its strings. Returns `text` if nothing is dropped or
 * converted, and otherwise a copy that lasts until the process exits. Not thread-safe. */
const char *command_line_value(const char *text, enum command_line_form form);
/* Parses true, yes, on or 1, and false, no, off or 0, as a keyword. Returns false for any other text. */
bool command_line_switch(const char *text, bool *out_on);

/* An option of a command that has only a few. */
struct command_line_option {
    const char *name;
    const char **text; /* Receives the value, read as a path; NULL: the option is a switch. */
    bool *on;          /* Receives the value of a switch that is given. */
};

/* Parses `options` and, unless `out_word` is NULL, one positional argument. Returns NULL on success, or else the first
 * argument that it cannot parse, which may be --help. */
const char *command_line_read(const char *const *arguments, const struct command_line_option *options, size_t count,
                              const char **out_word);
bool command_line_is_help(const char *argument);
/* Returns the one of `names` that is most like `word`, or NULL if each is more than `edits_max` edits away. An abbreviation
 * counts as one edit, and a word that contains the name as at most three. */
const char *command_line_nearest(const char *word, size_t size, const char *const *names, size_t count, size_t edits_max);

/* Formats the name of an option's environment variable: RAFTD and data-dir give RAFTD_DATA_DIR. */
void command_line_variable(const char *prefix, const char *option, char out_name[COMMAND_LINE_VARIABLE_SIZE]);
/* Returns the value of a variable, or NULL if it is unset or empty. */
const char *command_line_environment(const char *const *environment, const char *name);
/* Returns the value of a variable as command_line_value does, or NULL if it is unset or nothing is left of it. */
const char *command_line_setting(const char *const *environment, const char *name, enum command_line_form form);

/* Prints ASCII text and a line end, wrapped at COMMAND_LINE_COLUMNS. A wrapped line continues below the text that follows
 * its last two adjacent spaces, so indentation and columns are kept. No continuation begins with a dash, because scripts
 * take such a line for an option. */
__attribute__((format(printf, 2, 3))) void command_line_print(FILE *file, const char *format, ...);

#endif
