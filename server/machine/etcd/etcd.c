/* The machine `etcd`: keys with revisions, transactions and leases, for the JSON gateway of etcd's v3 API (api/etcd).
 *
 * Commands and queries are etcd's own requests under the name of what is asked; request.h lists them. Results are etcd's
 * answers, but for what differs between nodes: cluster, member and term are left out of the header. What etcd refuses
 * because of the state is a result as well, {"error":TEXT,"code":N} with the code of gRPC. */
#include "server/machine/etcd/etcd.h"

#include "server/machine/etcd/codec/base64.h"
#include "server/machine/etcd/events.h"
#include "server/machine/etcd/range.h"
#include "server/machine/etcd/snapshot.h"
#include "server/machine/etcd/txn.h"
#include "server/machine/operation.h"
#include "server/machine/registry.h"

#include <assert.h>
#include <string.h>

enum { EXPIRED_KEYS_MAX = 10000 /* In one entry, beside those of its last lease. */ };

static void *create(void) {
    return store_create();
}

static void destroy(void *state) {
    store_destroy(state);
}

static enum machine_verdict check(const char *command, size_t size, struct machine_output why) {
    struct etcd_arena arena = {0};
    struct etcd_request request;
    struct etcd_why text;
    enum machine_verdict verdict = MACHINE_DONE;
    if (!etcd_request_read(command, size, &request, &arena, &text)) {
        verdict = operation_refuse(why, text.text);
    } else if (request.call >= ETCD_CALL_RANGE) {
        verdict = operation_refuse(why, "this only reads: it is a query");
    }
    etcd_arena_free(&arena);
    return verdict;
}

/* -- Leases -- */

static uint64_t end_of(const struct store *store, int64_t ttl_s) {
    return store->now_ms + (uint64_t)ttl_s * 1000;
}

/* A number that nobody can have from another cluster, where logs may have had the same indexes. */
static int64_t draw_id(const struct store *store, uint64_t index) {
    uint64_t mixed = 0xCBF29CE484222325U;
    for (size_t i = 0; i < store->cluster_size; i++) {
        mixed = (mixed ^ (unsigned char)store->cluster[i]) * 0x100000001B3U;
    }
    struct lease taken;
    int64_t id;
    do {
        mixed += index * 0x9E3779B97F4A7C15U + 1;
        uint64_t drawn = (mixed ^ mixed >> 30) * 0xBF58476D1CE4E5B9U;
        drawn = (drawn ^ drawn >> 27) * 0x94D049BB133111EBU;
        id = (int64_t)((drawn ^ drawn >> 31) >> 1);
    } while (id == 0 || leases_find(&store->leases, id, &taken));
    return id;
}

static void write_lease(const struct store *store, int64_t id, int64_t ttl_s, struct json_writer *writer) {
    json_write_object_begin(writer);
    reply_header(writer, store->revision);
    reply_int64(writer, "ID", id);
    reply_int64(writer, "TTL", ttl_s);
    json_write_object_end(writer);
}

static const struct fault *grant(struct store *store, uint64_t index, const struct etcd_lease_request *request,
                                 struct json_writer *writer) {
    struct lease taken;
    if (request->ttl > LEASE_TTL_MAX_S) {
        return &fault_lease_ttl;
    }
    if (request->id != 0 && leases_find(&store->leases, request->id, &taken)) {
        return &fault_lease_exists;
    }
    int64_t id = request->id != 0 ? request->id : draw_id(store, index);
    int64_t ttl_s = request->ttl < LEASE_TTL_MIN_S ? LEASE_TTL_MIN_S : request->ttl;
    leases_set(&store->leases, id, ttl_s, end_of(store, ttl_s));
    write_lease(store, id, ttl_s, writer);
    return NULL;
}

static const struct fault *revoke(struct store *store, int64_t id, struct json_writer *writer) {
    struct lease lease;
    if (!leases_find(&store->leases, id, &lease)) {
        return &fault_lease_not_found;
    }
    store_revoke(store, id);
    json_write_object_begin(writer);
    reply_header(writer, store->revision);
    json_write_object_end(writer);
    return NULL;
}

/* Without a TTL in the answer the lease is gone. */
static void keep_alive(struct store *store, int64_t id, struct json_writer *writer) {
    struct lease lease;
    bool found = leases_find(&store->leases, id, &lease);
    if (found) {
        leases_set(&store->leases, id, lease.ttl_s, end_of(store, lease.ttl_s));
    }
    write_lease(store, id, found ? lease.ttl_s : 0, writer);
}

static void write_key(void *context, struct json_span key) {
    base64_write(context, key);
}

static void tell_time(const struct store *store, const struct etcd_lease_request *request, struct json_writer *writer) {
    struct lease lease;
    bool found = leases_find(&store->leases, request->id, &lease);
    /* Whole seconds, without the one that has begun. */
    int64_t left_s = found && lease.ends_ms > store->now_ms ? (int64_t)((lease.ends_ms - store->now_ms - 1) / 1000) : 0;
    json_write_object_begin(writer);
    reply_header(writer, store->revision);
    reply_int64(writer, "ID", request->id);
    reply_int64(writer, "TTL", found ? left_s : -1);
    reply_int64(writer, "grantedTTL", found ? lease.ttl_s : 0);
    if (found && request->keys && lease.keys > 0) {
        json_write_name(writer, "keys");
        json_write_array_begin(writer);
        leases_each_key(&store->leases, request->id, write_key, writer);
        json_write_array_end(writer);
    }
    json_write_object_end(writer);
}

