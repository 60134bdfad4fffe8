#include "api/routes/cluster/members_live.h"

#include "api/routes/events.h"
#include "api/metrics/http_metrics.h"
#include "api/routes/relay.h"
#include "api/routes/status.h"

#include "server/base/memory.h"
#include "server/base/min_max.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct place {
    struct members_live *live; /* Borrowed. */
    raft_node_id id;           /* 0: free. */
    bool told;                 /* The first request for its status has ended. */
    char url[MEMBERS_URL_SIZE];
    char client_url[MEMBERS_URL_SIZE];
    uint64_t ticket; /* The pending request for its status; 0: none. */
    uint64_t requested_us;
    uint64_t round_trip_us;
    char *body; /* Its status, owned; NULL: not reachable. */
    size_t size;
    uint64_t noted;        /* The number of events according to its last status. */
    uint64_t events_noted; /* The value of `noted` when `events` was requested. */
    uint64_t events_ticket;
    char *events; /* Owned. */
    size_t events_size;
    uint64_t events_ms;      /* The time at which `events` arrived. */
    uint64_t events_version; /* Unique among all responses with events. */
};

struct members_live {
    struct api *api;
    unsigned readers;
    uint64_t round_ms;           /* The start of the last round of requests; 0: there was none. */
    uint64_t version;            /* The highest `events_version`. */
    size_t turn;                 /* The position in `places` of the next member to poll. */
    struct json_writer views[2]; /* For clients outside and inside; empty: outdated, and not written again yet. */
    struct node_status status;   /* This node's status at the last round. */
    struct place places[RAFT_MEMBERS_MAX + 1]; /* The node itself may stand outside the configuration. */
};

/* -- Places -- */

static void free_place(struct place *place) {
    struct peers *peers = place->live->api->peers;
    if (place->ticket != 0) {
        peers_cancel(peers, place->ticket);
    }
    if (place->events_ticket != 0) {
        peers_cancel(peers, place->events_ticket);
    }
    free(place->body);
    free(place->events);
    *place = (struct place){.live = place->live};
}

static struct place *find(struct members_live *live, raft_node_id id) {
    for (size_t i = 0; i <= RAFT_MEMBERS_MAX; i++) {
        if (live->places[i].id == id) {
            return &live->places[i];
        }
    }
    return NULL;
}

static void list(struct members_live *live, raft_node_id id, const char *url) {
    char buffer[MEMBERS_URL_SIZE];
    url = node_secure_url(live->api->node, id, url, buffer);
    struct place *place = find(live, id);
    if (place == NULL) {
        place = find(live, 0);
        assert(place != NULL);
    } else if (strcmp(place->url, url) != 0) {
        free_place(place);
    }
    place->id = id;
    snprintf(place->url, sizeof place->url, "%s", url);
    if (place->client_url[0] == '\0' &&
        !client_urls_find_listed(members_find(&live->status.members, id), place->client_url) &&
        !live->api->guard.has_separate_ports) {
        snprintf(place->client_url, sizeof place->client_url, "%s", url);
    }
}

static bool waits_for(const struct node_status *status, raft_node_id id) {
    size_t i = 0;
    while (i < status->waiting_count && status->waiting[i].id != id) {
        i++;
    }
    return i < status->waiting_count;
}

/* Updates `places` to the members or, before there are any, to this node and the nodes that it waits for. Frees the places
 * of departed nodes first, because a waiting node may see the others restart many times, each time with another ID. */
static void list_all(struct members_live *live) {
    const struct node_status *status = &live->status;
    for (size_t i = 0; i <= RAFT_MEMBERS_MAX; i++) {
        raft_node_id id = live->places[i].id;
        bool stays = id == status->id || members_find(&status->members, id) != NULL ||
                     (status->members.count == 0 && waits_for(status, id));
        if (id != 0 && !stays) {
            free_place(&live->places[i]);
        }
    }
    for (size_t i = 0; i < status->members.count; i++) {
        const struct members_member *member = &status->members.list[i];
        if (!member->unstarted || member->id == status->id) {
            list(live, member->id, member->url);
        }
    }
    if (members_find(&status->members, status->id) == NULL) {
        list(live, status->id, live->api->options.advertise_url);
    }
    for (size_t i = 0; status->members.count == 0 && i < status->waiting_count; i++) {
        if (status->waiting[i].id != status->id && status->waiting[i].id != 0) {
            list(live, status->waiting[i].id, status->waiting[i].url);
        }
    }
}

/* -- Polling -- */

static void discard_views(struct members_live *live) {
    json_writer_discard(&live->views[false]);
    json_writer_discard(&live->views[true]);
}

