/* Reports the progress of a long start. The code that reads the files reports its position, so a start that hangs is
 * silent. The state belongs to the calling thread; on a thread without an observer, the calls have no effect. */
#ifndef RAFTD_START_PROGRESS_H
#define RAFTD_START_PROGRESS_H

#include <stdint.h>

enum { START_PROGRESS_INTERVAL_MS = 2000 }; /* The time before the first report, and between two reports. */

/* Sets the function that receives this thread's reports, each as a line for the log. NULL removes it. */
void start_progress_observe(void (*report)(void *context, const char *line), void *context);
/* Begins a phase that processes `bytes` while its position moves from `first` to `last`. `phase` is a string literal. */
void start_progress_begin(const char *phase, uint64_t bytes, uint64_t first, uint64_t last);
/* Reports the phase if a report is due and `position` is before its end. */
void start_progress_advance(uint64_t position);

#endif
