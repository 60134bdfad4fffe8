#include "server/bootstrap/named_member.h"

#include "server/base/fail.h"
#include "server/bootstrap/cluster_probe.h"
#include "server/bootstrap/initial_cluster.h"
#include "server/bootstrap/marks.h"
#include "server/bootstrap/url_aliases.h"
#include "server/etcd_backup/import.h"
#include "server/node/membership/rules.h"
#include "server/options/option_value.h"
#include "storage/identity.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

/* -- This node -- */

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
    if (!initial_cluster_derive_self(given, out_message)) {
        return false;
    }
    memcpy(options->advertise_url, given->self.url, sizeof options->advertise_url);
    given->is_reserved = given->existing && options->restore_file == NULL && !options->replace;
    const raft_node_id stored_id = read_stored_id(options->data_dir);
    if (stored_id != 0 && etcd_is_data_directory(options->data_dir)) {
        return fail(out_message,
                    "etcd has run on raftd's data directory %.150s. It started empty, and raftd does not have what it "
                    "stored. Move the subdirectory `member` away to go on with raftd's data. Only a snapshot moves data "
                    "between the two",
                    options->data_dir);
    }
    if (!initial_cluster_derive(options, out_message) && stored_id == 0 && options->restore_file == NULL) {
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
        if (listener->kind == LISTENER_PEER && !option_value_loopback(listener->host)) {
            return false;
        }
    }
    struct options_address address;
    return option_value_address(strstr(options->advertise_url, "://") + strlen("://"), &address) &&
           option_value_loopback(address.host);
}

static bool derive_for_blank_store(struct options *options, struct restore_request *request,
                                   const struct diagnostics *diagnostics, struct storage_message *out_message) {
    if (!(request->check->passed ? initial_cluster_derive_restored(options, request, diagnostics, out_message)
                                 : initial_cluster_derive(options, out_message))) {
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
    url_aliases_adopt_member(&search->self, &response->probe.members);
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
        return is_awaited; /* Only the founder reports the awaited members, and it may not be the leader. */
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

static enum restore_end begin_restore(struct options *options, const struct restore_request *request,
                                      struct storage *storage, const struct diagnostics *diagnostics,
                                      struct storage_message *out_message) {
    enum restore_end end = restore_begin(request, storage, diagnostics, out_message);
    options->backup_version = end == RESTORE_WELL ? request->check->revision : 0;
    return end;
}

enum restore_end named_member_start(struct options *options, struct restore_request request, struct storage **storage,
                                    struct diagnostics *diagnostics, struct storage_message *out_message) {
    if (options->member.name == NULL) {
        return begin_restore(options, &request, *storage, diagnostics, out_message);
    }
    struct storage_state state;
    storage_state(*storage, &state);
    const bool is_blank = state.identity.cluster_id[0] == '\0' && state.last.index == 0 && state.snapshot.length == 0;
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
    request.id = options->id;
    request.instead = options->member.existing ? "This member tries to join it"
                                               : "To let this member join it, start it with the state existing";
    end = request.file == NULL ? RESTORE_LEFT : begin_restore(options, &request, *storage, diagnostics, out_message);
    if (end != RESTORE_LEFT || !is_blank || !options->member.existing) {
        return end;
    }
    diagnostics_write(diagnostics, DIAGNOSTICS_INFO, "joining", "fetches the members from the others of --initial-cluster");
    storage_state(*storage, &state);
    end = find_place(options, &request, state.identity, out_message);
    return end != RESTORE_LEFT || fit_store(options, storage, diagnostics, out_message) ? end : RESTORE_FAILED;
}
