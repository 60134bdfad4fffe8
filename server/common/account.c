#include "server/common/account.h"

#include "server/base/invariant.h"
#include "server/base/list.h"
#include "server/base/memory.h"
#include "server/base/min_max.h"

#include <stdlib.h>

/* Large charges leave this part of the account free, so that a small request rarely costs another client its connection. */
enum { RESERVE_PART = 16 };
/* So many of the newest clients are not dropped for their buffers: each may be a probe, or a peer that has yet to speak. */
enum { NEWEST_SPARED = 16 };
/* A response counts as small beside a client that holds this many times more, and does not wait for that one to read. */
enum { SMALL_PART = 16 };

struct account_client {
    struct account *account;
    struct account_client *previous;
    struct account_client *next;
    account_drop drop; /* NULL: the client was dropped or removed, and is not in the account's list. */
    bool (*end_calls)(void *context, size_t excess, enum limit limit); /* May be NULL. */
    bool (*is_reading)(const void *context);                           /* May be NULL. */
    void *context;
    uint64_t wait_end_ms; /* When its responses stop waiting, unless one fits before; 0: none has waited since. */
    size_t references;    /* One for each open charge, and one until account_remove_client. */
    size_t buffers;
    size_t held;
    size_t held_by_kind[CHARGE_KIND_COUNT];
};

struct account_client *account_add_client(struct account *account, account_drop drop, void *context) {
    struct account_client *client = memory_alloc(sizeof *client);
    *client = (struct account_client){.account = account, .drop = drop, .context = context, .references = 1};
    LIST_PUSH(account->clients, client);
    return client;
}

void account_set_end_calls(struct account_client *client,
                           bool (*end_calls)(void *context, size_t excess, enum limit limit)) {
    client->end_calls = end_calls;
}

void account_set_is_reading(struct account_client *client, bool (*is_reading)(const void *context)) {
    client->is_reading = is_reading;
}

static void add_used(struct account *account, size_t growth) {
    account->used += growth;
    account->peak = MAX(account->used, account->peak);
}

void account_set_allowance(struct account *account, size_t bytes) {
    size_t old_excess = account->excess;
    account->allowance = bytes;
    account->excess = account->buffers > account->allowance ? account->buffers - account->allowance : 0;
    add_used(account, account->excess - old_excess);
}

void account_set_buffers(struct account_client *client, size_t bytes) {
    client->account->buffers += bytes - client->buffers;
    client->buffers = bytes;
    account_set_allowance(client->account, client->account->allowance);
}

static void unlist_client(struct account_client *client) {
    account_set_buffers(client, 0);
    if (client->drop != NULL) {
        client->drop = NULL;
        LIST_UNLINK(client->account->clients, client);
    }
}

static void release_client(struct account_client *client) {
    if (--client->references == 0) {
        free(client);
    }
}

void account_remove_client(struct account_client *client) {
    if (client != NULL) {
        unlist_client(client);
        release_client(client);
    }
}

/* Returns the oldest of the clients that hold most, or NULL. The total leaves out dropped clients, whose memory will soon
 * be free. */
static struct account_client *find_largest(const struct account *account, size_t *out_total) {
    struct account_client *largest = account->clients;
    size_t most = 0;
    size_t passed = 0;
    *out_total = account->excess;
    for (struct account_client *client = largest; client != NULL; client = client->next) {
        *out_total += client->held;
        size_t bytes = client->held + (passed++ < NEWEST_SPARED ? 0 : client->buffers);
        largest = bytes >= most ? client : largest;
        most = MAX(bytes, most);
    }
    return largest;
}

static size_t measure_largest(struct account *account) {
    if (account->largest == 0 && account->clients != NULL) { /* One walk in a turn, however many charges are rejected. */
        size_t total;
        const struct account_client *largest = find_largest(account, &total);
        account->largest = largest->held + largest->buffers;
        account->largest_is_reading = largest->is_reading != NULL && largest->is_reading(largest->context);
    }
    return account->largest;
}

bool account_admits(const struct account_client *client, size_t bytes) {
    if (client == NULL || client->held + bytes <= ACCOUNT_SMALL_BYTES) {
        return true;
    }
    struct account *account = client->account;
    if (account->used + bytes <= account->size - account->size / RESERVE_PART) {
        return true;
    }
    size_t largest = measure_largest(account);
    if (client->wait_end_ms != 0 && account->largest_is_reading && account->used + bytes > account->size) {
        return false;
    }
    /* The factor keeps clients of similar size from evicting each other, so that some of them finish. */
    return 2 * (client->held + bytes) < largest && account->used + bytes <= account->size + largest;
}

/* Responses share the space that other charges leave. A client with unread responses waits first, so that it cannot keep
 * others out. The last quarter is for writes, for small responses, and for the growth of a response as it is encoded. */
