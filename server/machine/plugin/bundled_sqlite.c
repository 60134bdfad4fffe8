#include "server/machine/plugin/bundled_sqlite.h"

#include "server/base/installation.h"

#include <dlfcn.h>

#define LIBRARY "libsqlite3.so.0"

struct version {
    char text[32]; /* Such as "3.40.1"; empty if there is no library. */
};

static struct version loaded;

/* Returns the version of a library, and unloads it again. */
static struct version read_version(const char *name) {
    struct version version = {.text = ""};
    void *library = dlopen(name, RTLD_NOW | RTLD_LOCAL);
    if (library == NULL) {
        return version;
    }
    const char *text = dlsym(library, "sqlite3_version");
    snprintf(version.text, sizeof version.text, "%s", text != NULL ? text : "");
    dlclose(library);
    return version;
}

/* Searches beside the state machine, and beside the program, since either may have been copied out of the tarball. */
static bool find_copy(const char *machine_path, char out_path[PATH_MAX]) {
    return installation_find_beside(machine_path, "../sqlite/" LIBRARY, out_path) ||
           installation_find_beside("/proc/self/exe", "../lib/raftd/sqlite/" LIBRARY, out_path);
}

void bundled_sqlite_load(const char *machine_path) {
    char path[PATH_MAX];
    const char *slash = strrchr(machine_path, '/');
    if (slash == NULL || strcmp(slash, "/sqlite.so") != 0 || !find_copy(machine_path, path)) {
        return;
    }
    const struct version system = read_version(LIBRARY);
    const struct version bundled = read_version(path);
    if (strverscmp(system.text, bundled.text) < 0 && dlopen(path, RTLD_NOW | RTLD_LOCAL) != NULL) {
        loaded = bundled;
    }
}

const char *bundled_sqlite_get_version(void) {
    return loaded.text[0] != '\0' ? loaded.text : NULL;
}
