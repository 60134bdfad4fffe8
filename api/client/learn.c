#include "api/client/learn.h"

#include "api/client/call.h"
#include "api/client/clock.h"

#include <string.h>

enum { ID_MAX_BITS = 53 };

static void add_member(struct nodes *nodes, struct json_span member) {
    char url[RAFTCLIENT_URL_MAX + 2], checked[RAFTCLIENT_URL_MAX + 1]; /* One byte may be a slash at the end. */
    uint64_t number = 0;
    if (!json_member_uint64(member, "id", (UINT64_C(1) << ID_MAX_BITS) - 1, &number) || number == 0) {
        return;
    }
    size_t size = json_member_text(member, "client_url", url, sizeof url);
    if (size < sizeof url && nodes_url_read(url, size, checked)) {
        nodes_list_add(nodes, checked, number);
    }
}

bool learn_from(struct nodes *nodes, const char *body, size_t size) {
    struct json_span cluster, list, member;
    if (!json_scan(body, size, &cluster, NULL) || !json_member(cluster, "nodes", &list) || json_type(list) != JSON_ARRAY) {
        return false;
    }
    nodes_list_begin(nodes);
    struct json_cursor cursor = json_open(list);
    while (json_next_element(&cursor, &member)) {
        add_member(nodes, member);
    }
    nodes_list_end(nodes);
    return true;
}

static bool wanted(struct raftclient *client, bool patient, uint64_t now_ms) {
    if (client->options.only_given || now_ms < client->learn_after_ms) {
        return false;
    }
    if (client->learnt) {
        return nodes_leader_is_stranger(&client->nodes);
    }
    /* The 401 before a login then falls on this request, which the node does not count as a client's failure. */
    return client->login != NULL || client->answered || patient || client->nodes.count == 1;
}

void learn_members(struct raftclient *client, bool patient, uint64_t deadline_ms) {
    uint64_t now = clock_ms(), left = deadline_ms > now ? deadline_ms - now : 0;
    uint64_t until = clock_after(now, left / 2 < LEARN_MS ? left / 2 : LEARN_MS);
    if (!wanted(client, patient, now)) {
        return;
    }
    const struct call call = {.method = "GET", .path = "/v1/cluster", .kind = VERDICT_READ};
    nodes_begin_call(&client->nodes);
    struct nodes_entry *node = nodes_choose(&client->nodes, false, now);
    call_exchange(client, node, &call, until);
    client->answer.body = ""; /* It stood where this answer stands. */
    client->answer.body_size = 0;
    const struct exchange_answer *exchange = &client->exchange;
    if (exchange->end == EXCHANGE_ANSWERED && exchange->status == 200 &&
        learn_from(&client->nodes, exchange->body, exchange->body_size)) {
        client->learnt = true;
        memcpy(client->cluster, exchange->cluster, sizeof client->cluster);
    } else if (exchange->end != EXCHANGE_ANSWERED) {
        nodes_failed(&client->nodes, node, clock_ms());
    }
    /* A token that is limited to operations always gets 403, and each one adds a line to the audit log. */
    client->learn_after_ms = clock_after(clock_ms(), exchange->status == 403 ? LEARN_FORBIDDEN_MS : LEARN_AGAIN_MS);
}
