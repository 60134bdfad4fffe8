#include "server/peers/peer_hosts.h"

#include "server/base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct fetch {
    struct peer_hosts *hosts;
    uint64_t ticket; /* 0: the fetch is not in progress. */
};

struct peer_hosts {
    struct peers *peers;
    const char *own_url;
    struct members initial; /* The initial cluster, with arbitrary IDs. */
    struct fetch fetches[2 * RAFT_MEMBERS_MAX];
    size_t fetch_count;
    uint64_t next_fetch_ms;
    struct members fetched; /* The newest configuration that a member has reported. */
    raft_index fetched_index;
    uint64_t fetched_until_ms;
};

/* -- Fetching -- */

static void on_status(void *context, unsigned status, const char *body, size_t size, struct peers_why why) {
    (void)why;
    struct fetch *fetch = context;
    struct peer_hosts *hosts = fetch->hosts;
    struct json_span value;
    struct json_span list;
    struct members members;
    uint64_t index;
    fetch->ticket = 0;
    if (status == 200 && json_scan(body, size, &value, NULL) && json_member(value, "configuration", &list) &&
        json_member_uint64(list, "index", RAFT_NUMBER_MAX, &index) && index >= hosts->fetched_index &&
        members_read(list, &members)) {
        hosts->fetched = members;
        hosts->fetched_index = index;
        hosts->fetched_until_ms = hosts->next_fetch_ms + PEER_HOSTS_KEPT_MS;
    }
}

static void cancel_fetches(struct peer_hosts *hosts) {
    for (size_t i = 0; i < hosts->fetch_count; i++) {
        if (hosts->fetches[i].ticket != 0) {
            peers_cancel(hosts->peers, hosts->fetches[i].ticket);
        }
    }
    hosts->fetch_count = 0;
}

static void fetch_from(struct peer_hosts *hosts, const struct members *members) {
    for (size_t i = 0; i < members->count; i++) {
        const char *member_url = members->list[i].url;
        /* A response without TLS proves nothing. */
        if (strncmp(member_url, "https://", strlen("https://")) == 0 && strcmp(member_url, hosts->own_url) != 0) {
            char url[MEMBERS_URL_SIZE + 16];
            snprintf(url, sizeof url, "%s/raft/v1/status", member_url);
            struct fetch *fetch = &hosts->fetches[hosts->fetch_count++];
            fetch->hosts = hosts;
            fetch->ticket = peers_get(hosts->peers, url, PEER_HOSTS_FETCH_MS, on_status, fetch);
        }
    }
}

static void start_fetches(struct peer_hosts *hosts, const struct members *members, uint64_t now_ms) {
    if (now_ms < hosts->next_fetch_ms) {
        return;
    }
    hosts->next_fetch_ms = now_ms + PEER_HOSTS_FETCH_MS;
    hosts->fetched_index = now_ms < hosts->fetched_until_ms ? hosts->fetched_index : 0;
    cancel_fetches(hosts);
    fetch_from(hosts, members);
    fetch_from(hosts, &hosts->initial);
}

/* -- Life cycle -- */

struct peer_hosts *peer_hosts_create(struct peers *peers, const char *own_url, const char *initial_cluster) {
    struct peer_hosts *hosts = memory_zalloc(sizeof *hosts);
    hosts->peers = peers;
    hosts->own_url = own_url;
    for (const char *at = initial_cluster; at != NULL && (at = strchr(at, '=')) != NULL;) {
        struct members_member member = {.id = hosts->initial.count + 1};
        at += 1 + strspn(at + 1, " ");
        if (members_url_read(at, strcspn(at, ", "), member.url)) {
            (void)members_add(&hosts->initial, &member);
        }
    }
    return hosts;
}

void peer_hosts_destroy(struct peer_hosts *hosts) {
    if (hosts != NULL) {
        cancel_fetches(hosts);
        free(hosts);
    }
}

/* -- Matching -- */

bool peer_hosts_match_url(struct certificate_identity *certificate, const char *url) {
    if (url == NULL) {
        return false;
    }
    char host[MEMBERS_URL_SIZE];
    certificate_read_host(url, host, sizeof host);
    return certificate_identity_has_host(certificate, host);
}

/* Tries the member `id`, or all members if `id` is 0. */
static bool match_list(struct certificate_identity *certificate, const struct members *members, raft_node_id id) {
    for (size_t i = 0; i < members->count; i++) {
        if ((id == 0 || members->list[i].id == id) && peer_hosts_match_url(certificate, members->list[i].url)) {
            return true;
        }
    }
    return false;
}

bool peer_hosts_match(struct peer_hosts *hosts, struct certificate_identity *certificate, raft_node_id id,
                      const struct members *members, uint64_t now_ms) {
    if (match_list(certificate, members, id) || (id == 0 && match_list(certificate, &hosts->initial, 0)) ||
        (now_ms < hosts->fetched_until_ms && match_list(certificate, &hosts->fetched, id))) {
        return true;
    }
    start_fetches(hosts, members, now_ms);
    return false;
}

bool peer_hosts_is_applicant(struct certificate_identity *certificate, const struct message_request *message) {
    if (message->kind != MESSAGE_CHANGE) {
        return message->kind == MESSAGE_PROBE && certificate_identity_has_any_host(certificate);
    }
    const struct change *change = &message->change.change;
    const struct members_member *sender = members_find(&change->members, message->address.from);
    return change->own && change->kind != CHANGE_PUT && sender != NULL && peer_hosts_match_url(certificate, sender->url);
}
