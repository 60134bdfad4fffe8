#include "server/reactor.h"

#include "server/base/fatal_message.h"
#include "server/base/min_max.h"
#include "server/common/heap.h"
#include "server/bootstrap/marks.h"
#include "server/machine/user_source.h"
#include "server/machine/plugin/machine_exec.h"
#include "server/machine/registry.h"
#include "server/machine/traits.h"
#include "server/reactor_parts.h"
#include "server/revocation/ledger_file.h"

#include <assert.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

enum {
    REACTOR_API_DESCRIPTORS = 8, /* More than the API has. */
    REACTOR_WAIT_MAX_MS = 60000, /* Nothing is due later than this without being looked at again. */
    REACTOR_SHUTDOWN_MAX_MS = 5000,
    REACTOR_CLOSING_MS = 100,     /* A round trip: until a connection is made that a client has begun. */
    REACTOR_DRAIN_MS = 1000,      /* Longest wait for clients to leave, before the node rejects commands. */
    REACTOR_HANDSHAKES_MS = 2000, /* Longest wait for slow handshakes. It covers one lost SYN-ACK. */
    REACTOR_HANDSHAKE_POLL_MS = 20,
    REACTOR_REFRESH_MS = 1000, /* Between two looks at what is watched. */
    REACTOR_LONG_MS = 50       /* Others may have been heard meanwhile. */
};

static void written(void *context, uint64_t number) {
    const struct reactor *reactor = context;
    node_written(reactor->node, number);
}

static void stepped(void *context) {
    const struct reactor *reactor = context;
    node_disk_moves(reactor->node);
}

static void room(void *context, const struct storage_room *told) {
    const struct reactor *reactor = context;
    node_room(reactor->node, told);
}

static void entries_read(void *context, uint64_t token, struct raft_entry *entries, size_t count, struct buffer *buffer) {
    const struct reactor *reactor = context;
    node_entries_read(reactor->node, token, entries, count, buffer);
}

static void gather(struct reactor *reactor, uint64_t now_ms) {
    const struct disk_ends ends = {.context = reactor,
                                   .written = written,
                                   .stepped = stepped,
                                   .room = room,
                                   .entries_read = entries_read,
                                   .holds_jobs = node_is_busy(reactor->node)};
    peers_run(reactor->peers);
    disk_threads_collect(reactor->disk, &ends);
    api_run(reactor->api, now_ms, reactor->asked | API_NEW_TURN);
}

/* What the turn has for others leaves at once: messages first, which others wait for before they answer. */
static void hand_out(struct reactor *reactor, uint64_t now_ms) {
    peers_run(reactor->peers);
    api_run(reactor->api, now_ms, 0);
}

/* Files of tokens or certificates, which may change, an audit log, which may be moved, or a program, which may end. */
static bool has_watched(const struct reactor *reactor) {
    bool any = reactor->audit != NULL || reactor->program;
    for (size_t i = 0; i < REACTOR_FILES; i++) {
        any = any || reactor->files[i] != NULL;
    }
    return any;
}

static void refresh(struct reactor *reactor, uint64_t now_ms) {
    bool files_read = atomic_exchange(&reactor->files_read, false);
    if (!has_watched(reactor) || (now_ms < reactor->refresh_ms && !files_read)) {
        return;
    }
    reactor->refresh_ms = now_ms + REACTOR_REFRESH_MS;
    for (size_t i = 0; i < TLS_USES; i++) {
        struct tls *tls = reactor->certificates->list[i];
        if (tls != NULL) {
            audit_refreshed(reactor->audit, "certificates",
                            tls_refresh(tls, now_ms, (int64_t)time(NULL), reactor->diagnostics));
            tls_remind(tls, now_ms, reactor->diagnostics);
        }
    }
    if (reactor->tokens != NULL) {
        audit_refreshed(reactor->audit, "tokens", tokens_refresh(reactor->tokens, reactor->diagnostics));
        tokens_remind(reactor->tokens, now_ms, reactor->diagnostics);
    }
    audit_refresh(reactor->audit, now_ms, reactor->diagnostics);
    /* A service manager may stop the program together with the node. */
    if (reactor->program && !machine_traits_of(reactor->options->machine)->is_service && !reactor->shutting_down &&
        !node_is_busy(reactor->node)) {
        machine_exec_look(node_machine_state(reactor->node));
    }
}

