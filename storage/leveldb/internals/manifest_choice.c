#include "storage/leveldb/internals/manifest_choice.h"

#include "server/base/table.h"
#include "storage/file.h"
#include "storage/leveldb/internals/log_file.h"

#include "server/base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { CURRENT_MAX_BYTES = 64, COMPLETE_CHECKS = 3 };

static void name_manifest(uint64_t number, char out_name[DATABASE_FILES_NAME_MAX]) {
    snprintf(out_name, DATABASE_FILES_NAME_MAX, "MANIFEST-%06" PRIu64, number);
}

/* CURRENT is one line that says MANIFEST-number. */
static enum storage_error read_current(const struct database_files *files, uint64_t *out_number) {
    char *bytes = NULL;
    size_t size = 0;
    enum storage_error error = database_files_read(files, "CURRENT", &bytes, &size);
    if (error != STORAGE_OK) {
        return error;
    }
    char *text = memory_text(bytes, size < CURRENT_MAX_BYTES ? size : 0);
    char name[DATABASE_FILES_NAME_MAX];
    bool ok = sscanf(text, "MANIFEST-%20" SCNu64, out_number) == 1;
    name_manifest(ok ? *out_number : 0, name);
    if (!ok || size != strlen(name) + 1 || memcmp(bytes, name, size - 1) != 0 || bytes[size - 1] != '\n') {
        error = database_files_damaged(files, "CURRENT", "is damaged");
    }
    free(text);
    free(bytes);
    return error;
}

static enum storage_error is_table_there(const struct database_files *files, uint64_t number, bool *out_is_there) {
    char name[DATABASE_FILES_NAME_MAX];
    snprintf(name, sizeof name, "%06" PRIu64 ".ldb", number);
    enum storage_error error = database_files_is_there(files, name, out_is_there);
    if (error == STORAGE_OK && !*out_is_there) {
        snprintf(name, sizeof name, "%06" PRIu64 ".sst", number);
        error = database_files_is_there(files, name, out_is_there);
    }
    return error;
}

/* Are the files there that LevelDB needs? If not, `out_name` names one that is missing. */
static enum storage_error look_for_files(const struct database_files *files, const struct manifest *manifest,
                                         bool *out_complete, char out_name[DATABASE_FILES_NAME_MAX]) {
    snprintf(out_name, DATABASE_FILES_NAME_MAX, "%06" PRIu64 ".log", manifest->log);
    enum storage_error error = database_files_is_there(files, out_name, out_complete);
    for (size_t i = 0; error == STORAGE_OK && *out_complete && i < manifest->table_count; i++) {
        snprintf(out_name, DATABASE_FILES_NAME_MAX, "%06" PRIu64 ".ldb", manifest->tables[i].number);
        error = is_table_there(files, manifest->tables[i].number, out_complete);
    }
    return error;
}

/* One MANIFEST, as far as it counts. */
struct candidate {
    char name[DATABASE_FILES_NAME_MAX];
    char missing[DATABASE_FILES_NAME_MAX]; /* One of its files, unless it is complete. */
    struct manifest manifest;
    bool complete; /* All its files are there. */
    size_t end;    /* Where it is to end. */
    size_t size;
};

/* Without its last record, when all files are there then. */
static enum storage_error leave_last_out(const struct database_files *files, const uint8_t *bytes, size_t end,
                                         struct candidate *candidate) {
    struct manifest shorter;
    char missing[DATABASE_FILES_NAME_MAX];
    bool complete = false;
    if (!manifest_parse(bytes, end, &shorter)) {
        return STORAGE_OK;
    }
    enum storage_error error = look_for_files(files, &shorter, &complete, missing);
    if (error == STORAGE_OK && complete && shorter.log != 0) {
        manifest_free(&candidate->manifest);
        candidate->manifest = shorter;
        candidate->complete = true;
        candidate->end = end;
    } else {
        manifest_free(&shorter);
    }
    return error;
}

