#include "api/http/capacity.h"

#include "api/http/connections.h"
#include "api/http/header_limit.h"
#include "server/base/min_max.h"

enum { ACCOUNT_PART = 16 /* The reserve takes at most the size of the account divided by this. */ };

void capacity_init(struct connections *connections) {
    struct api *api = connections->api;
    struct capacity *capacity = &connections->capacity;
    const size_t sockets = MIN(lingering_descriptors() - lingering_most(), (size_t)1 << (CONNECTIONS_SLOT_BITS - 1));
    const size_t maximum = MIN(api->options.limits.connections_max, (sockets - 1) / 2);
    capacity->http2 = MIN(api->options.limits.connections_max, maximum + (maximum / 2));
    api->options.limits.connections_max = maximum;

    /* Each connection of the reserve has a second descriptor, for peers and for connections that are opening or closing.
     * Descriptors that are missing come from the lingering connections, so that the limits of streams stay the same. */
    capacity->connection_bytes = header_limit_connection_bytes(api) + (api->options.tls != NULL ? API_TLS_BYTES : 0);
    const size_t affordable = api->account.size / ACCOUNT_PART / capacity->connection_bytes;
    const size_t wanted = MIN(maximum / CAPACITY_RESERVE_PART, affordable);
    const size_t spare = sockets - 1 - (2 * maximum);
    capacity->reserve = MIN(wanted, (spare + connections->lingering.most / 2) / 2);
    capacity->sockets = MAX(sockets, (2 * (maximum + capacity->reserve)) + 1);
    connections->lingering.most -= capacity->sockets - sockets;
}

static size_t get_lasting_max(const struct connections *connections) {
    return 2 * (size_t)connections->api->options.limits.connections_max;
}

/* Counts the lasting connections that are never closed to admit others: all except locks. */
static size_t count_admitted(const struct connections *connections) {
    const struct api *api = connections->api;
    return api->grpc_connections + api->http_streams;
}

/* Counts the connections that take no space from requests. */
static size_t count_exempt(const struct connections *connections) {
    return MIN(count_admitted(connections) + connections->locks.count, get_lasting_max(connections)) + connections->peers;
}

static size_t count_requests(const struct connections *connections) {
    const size_t used = capacity_used(connections);
    return used - MIN(count_exempt(connections), used); /* A stream outlasts the start of its connection's closing. */
}

size_t capacity_used(const struct connections *connections) {
    return connections->open - connections->closing + connections->api->grpc_connections;
}

size_t capacity_limit(const struct connections *connections) {
    const struct capacity *capacity = &connections->capacity;
    const size_t exempt = count_exempt(connections);
    const size_t with_reserve = MIN(exempt + capacity->reserve, capacity->sockets - 1 - (capacity->reserve / 2));
    return MAX(connections->api->options.limits.connections_max, with_reserve);
}

bool capacity_admits_lasting(const struct connections *connections) {
    const struct capacity *capacity = &connections->capacity;
    const struct account *account = &connections->api->account;
    const size_t reserve_bytes = MIN(count_requests(connections), capacity->reserve) * capacity->connection_bytes;
    return count_admitted(connections) < get_lasting_max(connections) &&
           account->excess <= (account->size / 4 * 3) + reserve_bytes;
}

bool capacity_has_excess_locks(const struct connections *connections) {
    return count_admitted(connections) + connections->locks.count > get_lasting_max(connections);
}

bool capacity_exceeds_total(const struct connections *connections) {
    return capacity_used(connections) > get_lasting_max(connections);
}

bool capacity_exceeds_reserve(const struct connections *connections) {
    return count_requests(connections) > connections->capacity.reserve;
}
