/* The parts that all commands of raftctl share: a client of the cluster, and the conversion of responses to output and exit
 * codes. */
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
    char nodes[RAFTCLIENT_NODES_MAX * (RAFTCLIENT_URL_MAX + 1)]; /* Set by ctl_keep_nodes; "": the endpoints are used. */
    bool changed; /* The command has changed the cluster, even if its output cannot be written. */
};

/* Returns false, and prints the reason on standard error, if the token or the endpoints cannot be used. */
bool ctl_open(struct ctl *ctl, const struct options *options);
void ctl_close(struct ctl *ctl);

/* Reads --token-file again. Returns true if it has another token, which later clients then send. */
bool ctl_reload_token(struct ctl *ctl);
/* Creates another client with the same settings. Returns NULL if raftclient_create does. */
struct raftclient *ctl_client(const struct ctl *ctl);
/* Makes later clients start with all nodes that `ctl->client` knows now. The endpoints may be gone before their first
 * call. */
void ctl_keep_nodes(struct ctl *ctl);

/* Returns CTL_DONE for a successful response. Otherwise prints the error on standard error, and returns its exit code. */
int ctl_judge(const struct raftclient_answer *answer);

/* Prints "raftctl: " and the message as one line on standard error. Returns `code`. */
__attribute__((format(printf, 2, 3))) int ctl_error(int code, const char *format, ...);
#define ctl_wrong(...) ctl_error(CTL_WRONG_OPTION, __VA_ARGS__)
#define ctl_fail(...)  ctl_error(CTL_FAILED, __VA_ARGS__)
#define ctl_note(...)  ((void)ctl_error(CTL_DONE, __VA_ARGS__))

/* Reports on standard error that a text stops being JSON at `offset`. `what` names the text, such as "command". Returns
 * CTL_FAILED. */
int ctl_bad_json(const char *what, size_t offset, const char *hint);
/* Returns the hint for invalid JSON that was typed in a shell. */
const char *ctl_hint(const char *typed, size_t offset);
/* The hint about quoting in a shell. */
#define CTL_QUOTES "; in a shell, put JSON in single quotes, and strings inside it in double quotes: '\"hello\"'"

/* Writes JSON or text as one line to standard output, and flushes it. Returns false if the output has no reader any
 * more. */
bool ctl_line(const char *bytes, size_t size);

/* Sends a GET, and returns the exit code of ctl_judge. `*out_answer` belongs to the client, and has the body. */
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
int du_run(struct ctl *ctl);
int history_run(struct ctl *ctl);
int revert_run(struct ctl *ctl);
int purge_run(struct ctl *ctl);
int import_run(struct ctl *ctl);
int export_run(struct ctl *ctl);
int sync_run(struct ctl *ctl);
int exec_run(struct ctl *ctl);
int sql_run(struct ctl *ctl);
int status_run(struct ctl *ctl);
int failover_run(struct ctl *ctl);
int watch_run(struct ctl *ctl);
int members_run(struct ctl *ctl);
int token_run(struct ctl *ctl);
int transfer_run(struct ctl *ctl);
int upgrade_run(struct ctl *ctl);
int snapshot_run(struct ctl *ctl);
int doctor_run(struct ctl *ctl);
int bench_run(struct ctl *ctl);
int lock_run(struct ctl *ctl);
int lock_break_run(struct ctl *ctl);

/* Prints a response of /v1/cluster as a table. Returns false if it is invalid. */
bool status_print(const struct raftclient_answer *answer);

/* Checks a backup file for snapshot_run, without contacting a node. */
int snapshot_verify(struct ctl *ctl, const char *path);

#endif
