#include "api/http/user_access.h"

#include "api/http/parameters.h"
#include "server/base/min_max.h"

#include <stdio.h>
#include <string.h>

_Static_assert((int)USER_TOKEN_KEY_SIZE == (int)USERS_TOKEN_KEY_SIZE, "the state's key signs the tokens");

/* -- The local copy -- */

/* Returns the key for this kind of token, or NULL if there is none. */
static const char *find_key(const struct api *api, const struct user_token *token) {
    if (token->kind == USER_TOKEN_LOCAL) {
        return api->has_local_key ? api->local_key : NULL;
    }
    return user_access_status(api).token_key;
}

static bool has_signed_token(const struct api *api, const struct access_principal *principal) {
    const char *key = find_key(api, &principal->token);
    return key != NULL && user_token_verify(key, &principal->token, principal->name);
}

/* As in etcd, a certificate of an unknown user is a login without permissions. */
void user_access_identify(const struct api *api, struct access_principal *principal) {
    static const struct prefixes no_keys = {0};
    principal->is_user = user_access_status(api).enabled;
    principal->prefixes = NULL;
    if (principal->is_user) {
        const struct user *user = user_access_find(api, json_span_of(principal->name));
        bool is_valid = principal->has_token ? has_signed_token(api, principal) && user != NULL &&
                                                   user->password_revision == principal->token.revision
                                             : principal->name[0] != '\0';
        principal->role = !is_valid ? TOKENS_NO_ROLE : user != NULL && user->is_root ? TOKENS_ADMIN : TOKENS_WRITE;
        principal->prefixes = principal->role == TOKENS_ADMIN ? NULL : &no_keys;
        principal->created_revision = user != NULL ? user->created_revision : 0;
        principal->hash_digest = user != NULL ? user->hash_digest : 0;
    }
}

const struct prefixes *user_access_ranges(const struct api *api, const struct access_principal *principal) {
    bool has_ranges = principal->is_user && principal->role == TOKENS_WRITE;
    const struct user *user = has_ranges ? user_access_find(api, json_span_of(principal->name)) : NULL;
    return user != NULL ? user->ranges : principal->prefixes;
}

static bool lacks_login(const struct access_principal *principal) {
    return principal->is_user && principal->role == TOKENS_NO_ROLE;
}

bool user_access_check_login(const struct access_principal *principal, struct problem *out_problem) {
    return !lacks_login(principal) ||
           problem_reject(out_problem, PROBLEM_UNAUTHORIZED,
                          "%s; POST a user's name and password to /v3/auth/authenticate, and send the token as: "
                          "Authorization: Bearer TOKEN",
                          principal->has_token ? "the token is not valid" : "this needs a login");
}

/* A client that --tokens-optional has admitted without a token must not pass the users by. */
static bool is_exempt(const struct user_request *request) {
    const struct route *route = request->route;
    return route->role == TOKENS_NO_ROLE || route->role == TOKENS_PEER || route->users == ROUTE_NO_LOGIN ||
           route->class == ROUTE_CLASS_MONITOR || (request->api->options.tokens != NULL && !request->principal->missing);
}

static bool needs_root(const struct route *route) {
    return !route->allows_limited && route->users != ROUTE_ANY_USER;
}

static bool check_user(const struct user_request *request, struct problem *out_problem) {
    struct access_principal *principal = request->principal;
    if (!principal->has_token && request->certificate != NULL && request->api->options.certificates_name_users) {
        const char *name = request->certificate->user;
        (void)snprintf(principal->name, sizeof principal->name, "%s", name != NULL ? name : "");
    }
    user_access_identify(request->api, principal);
    return user_access_check_login(principal, out_problem) &&
           (principal->prefixes == NULL || !needs_root(request->route) ||
            problem_reject(out_problem, PROBLEM_FORBIDDEN, "this needs a user with the role root"));
}

/* etcd's Watch accepts any stream, and denies each watch on it. */
static bool denies_later(const struct route *route) {
    return route->class == ROUTE_CLASS_WATCH && route->plain_token;
}

static bool was_ended_by_disabling(const struct api *api, const struct access_principal *principal) {
    return principal->has_token && principal->token.revision < user_access_status(api).disabled_revision;
}