static void follow_tokens(struct reactor *reactor, uint64_t now_ms) {
    if (reactor->ledger != nullptr) {
        ledger_file_turn(reactor->ledger, reactor->node, now_ms);
        peers_set_token(reactor->peers, tokens_peer(reactor->tokens));
    }
}

/* Looks up who there is, when the node searches. */
static void look_up(struct reactor *reactor) {
    if (reactor->lookup == NULL) {
        return;
    }
    struct lookup_found found;
    if (lookup_take(reactor->lookup, &found)) {
        const char *urls[LOOKUP_MAX];
        for (size_t i = 0; i < found.count; i++) {
            urls[i] = found.urls[i];
        }
        node_found(reactor->node, urls, found.count, found.why);
    }
    if (node_searches(reactor->node)) {
        lookup_begin(reactor->lookup);
    }
}

/* Followers send each other nothing until the leader fails, and the name server may fail with it. */
static void prefetch_addresses(struct reactor *reactor, uint64_t now_ms) {
    if (now_ms < reactor->prefetch_ms) {
        return;
    }
    reactor->prefetch_ms = now_ms + RESOLVER_REFRESH_MS;
    const struct members *members = node_members(reactor->node);
    struct members others = {.count = 0};
    for (const struct members_member *member = members->list; member < members->list + members->count; member++) {
        if (strcmp(member->url, reactor->options->advertise_url) != 0) {
            char buffer[MEMBERS_URL_SIZE];
            struct members_member *other = &others.list[others.count++];
            *other = *member;
            snprintf(other->url, sizeof other->url, "%s", node_secure_url(reactor->node, member->id, member->url, buffer));
        }
    }
    struct message_address sender;
    node_address(reactor->node, &(struct members_member){.id = 0}, &sender);
    peers_follow_members(reactor->peers, &others, &sender, reactor->options->machine->name);
}

/* What has happened since the last turn. */
static void audit_events(struct reactor *reactor) {
    if (reactor->audit == NULL) {
        return;
    }
    struct event event;
    while (node_event(reactor->node, &reactor->audited, &event)) {
        audit_event(reactor->audit, event_kind_name(event.kind), event.term, event.subject);
    }
}

enum { READY_WAIT_MAX_MS = 30000 }; /* A third of systemd's default timeout for a start. */

/* As in etcd, a member with a name has started once it can serve. Test frameworks wait for etcd's text in the log. The
 * supervisor's wait is limited, because a new cluster needs all of its members, and an installer may start the next one
 * only after this one. */
static void report_readiness(struct reactor *reactor, uint64_t now_ms) {
    char why[PROBLEM_DETAIL_SIZE];
    if (reactor->is_starting && node_ready(reactor->node, why, sizeof why)) {
        reactor->is_starting = false;
        diagnostics_write(reactor->diagnostics, DIAGNOSTICS_INFO, "raftd", "ready to serve client requests");
    }
    if (reactor->ready_by_ms != 0 && (now_ms >= reactor->ready_by_ms || !reactor->is_starting)) {
        reactor->ready_by_ms = 0;
        supervisor_ready(reactor->supervisor);
    }
}

static void tell_supervisor(struct reactor *reactor, uint64_t now_ms) {
    supervisor_turned(reactor->supervisor, now_ms);
    if (reactor->supervisor == NULL || reactor->shutting_down) {
        return;
    }
    struct node_brief brief;
    node_brief(reactor->node, &brief);
    char line[SUPERVISOR_STATUS_SIZE];
    int size = snprintf(line, sizeof line, "node %s ", node_label(reactor->node, brief.id).text);
    char *rest = line + size;
    size_t room = sizeof line - (size_t)size;
    if (brief.cluster_id[0] == '\0') {
        snprintf(rest, room, "belongs to no cluster yet");
    } else if (brief.leader == 0) {
        snprintf(rest, room, "knows no leader in term %" PRIu64, brief.term);
    } else if (brief.leader == brief.id) {
        snprintf(rest, room, "leads in term %" PRIu64, brief.term);
    } else {
        snprintf(rest, room, "follows node %s in term %" PRIu64, node_label(reactor->node, brief.leader).text, brief.term);
    }
    supervisor_status(reactor->supervisor, line);
}

static void remove_marks(void *context) {
    const struct reactor *reactor = context;
    marks_remove(storage_directory(reactor->storage), MARK_RESTORING, reactor->diagnostics);
    marks_remove(storage_directory(reactor->storage), MARK_PROVISIONAL, reactor->diagnostics);
    marks_remove(storage_directory(reactor->storage), MARK_AWAITED, reactor->diagnostics);
    marks_remove(storage_directory(reactor->storage), MARK_RECOVERED, reactor->diagnostics); /* Last: it overrides them. */
    diagnostics_write(reactor->diagnostics, DIAGNOSTICS_INFO, "members", "all nodes of --cluster have joined");
}

