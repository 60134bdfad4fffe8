/* The state machine ABI: what a program implements to be replicated ("build what you need"). §2.1, ch. 5.
 *
 * Model. A machine is a table of functions over a state of its own. The node feeds every committed command, in log order,
 * to `apply` on every node of the cluster; `query` reads; `freeze`, `write` and `release` take a snapshot and `restore`
 * starts from one. Commands, queries and results are JSON values: the bytes were checked by the node before they reach a
 * machine (RFC 8259, at most 512 levels), come without white space around them and exactly as the client wrote them, and
 * are not NUL-terminated. Results must be JSON as well, of at most MACHINE_RESULT_BYTES_MAX bytes.
 *
 * How a library comes in. It exports one function, `raftd_machine`, which answers its table; `raftd --machine ./mine.so`
 * (a path with a slash in it) loads it and looks the table over. It is not unloaded. `make new-machine NAME=mine` writes a
 * skeleton, docs/machine-kinds.md fills one in. Several states of a machine
 * exist at once in a process: keep nothing in globals.
 *
 * Determinism. The same commands in the same order give the same state and the same result bytes on every node: no clock,
 * no random numbers, no file, no environment, no order that depends on addresses or hashes with seeds, no floating point
 * whose last digit a library or a processor may choose, nothing left from before `create`; the locale is C, always. What
 * `apply` may use is the state, `index`, the command and its `stamp`. It cannot fail: a command that makes no sense
 * gets MACHINE_REFUSED, on every node alike, and changes nothing. A new version of a machine must apply what is in the log
 * as the old one did, or declare another `version`, or carry another name.
 *
 * Time. A machine that ends things by itself (locks, sessions, offers) has `advance`, `due` and `expire`. Their clock is
 * the cluster's: it stands in the log, so it says the same on every node at the same entry. It never jumps or goes back,
 * and it stands still while nobody leads. Nothing ends because time has passed: when the clock has passed what `due` says,
 * the leader commits an entry, and every node calls `expire` at that entry's index. A command that comes before it finds
 * everything still there, and may renew it. What is stored never depends on how often `advance` was called, only on the
 * last time told. Such entries exist from level 1 on: below it, nothing expires.
 *
 * Levels. Nodes of an older program may run beside newer ones, and must come to the same state. A new version of a machine
 * that stores or computes something new does so only after `raise`, and names in `level` the commands that need it: these
 * stay out of the log until every member runs a program that knows the level. The levels are raftd's own, told in its
 * manual; a machine that comes as a library has no other.
 *
 * Memory. Arguments are borrowed for the call. Results go to a `struct machine_output`, owned by the caller. What `create`
 * and `freeze` answer is the machine's own until `destroy` and `release`. Out of memory: abort with a message.
 *
 * Threads. Everything is called on one thread at a time, the reactor's, except
 * - `write`, which runs on another thread beside `apply` and `query`: it must read only what `freeze` set aside;
 * - `create` and then `restore` on the state it made, which run on another thread beside all that is called for other
 *   states, before anything else sees the new state; `destroy` of a state that was replaced runs on another thread too;
 * - what a node in one's own program calls inside raftd_start (`create`, `restore`, `apply`) and raftd_stop (`release`,
 *   `destroy`), on the thread that called those: it must hold no lock that the machine takes.
 * `freeze` is to take milliseconds even for a large state; `release` is called on the reactor's thread after `write` has
 * returned, or without a `write` when the snapshot was given up, and before the state's `destroy`.
 *
 * Long calls. Once a call of `apply`, `query`, `expire` or `freeze` has taken some milliseconds, another thread keeps the
 * node running: heartbeats continue, and other commands and queries wait. That thread calls only `ignored`. After 30 s in
 * one call, the node stops responding, and so loses its leadership. All other functions block the node, and must be quick.
 *
 * Mistakes. A library that crashes ends its node, which logs the call. Commands cannot be skipped: after two crashes at one
 * entry, the raftd program starts without applying it, and waits for a fixed library. These mistakes end no node:
 * - a result of `apply` that is no JSON, or too large, or a verdict that is none: the command counts as applied, and its
 *   result (that of `expire` likewise) is {"raftd_error":"the machine NAME ..."}, on every node alike;
 * - the same of `query`: the query is refused with such a sentence; a sentence that is no text is replaced;
 * - `write` that returns false though every byte was taken: that snapshot fails, and the node keeps its log;
 * - a state that is not the majority's (it is compared by a hash over commands and results): the node answers no query and
 *   gets the others' snapshot.
 *
 * Stability. MACHINE_ABI_VERSION changes when a machine that fitted before would not fit any more; raftd then refuses
 * older libraries in one line. Within a version, the table grows only at its end, by functions that may be left out.
 *
 * Installed as <raftd/machine.h>; C11 and C++; needs nothing else of raftd, and there is nothing else of raftd for a
 * library to call. */
#ifndef RAFTD_MACHINE_H
#define RAFTD_MACHINE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { MACHINE_ABI_VERSION = 1 };

