#include "server/machine/etcd/scope.h"

#include "server/base/fail.h"
#include "server/json/base64.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/etcd/auth_calls.h"
#include "server/machine/etcd/lease_id.h"
#include "server/machine/etcd/txn_check.h"

#include <inttypes.h>
#include <stdio.h>

static const char scope_begin[] = "{\"within\":";

/* -- The keys and leases of a request -- */

struct visitor {
    void (*on_keys)(void *context, const struct machine_keys *keys); /* May be NULL. */
    void (*on_lease)(void *context, int64_t id, bool written);
    void *context;
    bool reads_prev_kv; /* A write with prev_kv is also reported as a read. */
};

struct machine_keys etcd_keys_of_range(struct json_span key, struct json_span range_end, bool written) {
    static const struct json_span smallest = {"", 1}; /* A watch reads an empty key as this one. */
    struct key_range range = key_range_of(key.size > 0 ? key : smallest, range_end);
    struct json_span end = range.kind == KEY_RANGE_UP_TO ? range.end : (struct json_span){0};
    return (struct machine_keys){.extent = range.kind == KEY_RANGE_ONE ? MACHINE_KEY : MACHINE_RANGE,
                                 .written = written,
                                 .key = range.begin.data,
                                 .key_size = range.begin.size,
                                 .end = end.data,
                                 .end_size = end.size};
}

static void visit_keys(const struct visitor *visitor, struct machine_keys keys) {
    if (visitor->on_keys != NULL) {
        visitor->on_keys(visitor->context, &keys);
    }
}

static void visit_range(const struct visitor *visitor, struct json_span key, struct json_span range_end, bool written) {
    visit_keys(visitor, etcd_keys_of_range(key, range_end, written));
}

static void visit_prefix(const struct visitor *visitor, struct json_span prefix, bool written) {
    visit_keys(visitor, (struct machine_keys){
                            .extent = MACHINE_PREFIX, .written = written, .key = prefix.data, .key_size = prefix.size});
}

static void visit_write(const struct visitor *visitor, struct json_span key, struct json_span range_end, bool prev_kv) {
    visit_range(visitor, key, range_end, true);
    if (prev_kv && visitor->reads_prev_kv) {
        visit_range(visitor, key, range_end, false);
    }
}

/* A key on another client's lease would keep that client from renewing or revoking it, so a put writes its lease. */
static void visit_put(const struct visitor *visitor, const struct etcd_put *put) {
    visit_write(visitor, put->key, (struct json_span){0}, put->prev_kv);
    if (put->lease != 0) {
        visitor->on_lease(visitor->context, put->lease, true);
    }
}

static void visit_txn(const struct visitor *visitor, const struct etcd_txn *txn) {
    const struct etcd_compare *compares = txn->compare.items;
    for (size_t i = 0; i < txn->compare.count; i++) {
        visit_range(visitor, compares[i].key, compares[i].range_end, false);
    }
    const struct etcd_operation *operation;
    for (size_t i = 0; (operation = etcd_txn_operation(txn, i)) != NULL; i++) {
        if (operation->range != NULL) {
            visit_range(visitor, operation->range->key, operation->range->range_end, false);
        }
        if (operation->put != NULL) {
            visit_put(visitor, operation->put);
        }
        if (operation->delete_range != NULL) {
            visit_write(visitor, operation->delete_range->key, operation->delete_range->range_end,
                        operation->delete_range->prev_kv);
        }
        if (operation->txn != NULL) {
            visit_txn(visitor, operation->txn);
        }
    }
}