static void marks_removed(void *context, bool ran) {
    (void)context;
    (void)ran; /* If not, the node ends, and the next life does it. */
}

/* On a disk thread: the reactor waits for no disk. */
static void end_founding(struct reactor *reactor) {
    reactor->has_marks |= node_is_taking_in(reactor->node);
    if (!reactor->has_marks || node_is_taking_in(reactor->node)) {
        return;
    }
    reactor->has_marks = false;
    const struct disk disk = disk_threads_interface(reactor->disk);
    const struct disk_job job = {.context = reactor, .work = remove_marks, .done = marks_removed};
    disk.run(disk.context, DISK_LANE_SHORT, &job);
}

/* Returns `wait`, or the time until `due_ms` if that is shorter. */
static uint64_t shorten_wait(uint64_t wait, uint64_t due_ms, uint64_t now_ms) {
    uint64_t left = due_ms > now_ms ? due_ms - now_ms : 0;
    return left < wait ? left : wait;
}

/* How long nothing needs to be done unless a descriptor becomes ready. */
static int wait_ms(const struct reactor *reactor, uint64_t now_ms) {
    uint64_t wait = shorten_wait(api_timeout_ms(reactor->api, now_ms), node_next_deadline_ms(reactor->node), now_ms);
    wait = shorten_wait(wait, supervisor_next_deadline_ms(reactor->supervisor), now_ms);
    wait = shorten_wait(wait, backups_deadline_ms(reactor->backups), now_ms);
    wait = shorten_wait(wait, absences_deadline_ms(&reactor->absences), now_ms);
    wait = reactor->shutting_down ? wait : shorten_wait(wait, start_files_deadline_ms(reactor->start_files), now_ms);
    wait = has_watched(reactor) ? shorten_wait(wait, reactor->refresh_ms, now_ms) : wait;
    if (reactor->shutting_down) {
        wait = shorten_wait(wait, reactor->shutdown_deadline_ms, now_ms);
        wait = reactor->closing_ms > now_ms ? shorten_wait(wait, reactor->closing_ms, now_ms) : wait;
        wait = reactor->drain_until_ms > now_ms ? shorten_wait(wait, reactor->drain_until_ms, now_ms) : wait;
        if (reactor->drain_until_ms != 0 && wait > REACTOR_HANDSHAKE_POLL_MS) {
            wait = REACTOR_HANDSHAKE_POLL_MS; /* No event reports that a writer has paused. */
        }
    } else if (reactor->ready_by_ms != 0) {
        wait = shorten_wait(wait, reactor->ready_by_ms, now_ms);
    }
    return wait < REACTOR_WAIT_MAX_MS ? (int)wait : REACTOR_WAIT_MAX_MS;
}

static void on_transferred(void *context, const struct node_transfer_answer *response) {
    struct reactor *reactor = context;
    (void)response; /* After a failure the node still leads, which node_departure reports. */
    reactor->http_drain = REACTOR_HTTP_TRANSFERRED;
}

/* Sends the clients that write by HTTP/1 to other nodes. Returns true when they have left, or cannot be made to leave.
 * After "Connection: close" a client connects to the same node again, so new connections must be refused. That cannot be
 * undone, and a leader must stay reachable, so it transfers its leadership first. */
static bool drain_http_writers(struct reactor *reactor, uint64_t now_ms) {
    if (reactor->http_drain == REACTOR_HTTP_NO_WRITERS && !api_has_writers(reactor->api, now_ms)) {
        return true;
    }
    if (reactor->http_drain == REACTOR_HTTP_TRANSFERRING) {
        return false;
    }
    if (reactor->http_drain != REACTOR_HTTP_REFUSING) {
        enum node_departure departure = node_departure(reactor->node);
        if (departure == NODE_DEPARTURE_TRANSFER && reactor->http_drain == REACTOR_HTTP_NO_WRITERS) {
            reactor->http_drain = REACTOR_HTTP_TRANSFERRING;
            (void)node_transfer(reactor->node, 0, (struct node_wait){.timeout_ms = REACTOR_SHUTDOWN_MAX_MS}, on_transferred,
                                reactor);
            return false;
        }
        if (departure != NODE_DEPARTURE_FREE) {
            return true;
        }
        reactor->http_drain = REACTOR_HTTP_REFUSING;
        reactor->refused_ms = now_ms;
        api_refuse_callers(reactor->api);
    }
    return now_ms >= reactor->refused_ms + REACTOR_CLOSING_MS && !api_has_writers(reactor->api, now_ms);
}