static bool take_object(const char *body, size_t size, char **out_body, size_t *out_size) {
    struct json_span value;
    if (!json_scan(body, size, &value, NULL) || json_type(value) != JSON_OBJECT) {
        return false;
    }
    free(*out_body);
    *out_body = memory_copy(value.data, value.size);
    *out_size = value.size;
    return true;
}

static void got_events(void *context, unsigned status, const char *body, size_t size, struct peers_why why) {
    (void)why;
    struct place *place = context;
    place->events_ticket = 0;
    if (status == 200 && take_object(body, size, &place->events, &place->events_size)) {
        place->events_ms = place->live->api->now_ms;
        place->events_version = ++place->live->version;
    } else {
        place->events_noted = 0; /* Fetches them again after the next status. */
    }
}

/* Returns true if the member's events should be fetched again. Its samples change even without new events. */
static bool has_news(const struct place *place) {
    return place->noted != place->events_noted || place->live->api->now_ms - place->events_ms >= MEMBERS_LIVE_EVENTS_MS;
}

static void fetch_events(struct place *place) {
    char url[MEMBERS_URL_SIZE + 24];
    snprintf(url, sizeof url, "%s/raft/v1/events", place->url);
    place->events_noted = place->noted;
    place->events_ticket = peers_get(place->live->api->peers, url, API_NODE_REQUEST_TIMEOUT_MS, got_events, place);
}

/* A restarted node counts its events from 0, so any different number means a change. */
static void process_status(struct place *place) {
    struct api *api = place->live->api;
    struct json_span status = {place->body, place->size};
    if (client_urls_read(status, place->client_url)) {
        client_urls_remember(&api->client_urls, place->id, place->url, place->client_url, api->now_ms);
    }
    if (json_member_uint64(status, "events", RAFT_NUMBER_MAX, &place->noted) && has_news(place) &&
        place->events_ticket == 0) {
        fetch_events(place);
    }
}

static void got_status(void *context, unsigned status, const char *body, size_t size, struct peers_why why) {
    (void)why;
    struct place *place = context;
    place->ticket = 0;
    place->told = true;
    discard_views(place->live);
    if (status == 200 && take_object(body, size, &place->body, &place->size) &&
        status_is_of((struct json_span){place->body, place->size}, place->id, place->live->status.cluster_id)) {
        place->round_trip_us = propose_latency_now_us() - place->requested_us;
        process_status(place);
    } else {
        free(place->body);
        place->body = NULL;
        place->events_noted = 0; /* After a restart, its count may soon equal the old one. */
    }
}

static void ask(struct place *place) {
    char url[MEMBERS_URL_SIZE + 24 + RELAY_PARAMETER_SIZE];
    snprintf(url, sizeof url, "%s/raft/v1/status?%s", place->url, relay_make_parameter(place->live->api).text);
    place->requested_us = propose_latency_now_us();
    place->ticket = peers_get(place->live->api->peers, url, API_NODE_REQUEST_TIMEOUT_MS, got_status, place);
}

static void update_self(struct place *place) {
    struct members_live *live = place->live;
    place->told = true;
    place->noted = live->status.events;
    if (has_news(place)) {
        struct json_writer writer = {0};
        events_write(live->api, &writer);
        free(place->events);
        place->events = json_writer_take(&writer, &place->events_size);
        place->events_noted = place->noted;
        place->events_ms = live->api->now_ms;
        place->events_version = ++place->live->version;
    }
}

static bool is_other(const struct members_live *live, size_t at) {
    return live->places[at].id != 0 && live->places[at].id != live->status.id;
}

void members_live_turn(struct api *api) {
    struct members_live *live = api->members_live;
    if (live->round_ms != 0 && api->now_ms - live->round_ms < MEMBERS_LIVE_ROUND_MS) {
        return;
    }
    live->round_ms = api->now_ms;
    discard_views(live);
    node_status(api->node, &live->status);
    list_all(live);
    update_self(find(live, live->status.id));
    size_t others = 0;
    for (size_t i = 0; i <= RAFT_MEMBERS_MAX; i++) {
        others += is_other(live, i) ? 1 : 0;
        if (is_other(live, i) && !live->places[i].told && live->places[i].ticket == 0) {
            ask(&live->places[i]); /* A new member is polled at once. */
        }
    }
    size_t asked = others > 3 * MEMBERS_LIVE_POLLED ? (others + 2) / 3 : MEMBERS_LIVE_POLLED;
    for (asked = MIN(asked, others); asked > 0; live->turn = (live->turn + 1) % (RAFT_MEMBERS_MAX + 1)) {
        if (is_other(live, live->turn)) {
            asked--;
            if (live->places[live->turn].ticket == 0) {
                ask(&live->places[live->turn]);
            }
        }
    }
}

