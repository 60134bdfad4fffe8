#include "api/raftctl/view.h"

#include "server/base/min_max.h"
#include "server/replies/response_json.h"

#include <string.h>

static void read_status(const cJSON *status, struct view_node *node) {
    const cJSON *disk = response_json_object(status, "disk");
    snprintf(node->role, sizeof node->role, "%s", response_json_text(status, "role"));
    snprintf(node->version, sizeof node->version, "%s", response_json_text(status, "version"));
    node->term = response_json_uint64(status, "term");
    node->last_index = response_json_uint64(status, "last_index");
    node->commit_index = response_json_uint64(status, "commit_index");
    node->applied_index = response_json_uint64(status, "applied_index");
    node->uptime_seconds = response_json_uint64(status, "uptime_seconds");
    node->storage_bytes = response_json_uint64(status, "storage_bytes");
    node->level = response_json_uint64(response_json_object(status, "level"), "known");
    snprintf(node->upgrade_adds, sizeof node->upgrade_adds, "%s",
             response_json_text(response_json_object(status, "level"), "upgrade_adds"));
    node->diverged = response_json_object(status, "diverged") != NULL;
    node->divergence_alarm = response_json_is_true(status, "divergence_alarm");
    node->disk_stalled = response_json_is_true(disk, "stalled");
    node->disk_full = response_json_is_true(disk, "full");
    node->state_full = response_json_is_true(response_json_object(status, "state"), "full");
    node->state_nearly_full = response_json_is_true(response_json_object(status, "state"), "nearly_full");
}

/* Nobody tells a node that was removed who leads. A leader of an earlier term may lead no more. */
static void find_leader(struct view *view) {
    for (size_t i = 0; i < view->count && view->leader == 0; i++) {
        const struct view_node *node = &view->nodes[i];
        if (strcmp(node->role, "leader") == 0 && node->term >= view->term) {
            view->leader = node->id;
            view->term = node->term;
        }
    }
}

bool view_read(const char *body, size_t size, struct view *out_view) {
    cJSON *cluster = response_json_parse(body, size);
    const cJSON *list = response_json_array(cluster, "nodes"), *element;
    out_view->leader = response_json_uint64(cluster, "leader");
    out_view->term = response_json_uint64(cluster, "term");
    out_view->count = out_view->newest_level = 0;
    cJSON_ArrayForEach(element, list) {
        if (out_view->count == VIEW_NODES_MAX) {
            break;
        }
        struct view_node *node = &out_view->nodes[out_view->count++];
        const cJSON *status = response_json_object(element, "status");
        *node = (struct view_node){.id = response_json_uint64(element, "id")};
        node->reachable = response_json_is_true(element, "reachable") && status != NULL;
        if (node->reachable) {
            read_status(status, node);
            out_view->newest_level = MAX(node->level, out_view->newest_level);
        }
        snprintf(node->client_url, sizeof node->client_url, "%s", response_json_text(element, "client_url"));
    }
    find_leader(out_view);
    bool read = list != NULL;
    cJSON_Delete(cluster);
    return read;
}
