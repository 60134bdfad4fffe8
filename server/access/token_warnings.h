/* Finds lines of the token file that are valid, but probably not what the operator meant. The log and the doctor report
 * them by line number only: any word of such a line may be a secret in the wrong place. */
#ifndef RAFTD_TOKEN_WARNINGS_H
#define RAFTD_TOKEN_WARNINGS_H

#include "server/common/findings.h"

#include <stddef.h>

struct token_lines;

enum token_warning_kind {
    TOKEN_WARNING_SHORT,
    TOKEN_WARNING_RESTRICTION,
    TOKEN_WARNING_PREFIX,
    TOKEN_WARNING_OPERATION,
    TOKEN_WARNING_MISPLACED,
    TOKEN_WARNING_KINDS
};

enum {
    TOKEN_WARNING_SHORT_BELOW = 16, /* A token with fewer characters counts as short. */
    TOKEN_WARNING_LINES_MAX = 10,
    TOKEN_WARNING_TEXT_SIZE = 160
};

/* The lines with one kind of warning. */
struct token_warning {
    size_t count;
    unsigned lines[TOKEN_WARNING_LINES_MAX]; /* Line numbers of the first ones. */
};

struct token_warning token_warning_find(const struct token_lines *lines, enum token_warning_kind kind);

/* Returns the doctor's finding for the warning. Its code also identifies the warning in the status. */
const struct finding_kind *token_warning_finding(enum token_warning_kind kind);
/* Returns what is wrong: "a token shorter than ...". */
const char *token_warning_problem(enum token_warning_kind kind);
/* Returns what the operator should do. */
const char *token_warning_remedy(enum token_warning_kind kind);
/* Formats "line 3" or "lines 3, 5". Lines beyond TOKEN_WARNING_LINES_MAX are only counted: "... and 2 more". */
void token_warning_format_lines(const struct token_warning *warning, char out_text[TOKEN_WARNING_TEXT_SIZE]);

#endif
