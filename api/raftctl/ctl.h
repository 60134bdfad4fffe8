/* What the commands of raftctl share: a client of the cluster, and how answers become output and exit codes. */
#ifndef RAFTCTL_CTL_H
#define RAFTCTL_CTL_H

#include "api/raftctl/options.h"

#include <stdio.h>

enum ctl_exit { CTL_DONE = 0, CTL_FAILED = 1, CTL_WRONG_OPTION = 2, CTL_UNKNOWN = 3, CTL_UNAVAILABLE = 4 };

enum { CTL_TOKEN_FILE_MAX = 4096 };

struct ctl {
    const struct options *options;
    struct raftclient *client;
    char *endpoints; /* Owned. Those of the options, each with a scheme. */
    char token[CTL_TOKEN_FILE_MAX];
    char nodes[RAFTCLIENT_NODES_MAX * (RAFTCLIENT_URL_MAX + 1)]; /* Of ctl_keep_nodes; "": the endpoints. */
    bool changed; /* The cluster: it was done, whatever becomes of the output. */
};

/* False with a line on standard error: the token or the endpoints cannot be used. */
bool ctl_open(struct ctl *ctl, const struct options *options);
void ctl_close(struct ctl *ctl);

/* Another client like the one that ctl has. NULL as raftclient_create. */
struct raftclient *ctl_client(const struct ctl *ctl);
/* Later clients begin with all nodes that ctl's own knows now: the endpoints may be gone before their first call. */
void ctl_keep_nodes(struct ctl *ctl);

/* CTL_DONE when the answer is, else says on standard error what is wrong and answers with the exit code for that. */
int ctl_judge(const struct raftclient_answer *answer);

/* Prints "raftctl: " and the message as one line on standard error. Returns `code`. */
__attribute__((format(printf, 2, 3))) int ctl_error(int code, const char *format, ...);
#define ctl_wrong(...) ctl_error(CTL_WRONG_OPTION, __VA_ARGS__)
#define ctl_fail(...)  ctl_error(CTL_FAILED, __VA_ARGS__)

/* One line on standard error: a command or a query ("command") is not JSON from that byte on; answers CTL_FAILED. */
int ctl_bad_json(const char *what, size_t offset, const char *hint);
/* The hint for JSON that was typed in a shell. */
const char *ctl_hint(const char *typed, size_t offset);
/* The hint for what was typed. */
#define CTL_QUOTES "; in a shell, put JSON in single quotes, and strings inside it in double quotes: '\"hello\"'"

/* JSON, or words, as one line on standard output, at once; false when nobody reads any more. */
bool ctl_line(const char *bytes, size_t size);

/* A plain GET, judged; the body is in the client's answer. */
int ctl_get(const struct ctl *ctl, const char *path, const struct raftclient_answer **out_answer);
/* Prints a response: as it is with --output json, and otherwise by `print`. If that returns false, reports an error
 * that ends with `complaint`. Returns an exit code. */
int ctl_show(const struct ctl *ctl, const struct raftclient_answer *answer,
             bool (*print)(const struct raftclient_answer *answer), const char *complaint);

/* The client's `on_retry` for writes. A full disk or quota, unlike an election, rarely passes before the timeout, so this
 * prints that cause once. */
void propose_report_full_storage(struct raftclient *client);

/* Prints the result of a response. Returns false if the output cannot be written. */
typedef bool (*propose_printer)(const struct ctl *ctl, const struct raftclient_answer *answer);
/* Prints the result as JSON, or with --output json the whole response. */
bool propose_print_result(const struct ctl *ctl, const struct raftclient_answer *answer);
/* Proposes a command with an idempotency key, and prints that key if the outcome is unknown. Returns an exit code. */
int propose_one(struct ctl *ctl, const char *command, propose_printer print);

/* The commands. */
int propose_run(struct ctl *ctl);
int query_run(struct ctl *ctl);
int put_run(struct ctl *ctl);
int get_run(struct ctl *ctl);
int del_run(struct ctl *ctl);
int ls_run(struct ctl *ctl);
int import_run(struct ctl *ctl);
int export_run(struct ctl *ctl);
int sql_run(struct ctl *ctl);
int status_run(struct ctl *ctl);
int failover_run(struct ctl *ctl);
int watch_run(struct ctl *ctl);
int members_run(struct ctl *ctl);
int transfer_run(struct ctl *ctl);
int upgrade_run(struct ctl *ctl);
int snapshot_run(struct ctl *ctl);
int doctor_run(struct ctl *ctl);
int bench_run(struct ctl *ctl);
int lock_run(struct ctl *ctl);

/* Prints a response of /v1/cluster as a table. Returns false if it is invalid. */
bool status_print(const struct raftclient_answer *answer);

/* A part of snapshot_run: looks at the file of a backup, asks no node. */
int snapshot_verify(struct ctl *ctl, const char *path);

#endif
