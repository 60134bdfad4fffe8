/* Conditions that show only over time. The alerts of api/prometheus find them in the history of the metrics. A node tracks
 * them with the same thresholds, and lists them in its status for the doctor. */
#ifndef RAFTD_API_METRICS_TROUBLES_H
#define RAFTD_API_METRICS_TROUBLES_H

#include "server/base/histogram.h"
#include "server/json/json.h"
#include "server/node/node_status.h"

enum trouble_kind {
    TROUBLE_BACKUP_FAILED,
    TROUBLE_SNAPSHOT_FAILED,
    TROUBLE_AUDIT_FAILED,
    TROUBLE_FILES_REPAIRED,
    TROUBLE_DISK_FILLING,
    TROUBLE_FEW_DESCRIPTORS,
    TROUBLE_DISK_PAUSED,
    TROUBLE_MEMBER_BEHIND,
    TROUBLE_NOT_READY,
    TROUBLE_TOKEN_FILE_INVALID,
    TROUBLE_KINDS
};

enum { TROUBLE_DETAIL_SIZE = 512, TROUBLES_MINUTES = 60 };

struct trouble_state {
    bool holds;        /* The condition held at the last sample. */
    bool is_over;      /* An attempt has succeeded since the last failure, or the disk fills slowly or with log. */
    uint64_t since_ms; /* When the condition began to hold. */
    uint64_t until_ms; /* The status lists the trouble before this time. */
    uint64_t count;    /* The last value of the counter that the condition watches. */
    raft_node_id peer; /* The member that it concerns; 0 for this node. */
    char detail[TROUBLE_DETAIL_SIZE];
};

/* Must be zero-initialized. */
struct troubles {
    struct trouble_state list[TROUBLE_KINDS];
    uint64_t free_bytes[TROUBLES_MINUTES];  /* A ring with one sample a minute. */
    uint64_t space_bytes[TROUBLES_MINUTES]; /* The same, plus the size of the log. */
    uint64_t minutes;                       /* The number of these samples so far. */
    uint64_t next_minute_ms;
};

struct troubles_sample {
    uint64_t now_ms;
    const struct node_status *status;
    const char *why_not_ready; /* Empty if the node is ready. */
    uint64_t log_bytes;
    uint64_t backups_failed;
    const char *backup_error; /* Empty unless the last attempt has failed. */
    uint64_t audit_failures;
    bool is_token_file_invalid;
    struct histogram disk_writes;
};

/* Returns the doctor's finding for a kind. Its code also names the kind in the status. */
const struct finding_kind *troubles_get_finding(enum trouble_kind kind);

/* Call it about once a second. */
void troubles_add_sample(struct troubles *troubles, const struct troubles_sample *sample);
/* Writes the member `troubles` of the status, unless there are none. */
void troubles_write_status(const struct troubles *troubles, uint64_t now_ms, struct json_writer *writer);

#endif
