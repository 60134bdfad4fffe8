#include "server/node/node_disk_job.h"

#include "server/node/node_state.h"

bool node_run_disk_job(struct node *node, enum disk_lane lane, const struct disk_job *job) {
    if (node->disk_ended) {
        return false;
    }
    node->io.disk.run(node->io.disk.context, lane, job);
    return true;
}
