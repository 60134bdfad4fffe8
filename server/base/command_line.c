#include "server/base/command_line.h"

#include <assert.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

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
            *out_word = argument;
        } else if (options[row].text == NULL) {
            if (value != NULL) {
                return argument;
            }
            *options[row].on = true;
        } else {
            value = value == NULL && at[1] != NULL ? *++at : value;
            if (value == NULL || value[0] == '\0') {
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
