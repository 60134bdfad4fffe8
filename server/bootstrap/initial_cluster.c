#include "server/bootstrap/initial_cluster.h"

#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/etcd_backup/import.h"
#include "server/node/membership/rules.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEEP_LIST "RAFTD_KEEP_INITIAL_CLUSTER=true"

/* -- The options -- */

/* Continues an FNV-1a hash with `text` and its NUL. */
static uint64_t hash_text(uint64_t hash, const char *text) {
    do {
        hash = (hash ^ (unsigned char)*text) * UINT64_C(0x100000001B3);
    } while (*text++ != '\0');
    return hash;
}

/* Sets the peer URLs of `member` and derives its ID from them. All versions must derive the same ID. */
static bool set_identity(struct members_member *member, const char *urls, const char *token) {
    uint64_t hash = hash_text(UINT64_C(0xCBF29CE484222325), urls);
    member->id = members_id_of(hash_text(hash, token != NULL ? token : "etcd-cluster"));
    member->voter = true;
    return members_set_peer_urls(member, urls);
}

static struct json_span trim_spaces(struct json_span text) {
    while (text.size > 0 && text.data[0] == ' ') {
        text = (struct json_span){text.data + 1, text.size - 1};
    }
    while (text.size > 0 && text.data[text.size - 1] == ' ') {
        text.size--;
    }
    return text;
}

static bool add_url(const char *option, struct json_span url, bool is_peer, char urls[MEMBERS_URLS_SIZE],
                    struct storage_message *out_message) {
    url = trim_spaces(url);
    int shown = url.size < 200 ? (int)url.size : 200;
    if (is_peer && !members_url_valid(url.data, url.size)) {
        return fail(out_message, "--%s: '%.*s' is not a URL like http://node1:2380 (no path)", option, shown, url.data);
    }
    return members_urls_add(urls, url) ||
           fail(out_message, "--%s: '%.*s' is not a URL, or the URLs of one member have more than %d bytes", option, shown,
                url.data, MEMBERS_URLS_SIZE - 1);
}

static bool read_urls(const char *option, const char *text, bool is_peer, char out_urls[MEMBERS_URLS_SIZE],
                      struct storage_message *out_message) {
    struct json_span url;
    out_urls[0] = '\0';
    while (members_urls_next(&text, &url)) {
        if (!add_url(option, url, is_peer, out_urls, out_message)) {
            return false;
        }
    }
    return out_urls[0] != '\0' || !is_peer || fail(out_message, "--%s has no URL", option);
}

/* The initial cluster by name. A name appears once for each of its URLs. */
struct listed_names {
    size_t count;
    struct members_member members[RAFT_MEMBERS_MAX];
    char urls[RAFT_MEMBERS_MAX][MEMBERS_URLS_SIZE];
};

static bool read_item(struct json_span item, struct listed_names *names, struct storage_message *out_message) {
    const char *equals = memchr(item.data, '=', item.size);
    const struct json_span name = {item.data, equals == NULL ? 0 : (size_t)(equals - item.data)};
    struct members_profile profile = {0};
    if (equals == NULL || !members_profile_set_name(&profile, name)) {
        return fail(out_message, "--initial-cluster: '%.*s' is not NAME=URL, like a=http://node1:2380",
                    item.size < 200 ? (int)item.size : 200, item.data);
    }
    size_t at = 0;
    while (at < names->count && strcmp(names->members[at].profile.name, profile.name) != 0) {
        at++;
    }
    if (at == RAFT_MEMBERS_MAX) {
        return fail(out_message, "--initial-cluster lists more than %d members", RAFT_MEMBERS_MAX);
    }
    names->count += at == names->count ? 1 : 0;
    names->members[at].profile = profile;
    return add_url("initial-cluster", (struct json_span){equals + 1, item.size - name.size - 1}, true, names->urls[at],
                   out_message);
}

