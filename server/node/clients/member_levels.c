#include "server/node/clients/member_levels.h"

#include "server/node/node_state.h"
#include "server/node/peer_table.h"

#include <string.h>

void member_levels_probe(struct node *node, uint64_t since, struct member_levels *out_levels) {
    const struct members *members = &members_history_current(&node->members_history)->members;
    uint64_t common = cluster_level_known(node);
    out_levels->count = 0;
    out_levels->known = true;
    for (size_t i = 0; i < members->count; i++) {
        const struct members_member *member = &members->list[i];
        if (member->id == node->options.id || member->unstarted) {
            continue; /* The level of an unstarted member is checked when it starts. */
        }
        const struct peer *peer = peer_table_probe(node, member->url, since, MEMBER_LEVELS_RETRY_MS);
        bool responded =
            peer->response_number > since && peer->id == member->id && strcmp(peer->incarnation, member->incarnation) == 0;
        out_levels->list[out_levels->count++] = (struct member_levels_member){
            .id = member->id, .responded = responded, .level = responded ? peer->response.level : 0};
        out_levels->known = out_levels->known && responded;
        common = responded && peer->response.level < common ? peer->response.level : common;
    }
    out_levels->common = (uint32_t)common;
}
