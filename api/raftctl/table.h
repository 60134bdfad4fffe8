/* A table for people: columns as wide as their widest cell. */
#ifndef RAFTCTL_TABLE_H
#define RAFTCTL_TABLE_H

#include <stddef.h>
#include <stdio.h>

/* Zero-initialise to begin. For a table without a heading, set `columns`. */
struct table {
    char **cells; /* Owned, row after row. */
    size_t count, capacity;
    size_t columns;
};

/* One row; the first one is the heading and says how many columns there are. NULL ends it. */
void table_row(struct table *table, ...) __attribute__((sentinel));
/* The same with cells one by one. */
__attribute__((format(printf, 2, 3))) void table_cell(struct table *table, const char *format, ...);
void table_add_text(struct table *table, const char *text);

/* Prints it and frees what it holds. Control characters become question marks. */
void table_print(struct table *table, FILE *file);

#endif
