/* Reports the progress of a long start. The code that reads the files reports its position, so a start that hangs is
 * silent. The state belongs to the calling thread; on a thread without an observer, the calls have no effect. */
#ifndef RAFTD_START_PROGRESS_H
#define RAFTD_START_PROGRESS_H

#include <stdint.h>

enum { START_PROGRESS_INTERVAL_MS = 2000 }; /* The time before the first report, and between two reports. */

struct start_progress {
    void (*report)(void *context, const char *line);
    void *context;
    uint64_t due_ms; /* The time of the next report; 0 before the first phase. */
    const char *phase;
    uint64_t bytes, first, last;
};

/* Sets the function that receives this thread's reports, each as a line for the log. NULL removes it. */
void start_progress_observe(void (*report)(void *context, const char *line), void *context);
/* Begins a phase that processes `bytes` while its position moves from `first` to `last`. `phase` is a string literal. */
void start_progress_begin(const char *phase, uint64_t bytes, uint64_t first, uint64_t last);
/* Reports the phase if a report is due and `position` is before its end. */
void start_progress_advance(uint64_t position);

/* Returns this thread's state, with which another thread can report while this one is in the state machine. */
struct start_progress start_progress_copy(void);
/* Reports that the state machine has spent `busy_ms` on one entry, if that is long and a report is due. */
void start_progress_report_entry(struct start_progress *copy, uint64_t busy_ms);

#endif
