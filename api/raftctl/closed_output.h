/* Detects that the reader of standard output has gone, as when `head` exits or the user quits the pager. */
#ifndef RAFTCTL_CLOSED_OUTPUT_H
#define RAFTCTL_CLOSED_OUTPUT_H

#include <stdbool.h>

/* Returns true if the reader has closed standard output. Other output errors do not count. */
bool closed_output_detected(void);
/* Starts a thread that ends the process by SIGPIPE as soon as the reader closes standard output. For commands that may
 * write nothing for a long time. */
void closed_output_start_monitor(void);

#endif
