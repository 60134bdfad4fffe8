/* What nodes say to each other (docs/architecture.md): requests and answers, and their JSON form.
 *
 * Model. A request goes to one path below /raft/v1/ and gets one answer, the HTTP response. Each request says which
 * cluster, which server and which incarnation it is meant for; the receiver refuses what is not meant for it. Nothing here
 * does I/O: server/peers/peers sends, api/ receives, the simulator passes the structures on as they are.
 *
 * Memory. Decoded messages borrow from the body they were decoded from (`body`), which must outlive them; arrays are owned
 * and freed by message_request_clear / message_answer_clear. Encoding appends to a json_writer. Pieces of snapshot files
 * are not JSON: their fields stand in the query string (message_query_*).
 */
#ifndef RAFTD_MESSAGE_H
#define RAFTD_MESSAGE_H

#include "server/members/change.h"
#include "server/peers/state_votes.h"
#include "server/json/json.h"
#include "server/members/members.h"
#include "server/sessions/author.h"
#include "server/sessions/origin.h"
#include "server/common/problem.h"
#include "server/raft/raft.h"

#include <stdbool.h>
#include <stdint.h>

enum message_kind {
    MESSAGE_REQUEST_VOTE,     /* /raft/v1/request_vote */
    MESSAGE_APPEND_ENTRIES,   /* /raft/v1/append_entries */
    MESSAGE_READ_INDEX,       /* /raft/v1/read_index: a follower asks the leader on behalf of its queries (§6.4) */
    MESSAGE_PROPOSE,          /* /raft/v1/propose: forwarded commands */
    MESSAGE_PROBE,            /* /raft/v1/probe: who are you, and what do you hold? (formation) */
    MESSAGE_TIMEOUT_NOW,      /* /raft/v1/timeout_now: campaign at once (§3.10) */
    MESSAGE_TRANSFER,         /* /raft/v1/transfer: a client's request to hand leadership over, passed on to the leader */
    MESSAGE_INSTALL_SNAPSHOT, /* /raft/v1/install_snapshot: a piece of a snapshot file (ch. 5); its fields stand in the
                                 query string, its body is the piece */
    MESSAGE_CHANGE,           /* /raft/v1/members: a change of the members, passed on to the leader */
    MESSAGE_WAITERS,          /* /raft/v1/waiters: notices about writes that wait, to and from the leader */
    MESSAGE_KIND_COUNT
};

enum {
    MESSAGE_CHUNK_BYTES_MAX = 512 * 1024,             /* Of a snapshot file in one request. */
    MESSAGE_LOGIN_KEY_SIZE = 32,                      /* Characters of the key that signs logins. */
    MESSAGE_QUERY_SIZE = 640,                         /* Bytes of its query string with its NUL. */
    MESSAGE_TRACED_MAX = 8,                           /* Writes that one request says are traced. */
    MESSAGE_TRACED_SIZE = 8 + 17 * MESSAGE_TRACED_MAX /* Bytes of what says so, with its NUL. */
};

/* The last part of the path. */
const char *message_kind_name(enum message_kind kind);

struct message_address {
    char cluster_id[STORAGE_CLUSTER_ID_SIZE + 1]; /* Empty in a probe. */
    raft_node_id from;
    char from_incarnation[STORAGE_INCARNATION_SIZE + 1];
    raft_node_id to;                                   /* 0 in a probe: whoever is there. */
    char to_incarnation[STORAGE_INCARNATION_SIZE + 1]; /* Empty in a probe: not known yet. */
};

/* The indexes by which the leader recognizes late attempts (server/node/clients/late_attempts.h). Both are 0 for commands
 * without idempotency keys. */
struct message_attempt {
    raft_index keys_from;   /* The lowest index at which another attempt with one of the keys may have taken effect. */
    raft_index first_index; /* The lowest index that was not known to be committed at the arrival. */
};

/* Commands passed on to the leader. `sequence` grows with every forward of one run of the process, and begins anew in the
 * next: the leader takes each (incarnation, run, sequence) once. */
struct message_propose {
    raft_term term; /* Of the leader meant: another term's leader refuses. */
    uint64_t run;   /* Drawn at the start of the process; may be left out: 0. */
    uint64_t sequence;
    uint64_t timeout_ms;            /* How long the sender's clients wait. */
    uint64_t waited_ms;             /* The time for which the sender has kept the oldest command; optional. */
    struct message_attempt attempt; /* Optional. */
    raft_index unchecked_from;      /* See server/node/revocations.h; 0: no client has a credential. */
    size_t count;
    struct json_span *commands; /* Owned array of spans into the body; of what opens or closes a session size 0. */
    struct origin *origins;     /* Owned array, as long; NULL: all are plain. Keys inside the body. */
    bool *starts;               /* Owned array, as long: true where a client's request begins. NULL: all are one request. */
    struct author *authors;     /* Owned array, one for each request. NULL: no client has a name. */
    bool continues;             /* The commands are a later piece of a request that a leader has admitted. */
    bool repeats;               /* The sender has used the sequence number before, and lost the response. */
};