/* Returns false if the request concerns the whole state. */
static bool visit_request(const struct visitor *visitor, const struct etcd_request *request) {
    switch (request->call) {
    case ETCD_CALL_PUT:
        visit_put(visitor, &request->put);
        return true;
    case ETCD_CALL_DELETE:
        visit_write(visitor, request->delete_range.key, request->delete_range.range_end, request->delete_range.prev_kv);
        return true;
    case ETCD_CALL_TXN:
        visit_txn(visitor, &request->txn);
        return true;
    case ETCD_CALL_PUT_EXPIRING: /* Its lease has no other key. */
        visit_txn(visitor, &(struct etcd_txn){.compare = request->expiring_put.compare});
        visit_range(visitor, request->expiring_put.key, (struct json_span){0}, true);
        return true;
    case ETCD_CALL_DELETE_PREFIX:
        visit_prefix(visitor, request->prefix_deletion.prefix, true);
        return true;
    case ETCD_CALL_GRANT: /* A lease with a chosen ID takes over the orphans that name it (store_attach_orphans). */
    case ETCD_CALL_REVOKE:
    case ETCD_CALL_KEEPALIVE:
        if (request->lease.id != 0) {
            visitor->on_lease(visitor->context, request->lease.id, true);
        }
        return true;
    case ETCD_CALL_TIMETOLIVE:
        if (request->lease.keys) {
            visitor->on_lease(visitor->context, request->lease.id, false);
        }
        return true;
    case ETCD_CALL_RANGE:
        visit_range(visitor, request->range.key, request->range.range_end, false);
        return true;
    case ETCD_CALL_WATCH:
        visit_range(visitor, request->watch.create_request->key, request->watch.create_request->range_end, false);
        return true;
    case ETCD_CALL_BROWSE:
        visit_prefix(visitor, request->browse.prefix, false);
        return true;
    default: /* Also the list of leases: with its ID, any client could take over a lease that has no key yet. */
        return false;
    }
}

static bool visit_text(const struct visitor *visitor, struct json_span text) {
    struct etcd_arena arena = {0};
    struct etcd_request request;
    struct etcd_why why;
    bool known = etcd_request_read(text.data, text.size, &request, &arena, &why) && visit_request(visitor, &request);
    etcd_arena_free(&arena);
    return known;
}

static void report_keys(void *context, const struct machine_keys *keys) {
    const struct machine_keys_output *output = context;
    output->add(output->context, keys);
}

void etcd_report_lease(int64_t id, bool written, struct machine_keys_output output) {
    char name[sizeof "lease -9223372036854775808"];
    int size = snprintf(name, sizeof name, "lease %" PRId64, id);
    output.add(output.context,
               &(struct machine_keys){.extent = MACHINE_GROUP, .written = written, .key = name, .key_size = (size_t)size});
}

static void report_lease(void *context, int64_t id, bool written) {
    etcd_report_lease(id, written, *(const struct machine_keys_output *)context);
}

bool etcd_keys(const char *text, size_t size, bool is_query, struct machine_keys_output output) {
    (void)is_query; /* Commands and queries share one syntax. */
    return visit_text(&(struct visitor){report_keys, report_lease, &output, false}, (struct json_span){text, size});
}

/* -- Adding a scope -- */

static void note_lease(void *context, int64_t id, bool written) {
    (void)id;
    (void)written;
    *(bool *)context = true;
}

bool etcd_needs_scope(struct json_span text) {
    bool has_lease = false;
    return visit_text(&(struct visitor){.on_lease = note_lease, .context = &has_lease}, text) && has_lease;
}

bool etcd_read_needs_scope(const void *state, struct json_span text) {
    const struct store *store = state;
    struct json_span body;
    return etcd_needs_scope(text) || (store->level >= MACHINE_LEVEL_LEASES && json_member(text, "timetolive", &body));
}

static void write_prefixes(const struct prefixes *prefixes, bool writable, struct json_writer *writer) {
    json_write_member_array_begin(writer, writable ? "write" : "read");
    for (size_t i = 0; i < prefixes->count; i++) {
        if (prefixes->list[i].writable == writable) {
            base64_write(writer, prefixes->list[i].bytes);
        }
    }
    json_write_array_end(writer);
}

void etcd_write_with_scope(struct json_span text, const struct prefixes *prefixes, struct json_writer *writer) {
    json_write_bytes(writer, scope_begin, strlen(scope_begin));
    writer->need_comma = false;
    json_write_object_begin(writer);
    write_prefixes(prefixes, true, writer);
    write_prefixes(prefixes, false, writer);
    json_write_object_end(writer);
    json_write_bytes(writer, ",", 1);
    json_write_bytes(writer, text.data + 1, text.size - 1);
}

void etcd_write_with_caller(struct json_span text, const struct etcd_caller *caller, struct json_writer *writer) {
    struct json_cursor cursor = json_open(text.size > 0 && json_type(text) == JSON_OBJECT ? text : json_span_of("{}"));
    if (json_next_element(&cursor, &(struct json_span){0})) {
        json_write_bytes(writer, ETCD_CALLER_BEGIN, strlen(ETCD_CALLER_BEGIN));
        writer->need_comma = false;
        etcd_message_write(&etcd_caller_schema, caller, writer);
        json_write_bytes(writer, ",", 1);
        text = (struct json_span){text.data + 1, text.size - 1};
    }
    json_write_bytes(writer, text.data, text.size);
}

