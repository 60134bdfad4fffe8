/* The audit log (`--audit-log FILE|-`): who changed what, and who was refused, one JSON line each.
 *
 *     {"time":"2026-01-31T12:00:00.123Z","node":1,"event":"request","request":"POST /v1/members","status":200,"who":"ops",
 *      "role":"admin","address":"10.0.0.7"}
 *     {"time":"2026-01-31T12:00:01.004Z","node":1,"event":"members","term":3,"subject":41}
 *     {"time":"2026-01-31T12:00:02.001Z","node":1,"event":"tokens","outcome":"read"}
 *
 * Requests: everything that needs the role admin, and whatever was refused with 401, 403, 421 or the code "unauthorized".
 * Who hangs up before the answer has status 0 and the code "client_gone": what was asked may go on. Events: what this node
 * saw of leaders, members, snapshots and silent nodes (server/node/events.h, `subject` as there), and that tokens or
 * certificates were read anew, or are wrong ("outcome":"read" or "refused"). Tokens themselves never stand in it, nor
 * bodies, nor what follows the `?` of a target. The denial of a limited token names the key in "detail".
 *
 * With --audit-writes, each command of a client gets a line with "event":"write" (api/permission/write_audit.h). Those of
 * one request are written in chunks of whole lines.
 *
 * A line is one write(2), appended, not synced, by a thread of its own. It is there before the answer leaves, unless that
 * takes longer than AUDIT_PATIENCE_MS: once, then nobody waits until all is written. The file is 0600 when it is
 * made, and opened anew within a second after it was moved away (logrotate needs no signal). Of refusals more than
 * AUDIT_REFUSALS_MAX a second are only counted; a line with "event":"left_out" says how many. A line that cannot be
 * written, or for which a quarter of a MiB of others waits, is lost, counted (raftd_audit_failures_total) and told in the
 * node's log: the node goes on, since a full disk must not be a way to stop it. Threads: the reactor's. */
#ifndef RAFTD_AUDIT_H
#define RAFTD_AUDIT_H

#include "server/common/diagnostics.h"
#include "server/common/refreshed.h"
#include "server/json/json.h"

#include <stdbool.h>
#include <stdint.h>

enum {
    AUDIT_PATIENCE_MS = 10,
    AUDIT_REFUSALS_MAX = 100,
    AUDIT_MESSAGE_SIZE = 512,
    AUDIT_TEXT_MAX = 256 /* Bytes of a target; the rest is cut. */
};

struct audit;

struct audit_message {
    char text[AUDIT_MESSAGE_SIZE];
};

struct audit_request {
    const char *method;
    const char *target; /* As it came; cut at its '?'. */
    unsigned status;
    const char *code;    /* Of a problem; NULL: none. */
    const char *detail;  /* What a limited token may not do; NULL for all other requests. */
    const char *who;     /* The token's name; "": it has none, or nobody is known. */
    const char *role;    /* The token's; "" likewise. */
    const char *address; /* The client's. */
};

struct audit_write {
    const char *request; /* The method, and the path of the route or the name of the call. */
    const char *who;
    const char *role;
    const char *address;
    uint64_t index;          /* 0: the command is not known to be applied. */
    const char *outcome;     /* NULL: the result does not show it. */
    struct json_span error;  /* A JSON string; may be empty. */
    struct json_span change; /* A command that changes etcd's users, without its secret; may be empty. */
    struct json_span keys;   /* A JSON array; empty if the state machine does not report them. */
};

/* "-" is standard output. NULL: it cannot be opened, `out_message` says why. */
struct audit *audit_open(const char *path, uint64_t node_id, struct audit_message *out_message);
void audit_close(struct audit *audit); /* NULL is a no-op. */

/* Waits until all lines are written; false: not within that time. */
bool audit_drain(struct audit *audit, uint32_t wait_ms);

/* `now_ms` is monotonic, and only for the limit. NULL as the audit is a no-op, here and below. */
void audit_request(struct audit *audit, const struct audit_request *request, uint64_t now_ms);
void audit_event(struct audit *audit, const char *event, uint64_t term, uint64_t subject);

/* Adds the line of a command. It may stay in a buffer until audit_flush. */
void audit_write(struct audit *audit, const struct audit_write *write);
void audit_flush(struct audit *audit);

/* A line unless nothing has changed. */
void audit_refreshed(struct audit *audit, const char *event, enum refreshed refreshed);

/* About once a second: a file that was moved is opened anew, what was left out or failed is told. */
void audit_refresh(struct audit *audit, uint64_t now_ms, const struct diagnostics *diagnostics);
/* Lines that are lost so far. */
uint64_t audit_failures(const struct audit *audit);

#endif