void user_access_keep_login(const struct api *api, struct access_principal *principal) {
    if (!principal->is_user || !principal->has_token || principal->role == TOKENS_NO_ROLE ||
        was_ended_by_disabling(api, principal)) {
        return;
    }
    const struct user *user = user_access_find(api, json_span_of(principal->name));
    if (user != NULL && user->password_revision > principal->token.revision &&
        user->created_revision == principal->created_revision && user->hash_digest == principal->hash_digest &&
        has_signed_token(api, principal)) {
        user_token_renew(find_key(api, &principal->token), &principal->token, principal->name, user->password_revision);
    }
}

bool user_access_recheck(const struct user_request *request, struct problem *out_problem) {
    if (request->api->options.users == NULL || is_exempt(request)) {
        return true;
    }
    struct access_principal *principal = request->principal;
    const bool predates_auth =
        !principal->is_user || (principal->role != TOKENS_NO_ROLE && was_ended_by_disabling(request->api, principal));
    const bool is_allowed = check_user(request, out_problem);
    principal->must_log_in = (principal->must_log_in || predates_auth) && lacks_login(principal);
    return is_allowed || denies_later(request->route);
}

/* -- The wait for a read index -- */

/* Returns true if the state is known to lack entries that precede this run of the node, or its membership. */
static bool is_incomplete(const struct api *api) {
    struct node_brief brief;
    node_brief(api->node, &brief);
    return !api->has_replayed || (!brief.removed && node_is_new(api->node));
}

/* A removed node never learns of a new password. */
bool user_access_can_log_in_alone(const struct api *api) {
    struct node_brief brief;
    node_brief(api->node, &brief);
    return user_access_is_on(api) && !brief.removed && !is_incomplete(api);
}

static void forget_token(struct access_principal *principal) {
    principal->token.revision = 0;
    principal->name[0] = '\0';
}

uint32_t user_access_begin(const struct user_request *request, const struct head *head, uint32_t own_timeout_ms) {
    const struct route *route = request->route;
    struct access_principal *principal = request->principal;
    if (is_exempt(request)) {
        return 0;
    }
    if (principal->has_token) {
        user_token_read(access_find_token(&head->authorization, route->plain_token || head->token.count > 0),
                        &principal->token, principal->name);
    }
    struct problem denial;
    const bool is_allowed = check_user(request, &denial);
    if (principal->has_token && principal->token.revision < MAX(user_access_status(request->api).disabled_revision, 1U)) {
        forget_token(principal);
    }
    const bool has_name = principal->name[0] != '\0';
    const bool may_be_on = request->api->options.supports_users && node_knows_users(request->api->node);
    const bool is_in_doubt = has_name || (may_be_on && (needs_root(route) || is_incomplete(request->api)));
    if (principal->is_user ? is_allowed && !needs_root(route) : !is_in_doubt) {
        return 0;
    }
    const bool is_admin = is_allowed && route->role == TOKENS_ADMIN;
    if (is_admin && own_timeout_ms > 0) {
        return own_timeout_ms;
    }
    const struct node_outage *outage = node_outage(request->api->node);
    return outage != NULL && outage->cause == NODE_OUTAGE_NO_LEADER        ? 1
           : is_admin || (has_name && !(is_allowed && principal->is_user)) ? USER_ACCESS_WAIT_MS
                                                                           : USER_ACCESS_SHORT_WAIT_MS;
}

/* Without a read index, the local copy still admits to what stays on this node, such as a backup after a lost majority. */
bool user_access_conclude(const struct user_request *request, const struct problem *outcome, struct problem *out_problem) {
    const struct route *route = request->route;
    struct access_principal *principal = request->principal;
    const bool is_allowed = check_user(request, out_problem);
    const bool may_be_new_user = principal->name[0] != '\0' && !(is_allowed && principal->is_user);
    if (principal->has_token &&
        !has_signed_token(request->api, principal)) { /* The audit log must not show a forged name. */
        forget_token(principal);
    }
    principal->must_log_in = lacks_login(principal) && principal->token.kind != USER_TOKEN_CONFIRMED;
    const bool has_failed = outcome->code != PROBLEM_NONE;
    const bool is_forwarded = route->role == TOKENS_ADMIN && (route->parameters & PARAMETER_FORWARD) != 0;
    principal->basis = has_failed ? ACCESS_UNCONFIRMED : ACCESS_CONFIRMED;
    if (has_failed && (may_be_new_user || (is_allowed && (is_forwarded || is_incomplete(request->api))))) {
        *out_problem = *outcome;
        return false;
    }
    return is_allowed || denies_later(route);
}
