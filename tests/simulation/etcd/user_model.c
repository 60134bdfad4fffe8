#include "user_model.h"

#include "server/machine/etcd/request.h"

enum { READ = 1, WRITE = 2 };

const char *const model_names[MODEL_NAMES + 1] = {"root", "x", "y", ""};
const struct bytes model_ranges[MODEL_RANGES][2] = {{{"a", 1}, {"", 0}},    {{"a", 1}, {"b", 1}}, {{"a", 1}, {"ab", 2}},
                                                    {{"a/1", 3}, {"c", 1}}, {{"b", 1}, {"", 0}},  {{"b", 1}, {"", 1}},
                                                    {{"c", 1}, {"", 1}},    {{"", 1}, {"", 1}}};

size_t user_model_find(const char *name, size_t size) {
    size_t i = 0;
    while (i < MODEL_NOBODY && !bytes_equal(bytes_of(model_names[i]), (struct bytes){name, size})) {
        i++;
    }
    return i;
}

/* -- Changes. A function returns true if the auth revision grows. -- */

static size_t find_range(struct json_span key, struct json_span end) {
    size_t i = 0;
    while (i < MODEL_RANGES - 1 && !(bytes_equal(model_ranges[i][0], (struct bytes){key.data, key.size}) &&
                                     bytes_equal(model_ranges[i][1], (struct bytes){end.data, end.size}))) {
        i++;
    }
    return i;
}

static bool change_user(struct user_model *users, enum etcd_call call, size_t user, size_t role) {
    bool is_protected = users->enabled && user == MODEL_ROOT;
    if ((users->passwords[user] == 0) != (call == ETCD_CALL_USER_ADD)) {
        return false;
    }
    if (call == ETCD_CALL_USER_ADD || call == ETCD_CALL_USER_CHANGE_PASSWORD) {
        users->passwords[user] = users->changes + 2;
        return true;
    }
    if (call == ETCD_CALL_USER_DELETE) {
        users->passwords[user] = 0;
        memset(users->has_role[user], 0, sizeof users->has_role[user]);
        return !is_protected;
    }
    bool had_role = users->has_role[user][role];
    users->has_role[user][role] = !had_role;
    return call == ETCD_CALL_USER_GRANT_ROLE ? !had_role && (role == MODEL_ROOT || users->role_exists[role])
                                             : had_role && !(is_protected && role == MODEL_ROOT);
}

static bool change_role(struct user_model *users, enum etcd_call call, size_t role,
                        const struct etcd_auth_request *request) {
    if (users->role_exists[role] == (call == ETCD_CALL_ROLE_ADD)) {
        return false;
    }
    users->role_exists[role] = call != ETCD_CALL_ROLE_DELETE;
    if (call == ETCD_CALL_ROLE_DELETE) {
        memset(users->access[role], 0, sizeof users->access[role]);
        for (size_t user = 0; user < MODEL_NAMES; user++) {
            users->has_role[user][role] = false;
        }
        return !users->enabled || role != MODEL_ROOT;
    }
    if (call == ETCD_CALL_ROLE_GRANT_PERMISSION) {
        const struct etcd_permission *granted = request->permission;
        users->access[role][find_range(granted->key, granted->range_end)] = (unsigned char)(granted->type + 1);
    } else if (call == ETCD_CALL_ROLE_REVOKE_PERMISSION) {
        unsigned char *access = &users->access[role][find_range(request->key, request->range_end)];
        bool was_granted = *access != 0;
        *access = 0;
        return was_granted;
    }
    return true;
}

static bool disable(struct user_model *users) {
    bool was_enabled = users->enabled;
    users->enabled = false;
    users->token_key[0] = 0;
    for (size_t user = 0; user < MODEL_NAMES; user++) {
        users->passwords[user] = users->passwords[user] != 0 ? users->changes + 2 : 0;
    }
    return was_enabled;
}

void user_model_apply(struct user_model *users, const struct etcd_request *request) {
    size_t user = user_model_find(request->auth.user.data, request->auth.user.size);
    size_t role = user_model_find(request->auth.role.data, request->auth.role.size);
    struct user_model next = *users;
    if (request->call == ETCD_CALL_AUTH_ENABLE) {
        users->enabled = users->has_role[MODEL_ROOT][MODEL_ROOT];
    } else if (request->call == ETCD_CALL_TOKEN_KEY) {
        if (users->enabled && users->token_key[0] == 0) {
            memcpy(users->token_key, request->auth.key.data, sizeof users->token_key);
        }
    } else if (user != MODEL_NOBODY   ? change_user(&next, request->call, user, role)
               : role != MODEL_NOBODY ? change_role(&next, request->call, role, &request->auth)
                                      : disable(&next)) {
        *users = next;
        users->changes++;
    }
}

