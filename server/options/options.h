/* The command line and the environment: the settings of a node at its start (docs/options.md). One table
 * (server/options/options_table.c) names every option, its default and its bounds; parsing, the environment and --help all
 * read it.
 *
 * Every option can also be given as an environment variable: --data-dir as RAFTD_DATA_DIR. The command line wins; an empty
 * variable counts as absent. */
#ifndef RAFTD_OPTIONS_H
#define RAFTD_OPTIONS_H

#include "server/base/limits.h"
#include "server/common/diagnostics.h"
#include "server/common/listener.h"
#include "server/common/password.h"
#include "server/machine/machine.h"
#include "server/members/members.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

enum { OPTIONS_HOST_SIZE = 256 /* Bytes of a host with its NUL. */, OPTIONS_MESSAGE_SIZE = 1024 };

struct options_address {
    char host[OPTIONS_HOST_SIZE]; /* A name or an address; an IPv6 address without brackets. */
    uint16_t port;                /* 0: the system chooses one. */
};

/* The TLS settings of the client and metrics listeners, or of the peer listeners. All texts are owned; NULL: not given. */
struct options_tls {
    char *cert;
    char *key;
    char *ca;
    bool client_cert_auth;
    char *crl;
    char **allowed_names; /* NULL-terminated. A caller's certificate must have one of these common names, */
    char **allowed_hosts; /* or be valid for one of these hosts. */
    char *client_cert;    /* Peers only: presented to other nodes instead of `cert`. */
    char *client_key;
};

/* Separate ports for clients, peers and metrics, as etcd has them. Without listeners, `listen` and the tls_ options apply.
 * With listeners they are unused, and a peer's certificate must be valid for the host in that member's URL. */
struct options_ports {
    struct listener listeners[LISTENERS_MAX];
    size_t count;
    struct options_tls client_tls;
    struct options_tls peer_tls;
    char **cipher_suites;     /* Owned, NULL-terminated; IANA's names. NULL: the default. */
    unsigned tls_version_min; /* 12 or 13; 0: the default. */
    unsigned tls_version_max;
    bool open; /* As in etcd: no --insecure is needed, and programs may send any Host. */
};

/* A member that has a name instead of an ID, as in etcd. At the start, server/bootstrap/named_member.h validates these
 * texts, and replaces `id`, `advertise_url`, `cluster` and `join_url` with what follows from them. All texts are owned. */
struct options_member {
    char *name;            /* NULL: the member has no name, and the other fields are unused. */
    char *peer_urls;       /* The advertised URLs, separated by commas. */
    char *client_urls;     /* The advertised URLs, separated by commas. */
    char *initial_cluster; /* NAME=URL, separated by commas. NULL: not given, so this member founds a cluster alone. */
    char *cluster_token;   /* NULL: "etcd-cluster". */
    bool existing;         /* The cluster runs already, and this member was added to it. */
    bool keeps_list;       /* A restore uses `initial_cluster`, whichever members the backup has. */
    uint64_t learners_max; /* Learners that MemberAdd allows at a time; 0: one. */

    struct members_member self; /* Derived: this member, with the ID that it has as a founder. */
    bool is_reserved;           /* Derived: it joins only in the place of an unstarted member. */
    bool takes_over;            /* Derived: `restore_file` is the data directory, which etcd has restored. */
    uint32_t founding_delay_ms; /* Derived: see struct node_options. */
};