void etcd_write_as_node(const void *state, struct etcd_request request, struct json_writer *writer) {
    request.caller = users_of(state)->enabled ? &(struct etcd_caller){.node = true} : NULL;
    etcd_request_write(&request, writer);
}

static bool has_scope(struct json_span text) {
    return text.size > strlen(scope_begin) && memcmp(text.data, scope_begin, strlen(scope_begin)) == 0;
}

struct json_span etcd_skip_scope(struct json_span command) {
    if (!has_scope(command) && !etcd_has_caller(command)) {
        return command;
    }
    struct json_cursor cursor = json_open(command);
    struct json_span name;
    struct json_span scope;
    (void)json_next_member(&cursor, &name, &scope);
    const char *rest = scope.data + scope.size;
    return (struct json_span){rest, command.size - (size_t)(rest - command.data)};
}

uint32_t etcd_level(const char *command, size_t size) {
    const struct json_span text = {command, size};
    return etcd_has_caller(text) ? MACHINE_LEVEL_USERS : has_scope(text) ? MACHINE_LEVEL_EVENTS : etcd_request_level(text);
}

/* -- Checking a scope -- */

struct scope_check {
    const struct store *store;
    struct prefixes *prefixes;
    struct cow_tree leases; /* The IDs that a user has passed. A txn may repeat a lease whose keys lie in many ranges. */
    bool grants;
    bool denied;
    struct etcd_why *why;
};

/* Skips the keys of one prefix at a time, so that the cost does not grow with the number of keys. */
static bool covers_lease(const struct scope_check *check, int64_t id, bool written) {
    struct json_span key = {"", 0};
    while (leases_seek_key(&check->store->leases, id, key, &key)) {
        const struct prefix *prefix = prefixes_find(check->prefixes, key, written);
        if (prefix == NULL || prefix->end.size == 0) {
            return prefix != NULL;
        }
        key = prefix->end;
    }
    return true;
}

/* `has_orphans` may differ between nodes, so it only saves a search that would find nothing. */
static bool covers_orphans(const struct scope_check *check, int64_t id) {
    const struct store *store = check->store;
    struct lease existing;
    if (!store->leases.has_orphans || leases_find(&store->leases, id, &existing)) {
        return true;
    }
    struct cow_cursor cursor = cow_cursor_seek(&store->keys, "", 0, false);
    const struct pair *pair;
    while ((pair = cow_cursor_next(&cursor)) != NULL) {
        if (kv_of(pair).lease == id && prefixes_find(check->prefixes, kv_key(pair), true) == NULL) {
            return false;
        }
    }
    return true;
}

static void check_lease(void *context, int64_t id, bool written) {
    struct scope_check *check = context;
    if (!check->denied && !(check->grants ? covers_orphans(check, id) : covers_lease(check, id, written))) {
        check->denied = true;
        check->why->cause = (struct cause){.by_prefix = true};
        (void)snprintf(check->why->text, sizeof check->why->text,
                       PREFIXES_DENIED "%s all keys of lease %" PRId64 " (%016" PRIx64 ")", written ? "write" : "read", id,
                       (uint64_t)id);
    }
}

static void add_prefixes(struct prefixes *prefixes, const struct etcd_list *list, bool writable) {
    const struct json_span *items = list->items;
    for (size_t i = 0; i < list->count; i++) {
        if (items[i].size > 0) {
            prefixes_add(prefixes, items[i], writable);
        }
    }
}

/* Sets `is_hidden` in a TimeToLive, and returns it. */
static bool hide_lease(const struct scope_check *check, struct etcd_request *request) {
    if (request->call != ETCD_CALL_TIMETOLIVE || check->store->level < MACHINE_LEVEL_LEASES) {
        return false;
    }
    struct json_span key;
    request->lease.is_hidden = leases_seek_key(&check->store->leases, request->lease.id, json_span_of(""), &key) &&
                               lease_id_reveals_key(request->lease.id, key) &&
                               prefixes_find(check->prefixes, key, false) == NULL;
    return request->lease.is_hidden;
}

/* -- Checking a caller -- */