static void write_id(void *context, int64_t id) {
    struct json_writer *writer = context;
    json_write_object_begin(writer);
    reply_int64(writer, "ID", id);
    json_write_object_end(writer);
}

static void list_leases(const struct store *store, struct json_writer *writer) {
    json_write_object_begin(writer);
    reply_header(writer, store->revision);
    if (store->leases.all.root != NULL) {
        json_write_name(writer, "leases");
        json_write_array_begin(writer);
        leases_each(&store->leases, write_id, writer);
        json_write_array_end(writer);
    }
    json_write_object_end(writer);
}

/* -- Commands -- */

static void write_revision(const struct store *store, struct json_writer *writer) {
    json_write_object_begin(writer);
    reply_header(writer, store->revision);
    json_write_object_end(writer);
}

static const struct fault *compact(struct store *store, int64_t revision, struct json_writer *writer) {
    if (revision <= store->compacted) {
        return &fault_compacted;
    }
    if (revision > store->revision) {
        return &fault_future;
    }
    store_compact(store, revision);
    write_revision(store, writer);
    return NULL;
}

static const struct fault *run_command(struct store *store, uint64_t index, struct etcd_request *request,
                                       struct json_writer *writer) {
    switch (request->call) {
    case ETCD_CALL_PUT:
        return etcd_put_run(store, &request->put, writer);
    case ETCD_CALL_DELETE:
        return etcd_delete_run(store, &request->delete_range, writer);
    case ETCD_CALL_TXN:
        return etcd_txn_run(store, &request->txn, writer);
    case ETCD_CALL_COMPACT:
        return compact(store, request->compaction.revision, writer);
    case ETCD_CALL_GRANT:
        return grant(store, index, &request->lease, writer);
    case ETCD_CALL_REVOKE:
        return revoke(store, request->lease.id, writer);
    case ETCD_CALL_KEEPALIVE:
        keep_alive(store, request->lease.id, writer);
        return NULL;
    case ETCD_CALL_TIMETOLIVE:
        tell_time(store, &request->lease, writer);
        return NULL;
    case ETCD_CALL_ADOPT:
        store_adopt(store, request->adoption.cluster);
        write_revision(store, writer);
        return NULL;
    case ETCD_CALL_RANGE:
    case ETCD_CALL_LEASES:
    case ETCD_CALL_WATCH:
    case ETCD_CALL_BROWSE:
    case ETCD_CALLS:
        break;
    }
    return NULL;
}

/* Hands over what was written, or the fault instead. */
static void answer(const struct fault *fault, struct json_writer *writer, struct machine_output result) {
    if (fault != NULL) {
        json_writer_discard(writer);
        reply_fault(writer, fault);
    }
    result.append(result.context, writer->data, writer->size);
    json_writer_discard(writer);
}

static enum machine_verdict apply(void *state, uint64_t index, const char *command, size_t size,
                                  struct machine_output result) {
    struct store *store = state;
    struct etcd_arena arena = {0};
    struct etcd_request request;
    struct etcd_why why;
    enum machine_verdict verdict = MACHINE_DONE;
    bool read = store->level >= MACHINE_LEVEL_EVENTS ? etcd_request_read(command, size, &request, &arena, &why)
                                                     : etcd_request_read_lenient(command, size, &request, &arena, &why);
    if (!read) {
        verdict = operation_refuse(result, why.text);
    } else if (request.call >= ETCD_CALL_RANGE) {
        verdict = operation_refuse(result, "this only reads: it is a query");
    } else {
        int64_t revision = store->revision;
        int64_t compacted = store->compacted;
        struct json_writer writer = {0};
        answer(run_command(store, index, &request, &writer), &writer, result);
        if (revision != store->revision || compacted != store->compacted) {
            store->changed_at = index;
        }
    }
    etcd_arena_free(&arena);
    return verdict;
}

/* -- Queries -- */

static bool only_reads(const struct etcd_request *request) {
    return request->call >= ETCD_CALL_RANGE || request->call == ETCD_CALL_TIMETOLIVE ||
           (request->call == ETCD_CALL_TXN && etcd_txn_is_read_only(&request->txn));
}

/* Runs a request for which only_reads is true. */
static const struct fault *run_query(const struct store *store, struct etcd_request *request, struct json_writer *writer) {
    switch (request->call) {
    case ETCD_CALL_RANGE:
        return etcd_range_write(store, &request->range, writer);
    case ETCD_CALL_TXN:
        return etcd_txn_query(store, &request->txn, writer);
    case ETCD_CALL_WATCH:
        return etcd_events_write(store, &request->watch, writer);
    case ETCD_CALL_TIMETOLIVE:
        tell_time(store, &request->lease, writer);
        return NULL;
    case ETCD_CALL_LEASES:
        list_leases(store, writer);
        return NULL;
    default:
        assert(request->call == ETCD_CALL_BROWSE);
        etcd_browse_write(store, &request->browse, writer);
        return NULL;
    }
}