/* A query or the read of a session, which the leader is to run. The members are those of struct node_query. */
struct message_read {
    struct json_span query; /* Points into the body; size 0: none. */
    uint64_t session;       /* 0: none. */
    uint64_t owner;
    raft_index min_index;
    uint64_t timeout_ms;
    raft_index unchecked_from; /* As in struct message_propose. */
};

/* Returns true if the sender requests only a read index. */
static inline bool message_read_is_empty(const struct message_read *read) {
    return read->query.size == 0 && read->session == 0;
}

struct message_transfer {
    raft_node_id to; /* 0: whoever is the furthest. */
    uint64_t timeout_ms;
    raft_index unchecked_from; /* As in struct message_propose. */
};

struct message_change {
    struct change change;
    bool forward; /* Whoever does not lead passes it on: asked by somebody who does not know who leads. */
    uint64_t timeout_ms;
    raft_index unchecked_from; /* As in struct message_propose. */
};

struct message_waiters {
    raft_term term;           /* A receiver in another term ignores the notices. */
    struct json_span notices; /* An array (wait_notice.h); points into the body. */
};

struct message_probe {
    struct members list; /* The sender's --cluster list. */
    const char *machine; /* Owned after decoding. */
    uint64_t level;      /* The sender's newest feature level. Without it, 1.2.0 does not report its own. */
};

/* A piece of a snapshot file (Figure 5.3). An empty one asks how much of the file is there already. */
struct message_install {
    raft_term term;                   /* The leader's. */
    struct storage_snapshot snapshot; /* Which file. */
    uint64_t offset;
    bool done;  /* The piece is the file's last one: it may be put into effect. */
    bool mend;  /* For a node whose state differs: also when its log has reached that far. */
    bool ahead; /* Earlier chunks are in flight. If this one overtakes them, the receiver holds it. */
    const char *bytes;
    size_t size;           /* At most MESSAGE_CHUNK_BYTES_MAX. */
    struct buffer *buffer; /* What keeps the bytes alive; not counted. May be NULL when size is 0. */
};

/* The reason why a member stores no commands, if that is not a lack of space. */
struct message_disk_error {
    raft_node_id member;
    uint64_t number; /* Linux's errno, and ENOENT for lost files; 0: no error. */
};

struct message_request {
    enum message_kind kind;
    struct message_address address;
    raft_round round; /* Echoed by the answer. */
    /* APPEND_ENTRIES: what the leader knows of the receiver's state, and since when it differs. */
    enum state_votes_verdict state;
    raft_index diverged_since;
    raft_index disputed_at; /* APPEND_ENTRIES: the voters' states differ here, and no majority agrees; 0: one does. */
    /* APPEND_ENTRIES, with a lineage: the leader's state hash, of which 53 bits are sent. */
    struct state_hash_report leader_hash;
    uint64_t lineage;        /* APPEND_ENTRIES: the leader's (server/node/versions/lineage.h); 0: none. */
    uint64_t last_lineage;   /* APPEND_ENTRIES: the last lineage that a suspended leader knows; 0: none. */
    uint64_t utc_ms;         /* APPEND_ENTRIES: the time of day of a service's leader, unless it is outvoted; or 0. */
    raft_index replay_floor; /* APPEND_ENTRIES: a replay of the entries up to this index would give other results. */
    bool is_sealed; /* APPEND_ENTRIES: the leader is handing its state over, and `leader_hash` covers its last command. */
    bool majority_full; /* APPEND_ENTRIES: no majority of the voters has room for commands. */
    bool state_full;    /* APPEND_ENTRIES: the leader's state has reached its quota. */
    bool has_users;     /* APPEND_ENTRIES: the leader's node_knows_users. */
    bool is_anonymous;  /* TRANSFER, CHANGE: see node_set_anonymous. */
    bool survey;        /* APPEND_ENTRIES: the receiver is to check its links to all voters (server/node/links/links.h). */
    size_t full_count;  /* APPEND_ENTRIES: the number of members whose disks have no space for commands. */
    raft_node_id full_members[RAFT_MEMBERS_MAX];
    struct message_disk_error disk_error; /* APPEND_ENTRIES: one of the voters that have such an error, if any has. */
    /* APPEND_ENTRIES: why the leader of a restored cluster still rejects commands; otherwise empty. */
    char awaiting[PROBLEM_DETAIL_SIZE];
    /* APPEND_ENTRIES, with `has_users`: the members of the leader's struct node_login_key. 1.2.0 sends none. */
    char login_key[MESSAGE_LOGIN_KEY_SIZE + 1];
    uint64_t login_generation;
    /* Which of its entries (APPEND_ENTRIES: by index) or commands (PROPOSE: by place, from 1 on) are traced. */
    size_t traced_count;
    raft_index traced[MESSAGE_TRACED_MAX];
    union {
        struct raft_message
            raft; /* REQUEST_VOTE, APPEND_ENTRIES. from, to, round as above; entries' array and their configurations owned
                     after decoding, their data and keys inside the body, their `buffer` the body's (not counted). */
        struct {
            bool lease; /* READ_INDEX: the leader's lease will do (§6.4.1). */
            struct message_read read;
        };
        struct message_propose propose;
        struct message_transfer transfer;
        struct message_change change;
        struct message_waiters waiters;
        struct message_probe probe;
        struct message_install install;
    };
};

