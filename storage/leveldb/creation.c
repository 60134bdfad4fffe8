#include "storage/leveldb/creation.h"

#include "storage/file.h"
#include "storage/leveldb/batch.h"
#include "storage/leveldb/internals/database.h"
#include "storage/failure.h"
#include "storage/floor.h"
#include "storage/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static enum storage_error failed(const struct directory *directory, const char *what, struct storage_message *out_message) {
    return failure_tell(out_message, STORAGE_FAILED, "cannot make a store in %.200s: %s: %s", directory->path, what,
                        strerror(errno));
}

static bool mark(const struct directory *directory) {
    return file_sync(directory->descriptor, DIRECTORY_CREATING, O_WRONLY | O_CREAT) && fsync(directory->descriptor) == 0;
}

static enum storage_error write_first_batch(const struct directory *directory, const struct storage_state *state,
                                            const struct floor *floor, struct storage_message *out_message) {
    struct database *database = NULL;
    enum storage_error error =
        database_open(directory->database_path, true, state->identity.node_id, &database, out_message);
    if (error != STORAGE_OK) {
        return error;
    }
    const struct storage_write write = {.hard_state_changed = true, .cluster_changed = true};
    struct batch *batch = batch_create();
    const struct storage_state nothing = {.base = {.index = 0}};
    batch_fill(batch, &write, &nothing, state, floor->newest);
    char *text = database_write(database, batch->batch);
    if (text != NULL) {
        error = failure_tell(out_message, STORAGE_FAILED, "cannot write the first batch: %.300s", text);
        leveldb_free(text);
    }
    batch_destroy(batch);
    database_close(database);
    return error;
}

/* Step 5, also for a store whose creation was interrupted just before it. */
static enum storage_error creation_finish(const struct directory *directory, struct storage_message *out_message) {
    if (unlinkat(directory->descriptor, DIRECTORY_CREATING, 0) != 0) {
        return errno == ENOENT ? STORAGE_OK : failed(directory, "the file creating", out_message);
    }
    return fsync(directory->descriptor) == 0 ? STORAGE_OK : failed(directory, "the directory", out_message);
}

/* In a directory that is DIRECTORY_EMPTY or DIRECTORY_HALF_MADE. */
static enum storage_error creation_make(const struct directory *directory, raft_node_id node_id,
                                        struct storage_message *out_message) {
    if (!mark(directory)) {
        return failure_tell(out_message, STORAGE_FAILED, "cannot make a store in %.200s: %s", directory->path,
                            failure_of_sync(errno));
    }
    enum storage_error error = database_remove(directory->database_path, out_message);
    if (error != STORAGE_OK) {
        return error;
    }
    /* LevelDB would make the directory readable for all users, so it is created here. */
    if (mkdir(directory->database_path, 0700) != 0 && errno != EEXIST) {
        return failed(directory, DIRECTORY_DATABASE, out_message);
    }
    const struct storage_state state = {.identity = identity_make(node_id)};
    const struct floor floor = {.newest = {.number = 1}};
    error = write_first_batch(directory, &state, &floor, out_message);
    if (error == STORAGE_OK && !directory_sync_database(directory)) {
        error = failed(directory, DIRECTORY_DATABASE, out_message);
    }
    if (error == STORAGE_OK) {
        int descriptor = floor_create(directory->descriptor, &floor);
        error = descriptor >= 0 ? STORAGE_OK : failed(directory, "the file floor", out_message);
        file_close(descriptor);
    }
    if (error == STORAGE_OK) {
        error = identity_write(directory->descriptor, &state.identity, out_message);
    }
    return error == STORAGE_OK ? creation_finish(directory, out_message) : error;
}

enum storage_error storage_renew(const char *path, raft_node_id node_id, struct storage_message *out_message) {
    struct directory *directory = NULL;
    enum storage_error error = directory_open(path, &directory, out_message);
    if (error != STORAGE_OK) {
        return error;
    }
    /* From here on the directory is half made. creation_make syncs that before it removes anything else. */
    bool unmade = mark(directory) && unlinkat(directory->descriptor, IDENTITY_NAME, 0) == 0;
    error = unmade ? creation_make(directory, node_id, out_message) : failed(directory, "the file identity", out_message);
    directory_close(directory);
    return error;
}

enum storage_error creation_find_store(const struct directory *directory, bool *out_has_store,
                                       struct storage_message *out_message) {
    enum directory_contents contents = DIRECTORY_BEHEADED;
    char name[256] = "";
    if (!directory_look(directory, &contents, name)) {
        return failure_tell(out_message, STORAGE_UNUSABLE, "cannot read the data directory %.200s: %s", directory->path,
                            strerror(errno));
    }
    switch (contents) {
    case DIRECTORY_EMPTY:
    case DIRECTORY_HALF_MADE:
    case DIRECTORY_STORE:
        *out_has_store = contents == DIRECTORY_STORE;
        return STORAGE_OK;
    case DIRECTORY_PARENT:
        return failure_tell(out_message, STORAGE_UNUSABLE,
                            "%.200s has no data, but its subdirectory %.100s is a data directory: use that one, or move it "
                            "away to start empty",
                            directory->path, name);
    case DIRECTORY_BEHEADED:
        break;
    }
    return failure_tell(out_message, STORAGE_DAMAGED,
                        "the data directory %.150s has %.20s, but lacks the file identity" FAILURE_CURE
                        ". If %.20s is another program's, move only that away",
                        directory->path, name, name);
}

enum storage_error creation_ensure(const struct directory *directory, raft_node_id node_id,
                                   struct storage_message *out_message) {
    bool has_store = false;
    const enum storage_error error = creation_find_store(directory, &has_store, out_message);
    if (error != STORAGE_OK) {
        return error;
    }
    return has_store ? creation_finish(directory, out_message) : creation_make(directory, node_id, out_message);
}

enum storage_error creation_check_identity(const struct directory *directory, raft_node_id node_id,
                                           struct storage_identity *out_identity, struct storage_message *out_message) {
    struct storage_identity identity;
    enum storage_error error = identity_read(directory->descriptor, &identity, out_message);
    if (error != STORAGE_OK) {
        return error;
    }
    if (identity.node_id != node_id) {
        return failure_tell(out_message, STORAGE_WRONG_NODE,
                            "the data directory %.200s belongs to node %" PRIu64 ", not to node %" PRIu64, directory->path,
                            identity.node_id, node_id);
    }
    *out_identity = identity;
    return STORAGE_OK;
}