static enum machine_verdict query(const void *state, const char *text, size_t size, struct machine_output result) {
    struct etcd_arena arena = {0};
    struct etcd_request request;
    struct etcd_why why;
    enum machine_verdict verdict = MACHINE_DONE;
    if (!etcd_request_read(text, size, &request, &arena, &why)) {
        verdict = operation_refuse(result, why.text);
    } else if (!only_reads(&request)) {
        verdict = operation_refuse(result, "this is a command, not a query");
    } else {
        struct json_writer writer = {0};
        answer(run_query(state, &request, &writer), &writer, result);
    }
    etcd_arena_free(&arena);
    return verdict;
}

/* -- Snapshots -- */

static void *freeze(void *state) {
    return etcd_snapshot_freeze(state);
}

static bool write(const void *frozen, struct machine_output snapshot) {
    return etcd_snapshot_write(frozen, snapshot);
}

static void release(void *state, void *frozen) {
    (void)state; /* The view holds its own references. */
    etcd_snapshot_release(frozen);
}

static bool restore(void *state, struct machine_input snapshot, struct machine_output why) {
    return etcd_snapshot_read(state, snapshot, why);
}

/* -- Time -- */

/* What is asked of leases changes without a new revision. */
static bool may_have_changed(const void *state, const char *text, size_t size, uint64_t since) {
    const struct store *store = state;
    struct json_span query = {.data = text, .size = size};
    struct json_span ignored;
    bool leases = json_type(query) == JSON_OBJECT &&
                  (json_member(query, "leases", &ignored) || json_member(query, "timetolive", &ignored));
    return leases || store->changed_at == 0 || store->changed_at > since;
}

static void advance(void *state, uint64_t time_ms) {
    struct store *store = state;
    store->now_ms = time_ms;
}

static uint64_t due(const void *state) {
    const struct store *store = state;
    uint64_t ends_ms = UINT64_MAX;
    int64_t id;
    (void)leases_first(&store->leases, &ends_ms, &id);
    return ends_ms;
}

/* Ends what is due, lease by lease, each with its keys in one revision. The result lists them. */
static void expire(void *state, uint64_t index, struct machine_output result) {
    struct store *store = state;
    struct json_writer writer = {0};
    uint64_t done = 0;
    uint64_t ends_ms;
    int64_t id;
    json_write_object_begin(&writer);
    json_write_name(&writer, "leases");
    json_write_array_begin(&writer);
    while (done < EXPIRED_KEYS_MAX && leases_first(&store->leases, &ends_ms, &id) && ends_ms <= store->now_ms) {
        struct lease lease = {0};
        (void)leases_find(&store->leases, id, &lease);
        store_revoke(store, id);
        write_id(&writer, id);
        done += 1 + lease.keys;
    }
    json_write_array_end(&writer);
    json_write_object_end(&writer);
    store->changed_at = index;
    answer(NULL, &writer, result);
}

/* -- Levels -- */

static void raise_level(void *state, uint32_t level, uint64_t index) {
    (void)index;
    store_raise(state, level);
}

/* -- For the API -- */

uint64_t etcd_revision(const void *state) {
    return (uint64_t)((const struct store *)state)->revision;
}

bool etcd_belongs(const void *state, const char *cluster) {
    const struct store *store = state;
    return strlen(cluster) == store->cluster_size && memcmp(cluster, store->cluster, store->cluster_size) == 0;
}

bool etcd_is_new(const void *state) {
    const struct store *store = state;
    return store->cluster_size == 0 && store->revision == 1;
}

uint64_t etcd_revision_in(const void *state, const char *cluster) {
    bool foreign = ((const struct store *)state)->cluster_size > 0 && !etcd_belongs(state, cluster);
    return etcd_revision(state) + (foreign ? STORE_REVISION_JUMP : 0);
}

bool etcd_reads(const void *state, const struct etcd_request *request) {
    return only_reads(request) && (request->call != ETCD_CALL_TIMETOLIVE || etcd_is_new(state));
}

void etcd_write_adoption(const char *cluster, struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_name(writer, "adopt");
    json_write_object_begin(writer);
    json_write_name(writer, "cluster");
    base64_write(writer, json_span_of(cluster));
    json_write_object_end(writer);
    json_write_object_end(writer);
}

const struct machine *machine_etcd(void) {
    static const struct machine etcd = {
        .abi_version = MACHINE_ABI_VERSION,
        .table_size = sizeof(struct machine),
        .name = "etcd",
        .create = create,
        .destroy = destroy,
        .check = check,
        .apply = apply,
        .query = query,
        .freeze = freeze,
        .write = write,
        .release = release,
        .restore = restore,
        .may_have_changed = may_have_changed,
        .advance = advance,
        .due = due,
        .expire = expire,
        .raise = raise_level,
    };
    return &etcd;
}
