/* The data directory: opened, locked, and looked at as a whole before anything in it is believed. */
#ifndef RAFTD_DIRECTORY_H
#define RAFTD_DIRECTORY_H

#include "storage/storage.h"

#define DIRECTORY_LOCK        "lock"        /* Locked by the process that uses the directory. */
#define DIRECTORY_CREATING    "creating"    /* Exists while a store is being created. */
#define DIRECTORY_DATABASE    "log.db"      /* LevelDB's directory. */
#define DIRECTORY_SNAPSHOTS   "snapshots"   /* Of snapshot files. */
#define DIRECTORY_MACHINE     "machine"     /* The name of the state machine. */
#define DIRECTORY_MACHINE_NEW "machine.new" /* Replaces that file. */
#define DIRECTORY_DOWNTIMES   "downtimes"   /* When the node was down, or had no majority. */
#define DIRECTORY_RESTORING   "restoring"   /* Marks a cluster that is being restored from a backup. */
#define DIRECTORY_RECOVERED   "recovered"   /* Marks a cluster after `raftd recover`. */
#define DIRECTORY_RENUMBER    "renumber"    /* Marks a log that has yet to be moved ahead. */
#define DIRECTORY_ETCD        "member/snap" /* Exists in a data directory of etcd. */
#define DIRECTORY_DROPPED     ".dropped"    /* Suffix of a table that waits to be deleted. */

struct directory {
    int descriptor;
    int lock;
    bool is_shared;      /* Another process has locked the directory while this one had it open. */
    char *path;          /* Owned; as given. */
    char *database_path; /* Owned; of DIRECTORY_DATABASE in it. */
};

enum directory_contents {
    DIRECTORY_EMPTY,     /* A store may be made here, beside any other files. */
    DIRECTORY_HALF_MADE, /* A store was being made and the process ended before it could promise anything: make it anew. */
    DIRECTORY_STORE,     /* There is an identity: whatever else is there or not, it is to be opened, never made. */
    DIRECTORY_BEHEADED,  /* A store without its identity, or another program's file with a name that a store needs. */
    DIRECTORY_PARENT     /* A subdirectory is a data directory of raftd or etcd, so the path is probably too short. */
};

/* Creates the directory and its parents if they are missing. Returns false with errno. */
bool directory_create(const char *path);
/* Makes the directory when it is not there, opens and locks it. STORAGE_UNUSABLE, STORAGE_LOCKED or STORAGE_FAILED. */
enum storage_error directory_open(const char *path, struct directory **out_directory, struct storage_message *out_message);
/* Like directory_open, but creates and locks nothing, and only checks that this process could. The descriptor is -1 if the
 * directory does not exist yet. */
enum storage_error directory_open_dry(const char *path, struct directory **out_directory,
                                      struct storage_message *out_message);
void directory_close(struct directory *directory); /* NULL is a no-op. Gives the lock back. */

/* Returns true if another process has locked a directory from directory_open_dry. */
bool directory_is_in_use(const struct directory *directory);

/* Locks the directory again if its lock file was deleted or replaced. Returns false if another process was quicker, and
 * from then on: that process may have changed any file. */
bool directory_keep_lock(struct directory *directory);

/* `out_name` takes up to 255 bytes and a NUL; it names the cause of the last two. False with errno. */
bool directory_look(const struct directory *directory, enum directory_contents *out_contents, char out_name[256]);

/* Bytes of the files in the directory, the ballast not counted, in LevelDB's and in that of the snapshots. */
uint64_t directory_size_bytes(const struct directory *directory);

/* Returns a descriptor of LevelDB's directory, which the caller closes, or -1 with errno. */
int directory_open_database(const struct directory *directory);

/* Fsyncs LevelDB's directory: the names of its files survive a loss of power from now on. False with errno. */
bool directory_sync_database(const struct directory *directory);

#endif
