/* raftctl du. */
#include "api/raftctl/ctl.h"

int du_run(struct ctl * /* ctl */) {
    return ctl_fail("du is not available in this build");
}
