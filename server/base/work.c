#include "server/base/work.h"

_Thread_local uint64_t work_done;
uint64_t work_slice = WORK_SLICE;