static enum storage_error judge(const struct database_files *files, const uint8_t *bytes, struct candidate *candidate) {
    struct log_file_verdict verdict = log_file_check(bytes, candidate->size);
    candidate->end = verdict.state == LOG_FILE_TORN ? verdict.whole_bytes : candidate->size;
    if (verdict.state == LOG_FILE_DAMAGED || !manifest_parse(bytes, candidate->end, &candidate->manifest) ||
        candidate->manifest.log == 0) {
        return database_files_damaged(files, candidate->name, "is damaged");
    }
    enum storage_error error = look_for_files(files, &candidate->manifest, &candidate->complete, candidate->missing);
    if (error == STORAGE_OK && !candidate->complete && verdict.state == LOG_FILE_WHOLE) {
        error = leave_last_out(files, bytes, verdict.without_last, candidate);
    }
    return error;
}

/* After an error there is nothing to be freed in it. */
static enum storage_error read_candidate(const struct database_files *files, uint64_t number,
                                         struct candidate *out_candidate) {
    char *bytes = NULL;
    *out_candidate = (struct candidate){.complete = false};
    name_manifest(number, out_candidate->name);
    enum storage_error error = database_files_read(files, out_candidate->name, &bytes, &out_candidate->size);
    if (error == STORAGE_OK) {
        error = judge(files, (const uint8_t *)bytes, out_candidate);
        free(bytes);
    }
    if (error != STORAGE_OK) {
        manifest_free(&out_candidate->manifest);
    }
    return error;
}

/* -- Newer ones -- */

struct newer {
    uint64_t than;
    uint64_t *numbers;
    size_t count;
    size_t capacity;
};

static void note_newer(void *context, int directory, const char *name) {
    (void)directory;
    struct newer *newer = context;
    char again[DATABASE_FILES_NAME_MAX];
    uint64_t number = 0;
    if (sscanf(name, "MANIFEST-%20" SCNu64, &number) != 1 || number <= newer->than) {
        return;
    }
    name_manifest(number, again);
    if (strcmp(name, again) == 0) {
        newer->numbers = memory_grow(newer->numbers, &newer->capacity, newer->count + 1, sizeof *newer->numbers);
        newer->numbers[newer->count++] = number;
    }
}

/* A newer one that cannot be read for what is in it is incomplete; one that the system does not give is an error. */
static enum storage_error read_newer(const struct database_files *files, uint64_t number, struct candidate *out_candidate) {
    struct storage_message unheard;
    struct database_files quiet = *files;
    quiet.message = &unheard;
    enum storage_error error = read_candidate(&quiet, number, out_candidate);
    if (error == STORAGE_DAMAGED) {
        return STORAGE_OK;
    }
    if (error != STORAGE_OK) {
        *files->message = unheard;
    }
    return error;
}

static enum storage_error put_current(const struct database_files *files, const char *name) {
    char text[CURRENT_MAX_BYTES + 2];
    int size = snprintf(text, sizeof text, "%s\n", name);
    enum storage_error error = database_files_sync(files, name);
    if (error != STORAGE_OK) {
        return error;
    }
    /* The opening that created the MANIFEST may have failed before its name, or those of its files, were on disk. */
    if (fsync(files->descriptor) != 0) {
        return database_files_failed(files, "sync", "");
    }
    if (!file_replace(files->descriptor, "CURRENT", DATABASE_FILES_TEMPORARY, text, (size_t)size)) {
        return database_files_failed(files, "write", "CURRENT");
    }
    database_files_tell(files, "pointed %.200s/CURRENT to %s: the power failed while the store was being opened",
                        files->directory->database_path, name);
    return STORAGE_OK;
}

