#include "tests/bench/peers/node.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    NODES_MAX = 8,
    SNAPSHOT_ENTRIES = 100000, /* raftd's default. */
    TRAILING_ENTRIES = 10000,
};

static struct raft raft;
static int (*default_connect)(struct raft_uv_transport *, struct raft_uv_connect *, raft_id, const char *,
                              raft_uv_connect_cb);
static raft_uv_connect_cb libraft_on_connect; /* libraft's callback, which is the same for each connection. */

static void check(int error, const char *what) {
    if (error == 0)
        return;
    fprintf(stderr, "libraft-map: %s: %s %s\n", what, raft_strerror(error), raft.errmsg);
    exit(1);
}

static void on_connect(struct raft_uv_connect *request, struct uv_stream_s *stream, int status) {
    if (status == 0)
        uv_tcp_nodelay((uv_tcp_t *)stream, 1);
    libraft_on_connect(request, stream, status);
}

/* libraft leaves Nagle's algorithm on: a small message may wait 40 ms for the acknowledgement of the last one. */
static int connect_without_nagle(struct raft_uv_transport *transport, struct raft_uv_connect *request, raft_id id,
                                 const char *address, raft_uv_connect_cb callback) {
    libraft_on_connect = callback;
    return default_connect(transport, request, id, address, on_connect);
}

/* Called when the first command of a batch is applied, or leadership is lost. The map reports each result itself. */
static void on_applied(struct raft_apply *request, int status, void *result) {
    (void)result;
    free(request);
    if (status != 0)
        clients_fail();
}

/* Proposes all commands of one turn of the loop together, as one disk write and one message. */
static void propose_batch(uv_check_t *handle) {
    (void)handle;
    const struct raft_buffer *commands;
    unsigned count = clients_commands(&commands);
    if (count == 0)
        return;
    struct raft_apply *request = malloc(sizeof *request);
    if (request && raft_apply(&raft, request, commands, count, on_applied) == 0) {
        clients_proposed(request->index);
        return;
    }
    for (unsigned i = 0; i < count; i++)
        raft_free(commands[i].base);
    free(request);
    clients_fail();
}

static void start_node(uv_loop_t *loop, unsigned id, const char *directory, char **ports, int count) {
    static struct raft_uv_transport transport;
    static struct raft_io io;
    static struct raft_fsm fsm;
    static char addresses[NODES_MAX][sizeof "127.0.0.1:65535"];
    struct raft_configuration members;
    raft_configuration_init(&members);
    for (int i = 0; i < count; i++) {
        snprintf(addresses[i], sizeof addresses[i], "127.0.0.1:%.5s", ports[i]);
        check(raft_configuration_add(&members, (raft_id)i + 1, addresses[i], RAFT_VOTER), "members");
    }
    check(raft_uv_tcp_init(&transport, loop), "transport");
    default_connect = transport.connect;
    transport.connect = connect_without_nagle;
    check(raft_uv_init(&io, loop, directory, &transport), "files");
    map_init(&fsm, &raft);
    check(raft_init(&raft, &io, &fsm, id, addresses[id - 1]), "node");
    raft_set_snapshot_threshold(&raft, SNAPSHOT_ENTRIES);
    raft_set_snapshot_trailing(&raft, TRAILING_ENTRIES);
    raft_set_pre_vote(&raft, true);
    int error = raft_bootstrap(&raft, &members);
    check(error == RAFT_CANTBOOTSTRAP ? 0 : error, "first start"); /* The node already has a log. */
    raft_configuration_close(&members);
    check(raft_start(&raft), "start");
}

int main(int argc, char **argv) {
    int count = argc - 4;
    unsigned id = argc > 1 ? (unsigned)strtoul(argv[1], NULL, 10) : 0;
    if (id < 1 || count < (int)id || count > NODES_MAX) {
        fputs("usage: libraft-map ID FOLDER HTTP-PORT RAFT-PORT...\n", stderr);
        return 2;
    }
    static uv_loop_t loop;
    static uv_check_t after_reading;
    signal(SIGPIPE, SIG_IGN);
    uv_loop_init(&loop);
    start_node(&loop, id, argv[2], argv + 4, count);
    uv_check_init(&loop, &after_reading);
    uv_check_start(&after_reading, propose_batch);
    clients_listen(&loop, &raft, atoi(argv[3]));
    return uv_run(&loop, UV_RUN_DEFAULT);
}