bool members_live_is_complete(const struct api *api) {
    for (size_t i = 0; i <= RAFT_MEMBERS_MAX; i++) {
        const struct place *place = &api->members_live->places[i];
        if (place->id != 0 && !place->told) {
            return false;
        }
    }
    return true;
}

/* -- Showing -- */

static void write_place(struct members_live *live, const struct place *place, bool inside, struct json_writer *writer) {
    const struct api *api = live->api;
    bool self = place->id == live->status.id;
    const char *url = self ? api->options.advertise_url : place->url;
    const char *client_url = self ? api->options.client_url : place->client_url;
    json_write_object_begin(writer);
    json_write_member_uint64(writer, "id", place->id);
    json_write_member_text(writer, "url", url);
    json_write_member_text(writer, "client_url", inside ? url : client_url);
    json_write_member_bool(writer, "reachable", self || place->body != NULL);
    json_write_name(writer, "round_trip_ms");
    if (self || place->body == NULL) {
        json_write_null(writer);
    } else {
        json_write_double(writer, (double)place->round_trip_us / 1000.0, 3);
    }
    json_write_name(writer, "status");
    if (self) {
        status_write(api, &live->status, writer);
    } else if (place->body != NULL) {
        json_write_value_one_line(writer, (struct json_span){place->body, place->size});
    } else {
        json_write_null(writer);
    }
    json_write_object_end(writer);
}

/* Returns the place with the next higher ID, or NULL. `places` is not sorted. */
static const struct place *next_place(const struct members_live *live, raft_node_id after) {
    const struct place *next = NULL;
    for (size_t i = 0; i <= RAFT_MEMBERS_MAX; i++) {
        const struct place *place = &live->places[i];
        if (place->id > after && (next == NULL || place->id < next->id)) {
            next = place;
        }
    }
    return next;
}

struct json_span members_live_view(struct api *api, bool inside) {
    struct members_live *live = api->members_live;
    struct json_writer *writer = &live->views[inside];
    if (writer->size == 0) {
        json_write_object_begin(writer);
        json_write_member_uint64(writer, "leader", live->status.raft.leader);
        json_write_member_uint64(writer, "term", live->status.raft.hard_state.term);
        json_write_member_array_begin(writer, "nodes");
        for (const struct place *place = next_place(live, 0); place != NULL; place = next_place(live, place->id)) {
            write_place(live, place, inside, writer);
        }
        json_write_array_end(writer);
        json_write_object_end(writer);
    }
    return (struct json_span){writer->data, writer->size};
}

static struct members_live_sent *find_sent(struct members_live_sent told[RAFT_MEMBERS_MAX + 1], struct members_live *live,
                                           raft_node_id id) {
    struct members_live_sent *free_one = NULL;
    for (size_t i = 0; i <= RAFT_MEMBERS_MAX; i++) {
        if (told[i].id == id) {
            return &told[i];
        }
        bool gone = told[i].id == 0 || find(live, told[i].id) == NULL;
        free_one = free_one == NULL && gone ? &told[i] : free_one;
    }
    assert(free_one != NULL);
    *free_one = (struct members_live_sent){.id = id};
    return free_one;
}

void members_live_send_events(struct api *api, struct members_live_sent told[RAFT_MEMBERS_MAX + 1],
                              void (*tell)(void *context, raft_node_id id, uint64_t late_ms, struct json_span events),
                              void *context) {
    struct members_live *live = api->members_live;
    for (size_t i = 0; i <= RAFT_MEMBERS_MAX; i++) {
        const struct place *place = &live->places[i];
        if (place->id == 0 || place->events == NULL) {
            continue;
        }
        struct members_live_sent *known = find_sent(told, live, place->id);
        if (known->version != place->events_version) {
            known->version = place->events_version;
            tell(context, place->id, api->now_ms - place->events_ms, (struct json_span){place->events, place->events_size});
        }
    }
}

/* -- Beginning and end -- */

void members_live_begin(struct api *api) {
    if (api->members_live == NULL) {
        api->members_live = memory_zalloc(sizeof *api->members_live);
        api->members_live->api = api;
        for (size_t i = 0; i <= RAFT_MEMBERS_MAX; i++) {
            api->members_live->places[i].live = api->members_live;
        }
    }
    api->members_live->readers++;
    for (size_t i = 0; i <= RAFT_MEMBERS_MAX; i++) {
        api->members_live->places[i].events_noted = 0; /* A new reader needs the earlier events too. */
    }
}

void members_live_end(struct api *api) {
    struct members_live *live = api->members_live;
    assert(live != NULL && live->readers > 0);
    if (--live->readers > 0) {
        return;
    }
    for (size_t i = 0; i <= RAFT_MEMBERS_MAX; i++) {
        free_place(&live->places[i]);
    }
    discard_views(live);
    free(live);
    api->members_live = NULL;
}