struct options {
    uint64_t id; /* 0: not given, with --discover; the data directory or chance decides. */
    struct options_address listen;
    int listen_socket; /* Derived: bound in advance for port 0, and borrowed during the start; 0: none. */
    struct options_ports ports;
    struct options_member member;
    char advertise_url[MEMBERS_URL_SIZE]; /* Empty: not given, with --discover (server/bootstrap/discover_self.h). So is
                                             client_url then. */
    char client_url[MEMBERS_URL_SIZE];
    char *data_dir;                  /* Owned. */
    struct members cluster;          /* For a single node, only itself; empty with --join. */
    bool has_list;                   /* `cluster` was given, and is no default. */
    char join_url[MEMBERS_URL_SIZE]; /* Empty: not given. */
    char *discover;                  /* Owned; NULL: not given. HOST:PORT. */
    uint64_t expect;                 /* Set whenever `discover` is. */
    bool only_joins;                 /* Derived: see struct node_options. */
    bool dry_run;
    bool learner;
    bool replace;
    char *restore_file;            /* Owned; NULL: not given. */
    uint64_t backup_version;       /* Derived: see struct node_options. */
    const struct machine *machine; /* NULL: the library at machine_path has it. */
    char *machine_path;            /* Owned; NULL: a built-in machine. A library's name or path, or exec:COMMAND. */
    uint32_t heartbeat_ms;
    uint32_t election_timeout_ms;
    char *backup_dir; /* Owned; NULL: none. */
    uint32_t backup_every_ms;
    uint64_t backup_keep;
    enum diagnostics_level log_level;
    bool log_json;
    char *token_file; /* Owned; NULL: clients are not authenticated. */
    bool tokens_optional;
    char *audit_log; /* Owned; NULL: none. */
    bool audit_writes;
    char *tls_cert; /* Owned; NULL: no TLS. */
    char *tls_key;  /* Owned; set whenever `tls_cert` is. */
    char *tls_ca;   /* Owned; NULL: nodes present no client certificates. */
    bool tls_optional;
    bool prefer_http2;
    bool insecure;
    char **allow_hosts;   /* Owned, NULL-terminated; so is each text. */
    char **allow_origins; /* The same. */
    struct password_hasher hasher;
    int64_t login_ttl_s; /* etcd's --auth-token-ttl. */
    struct limits limits;
    uint64_t nodes_per_host;
    uint64_t cache_bytes;
    uint64_t snapshot_entries;
};

struct command_line_option;

enum options_end {
    OPTIONS_RUN,     /* *out_options is filled in; clear it with options_clear. */
    OPTIONS_HELP,    /* --help was given. */
    OPTIONS_SUMMARY, /* -h was given to raftd itself. */
    OPTIONS_VERSION, /* --version was given. */
    OPTIONS_WRONG    /* *out_message has the error in one line, which names the option or variable. */
};

struct options_message {
    char text[OPTIONS_MESSAGE_SIZE];
};

/* `arguments` are those after the program's name, `environment` lines NAME=value; both end with NULL and are borrowed for
 * the call. */
enum options_end options_read(const char *const *arguments, const char *const *environment, struct options *out_options,
                              struct options_message *out_message);
/* Like options_read, but starts from `preset`, which has the fields that no option of raftd sets. It may move them out of
 * `preset`, which the caller clears in any case. */
enum options_end options_read_onto(struct options *preset, const char *const *arguments, const char *const *environment,
                                   struct options *out_options, struct options_message *out_message);
/* Replaces port 0 with the port that the system has chosen, and sets this node's URLs. They must not be used before. */
void options_set_port(struct options *options, uint16_t port);
void options_clear(struct options *options);

/* The command line of a subcommand (server/base/command_line.h). `usage` is its name and what it takes, as in "health
 * [URL]". */
enum options_end options_read_few(const char *usage, const char *const *arguments, const struct command_line_option *few,
                                  size_t count, const char **out_word, struct options_message *out_message);

#define OPTIONS_USERS_RULE "Its users need etcd's options (`raftd etcd`) and no token file"

#define OPTIONS_FREE_PORT_RULE "--listen with port 0 gives a cluster of one a new URL at each start"

/* Returns true if --listen has port 0, and options_set_port has not replaced it yet. */
static inline bool options_need_free_port(const struct options *options) {
    return options->listen.port == 0 && options->ports.count == 0;
}

static inline bool options_follow_etcd(const struct options *options) {
    return options->member.name != NULL;
}

/* Returns true if etcd's users can protect the node. With raftd's own options, clients could reach the routes of peers. */
static inline bool options_support_users(const struct options *options) {
    return options_follow_etcd(options) && options->token_file == NULL;
}

#endif