static bool add_listed(const struct members_member *member, struct members *list, struct storage_message *out_message) {
    struct members_member urls_only = *member;
    urls_only.id = 0;
    const struct members_member *other = members_find_by_urls(list, &urls_only);
    if (other != NULL) {
        return fail(out_message, "--initial-cluster: %.100s and %.100s have the same URL", other->profile.name,
                    member->profile.name);
    }
    return members_add(list, member) ||
           fail(out_message, "--initial-cluster: two members get the same ID; choose another --initial-cluster-token");
}

static bool read_list(const struct options_member *given, struct listed_names *names, struct members *out_list,
                      struct storage_message *out_message) {
    struct json_span item;
    for (const char *cursor = given->initial_cluster; members_urls_next(&cursor, &item);) {
        if (trim_spaces(item).size > 0 && !read_item(trim_spaces(item), names, out_message)) {
            return false;
        }
    }
    const struct members_member *self = NULL;
    for (size_t i = 0; i < names->count; i++) {
        struct members_member *member = &names->members[i];
        (void)set_identity(member, names->urls[i], given->cluster_token); /* add_url has validated the URLs. */
        if (strcmp(member->profile.name, given->name) == 0) {
            self = member;
            memcpy(member->profile.client_urls, given->self.profile.client_urls, sizeof member->profile.client_urls);
        }
        if (!add_listed(member, out_list, out_message)) {
            return false;
        }
    }
    if (self == NULL) {
        return fail(out_message, "--initial-cluster has no member with this one's --name, %.200s", given->name);
    }
    return (strcmp(self->url, given->self.url) == 0 && members_profile_equal(&self->profile, &given->self.profile)) ||
           fail(out_message, "--initial-advertise-peer-urls %.150s is not what --initial-cluster lists for %.100s, %.150s",
                given->peer_urls, given->name, names->urls[self - names->members]);
}

bool initial_cluster_derive(struct options *options, struct storage_message *out_message) {
    const struct options_member *given = &options->member;
    struct listed_names *names = memory_zalloc(sizeof *names);
    options->id = given->self.id;
    options->cluster = (struct members){0};
    bool valid = given->initial_cluster == NULL || read_list(given, names, &options->cluster, out_message);
    free(names);
    if (!valid || given->initial_cluster == NULL) {
        options->cluster = (struct members){0};
        members_add(&options->cluster, &given->self);
    }
    return valid;
}

bool initial_cluster_derive_self(struct options_member *given, struct storage_message *out_message) {
    char urls[MEMBERS_URLS_SIZE];
    given->self = (struct members_member){0};
    if (!members_profile_set_name(&given->self.profile, json_span_of(given->name))) {
        return fail(out_message, "--name must be UTF-8 of 1 to %d bytes, without control characters",
                    MEMBERS_NAME_SIZE - 1);
    }
    return read_urls("advertise-client-urls", given->client_urls, false, given->self.profile.client_urls, out_message) &&
           read_urls("initial-advertise-peer-urls", given->peer_urls, true, urls, out_message) &&
           set_identity(&given->self, urls, given->cluster_token);
}

/* -- The members in a backup -- */

/* Adds a record of etcd's bucket `members`, unless that member has never started. A learner becomes a voter. */
static bool add_recorded(struct json_span record, const char *token, struct members *list) {
    struct members_member member = {0};
    struct storage_message ignored;
    struct json_span urls;
    struct json_span url;
    char text[MEMBERS_URLS_SIZE];
    char sorted_urls[MEMBERS_URLS_SIZE] = "";
    if (!json_member(record, "peerURLs", &urls) || json_type(urls) != JSON_ARRAY) {
        return false;
    }
    size_t size = json_member_text(record, "name", text, sizeof text);
    if (size == 0) {
        return true;
    }
    if (size >= sizeof text || !members_profile_set_name(&member.profile, (struct json_span){text, size})) {
        return false;
    }
    for (struct json_cursor cursor = json_open(urls); json_next_element(&cursor, &url);) {
        if (json_type(url) != JSON_STRING || url.size > sizeof text ||
            !add_url("restore", (struct json_span){text, json_string_decode(url, text)}, true, sorted_urls, &ignored)) {
            return false;
        }
    }
    return set_identity(&member, sorted_urls, token) && add_listed(&member, list, &ignored);
}

