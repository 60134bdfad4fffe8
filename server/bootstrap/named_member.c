#include "server/bootstrap/named_member.h"

#include "server/base/fail.h"
#include "server/base/fnv.h"
#include "server/base/memory.h"
#include "server/bootstrap/cluster_probe.h"
#include "server/bootstrap/discover_self.h"
#include "server/bootstrap/lookup.h"
#include "server/bootstrap/marks.h"
#include "server/bootstrap/takeover.h"
#include "server/etcd_backup/import.h"
#include "server/members/urls.h"
#include "server/node/membership/rules.h"
#include "server/options/option_value.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KEEP_LIST "RAFTD_KEEP_INITIAL_CLUSTER=true"

/* -- The options -- */

/* Sets the peer URLs of `member` and derives its ID from them. All versions must derive the same ID. */
static bool set_identity(struct members_member *member, const char *urls, const char *token) {
    token = token != NULL ? token : "etcd-cluster";
    member->id = members_id_of(fnv_add(fnv_add(FNV_BASIS, urls, strlen(urls) + 1), token, strlen(token) + 1));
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

/* Sets the list and the ID that the options imply. If the initial cluster is invalid, lists only this node. */
static bool derive_cluster(struct options *options, struct storage_message *out_message) {
    const struct options_member *given = &options->member;
    struct listed_names *names = memory_zalloc(sizeof *names);
    options->id = given->self.id;
    options->cluster = (struct members){0};
    bool valid = given->initial_cluster == NULL || read_list(given, names, &options->cluster, out_message);
    free(names);
    options->has_list = valid && given->initial_cluster != NULL;
    if (!options->has_list) {
        options->cluster = (struct members){0};
        members_add(&options->cluster, &given->self);
    }
    return valid;
}

static bool derive_self(struct options_member *given, struct storage_message *out_message) {
    char urls[MEMBERS_URLS_SIZE] = "";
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

static bool has_all_names(const struct members *list, const struct members *wanted) {
    for (size_t i = 0; i < wanted->count; i++) {
        if (members_find_by_name(list, wanted->list[i].profile.name) == NULL) {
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
    meant = meant != NULL ? meant : members_find_by_name(recorded, given->name);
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

/* etcd takes the members from the directory that it has restored, so its options need not repeat them. A single member is
 * this node, whatever its name and URL. Among several, a node without a list has the URLs of its name. A node that
 * would otherwise found a cluster alone has the URLs of `restored_name`, for which the directory was made. The options go
 * first, because one directory may have been copied to all members. */
static void adopt_restored_place(struct options *options, struct members *recorded, const char *restored_name) {
    struct options_member *given = &options->member;
    const struct members_member *named =
        given->initial_cluster == NULL ? members_find_by_name(recorded, given->name) : NULL;
    const struct members_member *place;
    if (named == NULL && options->cluster.count == 1 &&
        rules_find_place(&given->self, recorded, &place) == RULES_PLACE_NONE) {
        named = members_find_by_name(recorded, restored_name);
    }
    if (recorded->count == 1) {
        recorded->list[0] = given->self;
    } else if (named != NULL) {
        options->id = given->self.id = named->id;
        memcpy(given->self.url, named->url, sizeof named->url);
        memcpy(given->self.profile.other_urls, named->profile.other_urls, sizeof named->profile.other_urls);
        memcpy(options->advertise_url, named->url, sizeof options->advertise_url);
    }
}

bool named_member_derive_restored(struct options *options, struct restore_request *request,
                                  const struct diagnostics *diagnostics, struct storage_message *out_message) {
    const struct options_member *given = &options->member;
    const struct restore_check *check = request->check;
    const bool is_valid = derive_cluster(options, out_message);
    struct members recorded = {0};
    /* Earlier releases restore their own backups with the given list, for example onto one member after a disaster. */
    const bool keeps_list = given->keeps_list || (check->members.count > 0 && given->initial_cluster != NULL);
    if (!keeps_list && !read_recorded(check, given->cluster_token, &recorded)) {
        if (check->member_count > 1 && options->cluster.count == 1) {
            return fail(out_message,
                        "raftd cannot use the names or URLs of the %zu members in the snapshot: give all the same "
                        "--initial-cluster. To restore this one alone, set " KEEP_LIST,
                        check->member_count);
        }
        diagnostics_write(diagnostics, DIAGNOSTICS_WARNING, "restore",
                          "the members in the snapshot are ignored, because raftd cannot use their names or URLs");
    }
    const bool is_directory = check->import != NULL && check->import->is_directory;
    if (is_directory) {
        adopt_restored_place(options, &recorded, check->import->member_name);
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
        is_directory || check->members.removed_count > 0 || (check->import != NULL && check->import->removed_count > 0);
    /* If no member was ever removed, further members in the list are not outdated: the operator wants to add them. A
     * restored directory keeps no record of that. */
    if (self != NULL && !(is_valid && has_all(&options->cluster, &recorded) &&
                          (options->cluster.count == recorded.count || !has_removed))) {
        recorded.list[self - recorded.list] = given->self;
        if (recorded.count == 1 && given->existing) { /* The cluster may have grown since. */
            request->check->probed = options->cluster;
        }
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

/* -- Aliases: peer URLs that spell the same address differently, by a host name or its IP address. The cluster's spelling
 * wins, because IDs and certificates follow from it. Names are resolved only for URLs that differ as text. -- */

/* Returns true if the URLs have the same scheme and port, and their hosts have an address in common. */
static bool is_alias(const char *left, const char *right) {
    if (!members_url_valid(left, strlen(left)) || !members_url_valid(right, strlen(right))) {
        return false;
    }
    const struct url one = url_split_string(left);
    const struct url other = url_split_string(right);
    if (url_is_https(one) != url_is_https(other) || one.port.data == NULL ||
        !text_equals(other.port.data, other.port.size, one.port.data)) {
        return false;
    }
    struct lookup_found *found = memory_alloc(2 * sizeof *found);
    lookup_now(one.authority.data, &found[0]);
    lookup_now(other.authority.data, &found[1]);
    bool has_common = false;
    for (size_t i = 0; i < found[0].count; i++) {
        for (size_t j = 0; j < found[1].count; j++) {
            has_common = has_common || strcmp(found[0].urls[i], found[1].urls[j]) == 0;
        }
    }
    free(found);
    return has_common;
}

/* Returns the item of `urls` that equals `url`, else one that is an alias of it, else NULL. */
static const char *find_alias(char *const *urls, const char *url) {
    for (char *const *at = urls; *at != NULL; at++) {
        if (strcmp(*at, url) == 0) {
            return *at;
        }
    }
    while (*urls != NULL && !is_alias(*urls, url)) {
        urls++;
    }
    return *urls;
}

/* Returns the URLs that the initial cluster has for this member, as a list that the caller frees. */
static char **select_listed_urls(const struct options_member *given) {
    const size_t name_size = strlen(given->name);
    char **items = option_value_list(given->initial_cluster);
    char **urls = option_value_list("");
    for (char **item = items; *item != NULL; item++) {
        if (strncmp(*item, given->name, name_size) == 0 && (*item)[name_size] == '=') {
            urls = option_value_list_add(urls, *item + name_size + 1);
        }
    }
    option_value_free_list(items);
    return urls;
}

void named_member_adopt_listed_urls(struct options_member *given) {
    if (given->initial_cluster == NULL) {
        return;
    }
    char **listed = select_listed_urls(given);
    char **advertised = option_value_list(given->peer_urls);
    char adopted[MEMBERS_URLS_SIZE] = "";
    bool has_all = true;
    for (char **url = advertised; has_all && *url != NULL; url++) {
        const char *alias = find_alias(listed, *url);
        has_all = alias != NULL && members_urls_add(adopted, json_span_of(alias));
    }
    if (has_all) {
        free(given->peer_urls);
        given->peer_urls = memory_text(adopted, strlen(adopted));
    }
    option_value_free_list(advertised);
    option_value_free_list(listed);
}

/* Returns the peer URLs of `member` as a list that the caller frees. */
static char **list_peer_urls(const struct members_member *member) {
    return option_value_list_add(option_value_list(member->profile.other_urls), member->url);
}

static bool has_alias(const struct members_member *member, const struct members_member *self) {
    char **urls = list_peer_urls(member);
    char **own_urls = list_peer_urls(self);
    bool is_found = false;
    for (char **url = own_urls; !is_found && *url != NULL; url++) {
        is_found = find_alias(urls, *url) != NULL;
    }
    option_value_free_list(own_urls);
    option_value_free_list(urls);
    return is_found;
}

/* If no member has one of the URLs of `self`, gives it the URLs of the member that has an alias of one. */
static void adopt_member_urls(struct members_member *self, const struct members *members) {
    struct members_member urls_only = *self;
    urls_only.id = 0;
    if (members_find_by_urls(members, &urls_only) != NULL) {
        return;
    }
    for (size_t i = 0; i < members->count; i++) {
        const struct members_member *member = &members->list[i];
        if (has_alias(member, self)) {
            memcpy(self->url, member->url, sizeof self->url);
            memcpy(self->profile.other_urls, member->profile.other_urls, sizeof self->profile.other_urls);
            return;
        }
    }
}

/* -- This node -- */

bool named_member_prepare(struct options *options, struct storage_message *out_message) {
    struct options_member *given = &options->member;
    if (!derive_self(given, out_message)) {
        return false;
    }
    memcpy(options->advertise_url, given->self.url, sizeof options->advertise_url);
    const raft_node_id stored_id = discover_self_stored_id(options->data_dir);
    if (!takeover_prepare(options, stored_id != 0, out_message)) {
        return false;
    }
    given->is_reserved = given->existing && options->restore_file == NULL && !options->replace &&
                         marks_read_provisional(options->data_dir).version == 0;
    if (!derive_cluster(options, out_message) && stored_id == 0 && options->restore_file == NULL) {
        return false;
    }
    if (stored_id != 0 && !given->keeps_list) { /* A restore may still be waiting for the members of its backup. */
        (void)marks_read_members(options->data_dir, MARK_RESTORING, &options->cluster);
    }
    if (stored_id != 0 && marks_has(options->data_dir, MARK_RECOVERED)) {
        /* A survivor does not wait for the listed nodes: a client adds them again, with new IDs. */
        options->cluster = (struct members){0};
        members_add(&options->cluster, &given->self);
    }
    if (stored_id != 0 && stored_id != options->id) {
        /* The list is older or newer than this member's place in the cluster. Keep the others' URLs as hints. */
        const struct members derived = options->cluster;
        options->cluster = (struct members){0};
        for (size_t i = 0; i < derived.count; i++) {
            struct members_member member = derived.list[i];
            member.id = member.id == options->id ? stored_id : member.id;
            members_add(&options->cluster, &member);
        }
        options->id = stored_id;
    }
    return true;
}

/* -- A blank store -- */

/* The advertised URL alone does not show this, because `member update` leaves the options as they are. */
static bool is_on_loopback_only(const struct options *options) {
    for (size_t i = 0; i < options->ports.count; i++) {
        const struct listener *listener = &options->ports.listeners[i];
        if (listener->kind == LISTENER_PEER && !host_is_loopback(listener->host)) {
            return false;
        }
    }
    struct options_address address;
    return option_value_address(url_split_string(options->advertise_url).authority.data, &address) &&
           host_is_loopback(address.host);
}

static bool derive_for_blank_store(struct options *options, struct restore_request *request,
                                   const struct diagnostics *diagnostics, struct storage_message *out_message) {
    if (!(request->check->passed ? named_member_derive_restored(options, request, diagnostics, out_message)
                                 : derive_cluster(options, out_message))) {
        return false;
    }
    /* The first member of a cluster that grew keeps a list of one. If it has lost its disk, only a call from the others can
     * reveal them. Within this time they elect a leader or campaign. */
    bool may_have_grown =
        options->cluster.count == 1 && (options->member.initial_cluster != NULL || !is_on_loopback_only(options));
    options->member.founding_delay_ms = may_have_grown ? 2 * options->election_timeout_ms : 0;
    bool needs_others = options->replace || (options->member.existing && options->restore_file == NULL);
    return options->cluster.count > 1 || !needs_others ||
           fail(out_message, "%s needs --initial-cluster with the other members",
                options->replace ? "RAFTD_REPLACE" : "--initial-cluster-state=existing");
}

/* -- Joining -- */

struct search {
    struct members_member self; /* This node, with its incarnation. */
    bool may_be_awaited;        /* It has --restore or --replace. */
    enum rules_place place;
    raft_node_id id; /* The ID and the URL of the member at that place. */
    char url[MEMBERS_URL_SIZE];
    char source_url[MEMBERS_URL_SIZE]; /* The node that reported it; empty if none has. */
};

/* Returns true to end the search. A follower may not know yet that this member was added, or that its predecessor was
 * removed. */
static bool on_members(void *context, const struct members_member *source, const struct message_answer *response) {
    struct search *search = context;
    const struct members_member *member;
    adopt_member_urls(&search->self, &response->probe.members);
    search->place = rules_find_place(&search->self, &response->probe.members, &member);
    const bool is_awaited = member == NULL && search->may_be_awaited && response->probe.restored &&
                            rules_find_place(&search->self, &response->probe.list, &member) != RULES_PLACE_NONE;
    search->place = is_awaited ? RULES_PLACE_OWN : search->place;
    if (member != NULL) {
        search->id = member->id;
        memcpy(search->url, member->url, sizeof search->url);
    }
    memcpy(search->source_url, source->url, sizeof search->source_url);
    if (is_awaited || (search->may_be_awaited && search->place == RULES_PLACE_NONE)) {
        return is_awaited; /* Another node may be the one that awaits this member. */
    }
    return response->probe.members_committed &&
           (search->place == RULES_PLACE_OWN || response->probe.leader == response->from);
}

static bool take_place(struct options *options, const struct search *search, struct storage_message *out_message) {
    if (search->place == RULES_PLACE_TAKEN && !options->replace) {
        return fail(out_message,
                    "member %" PRIx64 " (node %" PRIu64 ") at %.150s has already started with another data directory, "
                    "and an empty one must not vote in its place: %s",
                    search->id, search->id, search->url, rules_lost_disk_remedy(true));
    }
    if (search->place == RULES_PLACE_NONE) {
        return fail(out_message, "the cluster at %.150s has no member with the peer URL %.150s: run `member add` first",
                    search->source_url, search->self.url);
    }
    options->id = search->id;
    memcpy(options->advertise_url, search->url, sizeof options->advertise_url);
    memcpy(options->join_url, search->source_url, sizeof options->join_url);
    options->cluster = (struct members){0};
    return true;
}

static enum restore_end find_place(struct options *options, const struct restore_request *restore,
                                   struct storage_identity identity, struct storage_message *out_message) {
    struct search search = {.self = options->member.self, .may_be_awaited = !options->member.is_reserved};
    memcpy(search.self.incarnation, identity.incarnation, sizeof search.self.incarnation);
    identity.node_id = search.self.id; /* The list has this ID. The store may have that of an earlier attempt. */
    const struct cluster_probe_request request = {.list = restore->check->probed.count > 0 ? &restore->check->probed
                                                                                           : &options->cluster,
                                                  .self = &identity,
                                                  .machine = options->machine->name,
                                                  .tls = restore->tls,
                                                  .token = restore->token};
    char silent[CLUSTER_PROBE_TEXT_SIZE];
    if (!cluster_probe_fetch(&request, on_members, &search, silent)) {
        return RESTORE_CUT_SHORT;
    }
    if (search.source_url[0] == '\0') {
        fail(out_message,
             "--initial-cluster-state=existing, but no other member of --initial-cluster is in a cluster%s%.350s",
             silent[0] == '\0' ? "" : "; no response from ", silent);
        return RESTORE_FAILED;
    }
    return take_place(options, &search, out_message) ? RESTORE_LEFT : RESTORE_FAILED;
}

/* -- The store -- */

static void log_repair(void *context, const char *line) {
    diagnostics_write(context, DIAGNOSTICS_WARNING, "storage", "%s", line);
}

bool named_member_renew_store(const struct options *options, struct storage **storage, struct diagnostics *diagnostics,
                              struct storage_message *out_message) {
    storage_close(*storage);
    *storage = NULL;
    return storage_renew(options->data_dir, options->id, out_message) == STORAGE_OK &&
           storage_open(options->data_dir, options->id, log_repair, diagnostics, storage, out_message) == STORAGE_OK;
}

/* Replaces the blank store if it has another ID than the options. */
static bool fit_store(const struct options *options, struct storage **storage, struct diagnostics *diagnostics,
                      struct storage_message *out_message) {
    struct storage_state state;
    storage_state(*storage, &state);
    diagnostics->node_id = options->id;
    return state.identity.node_id == options->id || named_member_renew_store(options, storage, diagnostics, out_message);
}

enum restore_end named_member_start(struct options *options, struct restore_request request, struct storage **storage,
                                    struct diagnostics *diagnostics, struct storage_message *out_message) {
    if (options->member.name == NULL) {
        return restore_begin(&request, *storage, diagnostics, out_message);
    }
    struct storage_state state;
    storage_state(*storage, &state);
    const bool is_blank = restore_is_blank(&state);
    const bool may_found = !options->member.existing || request.file != NULL;
    enum restore_end end = is_blank && request.file != NULL && !request.joins
                               ? restore_check_file(&request, diagnostics, out_message)
                               : RESTORE_WELL;
    if (end != RESTORE_WELL) {
        return end;
    }
    if (is_blank && !derive_for_blank_store(options, &request, diagnostics, out_message)) {
        return RESTORE_NO_FILE;
    }
    if (is_blank && may_found && !fit_store(options, storage, diagnostics, out_message)) {
        return RESTORE_FAILED;
    }
    if (request.takes_over) {
        takeover_mark_used(options->data_dir, diagnostics);
    }
    request.id = options->id;
    request.instead = options->member.existing ? "This member tries to join it"
                                               : "To let this member join it, start it with the state existing";
    end = request.file == NULL ? RESTORE_LEFT : restore_begin(&request, *storage, diagnostics, out_message);
    if (end != RESTORE_LEFT || !is_blank || !options->member.existing) {
        return end;
    }
    diagnostics_write(diagnostics, DIAGNOSTICS_INFO, "joining", "fetches the members from the others of --initial-cluster");
    storage_state(*storage, &state);
    end = find_place(options, &request, state.identity, out_message);
    return end != RESTORE_LEFT || fit_store(options, storage, diagnostics, out_message) ? end : RESTORE_FAILED;
}