/* Bytes of one result, and of a sentence: a constant, since what becomes of a command must not differ between nodes. */
enum { MACHINE_RESULT_BYTES_MAX = 16 * 1024 * 1024 };

enum machine_verdict {
    MACHINE_DONE = 0, /* The output holds the result, one JSON value. */
    MACHINE_REFUSED =
        1 /* Not understood, nothing changed: the output holds a sentence of UTF-8 text (not JSON) for people. */
};

/* Where results and snapshot bytes go. `append` copies `size` bytes to the end; it cannot fail for results, and for
 * snapshots it answers false when the file could not be written: stop then. `context` belongs to whoever made the output.
 */
struct machine_output {
    bool (*append)(void *context, const void *bytes, size_t size);
    void *context;
};

/* Where a snapshot is read from. Fills up to `capacity` bytes and answers how many; 0 at the end of the snapshot. */
struct machine_input {
    size_t (*read)(void *context, void *bytes, size_t capacity);
    void *context;
};

enum machine_extent {
    MACHINE_KEY = 0,    /* The key `key`. */
    MACHINE_PREFIX = 1, /* All keys that begin with `key`. */
    MACHINE_RANGE = 2,  /* The keys from `key` up to but excluding `end`, in byte order. An empty `end` sets no limit. */
    MACHINE_GROUP = 3   /* Keys that only the state knows. `key` names the group for people, such as "lease 7". */
};

/* Keys that a command or query touches. The bytes are borrowed for the call of `add`. */
struct machine_keys {
    enum machine_extent extent;
    bool written; /* The request may change the keys; otherwise it only reads them. */
    const char *key;
    size_t key_size;
    const char *end;
    size_t end_size;
};

/* Receives the keys of a command or query. `context` belongs to the caller of `keys`. */
struct machine_keys_output {
    void (*add)(void *context, const struct machine_keys *keys);
    void *context;
};

/* What the levels of a cluster add for machines (`level`, `raise`). Published numbers never change. */
enum {
    MACHINE_LEVEL_TIME = 1,    /* Time; `hashmap`: set, touch, txn, and the index of a key's last change. */
    MACHINE_LEVEL_LIMITS = 2,  /* `etcd`: a longer history, and more keys on a lease. */
    MACHINE_LEVEL_EVENTS = 3,  /* `etcd`: a compaction keeps all events of its revision; larger txns and deletions;
                                * putexpiring and deleteprefix. `hashmap`: add, and delete by prefix. */
    MACHINE_LEVEL_LEASES = 4,  /* `etcd`: lease IDs that no client can compute. */
    MACHINE_LEVEL_STAMPS = 4,  /* Commands carry a stamp. `sqlite`: scripts, time, randomness and higher limits. */
    MACHINE_LEVEL_SQL = 5,     /* `sqlite`: real transactions in scripts, checked schemas, and a cost for long texts. */
    MACHINE_LEVEL_SORTS = 5,   /* `etcd`: a txn may sort more keys. */
    MACHINE_LEVEL_USERS = 5,   /* `etcd`: users and roles. */
    MACHINE_LEVEL_DIGESTS = 6, /* The nodes compare `digest`. */
    MACHINE_LEVEL_STRICT = 8,  /* The built-in machines and `sqlite` honour or reject what they used to ignore. */
    MACHINE_LEVEL_HISTORY = 8  /* `hashmap`: the history of keys, revert and purge. */
};

enum { MACHINE_SEED_BYTES = 16 };

/* The time and the randomness that the leader has stored in a command's log entry. */
struct machine_stamp {
    uint64_t utc_ms;                  /* Since 1970, by the leader's clock. It goes back if that clock does. */
    uint8_t seed[MACHINE_SEED_BYTES]; /* Random, and new for each command. */
};

struct machine {
    uint32_t abi_version; /* MACHINE_ABI_VERSION and */
    uint32_t table_size;  /* sizeof(struct machine), as the machine was compiled with. */
    /* Of 1 to 64 letters, digits, '.', '_' and '-'. As in status and snapshots; nodes with different machines do not form a
     * cluster. It is the table's, not the file's: the file may lie elsewhere on each node. */
    const char *name;

    void *(*create)(void);        /* An empty state. */
    void (*destroy)(void *state); /* NULL is a no-op. */

    /* May this command enter the log? Looks at the command alone, not at any state. NULL: every JSON value may. `apply`
     * sees commands that an older version of `check` let in, and must refuse what it does not understand by itself. */
    enum machine_verdict (*check)(const char *command, size_t size, struct machine_output why);

    /* Applies the committed command at log index `index` (greater than any before it; not always by one). */
    enum machine_verdict (*apply)(void *state, uint64_t index, const char *command, size_t size,
                                  struct machine_output result);

    /* Reads; changes nothing. */
    enum machine_verdict (*query)(const void *state, const char *query, size_t size, struct machine_output result);

