#include "server/base/command_line.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"

#include <assert.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* -- Values -- */

#define LINE_END    "\r\n"
#define WHITE_SPACE " \t" LINE_END

/* Returns the size of the text without the bytes of `set` at its end. */
static size_t size_without(const char *text, size_t size, const char *set) {
    while (size > 0 && strchr(set, text[size - 1]) != NULL) {
        size--;
    }
    return size;
}

static char *copy_path(const char *text) {
    const size_t size = size_without(text, strlen(text), LINE_END);
    return memory_text(text, text[size] != '\0' && access(text, F_OK) == 0 ? strlen(text) : size);
}

static char *copy_word(const char *text) {
    text += strspn(text, WHITE_SPACE);
    return memory_text(text, size_without(text, strlen(text), WHITE_SPACE));
}

static char *copy_keyword(const char *text) {
    char *word = copy_word(text);
    for (char *at = word; *at != '\0'; at++) {
        if (*at >= 'A' && *at <= 'Z') { /* tolower depends on the locale. */
            *at = (char)(*at - 'A' + 'a');
        }
    }
    return word;
}

static char *copy_list(const char *text) {
    static const char gap[] = "," WHITE_SPACE;
    char *list = copy_word(text);
    size_t size = 0;
    for (const char *item = text + strspn(text, gap); *item != '\0'; item += strspn(item, gap)) {
        const size_t item_size = size_without(item, strcspn(item, ","), WHITE_SPACE);
        if (size > 0) {
            list[size++] = ',';
        }
        memcpy(list + size, item, item_size);
        size += item_size;
        list[size] = '\0';
        item += item_size;
    }
    return list;
}

char *command_line_copy_value(const char *text, enum command_line_form form) {
    switch (form) {
    case COMMAND_LINE_PATH:
        return copy_path(text);
    case COMMAND_LINE_WORD:
        return copy_word(text);
    case COMMAND_LINE_TOKEN:
        return strchr(text, ':') != NULL ? memory_text(text, strlen(text)) : copy_word(text);
    case COMMAND_LINE_KEYWORD:
        return copy_keyword(text);
    case COMMAND_LINE_LIST:
        return copy_list(text);
    case COMMAND_LINE_LITERAL:
        break;
    }
    return memory_text(text, strlen(text));
}

const char *command_line_value(const char *text, enum command_line_form form) {
    static char **copies; /* They stay reachable, so that a leak checker accepts them. */
    static size_t count, capacity;
    char *copy = command_line_copy_value(text, form);
    if (strcmp(copy, text) == 0) {
        free(copy);
        return text;
    }
    copies = memory_grow(copies, &capacity, count + 1, sizeof *copies);
    return copies[count++] = copy;
}

bool command_line_switch(const char *text, bool *out_on) {
    static const char *const words[] = {"false", "true", "no", "yes", "off", "on", "0", "1"};
    char *word = copy_keyword(text);
    bool is_valid = false;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (strcmp(word, words[i]) == 0) {
            *out_on = i % 2 == 1;
            is_valid = true;
        }
    }
    free(word);
    return is_valid;
}

/* -- Arguments and variables -- */

size_t command_line_find(const char *argument, const void *table, size_t row_size, size_t count, const char **out_value) {
    size_t size = strcspn(argument, "=");
    *out_value = argument[size] == '=' ? argument + size + 1 : NULL;
    for (size_t i = 0; i < count && strncmp(argument, "--", 2) == 0; i++) {
        const char *name = *(const char *const *)((const char *)table + i * row_size);
        if (strlen(name) + 2 == size && strncmp(argument + 2, name, size - 2) == 0) {
            return i;
        }
    }
    return count;
}

bool command_line_is_help(const char *argument) {
    return strcmp(argument, "--help") == 0 || strcmp(argument, "-h") == 0;
}

const char *command_line_read(const char *const *arguments, const struct command_line_option *options, size_t count,
                              const char **out_word) {
    for (const char *const *at = arguments; *at != NULL; at++) {
        const char *argument = *at, *value;
        size_t row = command_line_find(argument, options, sizeof *options, count, &value);
        if (row == count) {
            if (argument[0] == '-' || out_word == NULL || *out_word != NULL) {
                return argument;
            }
            *out_word = command_line_value(argument, COMMAND_LINE_WORD);
        } else if (options[row].text == NULL) {
            if (!command_line_switch(value != NULL ? value : "true", options[row].on)) {
                return argument;
            }
        } else {
            value = value == NULL && at[1] != NULL ? *++at : value;
            value = command_line_value(value != NULL ? value : "", COMMAND_LINE_PATH);
            if (value[0] == '\0') {
                return argument;
            }
            *options[row].text = value;
        }
    }
    return NULL;
}