/* -- Permissions -- */

struct judge {
    const struct user_model *users;
    struct model_keys keys;
    size_t user;
};

static bool permits_key(const struct judge *judge, struct bytes key, unsigned needed) {
    for (size_t role = 0; role < MODEL_NAMES; role++) {
        for (size_t i = 0; judge->users->has_role[judge->user][role] && i < MODEL_RANGES; i++) {
            needed &= model_in_range(key, model_ranges[i][0], model_ranges[i][1]) ? ~(unsigned)judge->users->access[role][i]
                                                                                  : ~0U;
        }
    }
    return needed == 0;
}

/* A gap in a range begins at its first key, or where a grant ends. */
static bool permits_range(const struct judge *judge, struct bytes key, struct bytes end, unsigned needed) {
    static const struct bytes ends[] = {{"a", 2}, {"ab", 2}, {"b", 1}, {"b", 2}, {"c", 1}};
    bool permits = permits_key(judge, key, needed);
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        permits = permits && (!model_in_range(ends[i], key, end) || permits_key(judge, ends[i], needed));
    }
    return permits;
}

/* The ID -1 stands for all leases. */
static bool permits_lease(const struct judge *judge, int64_t id, unsigned needed) {
    for (size_t i = 0; i < judge->keys.count; i++) {
        const struct model_kv *kv = &judge->keys.list[i];
        if (kv->lease != 0 && (id == -1 || kv->lease == id) && !permits_key(judge, kv->key, needed)) {
            return false;
        }
    }
    return true;
}

static bool permits_request(const struct judge *judge, enum method method, struct bytes request);

static bool permits_txn(const struct judge *judge, struct bytes txn) {
    bool permits = true;
    for (struct bytes item, rest = txn; wire_next(&rest, TXN_COMPARE, &item);) {
        permits = permits && permits_range(judge, wire_bytes(item, COMPARE_KEY), wire_bytes(item, COMPARE_END), READ);
    }
    for (unsigned branch = TXN_SUCCESS; branch <= TXN_FAILURE; branch++) {
        for (struct bytes item, rest = txn; wire_next(&rest, branch, &item);) {
            for (enum method method = METHOD_RANGE; method <= METHOD_TXN; method++) {
                struct bytes request = wire_bytes(item, OP_RANGE + method);
                permits = permits && (request.data == NULL || permits_request(judge, method, request));
            }
        }
    }
    return permits;
}

static bool permits_request(const struct judge *judge, enum method method, struct bytes request) {
    switch (method) {
    case METHOD_RANGE:
        return permits_range(judge, wire_bytes(request, RANGE_KEY), wire_bytes(request, RANGE_END), READ);
    case METHOD_PUT:
        return permits_key(judge, wire_bytes(request, PUT_KEY), wire_int(request, PUT_PREV_KV) ? READ | WRITE : WRITE) &&
               permits_lease(judge, wire_int(request, PUT_LEASE), WRITE);
    case METHOD_DELETE:
        return permits_range(judge, wire_bytes(request, DELETE_KEY), wire_bytes(request, DELETE_END),
                             wire_int(request, DELETE_PREV_KV) ? READ | WRITE : WRITE);
    case METHOD_TXN:
        return permits_txn(judge, request);
    case METHOD_REVOKE:
    case METHOD_KEEPALIVE:
        return permits_lease(judge, wire_int(request, LEASE_ID), WRITE);
    case METHOD_TIME_TO_LIVE:
        return wire_int(request, LEASE_WITH_KEYS) == 0 || permits_lease(judge, wire_int(request, LEASE_ID), READ);
    case METHOD_LEASES:
        return permits_lease(judge, -1, READ);
    default:
        return method == METHOD_GRANT || method == METHOD_STATUS;
    }
}

bool user_model_permits(const struct user_model *users, struct model_keys keys, struct model_caller caller,
                        enum method method, struct bytes request) {
    if (!users->enabled) {
        return true;
    }
    if (caller.user == MODEL_NOBODY || (caller.password != 0 && caller.password != users->passwords[caller.user])) {
        return false;
    }
    return users->has_role[caller.user][MODEL_ROOT] ||
           permits_request(&(struct judge){users, keys, caller.user}, method, request);
}
