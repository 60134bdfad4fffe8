#include "server/machine/plugin/library_copy.h"

#include "server/base/memory.h"

#include <dlfcn.h>
#include <link.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { MEMFD_NAME_MAX = 249 };

/* A line of /proc/self/maps. */
struct mapping {
    void *start;
    void *end;
    char permissions[5]; /* Such as "r-xp". */
    char device[16];
    char inode[24];
};

/* Returns the readable private mappings of files. The caller frees the array. */
static struct mapping *read_mappings(size_t *out_count) {
    struct mapping *mappings = NULL;
    size_t capacity = 0;
    *out_count = 0;
    FILE *file = fopen("/proc/self/maps", "re");
    if (file == NULL) {
        return NULL;
    }
    struct mapping next;
    while (fscanf(file, "%p-%p %4s %*s %15s %23s%*[^\n]", &next.start, &next.end, next.permissions, next.device,
                  next.inode) == 5) {
        if (next.permissions[0] == 'r' && next.permissions[3] == 'p' && strcmp(next.inode, "0") != 0) {
            mappings = memory_grow(mappings, &capacity, *out_count + 1, sizeof next);
            mappings[(*out_count)++] = next;
        }
    }
    (void)fclose(file);
    return mappings;
}

static void replace_with_copy(const struct mapping *mapping, const char *path) {
    const size_t size = (uintptr_t)mapping->end - (uintptr_t)mapping->start;
    const int protection =
        PROT_READ | (mapping->permissions[1] == 'w' ? PROT_WRITE : 0) | (mapping->permissions[2] == 'x' ? PROT_EXEC : 0);
    char name[MEMFD_NAME_MAX + 1]; /* So that /proc and lsof still show which library runs. */
    snprintf(name, sizeof name, "%.*s", MEMFD_NAME_MAX, path);
    const int copy = memfd_create(name, MFD_CLOEXEC);
    if (copy < 0) {
        return;
    }
    /* AddressSanitizer's write() would report the padding between the library's variables. */
    if (syscall(SYS_write, copy, mapping->start, size) == (long)size) {
        (void)mmap(mapping->start, size, protection, MAP_PRIVATE | MAP_FIXED, copy, 0); /* A denial keeps the old pages. */
    }
    close(copy);
}

/* Copies every mapping of the file that is mapped at `address`. Truncating a file discards even its modified pages. */
static void detach_file(uintptr_t address, const char *path) {
    size_t count;
    struct mapping *mappings = read_mappings(&count);
    const struct mapping *found = NULL;
    for (size_t i = 0; i < count; i++) {
        if ((uintptr_t)mappings[i].start <= address && address < (uintptr_t)mappings[i].end) {
            found = &mappings[i];
        }
    }
    for (size_t i = 0; found != NULL && i < count; i++) {
        if (strcmp(mappings[i].device, found->device) == 0 && strcmp(mappings[i].inode, found->inode) == 0) {
            replace_with_copy(&mappings[i], path);
        }
    }
    free(mappings);
}

/* Returns the number of threads plus a constant. */
static nlink_t count_threads(void) {
    struct stat status;
    return stat("/proc/self/task", &status) == 0 ? status.st_nlink : 0;
}

void *library_copy_open(const char *path) {
    void *library = dlopen(path, RTLD_NOW | RTLD_LOCAL | RTLD_NOLOAD);
    if (library != NULL) {
        return library;
    }
    const nlink_t threads = count_threads();
    struct link_map *map;
    library = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (library != NULL && count_threads() == threads && dlinfo(library, RTLD_DI_LINKMAP, (void *)&map) == 0) {
        char *resolved = realpath(map->l_name, NULL);
        detach_file((uintptr_t)map->l_ld, resolved != NULL ? resolved : path);
        free(resolved);
    }
    return library;
}