static const struct etcd_error invalid_token = {16, "etcdserver: invalid auth token", LIMIT_NONE};
static const struct etcd_error permission_denied = {7, "etcdserver: permission denied", LIMIT_NONE};

static void check_keys(void *context, const struct machine_keys *keys) {
    struct scope_check *check = context;
    check->denied = check->denied || !prefixes_cover(check->prefixes, keys);
}

static void check_lease_once(void *context, int64_t id, bool written) {
    struct scope_check *check = context;
    if (cow_tree_get(&check->leases, (const char *)&id, sizeof id) == NULL) {
        (void)cow_tree_put(&check->leases, pair_create((const char *)&id, sizeof id, json_span_of("")));
        check_lease(context, id, written);
    }
}

static void check_listed_lease(void *context, int64_t id) {
    check_lease(context, id, false);
}

/* Returns true if the request reads the caller's own record, or one of its roles. */
static bool reads_own_record(const struct users *users, const struct etcd_request *request) {
    struct etcd_arena arena = {0};
    struct users_record user;
    bool is_own = users_get(users, USERS_USER, request->caller->user, &arena, &user) &&
                  ((request->call == ETCD_CALL_USER_GET && key_compare(request->auth.user, user.name) == 0) ||
                   (request->call == ETCD_CALL_ROLE_GET && users_has_role(&user, request->auth.role)));
    etcd_arena_free(&arena);
    return is_own;
}

/* `user` is NULL for a certificate that names no user. */
static const struct etcd_error *check_user(struct scope_check check, const struct user *user,
                                           struct etcd_request *request) {
    check.prefixes = user != NULL ? user->ranges : &(struct prefixes){0};
    if (request->call == ETCD_CALL_LEASES) {
        leases_each(&check.store->leases, check_listed_lease, &check);
    } else if (!hide_lease(&check, request) &&
               !visit_request(&(struct visitor){check_keys, check_lease_once, &check, true}, request) &&
               !reads_own_record(&check.store->users, request)) {
        return user != NULL ? &permission_denied : &etcd_error_user_not_found;
    }
    cow_tree_clear(&check.leases);
    return check.denied ? &permission_denied : NULL;
}

static const struct etcd_error *check_caller(struct scope_check check, struct etcd_request *request) {
    const struct etcd_caller *caller = request->caller;
    /* A node that lags may repeat the adoption before it learns that Auth is enabled. That changes nothing. */
    const struct json_span owner = {check.store->cluster, check.store->cluster_size};
    if ((caller != NULL && caller->node) || request->call == ETCD_CALL_AUTH_STATUS ||
        (caller == NULL && request->call == ETCD_CALL_ADOPT && key_compare(request->adoption.cluster, owner) == 0)) {
        return NULL;
    }
    if (caller == NULL || caller->user.size == 0) {
        return &etcd_error_user_empty;
    }
    const struct user *user = users_find(&check.store->users, caller->user);
    if (caller->revision != 0 && (user == NULL || user->password_revision != caller->revision)) {
        return &invalid_token;
    }
    return user != NULL && user->is_root && request->call != ETCD_CALL_TOKEN_KEY ? NULL : check_user(check, user, request);
}

const struct etcd_error *etcd_find_denial(const char *text) {
    static const struct etcd_error *const errors[] = {&etcd_error_user_empty, &etcd_error_user_not_found, &invalid_token,
                                                      &permission_denied, NULL};
    return reply_find_error(errors, text);
}

bool etcd_check_scope(const struct store *store, struct etcd_request *request, struct etcd_why *out_why) {
    struct scope_check check = {.store = store, .grants = request->call == ETCD_CALL_GRANT, .why = out_why};
    const struct etcd_error *denial = store->users.enabled ? check_caller(check, request) : NULL;
    if (denial != NULL) {
        out_why->cause = (struct cause){.by_prefix = true};
        return fail(out_why, "%s", denial->text);
    }
    if (request->scope == NULL) {
        return true;
    }
    check.prefixes = prefixes_create();
    add_prefixes(check.prefixes, &request->scope->write, true);
    add_prefixes(check.prefixes, &request->scope->read, false);
    if (!hide_lease(&check, request)) {
        (void)visit_request(&(struct visitor){.on_lease = check_lease, .context = &check}, request);
    }
    prefixes_destroy(check.prefixes);
    return !check.denied;
}