/* Shuts the node down once clients have stopped sending requests. Many do not repeat a write that the node rejects. */
static void shut_down_when_drained(struct reactor *reactor, uint64_t now_ms) {
    if (reactor->drain_until_ms == 0) {
        return;
    }
    if (node_is_preparing(reactor->node)) {
        reactor->shutdown_deadline_ms = now_ms + REACTOR_SHUTDOWN_MAX_MS;
        return;
    }
    if (now_ms >= reactor->drain_until_ms || (drain_http_writers(reactor, now_ms) && api_is_drained(reactor->api))) {
        reactor->drain_until_ms = 0;
        api_close_idle_clients(reactor->api);
        node_shut_down(reactor->node);
    }
}

static void begin_shutdown(struct reactor *reactor, const char *why, bool starts_over) {
    reactor->starts_over = starts_over;
    diagnostics_write(reactor->diagnostics, DIAGNOSTICS_INFO, "raftd", "%s: finishes the requests in flight", why);
    reactor->shutting_down = true;
    uint64_t now_ms = reactor_clock_ms();
    reactor->shutdown_deadline_ms = now_ms + REACTOR_SHUTDOWN_MAX_MS;
    reactor->drain_until_ms = now_ms + REACTOR_DRAIN_MS;
    supervisor_stopping(starts_over ? NULL : reactor->supervisor);
    api_drain(reactor->api);
    shut_down_when_drained(reactor, now_ms);
    /* From here on a second signal ends the process at once, wherever it is: a disk that hangs would hold it for ever. */
    if (reactor->signal_descriptor >= 0 && !starts_over) {
        sigset_t signals = reactor_ending_signals();
        pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
    }
}

/* Shuts down a node that etcd's users cannot protect. It first catches up, because a later entry may disable them. */
static void check_users(struct reactor *reactor) {
    char why[PROBLEM_DETAIL_SIZE];
    const struct user_source *users = machine_traits_of(reactor->options->machine)->users;
    if (!options_support_users(reactor->options) && users != NULL &&
        users->read_status(node_machine_state(reactor->node)).enabled && node_ready(reactor->node, why, sizeof why)) {
        reactor->failure = "the cluster has authentication enabled. " OPTIONS_USERS_RULE
                           ". To use other options, first run `etcdctl auth disable` on such a member";
        diagnostics_write(reactor->diagnostics, DIAGNOSTICS_ERROR, "raftd", "%s", reactor->failure);
        begin_shutdown(reactor, "stopped", false);
    }
}

const char *reactor_failure(const struct reactor *reactor) {
    return reactor->failure;
}

/* Of operators, of logrotate, and of the system when a terminal is closed. */
static void hang_up(struct reactor *reactor) {
    if (reactor->had_terminal && !reactor_terminal_is_there()) {
        begin_shutdown(reactor, "SIGHUP, and the terminal is gone", false);
        return;
    }
    bool any = false;
    for (size_t i = 0; i < REACTOR_FILES; i++) {
        if (reactor->files[i] != NULL) {
            file_watch_request_reload(reactor->files[i]);
            any = true;
        }
    }
    reactor->refresh_ms = 0; /* The audit log may have been moved. */
    diagnostics_write(reactor->diagnostics, DIAGNOSTICS_INFO, "raftd", "SIGHUP: %s",
                      any ? "reads certificates and tokens again" : "there are no certificates or tokens to reload");
}

static void read_signal(struct reactor *reactor) {
    struct signalfd_siginfo info;
    if (read(reactor->signal_descriptor, &info, sizeof info) != (ssize_t)sizeof info ||
        (reactor->shutting_down && !reactor->starts_over)) {
        return;
    }
    if (info.ssi_signo == SIGHUP) {
        hang_up(reactor);
    } else {
        begin_shutdown(reactor, info.ssi_signo == SIGINT ? "SIGINT" : "SIGTERM", false);
    }
}

