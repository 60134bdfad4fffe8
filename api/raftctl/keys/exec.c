/* raftctl exec. */
#include "api/raftctl/ctl.h"

int exec_run(struct ctl * /* ctl */) {
    return ctl_fail("exec is not available in this build");
}