static enum storage_error remove_all_but(const struct database_files *files, const struct newer *newer, const char *kept) {
    bool removed = false;
    for (size_t i = 0; i < newer->count; i++) {
        char name[DATABASE_FILES_NAME_MAX];
        name_manifest(newer->numbers[i], name);
        if (strcmp(name, kept) != 0) {
            if (unlinkat(files->descriptor, name, 0) != 0) {
                return database_files_failed(files, "remove", name);
            }
            removed = true;
        }
    }
    return !removed || fsync(files->descriptor) == 0 ? STORAGE_OK : database_files_failed(files, "sync", "");
}

/* Takes the newest complete one of those that are newer; if there is none, *candidate is not complete. */
static enum storage_error take_newer(const struct database_files *files, const struct newer *newer,
                                     struct candidate *candidate) {
    enum storage_error error = STORAGE_OK;
    for (size_t i = newer->count; error == STORAGE_OK && !candidate->complete && i > 0; i--) {
        manifest_free(&candidate->manifest);
        error = read_newer(files, newer->numbers[i - 1], candidate);
    }
    return error;
}

enum storage_error manifest_choose(const struct database_files *files, struct manifest *out_manifest,
                                   char out_name[DATABASE_FILES_NAME_MAX]) {
    struct newer newer = {.count = 0};
    struct candidate candidate = {.complete = false};
    enum storage_error error = read_current(files, &newer.than);
    if (error == STORAGE_OK) {
        error = database_files_for_each(files, note_newer, &newer);
    }
    if (error == STORAGE_OK && newer.count > 0) {
        qsort(newer.numbers, newer.count, sizeof *newer.numbers, table_by_id);
        error = take_newer(files, &newer, &candidate);
    }
    const bool taken = candidate.complete;
    if (error == STORAGE_OK && !taken) {
        manifest_free(&candidate.manifest);
        error = read_candidate(files, newer.than, &candidate);
    }
    if (error == STORAGE_OK) {
        error = database_files_cut(files, candidate.name, candidate.end, candidate.size);
    }
    if (error == STORAGE_OK && taken) {
        error = put_current(files, candidate.name);
    }
    if (error == STORAGE_OK && candidate.complete) {
        error = remove_all_but(files, &newer, candidate.name);
    }
    free(newer.numbers);
    if (error == STORAGE_OK) {
        *out_manifest = candidate.manifest;
        memcpy(out_name, candidate.name, sizeof candidate.name);
    } else {
        manifest_free(&candidate.manifest);
    }
    return error;
}

bool manifest_is_complete(const struct database_files *files) {
    uint64_t number = 0;
    if (read_current(files, &number) != STORAGE_OK) {
        return false;
    }
    /* An open LevelDB may append a record and delete a file during one check. */
    for (size_t i = 0; i < COMPLETE_CHECKS; i++) {
        struct candidate candidate;
        if (read_candidate(files, number, &candidate) != STORAGE_OK) {
            return false;
        }
        manifest_free(&candidate.manifest);
        if (candidate.complete && candidate.end == candidate.size) {
            return true;
        }
    }
    return false;
}

enum storage_error manifest_find_missing(const struct database_files *files, char out_name[DATABASE_FILES_NAME_MAX]) {
    uint64_t number = 0;
    snprintf(out_name, DATABASE_FILES_NAME_MAX, "CURRENT");
    enum storage_error error = read_current(files, &number);
    if (error != STORAGE_OK) {
        return error;
    }
    for (size_t i = 0; i < COMPLETE_CHECKS; i++) {
        struct candidate candidate;
        struct stat status;
        error = read_candidate(files, number, &candidate);
        manifest_free(&candidate.manifest);
        memcpy(out_name, error == STORAGE_OK ? candidate.missing : candidate.name, DATABASE_FILES_NAME_MAX);
        if (error != STORAGE_OK || candidate.complete) {
            return error;
        }
        /* LevelDB deletes a file only after it has appended the record that makes the file obsolete. */
        if (fstatat(files->descriptor, candidate.name, &status, 0) == 0 && (size_t)status.st_size == candidate.size) {
            return STORAGE_DAMAGED;
        }
    }
    return STORAGE_FAILED;
}
