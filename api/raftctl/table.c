#include "api/raftctl/table.h"

#include "server/base/memory.h"
#include "server/json/utf8.h"

#include <assert.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum { GAP = 2, WIDTH_MAX = 200 /* A longer cell pushes the rest of its row aside. */ };

/* Takes ownership of `text`. */
static void add_cell(struct table *table, char *text) {
    for (char *at = text; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ' || *at == 0x7F) {
            *at = '?';
        }
    }
    table->cells = memory_grow(table->cells, &table->capacity, table->count + 1, sizeof *table->cells);
    table->cells[table->count++] = text;
}

void table_row(struct table *table, ...) {
    va_list cells;
    size_t before = table->count;
    va_start(cells, table);
    for (const char *cell; (cell = va_arg(cells, const char *)) != NULL;) {
        table_add_text(table, cell);
    }
    va_end(cells);
    if (before == 0) {
        table->columns = table->count;
    }
}

void table_cell(struct table *table, const char *format, ...) {
    char *text;
    va_list arguments;
    va_start(arguments, format);
    if (vasprintf(&text, format, arguments) < 0) {
        abort(); /* Out of memory. */
    }
    va_end(arguments);
    add_cell(table, text);
}

void table_add_text(struct table *table, const char *text) {
    add_cell(table, memory_text(text, strlen(text)));
}

/* Returns the number of UTF-8 characters, at most WIDTH_MAX. */
static size_t measure_cell(const char *cell) {
    size_t width = 0;
    for (; *cell != '\0' && width < WIDTH_MAX; cell++) {
        width += !json_utf8_is_continuation(*cell);
    }
    return width;
}

void table_print(struct table *table, FILE *file) {
    size_t *widths = memory_zalloc(table->columns * sizeof *widths);
    assert(table->count % table->columns == 0);
    for (size_t i = 0; i < table->count; i++) {
        size_t size = measure_cell(table->cells[i]);
        size_t *width = &widths[i % table->columns];
        *width = size > *width ? size : *width;
    }
    for (size_t row = 0; row < table->count; row += table->columns) {
        size_t used = table->columns; /* No blanks before the end of a line. */
        while (used > 0 && table->cells[row + used - 1][0] == '\0') {
            used--;
        }
        for (size_t i = 0; i < table->columns; i++) {
            if (i < used) {
                const char *cell = table->cells[row + i];
                fputs(cell, file);
                for (size_t blanks = i + 1 == used ? 0 : widths[i] + GAP - measure_cell(cell); blanks > 0; blanks--) {
                    putc_unlocked(' ', file);
                }
            }
            free(table->cells[row + i]);
        }
        fputc('\n', file);
    }
    free(widths);
    free(table->cells);
    *table = (struct table){.columns = 0};
}
