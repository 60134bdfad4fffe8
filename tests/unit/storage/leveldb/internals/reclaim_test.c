/* A write fails while LevelDB's thread records a merge. With a manual compaction, LevelDB 1.23 crashes at that point. */
#include "storage/leveldb/removal.h"

#include "tests/support/check_main.h"
#include "tests/unit/storage/fixture.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/syscall.h>

static atomic_int syncs_until_pause; /* Syncs of the MANIFEST; the one that makes this 0 pauses. */
static atomic_bool paused;
static atomic_bool log_is_full;
static atomic_bool removal_ended;
static atomic_bool writes_wait;
static int minor_version;

/* Replaces LevelDB's function. */
int leveldb_minor_version(void) {
    return minor_version;
}

/* Replaces the C library's function for LevelDB. */
__attribute__((visibility("default"))) int fdatasync(int descriptor) {
    char link[40];
    char path[FIXTURE_PATH] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    ck_assert_int_gt(readlink(link, path, sizeof path - 1), 0);
    const char *name = strrchr(path, '/');
    if (strstr(name, "MANIFEST") != NULL && --syncs_until_pause == 0) {
        paused = true;
        while (!removal_ended && !writes_wait) {
            usleep(1000);
        }
    } else if (strstr(name, ".log") != NULL && log_is_full) {
        errno = ENOSPC;
        return -1;
    }
    return (int)syscall(SYS_fdatasync, descriptor);
}

static bool put_entries(struct database *database, raft_index count) {
    char bytes[1000];
    leveldb_writebatch_t *batch = leveldb_writebatch_create();
    for (raft_index index = 1; index <= count; index++) {
        struct record_key key = record_entry_key(index);
        fixture_letters(bytes, sizeof bytes, index);
        leveldb_writebatch_put(batch, key.bytes, key.size, bytes, sizeof bytes);
    }
    char *error = database_write(database, batch);
    bool ok = error == NULL;
    leveldb_free(error);
    leveldb_writebatch_destroy(batch);
    return ok;
}

static void *run_removal(void *database) {
    removal_run(database, -1, 400);
    removal_ended = true;
    return NULL;
}

/* Fails a write during the removal's `nth` sync of the MANIFEST. Returns false if it has fewer. */
static bool fail_write_during_sync(int nth) {
    struct fixture fixture = fixture_create();
    struct database *database = NULL;
    struct storage_message message;
    syncs_until_pause = 0;
    paused = log_is_full = removal_ended = writes_wait = false;
    ck_assert_int_eq(database_open(fixture.data, true, 1, &database, &message), STORAGE_OK);
    ck_assert(put_entries(database, 500));
    database_flush(database);
    syncs_until_pause = nth;
    pthread_t thread;
    ck_assert_int_eq(pthread_create(&thread, NULL, run_removal, database), 0);
    while (!paused && !removal_ended) {
        usleep(1000);
    }
    writes_wait = pthread_mutex_trylock(&database->writing) != 0;
    if (!writes_wait) {
        pthread_mutex_unlock(&database->writing);
    }
    log_is_full = true;
    ck_assert(!put_entries(database, 1));
    pthread_join(thread, NULL);
    database_close(database);
    fixture_destroy(&fixture);
    return paused;
}

START_TEST(failed_write_during_a_merge_does_not_crash) {
    minor_version = _i == 0 ? 23 : 999;
    int nth = 1;
    while (fail_write_during_sync(nth)) {
        ck_assert_int_lt(++nth, 20);
    }
    ck_assert_int_gt(nth, 2); /* The flush and a merge, at least. */
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, failed_write_during_a_merge_does_not_crash, 0, 2);
}

CHECK_MAIN(add_tests)