/* Like add_recorded, for a member of raftd. One without a name has not started, or had raftd's own options. */
static bool add_configured(const struct members_member *configured, const char *token, struct members *list) {
    struct members_member member = {0};
    struct storage_message ignored;
    char urls[MEMBERS_URLS_SIZE];
    memcpy(member.profile.name, configured->profile.name, sizeof member.profile.name);
    memcpy(urls, configured->profile.other_urls, sizeof urls);
    return member.profile.name[0] == '\0' || (members_urls_add(urls, json_span_of(configured->url)) &&
                                              set_identity(&member, urls, token) && add_listed(&member, list, &ignored));
}

/* Reads the members of the backup that have a name. Returns false, with an empty list, if one of them is unusable. */
static bool read_recorded(const struct restore_check *check, const char *token, struct members *out_list) {
    bool is_usable = true;
    *out_list = (struct members){0};
    for (size_t i = 0; is_usable && i < check->members.count; i++) {
        is_usable = add_configured(&check->members.list[i], token, out_list);
    }
    if (check->import != NULL && check->import->members.size > 0) {
        struct json_cursor cursor = json_open((struct json_span){check->import->members.data, check->import->members.size});
        for (struct json_span record; is_usable && json_next_element(&cursor, &record);) {
            is_usable = add_recorded(record, token, out_list);
        }
    }
    out_list->count = is_usable ? out_list->count : 0;
    return is_usable;
}

static bool has_all(const struct members *list, const struct members *wanted) {
    for (size_t i = 0; i < wanted->count; i++) {
        if (members_find(list, wanted->list[i].id) == NULL) {
            return false;
        }
    }
    return true;
}

static void log_list(const struct diagnostics *diagnostics, enum diagnostics_level level, const char *source,
                     const struct members *list) {
    struct json_writer text = {0};
    for (size_t i = 0; i < list->count; i++) {
        const struct members_member *member = &list->list[i];
        json_write_bytes(&text, ",", i > 0 ? 1 : 0);
        json_write_bytes(&text, member->profile.name, strlen(member->profile.name));
        json_write_bytes(&text, "=", 1);
        json_write_bytes(&text, member->url, strlen(member->url));
    }
    diagnostics_write(diagnostics, level, "restore", "%s: %.*s", source, (int)text.size, text.data);
    json_writer_discard(&text);
}

static const struct members_member *find_by_name(const struct members *list, const char *name) {
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->list[i].profile.name, name) == 0) {
            return &list->list[i];
        }
    }
    return NULL;
}

static bool has_all_names(const struct members *list, const struct members *wanted) {
    for (size_t i = 0; i < wanted->count; i++) {
        if (find_by_name(list, wanted->list[i].profile.name) == NULL) {
            return false;
        }
    }
    return list->count >= wanted->count; /* Names in a backup need not differ. */
}

/* Returns the member whose peer URL is one that this node listens at, or NULL. */
static const struct members_member *find_by_listener(const struct members *list, const struct options_ports *ports) {
    const struct members_member *member = NULL;
    for (size_t i = 0; member == NULL && i < ports->count; i++) {
        const struct listener *listener = &ports->listeners[i];
        const bool is_ipv6 = strchr(listener->host, ':') != NULL;
        struct members_member wanted = {0};
        snprintf(wanted.url, sizeof wanted.url, "%s://%s%.200s%s:%u", listener->tls ? "https" : "http", is_ipv6 ? "[" : "",
                 listener->host, is_ipv6 ? "]" : "", listener->port);
        member = listener->kind == LISTENER_PEER ? members_find_by_urls(list, &wanted) : NULL;
    }
    return member;
}

/* Returns false with a message if this node seems to be one of several members in the backup, but does not advertise that
 * member's URL. Each of them would found a cluster of its own. `self` is the member at the advertised URL, or NULL. */