    /* Sets the state aside as it is now; any number of frozen views may exist at once. */
    void *(*freeze)(void *state);
    /* Writes a frozen view. The bytes depend on the contents alone: equal states write equal bytes. False: output refused.
     */
    bool (*write)(const void *frozen, struct machine_output snapshot);
    void (*release)(void *state, void *frozen);

    /* Fills the empty `state` from what `write` wrote, all of it. False: the bytes are not a snapshot of this machine; the
     * sentence in `why` says what is wrong. The state is then only good for `destroy`. */
    bool (*restore)(void *state, struct machine_input snapshot, struct machine_output why);

    /* -- From here on, each may be left out: NULL, or a shorter table -- */

    /* Can the result of this query have changed since log index `since`? Cheap; true when in doubt. Who waits for a change
     * is told nothing when this says false wrongly. NULL: true for every query. */
    bool (*may_have_changed)(const void *state, const char *query, size_t size, uint64_t since);

    /* Time, all three or none. Cluster time in milliseconds: told before each apply and expire, never goes back. */
    void (*advance)(void *state, uint64_t time_ms);
    /* When something ends next, in cluster time; UINT64_MAX: nothing will. Cheap. */
    uint64_t (*due)(const void *state);
    /* Ends what is due at the time told, a fixed number of things at most; the result, one JSON value, goes into the
     * state's hash. `index` is as for `apply`. What is left is still due, and `expire` is called again for it. */
    void (*expire)(void *state, uint64_t index, struct machine_output result);

    /* The lowest level at which every raftd knows the command (0: all do); looks at the command alone. The command comes to
     * `apply` after `raise` has told that level, but an older leader may have let it in before: `apply` refuses it then.
     * NULL: 0 for every command, or 1 where the machine has time. */
    uint32_t (*level)(const char *command, size_t size);
    /* The cluster has reached this level at log index `index`: from here on the machine may store and compute the new way.
     * Called in log order, before the first command that needs the level; a snapshot holds what came of it. Levels in
     * between may never be told: who has level 3 has level 2. */
    void (*raise)(void *state, uint32_t level, uint64_t index);

    /* Returns about how many bytes of memory the state takes, for --max-state-bytes. Called often, so it must be cheap.
     * The result never influences `apply`, and may differ between nodes. NULL: the state has no quota. */
    uint64_t (*size)(const void *state);
    /* Returns about how many bytes the command would add to `size`. 0 means none: such a command is admitted even if the
     * state has reached its quota. An estimate that is too high only delays commands. Called on the leader before the log,
     * also for commands that `check` has not seen; `state` may lack the commands just before this one. UINT64_MAX means
     * that there is no bound, or that the command changes what later ones add: those wait until it is applied.
     * NULL: at the quota, the leader tries one command at a time, and rejects all commands for a second after one that has
     * grown the state. */
    uint64_t (*growth)(const void *state, const char *command, size_t size);

    /* Reports every key that the command or query could read or change in any state, for tokens that are limited to
     * prefixes and for the audit log. It must parse the request exactly as `apply` or `query` does. Returns false if the
     * request is unknown or concerns the whole state. A limited token then gets 403, as it does for a MACHINE_GROUP.
     * NULL: false for every request. */
    bool (*keys)(const char *request, size_t size, bool is_query, struct machine_keys_output output);

    /* Returns a limit that `apply` never lets `size` exceed. If the quota is at least as large, no command waits for it,
     * and `growth` is not called. NULL: there is no such limit. */
    uint64_t (*size_max)(void);

    /* Passes the stamp of the command that `apply` receives next. It is the same on every node and at every replay, so a
     * snapshot need not hold it. It is not called for a command that entered the log below MACHINE_LEVEL_STAMPS. If `level`
     * is NULL, every command needs that level. NULL: the leader stores no stamps. */
    void (*stamp)(void *state, const struct machine_stamp *stamp);

    /* Returns the version of whatever decides the effect of a command, such as a library of the system. It has the form of
     * `name`, and is constant in a process. A node then starts from the snapshot that it took when it stopped, and never
     * replays its log under another version. Versions that run in one cluster must restore each other's snapshots. NULL:
     * a library has its file's hash. An embedded node replays its log, and uses that snapshot only if they differ. */
    const char *(*version)(void);

    /* Reports the parts of a command or query that would have no effect: one name with each `append`. The node rejects such
     * a request, unless the names are "comment" or "note". It may run beside any other call. NULL: none are reported. */
    void (*ignored)(const char *request, size_t size, bool is_query, struct machine_output names);

    /* Returns a hash of everything that the last `apply` or `expire` has changed. The nodes compare it as they compare
     * results, so they also detect a difference that appears in no result. It is not called after a rejected command.
     * NULL: only results are compared. */
    uint64_t (*digest)(const void *state);
};

/* What a shared library exports: its table, which stays where it is. */
const struct machine *raftd_machine(void);

#ifdef __cplusplus
}
#endif

#endif
