/* Parsing of command lines and environment variables, shared by raftd, its subcommands and raftctl. Each of them has its
 * own table of options. All strings are borrowed. */
#ifndef RAFTD_COMMAND_LINE_H
#define RAFTD_COMMAND_LINE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#define COMMAND_LINE_MANUAL "The manual is in /usr/share/doc/raftd, and in docs/ of the source."

enum { COMMAND_LINE_VARIABLE_SIZE = 64, COMMAND_LINE_COLUMNS = 80 };

/* Returns the row of `table` that matches `--name` or `--name=value`, or `count` if none does. Each row must begin with a
 * `const char *`, the name without dashes. Sets `out_value` to NULL if there is no equals sign. */
size_t command_line_find(const char *argument, const void *table, size_t row_size, size_t count, const char **out_value);

/* An option of a command that has only a few. */
struct command_line_option {
    const char *name;
    const char **text; /* Receives the value; NULL: the option is a switch. */
    bool *on;          /* Set to true if the switch is given. */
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

/* Prints ASCII text and a line end, wrapped at COMMAND_LINE_COLUMNS. A wrapped line continues below the text that follows
 * its last two adjacent spaces, so indentation and columns are kept. No continuation begins with a dash, because scripts
 * take such a line for an option. */
__attribute__((format(printf, 2, 3))) void command_line_print(FILE *file, const char *format, ...);

#endif
