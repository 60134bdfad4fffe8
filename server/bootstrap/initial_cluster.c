#include "server/bootstrap/initial_cluster.h"

#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/etcd_backup/import.h"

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

/* -- The members in etcd's snapshot -- */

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

static bool read_recorded(const struct etcd_import *import, const char *token, struct members *out_list) {
    struct json_cursor cursor = json_open((struct json_span){import->members.data, import->members.size});
    struct json_span record;
    *out_list = (struct members){0};
    while (json_next_element(&cursor, &record)) {
        if (!add_recorded(record, token, out_list)) {
            return false;
        }
    }
    return true;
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

/* Finds the members of the backup. Returns this node among them, or NULL if they do not apply to it. */
static const struct members_member *find_recorded(const struct options *options, const struct etcd_import *import,
                                                  const struct diagnostics *diagnostics, struct members *out_list) {
    if (import == NULL || import->members.size == 0 || options->member.keeps_list) {
        return NULL;
    }
    if (!read_recorded(import, options->member.cluster_token, out_list)) {
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "restore",
                          "the members in the snapshot are ignored, because raftd cannot use their names or URLs");
        return NULL;
    }
    struct members_member self = options->member.self;
    self.id = 0;
    return members_find_by_urls(out_list, &self);
}

bool initial_cluster_derive_restored(struct options *options, struct restore_request *request,
                                     const struct diagnostics *diagnostics, struct storage_message *out_message) {
    const struct options_member *given = &options->member;
    const struct etcd_import *import = request->check->import;
    struct members recorded;
    const struct members_member *self = find_recorded(options, import, diagnostics, &recorded);
    const bool is_valid = initial_cluster_derive(options, out_message);
    if (self != NULL && self->id != given->self.id) {
        return fail(out_message,
                    "--initial-advertise-peer-urls has only some of the peer URLs of %.100s in the snapshot, or more. Give "
                    "the same URLs, or start all members with the same --initial-cluster and " KEEP_LIST,
                    self->profile.name);
    }
    /* If no member was ever removed, further members in the list are not outdated: the operator wants to add them. */
    if (self != NULL && !(is_valid && has_all(&options->cluster, &recorded) &&
                          (options->cluster.count == recorded.count || !import->has_removed_members))) {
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
