/* Recognizes etcd's files, and verifies the hash of a snapshot before import.c reads it. */
#include "server/etcd_backup/import.h"

#include "server/base/error_text.h"
#include "server/base/memory.h"
#include "server/etcd_backup/bolt_reader.h"
#include "server/etcd_backup/records.h"
#include "storage/failure.h"

#include <errno.h>
#include <gnutls/crypto.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { CHUNK_BYTES = 256 * 1024, SECTOR_BYTES = 512 };

#define SAVE_ADVICE "Start etcd, run `etcdctl snapshot save FILE`, and use that file"

static bool has_entry(const char *directory, const char *name) {
    char path[PATH_MAX];
    struct stat status;
    return snprintf(path, sizeof path, "%s/%s", directory, name) < (int)sizeof path && stat(path, &status) == 0;
}

bool etcd_is_data_directory(const char *path) {
    return has_entry(path, "member/snap") || has_entry(path, "member/wal") || has_entry(path, "snap/db");
}

bool etcd_import_recognizes(const char *path) {
    struct stat status;
    if (stat(path, &status) != 0 || !S_ISREG(status.st_mode)) { /* Opening a named pipe would block. */
        return etcd_is_data_directory(path);
    }
    struct snapshot_blob *file = snapshot_files_open_path(path);
    if (file == NULL) {
        return false;
    }
    bool recognized = bolt_has_magic(file);
    file->operations->close_blob(file);
    return recognized;
}

static void describe_read_error(struct storage_message *out_message) {
    char why[ERROR_TEXT_SIZE];
    failure_tell(out_message, STORAGE_FAILED, "cannot be read: %s", error_text(errno, why));
}

/* Hashes the first `size` bytes of the file, as the first half of the progress. Returns false with a message. */
static bool hash_database(struct snapshot_blob *file, uint64_t size, const struct etcd_import_options *options,
                          char out_hash[ETCD_HASH_SIZE], struct storage_message *out_message) {
    gnutls_hash_hd_t hash;
    if (gnutls_hash_init(&hash, GNUTLS_DIG_SHA256) != 0) {
        abort(); /* Out of memory. */
    }
    char *chunk = memory_alloc(CHUNK_BYTES);
    uint64_t done = 0;
    while (done < size) {
        size_t step = size - done < CHUNK_BYTES ? (size_t)(size - done) : CHUNK_BYTES;
        if (!file->operations->read(file, done, chunk, step)) {
            describe_read_error(out_message);
            break;
        }
        if (options->on_progress != NULL && !options->on_progress(options->context, done, 2 * size)) {
            failure_tell(out_message, STORAGE_FAILED, "was not read to its end");
            break;
        }
        gnutls_hash(hash, chunk, step);
        done += step;
    }
    free(chunk);
    gnutls_hash_deinit(hash, out_hash);
    return done == size;
}

static bool verify_hash(struct snapshot_blob *file, const struct etcd_import_options *options,
                        struct storage_message *out_message) {
    char recorded[ETCD_HASH_SIZE];
    char computed[ETCD_HASH_SIZE];
    if (file->size % SECTOR_BYTES != ETCD_HASH_SIZE) {
        failure_tell(out_message, STORAGE_DAMAGED,
                     "does not end with the checksum of an etcd snapshot. It is cut off, or it is member/snap/db of a data "
                     "directory of etcd, which can lack the last writes. " SAVE_ADVICE);
        return false;
    }
    uint64_t size = file->size - ETCD_HASH_SIZE;
    if (!file->operations->read(file, size, recorded, sizeof recorded)) {
        describe_read_error(out_message);
        return false;
    }
    if (!hash_database(file, size, options, computed, out_message)) {
        return false;
    }
    if (memcmp(recorded, computed, sizeof computed) != 0) {
        failure_tell(out_message, STORAGE_DAMAGED, "is damaged: it fails its SHA-256 checksum. Use another snapshot");
        return false;
    }
    return true;
}

struct etcd_import *etcd_import_file(const char *path, const struct etcd_import_options *options,
                                     struct storage_message *out_message) {
    if (etcd_is_data_directory(path)) {
        failure_tell(out_message, STORAGE_UNUSABLE, "is a data directory of etcd, not a snapshot. " SAVE_ADVICE);
        return NULL;
    }
    struct snapshot_blob *file = snapshot_files_open_path(path);
    if (file == NULL) {
        describe_read_error(out_message);
        return NULL;
    }
    struct etcd_import *import = NULL;
    if (verify_hash(file, options, out_message)) {
        import = etcd_import_database(file, file->size - ETCD_HASH_SIZE, options, out_message);
    }
    file->operations->close_blob(file);
    return import;
}