bool account_delays(struct account_client *client, size_t bytes, uint64_t now_ms) {
    if (bytes <= ACCOUNT_TINY_BYTES || client == NULL) {
        return false;
    }
    struct account *account = client->account;
    size_t others = account->used - account->responses;
    size_t eighth = others < account->size ? (account->size - others) / 8 : 0;
    size_t unread = client->held_by_kind[CHARGE_RESPONSE];
    bool is_small = unread + bytes <= ACCOUNT_SMALL_BYTES ||
                    (account->responses > 4 * eighth && unread + bytes < measure_largest(account) / SMALL_PART);
    size_t share = eighth * (is_small ? 7 : unread > ACCOUNT_SMALL_BYTES ? 4 : 6);
    if (account->responses <= eighth || account->responses + bytes <= share) {
        account->stall_ms = is_small && account->responses > 4 * eighth ? account->stall_ms : 0;
        client->wait_end_ms = 0;
        return false;
    }
    account->stall_ms = account->stall_ms != 0 ? account->stall_ms : now_ms + ACCOUNT_STALL_MS;
    client->wait_end_ms = client->wait_end_ms != 0 ? client->wait_end_ms : now_ms + ACCOUNT_WAIT_MS;
    return now_ms < account->stall_ms && now_ms < client->wait_end_ms;
}

size_t account_size(const struct account_client *client) {
    return client != NULL ? client->account->size : SIZE_MAX;
}

size_t account_held(const struct account_client *client) {
    return client->held;
}

static enum limit name_largest_kind(const struct account_client *client) {
    enum charge_kind largest = CHARGE_REQUEST;
    for (enum charge_kind kind = largest; kind < CHARGE_KIND_COUNT; kind++) {
        largest = client->held_by_kind[kind] > client->held_by_kind[largest] ? kind : largest;
    }
    return client->held == 0 ? LIMIT_CONNECTIONS : charge_limit(largest);
}

void account_settle(struct account *account) {
    account->largest = 0;
    while (account->used > account->size) {
        size_t total;
        struct account_client *client = find_largest(account, &total);
        if (total <= account->size) {
            return;
        }
        if (client->end_calls != NULL && client->held > client->buffers &&
            client->end_calls(client->context, total - account->size, name_largest_kind(client))) {
            continue;
        }
        account_drop drop = client->drop;
        unlist_client(client);
        drop(client->context, name_largest_kind(client));
    }
}

struct charge charge_open(struct account_client *client, enum charge_kind kind) {
    if (client != NULL) {
        client->references++;
    }
    return (struct charge){.client = client, .kind = kind};
}

bool charge_try(struct charge *charge, size_t bytes) {
    if (bytes > charge->bytes && !account_admits(charge->client, bytes - charge->bytes)) {
        return false;
    }
    charge_set(charge, bytes);
    return true;
}

void charge_set(struct charge *charge, size_t bytes) {
    struct account_client *client = charge->client;
    size_t growth = bytes - charge->bytes; /* Wraps around if the charge shrinks, and so do the sums. */
    charge->bytes = bytes;
    if (client != NULL) {
        client->held += growth;
        client->held_by_kind[charge->kind] += growth;
        client->account->requests += charge->kind == CHARGE_REQUEST ? growth : 0;
        client->account->responses += charge->kind == CHARGE_RESPONSE ? growth : 0;
        add_used(client->account, growth);
    }
}

void charge_move(struct charge *charge, struct account_client *client) {
    struct charge moved = charge_open(client, charge->kind);
    size_t bytes = charge->bytes;
    charge_close(charge);
    charge_set(&moved, bytes);
    *charge = moved;
}

void charge_abandon(struct charge *charge) {
    if (charge->client != NULL && charge->bytes > 0) {
        const struct account_client unlisted = {.account = charge->client->account};
        charge_move(charge, memory_copy(&unlisted, sizeof unlisted));
    }
}

void charge_close(struct charge *charge) {
    charge_set(charge, 0);
    if (charge->client != NULL) {
        release_client(charge->client);
        charge->client = NULL;
    }
}

enum limit charge_limit(enum charge_kind kind) {
    return kind == CHARGE_REQUEST ? LIMIT_REQUEST_MEMORY : kind == CHARGE_WATCH ? LIMIT_WATCHES : LIMIT_RESPONSE_MEMORY;
}

/* -- Invariants -- */

void account_check_invariants(const struct account *account) {
    size_t held = 0;
    for (const struct account_client *client = account->clients; client != NULL; client = client->next) {
        INVARIANT("only an open charge holds a client's memory", client->references > 1 || client->held == 0);
        held += client->held;
    }
    /* The charges of dropped clients count, too, but are in no list. */
    INVARIANT("the account covers the memory of its clients",
              held + account->excess <= account->used && account->requests + account->responses <= account->used);
}
