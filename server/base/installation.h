/* Finds the files that are installed with the running program, wherever that is. */
#ifndef RAFTD_INSTALLATION_H
#define RAFTD_INSTALLATION_H

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Resolves `relative`, which begins at the real directory of `file`. Returns false if either does not exist. */
static inline bool installation_find_beside(const char *file, const char *relative, char out_path[PATH_MAX]) {
    char joined[PATH_MAX];
    if (realpath(file, out_path) == NULL) {
        return false;
    }
    *strrchr(out_path, '/') = '\0';
    const int size = snprintf(joined, sizeof joined, "%s/%s", out_path, relative);
    return size > 0 && size < PATH_MAX && realpath(joined, out_path) != NULL;
}

/* Prints the last line of a program's help. */
static inline void installation_print_manual(FILE *file) {
    char path[PATH_MAX];
    if (installation_find_beside("/proc/self/exe", "../share/doc/raftd", path)) {
        fprintf(file, "The manual is in %s, and in docs/ of the source.\n", path);
    } else {
        fputs("The manual is in docs/ of the source.\n", file);
    }
}

#endif