void command_line_variable(const char *prefix, const char *option, char out_name[COMMAND_LINE_VARIABLE_SIZE]) {
    int size = snprintf(out_name, COMMAND_LINE_VARIABLE_SIZE, "%s_%s", prefix, option);
    assert(size > 0 && size < COMMAND_LINE_VARIABLE_SIZE);
    for (char *at = out_name; *at != '\0'; at++) {
        *at = *at == '-' ? '_' : (char)toupper((unsigned char)*at);
    }
}

const char *command_line_environment(const char *const *environment, const char *name) {
    size_t size = strlen(name);
    for (const char *const *at = environment; *at != NULL; at++) {
        if (strncmp(*at, name, size) == 0 && (*at)[size] == '=') {
            return (*at)[size + 1] == '\0' ? NULL : *at + size + 1;
        }
    }
    return NULL;
}

const char *command_line_setting(const char *const *environment, const char *name, enum command_line_form form) {
    const char *text = command_line_environment(environment, name);
    const char *value = command_line_value(text != NULL ? text : "", form);
    return value[0] != '\0' ? value : NULL;
}

/* -- Help and suggestions -- */

static void print_wrapped_line(FILE *file, const char *line) {
    int indent = 0;
    for (const char *gap = strstr(line, "  "); gap != NULL; gap = strstr(gap + 1, "  ")) {
        indent = (int)(gap - line) + 2;
    }
    fprintf(file, "%.*s", indent, line);
    const char *row = line + indent, *cut = NULL;
    for (const char *at = row; *at != '\0'; at++) {
        cut = at[0] == ' ' && at[1] != '-' ? at : cut;
        if (indent + (at - row) >= COMMAND_LINE_COLUMNS && cut != NULL) {
            fprintf(file, "%.*s\n%*s", (int)(cut - row), row, indent, "");
            row = cut + 1;
            cut = NULL;
        }
    }
    fprintf(file, "%s\n", row);
}

void command_line_print(FILE *file, const char *format, ...) {
    char *text;
    va_list arguments;
    va_start(arguments, format);
    if (vasprintf(&text, format, arguments) < 0) {
        abort();
    }
    va_end(arguments);
    for (char *rest = text; rest != NULL;) {
        print_wrapped_line(file, strsep(&rest, "\n"));
    }
    free(text);
}

/* Returns the number of insertions, deletions, replacements and swaps of neighbours that turn `word` into `name`. */
static size_t count_edits(const char *word, size_t word_size, const char *name, size_t name_size) {
    size_t edits[COMMAND_LINE_VARIABLE_SIZE + 1][COMMAND_LINE_VARIABLE_SIZE + 1];
    for (size_t i = 0; i <= word_size; i++) {
        for (size_t j = 0; j <= name_size; j++) {
            if (i == 0 || j == 0) {
                edits[i][j] = i + j;
                continue;
            }
            bool is_same = tolower((unsigned char)word[i - 1]) == tolower((unsigned char)name[j - 1]);
            edits[i][j] = MIN(edits[i - 1][j - 1] + !is_same, MIN(edits[i - 1][j], edits[i][j - 1]) + 1);
            if (i > 1 && j > 1 && word[i - 1] == name[j - 2] && word[i - 2] == name[j - 1]) {
                edits[i][j] = MIN(edits[i][j], edits[i - 2][j - 2] + 1);
            }
        }
    }
    return edits[word_size][name_size];
}

const char *command_line_nearest(const char *word, size_t size, const char *const *names, size_t count, size_t edits_max) {
    const char *nearest = NULL;
    size_t fewest = edits_max + 1;
    for (size_t i = 0; size > 1 && size <= COMMAND_LINE_VARIABLE_SIZE && i < count; i++) {
        bool is_abbreviation = size >= 3 && strncmp(word, names[i], size) == 0;
        size_t edits = count_edits(word, size, names[i], strnlen(names[i], COMMAND_LINE_VARIABLE_SIZE));
        edits = is_abbreviation ? MIN(edits, 1) : edits;
        edits = memmem(word, size, names[i], strlen(names[i])) != NULL ? MIN(edits, 3) : edits;
        if (edits < fewest) {
            nearest = names[i];
            fewest = edits;
        }
    }
    return nearest;
}
