#include "server/machine/etcd/auth_calls.h"

#include "server/base/memory.h"
#include "server/json/base64.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/etcd/codec/message_table.h"

enum { BCRYPT_BASE64_SIZE = 80 };

const struct etcd_error etcd_error_user_empty = {3, "etcdserver: user name is empty", LIMIT_NONE};
const struct etcd_error etcd_error_user_not_found = {9, "etcdserver: user name not found", LIMIT_NONE};
static const struct etcd_error user_exists = {9, "etcdserver: user name already exists", LIMIT_NONE};
static const struct etcd_error role_empty = {3, "etcdserver: role name is empty", LIMIT_NONE};
static const struct etcd_error role_not_found = {9, "etcdserver: role name not found", LIMIT_NONE};
static const struct etcd_error role_exists = {9, "etcdserver: role name already exists", LIMIT_NONE};
static const struct etcd_error role_not_granted = {9, "etcdserver: role is not granted to the user", LIMIT_NONE};
static const struct etcd_error no_root_user = {9, "etcdserver: root user does not exist", LIMIT_NONE};
static const struct etcd_error no_root_role = {9, "etcdserver: root user does not have root role", LIMIT_NONE};
static const struct etcd_error no_permission = {3, "etcdserver: permission not given", LIMIT_NONE};
static const struct etcd_error not_granted = {9, "etcdserver: permission is not granted to the role", LIMIT_NONE};
static const struct etcd_error invalid_change = {3, "etcdserver: invalid auth management", LIMIT_NONE};
static const struct etcd_error invalid_hash = {2, "auth: authentication failed, password was given for no password user",
                                               LIMIT_NONE};

/* A request, with the user and the role that it names. */
struct call {
    const struct etcd_auth_request *request;
    struct etcd_arena arena;
    struct users_record user;
    struct users_record role;
    bool has_user;
    bool has_role;
};

static struct call load_call(const struct users *users, const struct etcd_auth_request *request) {
    struct call call = {.request = request};
    call.has_user = users_get(users, USERS_USER, request->user, &call.arena, &call.user);
    call.has_role = users_get(users, USERS_ROLE, request->role, &call.arena, &call.role);
    return call;
}

static bool is_root(struct json_span name) {
    return key_compare(name, json_span_of("root")) == 0;
}

/* Inserts an item into a sorted list, behind all equal ones. Each item has its sort key at `key_offset`. */
static void insert_sorted(struct etcd_list *list, const void *item, size_t size, size_t key_offset,
                          struct etcd_arena *arena) {
    char *items = etcd_arena_alloc(arena, (list->count + 1) * size);
    char *at = items + (list->count * size);
    const struct json_span *key = (const void *)((const char *)item + key_offset);
    memory_put(items, list->items, list->count * size);
    for (; at > items && key_compare(*(struct json_span *)(void *)(at - size + key_offset), *key) > 0; at -= size) {
        memcpy(at, at - size, size);
    }
    memcpy(at, item, size);
    *list = (struct etcd_list){items, list->count + 1};
}

/* -- Users -- */

static const struct etcd_error *set_password(struct users *users, struct call *call) {
    const struct json_span text = call->request->hashed_password;
    char *hash = etcd_arena_alloc(&call->arena, text.size + 1);
    bool has_password = text.size > 0 && (call->user.options == NULL || !call->user.options->no_password);
    call->user.hash = (struct json_span){hash, 0};
    if (has_password && !base64_decode(text, hash, &call->user.hash.size, &(size_t){0})) {
        return &invalid_hash;
    }
    call->user.revisions.changed = ++users->revision;
    users_put(users, USERS_USER, &call->user);
    return NULL;
}

static const struct etcd_error *add_user(struct users *users, struct call *call) {
    static struct etcd_user_options defaults; /* Some versions of etcd crash on a record without options. */
    const struct etcd_auth_request *request = call->request;
    call->user = (struct users_record){.name = request->user,
                                       .options = request->options != NULL ? request->options : &defaults,
                                       .revisions.created = users->revision + 1};
    return request->user.size == 0 ? &etcd_error_user_empty : call->has_user ? &user_exists : set_password(users, call);
}

static const struct etcd_error *change_password(struct users *users, struct call *call) {
    return call->has_user ? set_password(users, call) : &etcd_error_user_not_found;
}

static const struct etcd_error *delete_user(struct users *users, struct call *call) {
    if (users->enabled && is_root(call->request->user)) {
        return &invalid_change;
    }
    if (!call->has_user) {
        return &etcd_error_user_not_found;
    }
    users_remove(users, USERS_USER, call->request->user);
    users->revision++;
    return NULL;
}

static const struct etcd_error *grant_role(struct users *users, struct call *call) {
    const struct json_span role = call->request->role;
    if (!call->has_user || (!call->has_role && !is_root(role))) {
        return call->has_user ? &role_not_found : &etcd_error_user_not_found;
    }
    if (!users_has_role(&call->user, role)) {
        insert_sorted(&call->user.roles, &role, sizeof role, 0, &call->arena);
        users_put(users, USERS_USER, &call->user);
        users->revision++;
    }
    return NULL;
}

