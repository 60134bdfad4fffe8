/* HTTP in: routes, JSON, problems, the page's files (docs/http-api.md), on libmicrohttpd with an external loop. A request
 * is checked at the door, handed to the node, and its connection waits until the node answers. No Raft logic, no disk.
 *
 * Threads: the reactor's only. */
#ifndef RAFTD_API_H
#define RAFTD_API_H

#include "api/http/api_options.h"

struct api;

/* Sets the state machine, and the interfaces that serve it. */
void api_select_machine(struct api_options *options, const struct machine *machine);

/* Binds and listens. NULL with a sentence in `out_message` when the address cannot be had (in use, not ours, not
 * permitted). */
struct api *api_create(const struct api_options *options, const struct api_host *host, struct node *node,
                       struct peers *peers, struct storage_message *out_message);
/* Frees everything; every connection must have been answered (api_idle), or is cut. */
void api_destroy(struct api *api);

/* The port it listens on: listen_port, or the one the kernel chose when that was 0. */
uint16_t api_port(const struct api *api);
/* Returns a bound listener of this kind, preferably one without TLS, or NULL. */
const struct listener *api_find_listener(const struct api *api, enum listener_kind kind);

/* The descriptors to poll for reading (MHD's epoll and our own): fills up to `capacity`, answers how many. */
unsigned api_descriptors(const struct api *api, int *out_descriptors, unsigned capacity);
/* Milliseconds until api_run must run again if no descriptor is ready; UINT64_MAX: never. */
uint64_t api_timeout_ms(const struct api *api, uint64_t now_ms);
/* Moves everything on that is ready: accepts, reads, hands requests to the node, writes answers, enforces deadlines.
 * `ready`: 1 for the first descriptor, 2 for the second, and so on, all that are or may be; 0: only what the api itself has
 * left to do is done. The caller adds API_NEW_TURN once in each turn, which lets a share of the TLS handshakes begin. */
enum { API_NEW_TURN = 0x80, API_READY_ALL = 0xff };
void api_run(struct api *api, uint64_t now_ms, unsigned ready);
/* Sets the time from which new deadlines count, and does nothing else. */
void api_tick(struct api *api, uint64_t now_ms);

/* node_io.reply, with the api as context: answers a peer's request. */
void api_reply(void *context, uint64_t ticket, const struct message_answer *answer);

/* Begins the shutdown: sends gRPC clients to other nodes, and closes the HTTP/1 connections of clients after their next
 * response. The node must go on serving until api_is_drained. */
void api_drain(struct api *api);
/* Returns true if a client is writing on an HTTP/1 connection, so that more of its requests are likely to arrive. */
bool api_has_writers(const struct api *api, uint64_t now_ms);
/* Closes the idle HTTP/1 connections of clients. Those of peers stay open. */
void api_close_idle_clients(const struct api *api);
/* Returns true if no gRPC call needs the node any more. */
bool api_is_drained(const struct api *api);
/* Returns true if a client has begun to connect, and its first request has not arrived yet. */
bool api_has_handshakes(const struct api *api);
/* Before api_stop_accepting: refuses whoever calls from now on. The system may still be making connections, and these are
 * served. */
void api_refuse_callers(const struct api *api);
/* Shutdown: stops accepting, tells keep-alive connections to close with their next answer. */
void api_stop_accepting(struct api *api);
/* True when no request is being read, waits or is being answered. */
bool api_idle(const struct api *api);

#endif