/* What became of one command, in the order the commands were sent. */
struct message_outcome {
    struct problem problem;  /* code PROBLEM_NONE: done; then a limit in its cause has replaced the result. */
    struct raft_entry_id id; /* Of a duplicate: the first attempt's, as are the others. */
    struct json_span result; /* Size 0 when omitted; `null` of what opened or closed a session. With a deliberate
                              * problem, the object "refusal". */
    bool duplicate;          /* A retry: nothing was applied (§6.3). */
    bool omitted;            /* The first result was not kept. */
};

/* Returns true if the entry `id` has settled the command: with a result, or with a service's recorded rejection. */
static inline bool message_outcome_is_recorded(const struct message_outcome *outcome) {
    return outcome->problem.code == PROBLEM_NONE || outcome->problem.is_recorded;
}

enum message_formation_state {
    MESSAGE_BLANK,   /* Holds no configuration. */
    MESSAGE_HOLDING, /* Holds the first configuration; does not know yet that all do. */
    MESSAGE_FORMED   /* A member of a formed cluster. */
};

struct message_probe_answer {
    enum message_formation_state state;
    char cluster_id[STORAGE_CLUSTER_ID_SIZE + 1]; /* Empty while blank. */
    struct members list;                          /* Its --cluster list. */
    struct members members;                       /* Its configuration; empty while blank. */
    raft_index members_index;                     /* Of the entry that says so; */
    bool members_committed;                       /* which cannot be lost any more. */
    raft_node_id leader;                          /* In the answer's term; 0: unknown. */
    bool restored;                                /* Founded on a backup or a survivor: takes the listed blank nodes in. */
    bool joins;                                   /* Blank, and waits to be taken in (--join). */
    uint64_t level;                               /* The newest feature level that the node supports. */
    uint64_t founding_level; /* HOLDING: the level that the cluster begins with; 0: none (formation.c). */
    const char *machine;     /* Owned after decoding. */

    uint64_t backup_version; /* See admission_backup_version. */
    /* The URL that a named leader announces instead of its listed one; otherwise empty. */
    char leader_url[MEMBERS_URL_SIZE];
};