static void await(struct reactor *reactor, int timeout_ms) {
    enum { OWN_DESCRIPTORS = 2 };
    struct curl_waitfd waits[OWN_DESCRIPTORS + REACTOR_API_DESCRIPTORS + 1] = {
        {.fd = reactor->signal_descriptor, .events = CURL_WAIT_POLLIN}, /* -1 is passed over. */
        {.fd = reactor->wake_descriptor, .events = CURL_WAIT_POLLIN},
    };
    int descriptors[REACTOR_API_DESCRIPTORS];
    unsigned count = api_descriptors(reactor->api, descriptors, REACTOR_API_DESCRIPTORS);
    assert(count <= REACTOR_API_DESCRIPTORS);
    for (unsigned i = 0; i < count; i++) {
        waits[OWN_DESCRIPTORS + i] = (struct curl_waitfd){.fd = descriptors[i], .events = CURL_WAIT_POLLIN};
    }
    unsigned total = OWN_DESCRIPTORS + count;
    const struct pollfd query = node_get_query_event(reactor->node);
    if (query.fd >= 0) { /* libcurl allocates for more than ten descriptors, even for unused ones. */
        waits[total++] =
            (struct curl_waitfd){.fd = query.fd, .events = query.events == POLLOUT ? CURL_WAIT_POLLOUT : CURL_WAIT_POLLIN};
    }
    peers_wait(reactor->peers, waits, total, timeout_ms);
    reactor->asked = 0;
    for (unsigned i = 0; i < count; i++) {
        reactor->asked |= waits[OWN_DESCRIPTORS + i].revents != 0 ? 1U << i : 0;
    }
    if (waits[1].revents != 0) {
        uint64_t woken;
        ssize_t got = read(reactor->wake_descriptor, &woken, sizeof woken);
        (void)got; /* That it woke is all that counts. */
    }
    if (waits[0].revents != 0) {
        read_signal(reactor);
    }
    if ((reactor->stopped || node_must_start_over(reactor->node)) && !reactor->shutting_down) {
        begin_shutdown(reactor, reactor->stopped ? "stopped" : "starts over", !reactor->stopped);
    }
}

/* The next leader, and those who vote for it, may have to open connections to this node: no more are taken only when
 * leadership is handed over. True in the turn in which that is so. */
static bool end_when_handed_over(struct reactor *reactor, uint64_t now_ms) {
    if (!reactor->shutting_down || reactor->ending || reactor->drain_until_ms != 0 || !node_may_end(reactor->node)) {
        return false;
    }
    if (reactor->closing_ms == 0) {
        reactor->closing_ms = now_ms + (reactor->http_drain == REACTOR_HTTP_REFUSING ? 0 : REACTOR_CLOSING_MS);
        reactor->handshakes_until_ms = now_ms + REACTOR_HANDSHAKES_MS;
        api_refuse_callers(reactor->api);
    }
    if (now_ms >= reactor->closing_ms && now_ms < reactor->handshakes_until_ms && api_has_handshakes(reactor->api)) {
        reactor->closing_ms = now_ms + REACTOR_HANDSHAKE_POLL_MS;
    }
    if (now_ms < reactor->closing_ms) {
        return false;
    }
    reactor->ending = true;
    api_stop_accepting(reactor->api);
    return true;
}

static bool finished(const struct reactor *reactor, uint64_t now_ms) {
    return reactor->shutting_down && reactor->shutdown_deadline_ms != UINT64_MAX &&
           ((reactor->ending && api_idle(reactor->api)) || now_ms >= reactor->shutdown_deadline_ms);
}

/* Answers the time. What others sent while this node read a large request is read, too, before any of them counts as
 * silent. */
static uint64_t gather_fully(struct reactor *reactor, uint64_t now_ms) {
    gather(reactor, now_ms);
    uint64_t after_ms = reactor_clock_ms();
    if (after_ms - now_ms < REACTOR_LONG_MS) {
        return after_ms;
    }
    node_tick(reactor->node, after_ms);
    await(reactor, 0);
    gather(reactor, after_ms);
    return reactor_clock_ms();
}

