/* The account of memory that a node holds for its clients (docs/capacity.md). A client is one connection. Each thing that
 * the node holds for it, such as a body, a response or a watch, embeds a charge.
 *
 * When unread responses fill the account, further ones wait. When it is nearly used up, a charge may grow only if its
 * client holds little, or much less than another client. When it is overdrawn, account_settle ends the largest calls of the
 * client that holds most, or else drops that client.
 *
 * The buffers of the connections themselves have an allowance, and only their excess counts. So the usual number of
 * connections takes nothing from the largest request. Everything runs on the reactor's thread. */
#ifndef RAFTD_COMMON_ACCOUNT_H
#define RAFTD_COMMON_ACCOUNT_H

#include "server/base/cause.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    ACCOUNT_SMALL_BYTES = 64 * 1024, /* A client may always hold this much. */
    ACCOUNT_TINY_BYTES = 4096,       /* A response of this size never waits. */
    ACCOUNT_STALL_MS = 5000,         /* No response waits once the line has not moved for this long. */
    ACCOUNT_WAIT_MS = 20000          /* Longest time for which a client gets none of its waiting responses. */
};

enum charge_kind {
    CHARGE_REQUEST,  /* Open calls, their bodies and commands, and waiting locks. */
    CHARGE_RESPONSE, /* Unread responses. */
    CHARGE_WATCH,    /* Watches, observers and their keys. */
    CHARGE_STATE,    /* Listings and backups, and the old states that they keep alive. */
    CHARGE_KIND_COUNT
};

struct account_client;

/* Must be zero-initialized, except for `size` and `allowance`. */
struct account {
    size_t size;       /* Bytes. */
    size_t used;       /* Bytes of all charges, and `excess`. */
    size_t requests;   /* The part of `used` that is of the kind CHARGE_REQUEST. */
    size_t responses;  /* The part of `used` that is of the kind CHARGE_RESPONSE. */
    size_t allowance;  /* Bytes that the buffers of connections may take outside the account. */
    size_t buffers;    /* Bytes that they take. */
    size_t excess;     /* The part of `buffers` beyond `allowance`. */
    size_t peak;       /* The highest value of `used`. */
    uint64_t stall_ms; /* When responses stop waiting, unless a large one fits before; 0: none has waited since. */
    struct account_client *clients;
    size_t largest;          /* The bytes of the client that held most at some time since account_settle; 0: not known. */
    bool largest_is_reading; /* That client was reading its response. */
};

/* All zero: the charge is closed. It may be moved in memory. */
struct charge {
    struct account_client *client; /* NULL: the charge counts nowhere, and can always grow. */
    size_t bytes;
    enum charge_kind kind;
};

/* Closes the client's connection, which must release its charges, now or soon. `limit` names what it holds most of. */
typedef void (*account_drop)(void *context, enum limit limit);

struct account_client *account_add_client(struct account *account, account_drop drop, void *context);
/* Lets the account call `end_calls` before it drops the client. That returns false if it has found no call to end. */
void account_set_end_calls(struct account_client *client,
                           bool (*end_calls)(void *context, size_t excess, enum limit limit));
/* Protects the client from responses that have waited in vain, as long as `is_reading` returns true. */
void account_set_is_reading(struct account_client *client, bool (*is_reading)(const void *context));
/* Ends the client. Its open charges stay valid, and count until they are closed. Accepts NULL. */
void account_remove_client(struct account_client *client);
/* Changes `allowance`. Drops no client before account_settle. */
void account_set_allowance(struct account *account, size_t bytes);
/* Sets the bytes that the client's connection takes even while it is idle. They count until it is dropped or removed. */
void account_set_buffers(struct account_client *client, size_t bytes);
/* Returns true if the client may hold `bytes` more. `client` may be NULL. */
bool account_admits(const struct account_client *client, size_t bytes);
/* Returns true if a response of `bytes` should wait until clients have read others. `client` may be NULL. */
bool account_delays(struct account_client *client, size_t bytes, uint64_t now_ms);
/* Returns the size of the client's account, or SIZE_MAX if `client` is NULL. */
size_t account_size(const struct account_client *client);
/* Returns the sum of the client's charges. */
size_t account_held(const struct account_client *client);
/* Drops clients while the account is overdrawn. Call it in every turn, outside the callbacks of any client. */
void account_settle(struct account *account);
/* Aborts if the sums are inconsistent. It visits all clients, so only tests call it. */
void account_check_invariants(const struct account *account);

/* Returns an empty charge, which the caller must close. `client` may be NULL. */
struct charge charge_open(struct account_client *client, enum charge_kind kind);
/* Sets the size of the charge. Returns false, and changes nothing, if it would grow and account_admits rejects that. */
bool charge_try(struct charge *charge, size_t bytes);
/* Sets the size of the charge, for memory that cannot be rejected. Drops no client before account_settle. */
void charge_set(struct charge *charge, size_t bytes);
/* Moves the charge to another client, which cannot reject it. */
void charge_move(struct charge *charge, struct account_client *client);
/* Takes the charge from its client, for memory that will soon be free. It then counts like that of a dropped client. */
void charge_abandon(struct charge *charge);
/* Releases the bytes and the client. Does nothing if the charge is closed. */
void charge_close(struct charge *charge);
/* Returns the limit that a rejected charge of this kind has hit. */
enum limit charge_limit(enum charge_kind kind);

#endif
