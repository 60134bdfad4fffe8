/* LevelDB with a small write buffer: its logs roll over and its tables are merged after kilobytes. Who asks how much of the
 * buffer is used, to know when that will be, is told more than the one that was wanted could hold. */
#include <dlfcn.h>
#include <leveldb/c.h>
#include <stdlib.h>
#include <string.h>

enum { WRITE_BUFFER_BYTES = 64 << 10 /* LevelDB's least. */ };

void leveldb_options_set_write_buffer_size(leveldb_options_t *options, size_t size) {
    void (*real)(leveldb_options_t * options, size_t size);
    *(void **)&real = dlsym(RTLD_NEXT, "leveldb_options_set_write_buffer_size");
    real(options, size < WRITE_BUFFER_BYTES ? size : WRITE_BUFFER_BYTES);
}

/* CRASH_UNTESTED_LEVELDB makes the store take LevelDB for a version that it was not tested with. */
int leveldb_minor_version(void) {
    int (*real)(void);
    *(void **)&real = dlsym(RTLD_NEXT, "leveldb_minor_version");
    return getenv("CRASH_UNTESTED_LEVELDB") != NULL ? 999 : real();
}

char *leveldb_property_value(leveldb_t *database, const char *name) {
    char *(*real)(leveldb_t * database, const char *name);
    *(void **)&real = dlsym(RTLD_NEXT, "leveldb_property_value");
    char *value = real(database, name);
    if (strcmp(name, "leveldb.approximate-memory-usage") == 0 && strtoull(value, NULL, 10) > WRITE_BUFFER_BYTES) {
        leveldb_free(value);
        value = strdup("1000000000");
    }
    return value;
}
