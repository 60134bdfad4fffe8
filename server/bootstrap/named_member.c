#include "server/bootstrap/named_member.h"

#include "server/base/fail.h"
#include "server/base/memory.h"
#include "server/bootstrap/cluster_probe.h"
#include "server/bootstrap/marks.h"
#include "server/node/membership/rules.h"
#include "server/options/option_value.h"
#include "storage/identity.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* -- The initial cluster -- */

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

/* Sets the list and the ID that the options imply. If the initial cluster is invalid, lists only this node. */
static bool derive_cluster(struct options *options, struct storage_message *out_message) {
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

/* -- This node -- */

static bool derive_self(struct options_member *given, struct storage_message *out_message) {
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

/* Returns the ID of the store in `data_dir`, or 0. Opening the store reports why it cannot be read. */
static raft_node_id read_stored_id(const char *data_dir) {
    struct storage_identity identity;
    struct storage_message ignored;
    int directory = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0) {
        return 0;
    }
    bool known = identity_read(directory, &identity, &ignored) == STORAGE_OK;
    close(directory);
    return known ? identity.node_id : 0;
}

bool named_member_prepare(struct options *options, struct storage_message *out_message) {
    struct options_member *given = &options->member;
    if (!derive_self(given, out_message)) {
        return false;
    }
    memcpy(options->advertise_url, given->self.url, sizeof options->advertise_url);
    given->is_reserved = given->existing && options->restore_file == NULL && !options->replace;
    const raft_node_id stored_id = read_stored_id(options->data_dir);
    if (!derive_cluster(options, out_message) && stored_id == 0) {
        return false;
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

static bool is_loopback(const char *url) {
    struct options_address address;
    return option_value_address(strstr(url, "://") + strlen("://"), &address) && option_value_loopback(address.host);
}

static bool derive_for_blank_store(struct options *options, struct storage_message *out_message) {
    if (!derive_cluster(options, out_message)) {
        return false;
    }
    /* The first member of a cluster that grew keeps a list of one. If it has lost its disk, only a call from the others can
     * reveal them. Within this time they elect a leader or campaign. */
    bool may_have_grown =
        options->cluster.count == 1 && (options->member.initial_cluster != NULL || !is_loopback(options->advertise_url));
    options->member.founding_delay_ms = may_have_grown ? 2 * options->election_timeout_ms : 0;
    bool needs_others = options->replace || (options->member.existing && options->restore_file == NULL);
    return options->cluster.count > 1 || !needs_others ||
           fail(out_message, "%s needs --initial-cluster with the other members",
                options->replace ? "RAFTD_REPLACE" : "--initial-cluster-state=existing");
}

/* -- Joining -- */

struct search {
    struct members_member self; /* This node, with its incarnation. */
    enum rules_place place;
    raft_node_id id; /* The ID and the URL of the member at that place. */
    char url[MEMBERS_URL_SIZE];
    char source_url[MEMBERS_URL_SIZE]; /* The node that reported it; empty if none has. */
    bool is_source_listed;             /* That node has the ID that the initial cluster implies. */
};

/* Returns true to end the search. A follower may not know yet that this member was added, or that its predecessor was
 * removed. */
static bool on_members(void *context, const struct members_member *source, const struct message_answer *response) {
    struct search *search = context;
    const struct members_member *member;
    search->place = rules_find_place(&search->self, &response->probe.members, &member);
    if (member != NULL) {
        search->id = member->id;
        memcpy(search->url, member->url, sizeof search->url);
    }
    memcpy(search->source_url, source->url, sizeof search->source_url);
    search->is_source_listed = search->is_source_listed || members_find(&response->probe.members, source->id) != NULL;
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
    /* After a restore, the cluster may consist of a founder whose list has only itself. */
    bool may_add_itself = options->replace || (options->restore_file != NULL && search->is_source_listed);
    if (search->place == RULES_PLACE_NONE && !may_add_itself) {
        return fail(out_message, "the cluster at %.150s has no member with the peer URL %.150s: run `member add` first",
                    search->source_url, search->self.url);
    }
    if (search->place != RULES_PLACE_NONE) {
        options->id = search->id;
        memcpy(options->advertise_url, search->url, sizeof options->advertise_url);
    }
    memcpy(options->join_url, search->source_url, sizeof options->join_url);
    options->cluster = (struct members){0};
    return true;
}

static enum restore_end find_place(struct options *options, const struct restore_request *restore,
                                   struct storage_identity identity, struct storage_message *out_message) {
    struct search search = {.self = options->member.self};
    memcpy(search.self.incarnation, identity.incarnation, sizeof search.self.incarnation);
    identity.node_id = search.self.id; /* The list has this ID. The store may have that of an earlier attempt. */
    const struct cluster_probe_request request = {.list = &options->cluster,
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

/* Replaces the blank store if it has another ID than the options. */
static bool fit_store(const struct options *options, struct storage **storage, struct diagnostics *diagnostics,
                      struct storage_message *out_message) {
    struct storage_state state;
    storage_state(*storage, &state);
    diagnostics->node_id = options->id;
    if (state.identity.node_id == options->id) {
        return true;
    }
    storage_close(*storage);
    *storage = NULL;
    return storage_renew(options->data_dir, options->id, out_message) == STORAGE_OK &&
           storage_open(options->data_dir, options->id, log_repair, diagnostics, storage, out_message) == STORAGE_OK;
}

enum restore_end named_member_start(struct options *options, struct restore_request request, struct storage **storage,
                                    struct diagnostics *diagnostics, struct storage_message *out_message) {
    if (options->member.name == NULL) {
        return restore_begin(&request, *storage, diagnostics, out_message);
    }
    struct storage_state state;
    storage_state(*storage, &state);
    const bool is_blank = state.identity.cluster_id[0] == '\0' && state.last.index == 0 && state.snapshot.length == 0;
    const bool may_found = !options->member.existing || request.file != NULL;
    if (is_blank && !derive_for_blank_store(options, out_message)) {
        return RESTORE_NO_FILE;
    }
    if (is_blank && may_found && !fit_store(options, storage, diagnostics, out_message)) {
        return RESTORE_FAILED;
    }
    request.id = options->id;
    request.instead = options->member.existing ? "This member tries to join it"
                                               : "To let this member join it, start it with the state existing";
    enum restore_end end =
        request.file == NULL ? RESTORE_LEFT : restore_begin(&request, *storage, diagnostics, out_message);
    if (end != RESTORE_LEFT || !is_blank || !options->member.existing) {
        return end;
    }
    diagnostics_write(diagnostics, DIAGNOSTICS_INFO, "joining", "fetches the members from the others of --initial-cluster");
    storage_state(*storage, &state);
    end = find_place(options, &request, state.identity, out_message);
    return end != RESTORE_LEFT || fit_store(options, storage, diagnostics, out_message) ? end : RESTORE_FAILED;
}