struct message_answer {
    enum message_kind kind; /* Of the request. */
    raft_node_id from;
    char incarnation[STORAGE_INCARNATION_SIZE + 1];
    raft_term term;
    raft_round round;
    struct problem
        problem;       /* Not PROBLEM_NONE: the request was refused as a whole; the rest is empty. Sent as problem+json. */
    bool storage_full; /* APPEND_ENTRIES: the sender's disk has no space for commands, or has an error. */
    uint64_t disk_error;                 /* APPEND_ENTRIES: the number of that error, as in struct message_disk_error. */
    struct state_hash_report state_hash; /* APPEND_ENTRIES: what its sender reports of its state; index 0: nothing. */
    bool diverged;                       /* APPEND_ENTRIES: its sender has been told that its state differs. */
    raft_index suspended_at;   /* APPEND_ENTRIES: its sender is suspended, and has applied no command from here on. */
    raft_index unconfirmed_at; /* APPEND_ENTRIES: its sender runs another version, and may have drifted from here on. */
    uint64_t version_hash;     /* With either: the hash of its sender's version of the state machine; 0: unknown. */
    uint64_t retry_bytes;      /* APPEND_ENTRIES: its sender's `retry_bytes` (server/base/limits.h). */
    size_t cannot_call_count;  /* APPEND_ENTRIES: the number of voters that its sender cannot call. */
    raft_node_id cannot_call[RAFT_MEMBERS_MAX];
    uint64_t leaderless; /* APPEND_ENTRIES: the number of voters without a leader that its sender is linked with. */
    uint64_t utc_ms;     /* REQUEST_VOTE, APPEND_ENTRIES: the time of day, if its sender runs a service; otherwise 0. */
    bool is_unfit;       /* With `utc_ms`: its sender should not be given the leadership. */
    union {
        struct raft_message raft;
        struct {
            raft_index read_index;        /* READ_INDEX. With a result: the applied index at which the query has run. */
            raft_term read_term;          /* With a result: the term of that entry. */
            struct json_span read_result; /* The result of a struct message_read, inside the body; size 0: none. */
        };
        struct {
            raft_node_id leader;
            raft_term term;
        } transfer; /* Who leads now. */
        struct {
            raft_index index;
            struct members members;
            bool unchanged; /* It was so before. */
        } change;           /* The configuration now, committed. */
        struct {
            size_t count;
            struct message_outcome *outcomes; /* Owned array; results inside the body. */
        } propose;
        struct message_probe_answer probe;
        struct {
            uint64_t stored; /* Bytes of the file that are here, from its beginning. */
            bool installed;  /* All that the snapshot covers is in effect here, and on this disk. */
            uint64_t window; /* Chunks that may be in flight to this node; 0 from a release that accepts only one. */
        } install;
    };
};

/* Scans and decodes a body in one pass. `body` is the buffer the text lies in. False, with a problem (bad_request naming
 * the member), when a member is missing, of the wrong type or out of range; nothing is owed then. Unknown members are
 * ignored. A text that json_scan_message rejects has the problem of a body that is no object. */
bool message_request_read(enum message_kind kind, struct json_span text, struct buffer *body,
                          struct message_request *out_request, struct problem *out_problem);
void message_request_clear(struct message_request *request);

/* What is traced, as the query string of a request whose fields are JSON: "?traced=57,59", or "" when nothing is. Programs
 * that do not know it look at no query string there. */
void message_traced_write(const struct message_request *request, char out_query[MESSAGE_TRACED_SIZE]);
/* Reads it into a request that was read from its body. What is malformed traces nothing. */
void message_traced_read(const char *query, size_t size, struct message_request *request);

/* The fields of an INSTALL_SNAPSHOT as a query string, NUL-terminated. */
void message_query_write(const struct message_request *request, char out_query[MESSAGE_QUERY_SIZE]);
/* Reads them from a query string as it came over the wire. `body` is the piece. False with a bad_request that names the
 * parameter when one is missing, malformed, given twice or out of range; unknown ones are ignored. Nothing is owned. */
bool message_query_read(const char *query, size_t size, struct buffer *body, struct message_request *out_request,
                        struct problem *out_problem);

/* The answer's body; a refused request's is a problem object with from, incarnation, term and round as further members. */
void message_answer_write(const struct message_answer *answer, struct json_writer *writer);
/* Decodes the answer to a request of that kind; `status` is the HTTP status: 200 carries an answer, anything else a
 * problem. */
bool message_answer_read(enum message_kind kind, unsigned status, struct json_span value,
                         struct message_answer *out_answer);
void message_answer_clear(struct message_answer *answer);

/* An entry as /v1/log and append_entries show it: {"index","term","type","command"|"configuration"}, and where they are not
 * 0 "time_ms", "session", "seq" or "idempotency_key". */
void message_entry_write(const struct raft_entry *entry, struct json_writer *writer);
/* "command", "noop", "configuration", "session". */
const char *message_entry_type_name(enum raft_entry_type type);

/* One line of a propose answer: {"index","term","result"}, of a retry with "duplicate":true and where the result was not
 * kept "result_omitted":true in its place; or a problem object
 * ({"type","title","status","code","detail","outcome"}). */
void message_outcome_write(const struct message_outcome *outcome, struct json_writer *writer, bool one_line);
/* The members of a problem object, without its brackets; `changing` adds "outcome". `status` is the answer's: most often
 * problem_status of its code. */
void message_problem_write(const struct problem *problem, unsigned status, bool changing, struct json_writer *writer);
/* Writes the members that a service's rejection adds to its problem object, on one line. */
void message_refusal_write(const struct message_outcome *outcome, struct json_writer *writer);

#endif
