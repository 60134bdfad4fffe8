#include "server/machine/plugin/shipped.h"

#include "server/base/fail.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* A relative folder begins at the folder of the program. */
static const char *const folders[] = {"machines", "../lib/raftd/machines", "/usr/local/lib/raftd/machines",
                                      "/usr/lib/raftd/machines"};

/* Returns false if the system does not report the program's path. */
static bool find_program_folder(char out_folder[PATH_MAX]) {
    ssize_t size = readlink("/proc/self/exe", out_folder, PATH_MAX - 1);
    char *slash = size > 0 ? memrchr(out_folder, '/', (size_t)size) : NULL;
    if (slash != NULL) {
        slash[1] = '\0';
    }
    return slash != NULL;
}

const struct machine *machine_shipped_open(const char *name, struct machine_library_message *out_message) {
    char program_folder[PATH_MAX];
    bool has_program_folder = find_program_folder(program_folder);
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++) {
        bool is_relative = folders[i][0] != '/';
        if (is_relative && !has_program_folder) {
            continue;
        }
        char path[PATH_MAX];
        int size = snprintf(path, sizeof path, "%s%s/%s.so", is_relative ? program_folder : "", folders[i], name);
        if (size > 0 && (size_t)size < sizeof path && access(path, F_OK) == 0) {
            return machine_library_open(path, out_message);
        }
    }
    fail(
        out_message,
        "%s.so is not installed: `make install` and the package put it into lib/raftd/machines, beside bin/raftd. Or give its path",
        name);
    return NULL;
}