static bool check_advertised_url(const struct options *options, const struct members *recorded,
                                 const struct members_member *self, struct storage_message *out_message) {
    const struct options_member *given = &options->member;
    const struct members_member *meant = self == NULL ? find_by_listener(recorded, &options->ports) : NULL;
    meant = meant != NULL ? meant : find_by_name(recorded, given->name);
    const bool is_in_place = self != NULL && (meant == NULL || strcmp(self->profile.name, given->name) == 0);
    const bool all_move = self == NULL && has_all_names(&options->cluster, recorded);
    if (recorded->count < 2 || is_in_place || all_move ||
        (meant == NULL && !(given->existing && options->cluster.count == 1))) {
        return true;
    }
    size_t namesakes = 0;
    for (size_t i = 0; meant != NULL && i < recorded->count; i++) {
        namesakes += strcmp(recorded->list[i].profile.name, meant->profile.name) == 0 ? 1 : 0;
    }
    const char *others = namesakes == 1 ? meant->profile.other_urls : "";
    return fail(
        out_message,
        "the snapshot has %zu members, and this one must advertise its peer URL from there, not %.80s: set "
        "--initial-advertise-peer-urls %.80s%s%.80s. To restore other members, or this one alone, give all the same "
        "--initial-cluster and " KEEP_LIST,
        recorded->count, given->self.url, namesakes == 1 ? meant->url : "URL", others[0] != '\0' ? "," : "", others);
}

bool initial_cluster_derive_restored(struct options *options, struct restore_request *request,
                                     const struct diagnostics *diagnostics, struct storage_message *out_message) {
    const struct options_member *given = &options->member;
    const struct restore_check *check = request->check;
    const bool is_valid = initial_cluster_derive(options, out_message);
    struct members recorded = {0};
    if (!given->keeps_list && !read_recorded(check, given->cluster_token, &recorded)) {
        if (check->member_count > 1 && options->cluster.count == 1) {
            return fail(out_message,
                        "raftd cannot use the names or URLs of the %zu members in the snapshot: give all the same "
                        "--initial-cluster. To restore this one alone, set " KEEP_LIST,
                        check->member_count);
        }
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "restore",
                          "the members in the snapshot are ignored, because raftd cannot use their names or URLs");
    }
    const struct members_member *self;
    (void)rules_find_place(&given->self, &recorded, &self);
    if (!check_advertised_url(options, &recorded, self, out_message)) {
        log_list(diagnostics, DIAGNOSTICS_WARNING, "the members in the snapshot", &recorded);
        return false;
    }
    if (self != NULL && self->id != given->self.id) {
        return fail(out_message,
                    "--initial-advertise-peer-urls has only some of the peer URLs of %.100s in the snapshot, or more. Give "
                    "the same URLs, or start all members with the same --initial-cluster and " KEEP_LIST,
                    self->profile.name);
    }
    const bool has_removed =
        check->members.removed_count > 0 || (check->import != NULL && check->import->removed_count > 0);
    /* If no member was ever removed, further members in the list are not outdated: the operator wants to add them. */
    if (self != NULL && !(is_valid && has_all(&options->cluster, &recorded) &&
                          (options->cluster.count == recorded.count || !has_removed))) {
        recorded.list[self - recorded.list] = given->self;
        options->cluster = recorded;
        request->keeps_cluster = true;
        log_list(diagnostics, DIAGNOSTICS_WARNING,
                 "--initial-cluster is ignored, because it differs from the members in the snapshot. To use it instead, "
                 "start all members with the same list and " KEEP_LIST
                 ". The cluster accepts writes once these have joined",
                 &recorded);
        return true;
    }
    if (is_valid && self == NULL && given->existing && !given->keeps_list && options->cluster.count > 1) {
        request->why_wait =
            "waits for another member to restore the cluster: this one has the state existing and the snapshot does not "
            "list it, so its --initial-cluster may be outdated. Start the member with the state new. If there is none, "
            "start all members with the same list and " KEEP_LIST;
    } else if (is_valid) {
        log_list(diagnostics, DIAGNOSTICS_INFO, "the members are those of --initial-cluster", &options->cluster);
    }
    return is_valid;
}