/* Runs one turn, and then waits for the next event, but not beyond `until_ms`. */
static void run_turn(struct reactor *reactor, uint64_t until_ms) {
    uint64_t now_ms = reactor_clock_ms();
    absences_tick(&reactor->absences, now_ms);
    node_tick(reactor->node, now_ms);
    refresh(reactor, now_ms);
    reactor->now_ms = gather_fully(reactor, now_ms);
    look_up(reactor);
    node_turn(reactor->node, reactor->now_ms);
    now_ms = reactor->now_ms; /* The standby may have run later turns. */
    reactor_record_absences(reactor, now_ms);
    follow_tokens(reactor, now_ms);
    hand_out(reactor, now_ms);
    if (!reactor->shutting_down) {
        backups_turn(reactor->backups, reactor->node, now_ms);
        disk_use_turn(&reactor->disk_use, now_ms);
        prefetch_addresses(reactor, now_ms);
        start_files_turn(reactor->start_files, now_ms);
        check_users(reactor);
        report_readiness(reactor, now_ms);
    }
    audit_events(reactor);
    tell_supervisor(reactor, now_ms);
    end_founding(reactor);
    heap_rest(now_ms);
    shut_down_when_drained(reactor, now_ms);
    if (reactor->shutting_down && node_is_handing_over(reactor->node)) {
        reactor->shutdown_deadline_ms = MAX(reactor->shutdown_deadline_ms, now_ms + REACTOR_SHUTDOWN_MAX_MS);
    }
    bool at_once = end_when_handed_over(reactor, now_ms) || finished(reactor, now_ms) || node_has_work(reactor->node);
    await(reactor, at_once ? 0 : (int)shorten_wait((uint64_t)wait_ms(reactor, now_ms), until_ms, now_ms));
}

/* A node whose state machine hangs falls silent, like a frozen process. The others then elect a leader, and a liveness
 * probe or the watchdog restarts it. That would never end for an entry that is being replayed. */
static void on_standby_turn(void *context, uint64_t busy_ms) {
    struct reactor *reactor = context;
    uint64_t now_ms = reactor_clock_ms();
    /* A program's call has a deadline, so the node waits for it, and then takes its checkpoint. */
    if (reactor->shutting_down && now_ms >= reactor->shutdown_deadline_ms && reactor->owns_process && !reactor->program) {
        fatal_message_print(
            "raftd: ended during a call of the state machine, without a checkpoint: start the same code again\n");
        _exit(0); /* As safe as SIGKILL: the next start applies the log again. */
    }
    if (node_is_replaying(reactor->node)) {
        start_progress_report_entry(&reactor->progress, busy_ms);
        busy_ms = NODE_HUNG_MS - START_PROGRESS_INTERVAL_MS; /* Never hung, and the turn ends for the next report. */
    }
    if (machine_traits_of(reactor->options->machine)->is_service) {
        busy_ms = 0; /* Its calls have a short deadline, so they last this long only if the whole node stands still. */
    }
    if (busy_ms >= NODE_HUNG_MS && !reactor->is_hung) {
        struct node_brief brief;
        node_brief(reactor->node, &brief);
        diagnostics_write(
            reactor->diagnostics, DIAGNOSTICS_ERROR, "machine",
            "%s has been in one call for %d s, after index %" PRIu64 ": this node does not respond until the call returns",
            machine_skip_service_prefix(reactor->options->machine->name), NODE_HUNG_MS / 1000, brief.applied_index);
    }
    reactor->is_hung = busy_ms >= NODE_HUNG_MS;
    if (!reactor->is_hung && !finished(reactor, now_ms)) {
        run_turn(reactor, now_ms + NODE_HUNG_MS - busy_ms);
        return;
    }
    reactor->now_ms = now_ms;
    api_tick(reactor->api, now_ms); /* Otherwise the call's response could be overdue before it is sent. */
    if (poll(&(struct pollfd){.fd = reactor->signal_descriptor, .events = POLLIN}, 1, STANDBY_TICK_MS) > 0) {
        read_signal(reactor);
    }
}

bool reactor_run(struct reactor *reactor, struct supervisor *supervisor) {
    uint64_t now_ms = reactor_clock_ms();
    reactor->supervisor = supervisor;
    reactor->is_starting = reactor->options->member.name != NULL;
    if (supervisor != NULL && reactor->is_starting) {
        reactor->ready_by_ms = now_ms + READY_WAIT_MAX_MS;
    } else {
        supervisor_ready(supervisor);
    }
    if (reactor->standby != NULL) {
        standby_attach(reactor->standby, &(struct standby_loop){reactor, on_standby_turn, reactor_wake});
    }
    while (!finished(reactor, reactor_clock_ms())) {
        run_turn(reactor, UINT64_MAX);
    }
    reactor->shutdown_deadline_ms = UINT64_MAX; /* The last snapshot takes as long as the state needs. */
    while (!start_files_finish(reactor->start_files) || !node_save_state(reactor->node)) {
        run_turn(reactor, reactor_clock_ms() + STANDBY_TICK_MS);
    }
    node_store_commit_index(reactor->node); /* The disk thread finishes all writes before it ends. */
    return reactor->starts_over;
}