static void store_without_role(struct users *users, struct users_record user, struct json_span role) {
    struct json_span *roles = user.roles.items;
    size_t kept = 0;
    for (size_t i = 0; i < user.roles.count; i++) {
        if (key_compare(roles[i], role) != 0) {
            roles[kept++] = roles[i];
        }
    }
    user.roles.count = kept;
    users_put(users, USERS_USER, &user);
}

static const struct etcd_error *revoke_role(struct users *users, struct call *call) {
    if (users->enabled && is_root(call->request->user) && is_root(call->request->role)) {
        return &invalid_change;
    }
    if (!users_has_role(&call->user, call->request->role)) {
        return call->has_user ? &role_not_granted : &etcd_error_user_not_found;
    }
    store_without_role(users, call->user, call->request->role);
    users->revision++;
    return NULL;
}

/* -- Roles -- */

static const struct etcd_error *store_role(struct users *users, struct call *call) {
    call->role.revisions.changed = ++users->revision;
    users_put(users, USERS_ROLE, &call->role);
    return NULL;
}

static const struct etcd_error *add_role(struct users *users, struct call *call) {
    call->role = (struct users_record){.name = call->request->role, .revisions.created = users->revision + 1};
    return call->role.name.size == 0 ? &role_empty : call->has_role ? &role_exists : store_role(users, call);
}

static const struct etcd_error *delete_role(struct users *users, struct call *call) {
    const struct json_span role = call->request->role;
    if (users->enabled && is_root(role)) {
        return &invalid_change;
    }
    if (!call->has_role) {
        return &role_not_found;
    }
    struct cow_tree before = cow_tree_share(&users->records[USERS_USER]);
    struct cow_cursor cursor = cow_cursor_seek(&before, "", 0, false);
    for (const struct pair *pair; (pair = cow_cursor_next(&cursor)) != NULL;) {
        if (users_get(users, USERS_USER, kv_key(pair), &call->arena, &call->user) && users_has_role(&call->user, role)) {
            store_without_role(users, call->user, role);
        }
    }
    cow_tree_clear(&before);
    users_remove(users, USERS_ROLE, role);
    users->revision++;
    return NULL;
}

static bool has_range(const struct etcd_permission *permission, struct json_span key, struct json_span range_end) {
    return key_compare(permission->key, key) == 0 && key_compare(permission->range_end, range_end) == 0;
}

/* Returns false if the role has no permission with the same range. A role from etcd may have several. */
static bool replace_type(struct users_record *role, const struct etcd_permission *granted) {
    struct etcd_permission *permissions = role->permissions.items;
    bool found = false;
    for (size_t i = 0; i < role->permissions.count; i++) {
        if (has_range(&permissions[i], granted->key, granted->range_end)) {
            permissions[i].type = granted->type;
            found = true;
        }
    }
    return found;
}

static const struct etcd_error *grant_permission(struct users *users, struct call *call) {
    const struct etcd_permission *granted = call->request->permission;
    if (granted == NULL) {
        return &no_permission;
    }
    const struct key_range range = key_range_of(granted->key, granted->range_end);
    if (granted->key.size == 0 || !key_range_has(&range, granted->key)) {
        return &invalid_change;
    }
    if (!replace_type(&call->role, granted)) {
        insert_sorted(&call->role.permissions, granted, sizeof *granted, offsetof(struct etcd_permission, key),
                      &call->arena);
    }
    return call->has_role ? store_role(users, call) : &role_not_found;
}

static const struct etcd_error *revoke_permission(struct users *users, struct call *call) {
    struct etcd_permission *permissions = call->role.permissions.items;
    size_t kept = 0;
    for (size_t i = 0; i < call->role.permissions.count; i++) {
        if (!has_range(&permissions[i], call->request->key, call->request->range_end)) {
            permissions[kept++] = permissions[i];
        }
    }
    if (kept == call->role.permissions.count) {
        return call->has_role ? &not_granted : &role_not_found;
    }
    call->role.permissions.count = kept;
    return store_role(users, call);
}

/* -- Enabling and disabling -- */

static const struct etcd_error *enable(struct users *users, struct call *call) {
    (void)call;
    const struct user *root = users_find(users, json_span_of("root"));
    users->enabled = users->enabled || (root != NULL && root->is_root);
    return users->enabled ? NULL : root == NULL ? &no_root_user : &no_root_role;
}

static const struct etcd_error *disable(struct users *users, struct call *call) {
    (void)call;
    if (users->enabled) {
        users->enabled = users->has_token_key = false;
        users->disabled_revision = ++users->revision;
    }
    return NULL;
}

/* While Auth is disabled, any client can read the key in the log. */
static const struct etcd_error *set_token_key(struct users *users, struct call *call) {
    if (users->enabled && !users->has_token_key && call->request->key.size == sizeof users->token_key) {
        memcpy(users->token_key, call->request->key.data, sizeof users->token_key);
        users->has_token_key = true;
    }
    return NULL;
}

