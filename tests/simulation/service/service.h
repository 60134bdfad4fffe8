/* --machine service: the usual clients, faults and checks, with a service in place of `hashmap`.
 *
 *     program.c     the processes: their starts, delays and failures
 *     exchanges.c   the library: the messages of docs/service-protocol.md, and the caches
 *     reads.c       the library's `get` and `scan`
 *     handlers.c    the author's code, whose outcomes and changes are random
 *     renewals.c    clients that renew keys through any node, and the check that no expiry overtakes them
 *     watched.c     the handler of watched queries, whose reads depend on the values that it finds
 *     timers.c      the clocks that timers depend on
 *     model.c       replays the committed log from the records of the handlers
 *     service.c     creates all this, renews keys, and checks progress at the end */
#ifndef TESTS_SIMULATION_SERVICE_SERVICE_H
#define TESTS_SIMULATION_SERVICE_SERVICE_H

#include "tests/simulation/simulation.h"

/* -- service.c -- */

/* Makes all members run the service, and sets `simulation->service`. Call busy_draw afterwards. */
void service_create(struct simulation *simulation);
void service_destroy(struct service *service); /* NULL is a no-op. */
void service_step(struct service *service);
/* Lets all programs start, and ends the quarantines. */
void service_end_faults(struct service *service);
/* Checks in a cluster at rest that a majority serves after a crash of all nodes, and that all TTLs and timers end. */
void service_finish(struct service *service, const char *command);
/* Checks that a query's result names the index at which its handler has run, and leaves only the value in it. */
void service_convert_read(const struct service *service, struct client_line *line);
/* Writes the true result of a watched topic in the node's applied state. */
void service_write_watched(const struct service *service, const struct node *node, size_t topic,
                           struct json_writer *out_result);
/* Sets the text of a recorded refusal to the form that service_model_apply writes. Call it once for a line. */
void service_convert_refusal(struct client_line *line);
/* Returns the client's command in an entry of any state machine. It is empty if a service's entry expires keys. */
struct json_span service_find_command(const struct simulation *simulation, const struct raft_entry *entry);

/* -- model.c: answers.c calls these in the order of the log -- */

void service_model_expire(struct service *service, const struct raft_entry *entry, uint64_t now_ms);
/* Checks that no retry has reached a handler. Returns true if the command's entry has an outcome. */
bool service_model_check_origin(const struct service *service, const struct raft_entry *entry, bool is_retry);
/* Applies such an entry, and writes its result, or an object with "refused" and "refusal". */
void service_model_apply(struct service *service, const struct raft_entry *entry, uint64_t now_ms,
                         struct json_writer *out_result);
/* Writes the result of a query for one of the clients' keys. */
void service_model_query(const struct service *service, size_t key, struct json_writer *out_result);
/* Checks queries, watches and the streams of keys at `index`, which the model has reached. */
void service_model_check_reads(const struct service *service, raft_index index);

#endif
