/* raftctl sync. */
#include "api/raftctl/ctl.h"

int sync_run(struct ctl * /* ctl */) {
    return ctl_fail("sync is not available in this build");
}
