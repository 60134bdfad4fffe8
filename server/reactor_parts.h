/* The reactor's parts, between the file that puts them together (reactor_parts.c) and the loop (reactor.c). */
#ifndef RAFTD_REACTOR_PARTS_H
#define RAFTD_REACTOR_PARTS_H

#include "server/common/process_manager.h"
#include "server/reactor.h"

#include "api/api.h"
#include "server/backup/backups.h"
#include "server/disk/disk.h"
#include "server/disk/disk_use.h"
#include "server/disk/absences.h"
#include "server/bootstrap/lookup.h"
#include "server/bootstrap/start_files.h"
#include "server/node/node.h"
#include "server/peers/peers.h"
#include "server/standby.h"
#include "storage/start_progress.h"

#include <signal.h>
#include <stdatomic.h>

enum { REACTOR_FILES = TLS_USES + 1 };

/* The steps in which a stopping node sends the clients that write by HTTP/1 to other nodes. */
enum reactor_http_drain {
    REACTOR_HTTP_NO_WRITERS,
    REACTOR_HTTP_TRANSFERRING, /* The node transfers its leadership. */
    REACTOR_HTTP_TRANSFERRED,  /* The transfer has ended, perhaps without success. */
    REACTOR_HTTP_REFUSING      /* New connections are refused, and the open ones are served. */
};

struct reactor {
    const struct options *options;           /* Borrowed. */
    const struct diagnostics *diagnostics;   /* Borrowed. */
    struct tokens *tokens;                   /* Borrowed; may be NULL. */
    struct ledger_file *ledger;              /* Borrowed; set exactly if `tokens` is. */
    const struct certificates *certificates; /* Borrowed. */
    struct audit *audit;                     /* Borrowed; may be NULL. */
    bool program;                            /* Is the state machine. */
    uint64_t audited;                        /* Of the node's events, so many stand in it. */
    struct storage *storage;                 /* Borrowed. */
    struct snapshot_directory *snapshots;
    struct peers *peers;
    struct disk_threads *disk;
    struct disk_use disk_use;
    struct absences absences;
    struct login_uses *login_uses; /* NULL without etcd's users. */
    struct node *node;
    struct start_files *start_files;
    struct backups *backups; /* NULL: no --backup-dir. */
    struct lookup *lookup;   /* NULL: no --discover. */
    struct api *api;
    struct standby *standby; /* NULL with a built-in state machine. */
    uint64_t now_ms;         /* The time of the current turn, on either thread. */
    bool is_hung;            /* The standby has fallen silent in its last turn. */

    struct service_command replace_command; /* For the node's log. Set only under compose, or with a bundle. */

    struct start_progress progress; /* The standby's copy. */
    int wake_descriptor;            /* The disk's threads write here. */
    int signal_descriptor;          /* SIGTERM, SIGINT and, in raftd, SIGHUP arrive here; -1: the program handles them. */
    bool owns_process;              /* The program is raftd itself, not one that embeds a node. */
    bool had_terminal;              /* The process had a terminal at its start; SIGHUP may report its loss. */
    atomic_bool stopped;            /* By reactor_stop. */
    struct file_watch *files[REACTOR_FILES]; /* Who looks at certificates and tokens; borrowed, NULL: there are none. */
    atomic_bool files_read;                  /* Certificates or tokens are there to be taken. */
    bool has_marks;                          /* The data directory marks an incomplete restore or recovery. */
    bool starts_over;                        /* The shutdown is only for node_must_start_over. */
    unsigned asked;                          /* Something has come in for the api: on which of its descriptors (api_run). */
    bool shutting_down;
    const char *failure;     /* The error that has caused the shutdown, or NULL. */
    uint64_t drain_until_ms; /* Until then the node still serves the requests of clients; 0: it does not. */
    enum reactor_http_drain http_drain;
    uint64_t refused_ms;          /* When REACTOR_HTTP_REFUSING began. */
    uint64_t handshakes_until_ms; /* Until then slow handshakes may delay `closing_ms`. */
    bool ending;                  /* Leadership is handed over, nobody new is let in. */
    uint64_t shutdown_deadline_ms;
    uint64_t closing_ms;           /* Then no more connections are taken; 0: leadership is not handed over yet. */
    uint64_t refresh_ms;           /* When what is watched is looked at next. */
    uint64_t prefetch_ms;          /* The time of the next prefetch of the members' addresses. */
    struct supervisor *supervisor; /* Borrowed while running; may be NULL. */
    uint64_t ready_by_ms;          /* The latest time to report readiness to it; 0: that is done. */
    bool is_starting;              /* A member with a name has not been ready yet. */
};

/* Monotonic, and counting while the machine is suspended: a lease must not outlive a nap. */
uint64_t reactor_clock_ms(void);
/* Ends the loop's wait. `context` is the reactor. */
void reactor_wake(void *context);
/* There is a terminal that this process belongs to. */
bool reactor_terminal_is_there(void);

/* Records the node's state after its turn in `absences`, and writes that record if it is due. */
void reactor_record_absences(struct reactor *reactor, uint64_t now_ms);

#endif