const struct etcd_error *auth_calls_run(struct store *store, const struct etcd_request *request,
                                        struct json_writer *writer) {
    static const struct etcd_error *(*const commands[ETCD_CALLS])(struct users *, struct call *) = {
        [ETCD_CALL_AUTH_ENABLE] = enable,
        [ETCD_CALL_AUTH_DISABLE] = disable,
        [ETCD_CALL_USER_ADD] = add_user,
        [ETCD_CALL_USER_DELETE] = delete_user,
        [ETCD_CALL_USER_CHANGE_PASSWORD] = change_password,
        [ETCD_CALL_USER_GRANT_ROLE] = grant_role,
        [ETCD_CALL_USER_REVOKE_ROLE] = revoke_role,
        [ETCD_CALL_ROLE_ADD] = add_role,
        [ETCD_CALL_ROLE_DELETE] = delete_role,
        [ETCD_CALL_ROLE_GRANT_PERMISSION] = grant_permission,
        [ETCD_CALL_ROLE_REVOKE_PERMISSION] = revoke_permission,
        [ETCD_CALL_TOKEN_KEY] = set_token_key,
    };
    struct call call = load_call(&store->users, &request->auth);
    const struct etcd_error *error = commands[request->call](&store->users, &call);
    etcd_arena_free(&call.arena);
    reply_bare(writer, store->revision);
    return error;
}

uint64_t auth_calls_growth(const struct users *users, const struct etcd_request *request) {
    const struct etcd_auth_request *auth = &request->auth;
    uint64_t bytes = (2 * (USERS_RECORD_OVERHEAD_BYTES + auth->user.size + auth->role.size)) + auth->hashed_password.size;
    bool grows = request->call == ETCD_CALL_USER_ADD || request->call == ETCD_CALL_ROLE_ADD ||
                 request->call == ETCD_CALL_USER_GRANT_ROLE || auth->hashed_password.size > BCRYPT_BASE64_SIZE;
    if (auth->permission != NULL) {
        struct call call = load_call(users, auth);
        grows = !replace_type(&call.role, auth->permission);
        bytes += auth->permission->key.size + auth->permission->range_end.size;
        etcd_arena_free(&call.arena);
    }
    return grows ? bytes : 0;
}

/* -- Queries -- */

/* The response of all queries, and its header. Each sets some of the fields. */
struct response {
    struct response *header;
    int64_t revision;
    bool enabled;
    uint64_t auth_revision;
    struct etcd_list users;
    struct etcd_list roles;
    struct etcd_list permissions;
};

static const struct etcd_message response_schema;
static const struct etcd_field response_fields[] = {
    ETCD_PART(0, response, header, ETCD_MESSAGE, "header", response_schema),
    ETCD_FIELD(0, response, revision, ETCD_INT64),
    ETCD_FIELD(0, response, enabled, ETCD_BOOL),
    ETCD_NAMED(0, response, auth_revision, ETCD_UINT64, "authRevision"),
    ETCD_FIELD(0, response, users, ETCD_TEXT_LIST),
    ETCD_FIELD(0, response, roles, ETCD_TEXT_LIST),
    ETCD_PART(0, response, permissions, ETCD_LIST, "perm", etcd_permission_schema),
};
static const struct etcd_message response_schema = ETCD_MESSAGE_OF(response, response_fields);

static struct etcd_list list_names(const struct cow_tree *records, struct etcd_arena *arena) {
    struct json_span *names = etcd_arena_alloc(arena, cow_tree_count(records) * sizeof *names);
    struct cow_cursor cursor = cow_cursor_seek(records, "", 0, false);
    for (size_t i = 0; i < cow_tree_count(records); i++) {
        names[i] = kv_key(cow_cursor_next(&cursor));
    }
    return (struct etcd_list){names, cow_tree_count(records)};
}

const struct etcd_error *auth_calls_query(const struct store *store, const struct etcd_request *request,
                                          struct json_writer *writer) {
    struct etcd_permission all_keys = {.type = ETCD_READWRITE, .range_end = {"", 1}};
    struct call call = load_call(&store->users, &request->auth);
    struct response response = {.header = &(struct response){.revision = store->revision}};
    const struct etcd_error *error = NULL;
    if (request->call == ETCD_CALL_USER_GET) {
        response.roles = call.user.roles;
        error = call.has_user ? NULL : &etcd_error_user_not_found;
    } else if (request->call == ETCD_CALL_ROLE_GET) {
        response.permissions = is_root(call.role.name) ? (struct etcd_list){&all_keys, 1} : call.role.permissions;
        error = call.has_role ? NULL : &role_not_found;
    } else if (request->call == ETCD_CALL_USER_LIST) {
        response.users = list_names(&store->users.records[USERS_USER], &call.arena);
    } else if (request->call == ETCD_CALL_ROLE_LIST) {
        response.roles = list_names(&store->users.records[USERS_ROLE], &call.arena);
    } else {
        response.enabled = store->users.enabled;
        response.auth_revision = store->users.revision;
    }
    etcd_message_write(&response_schema, &response, writer);
    etcd_arena_free(&call.arena);
    return writer->size > REPLY_BYTES_MAX ? &etcd_error_too_large : error;
}
