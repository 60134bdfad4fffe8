/* The second pass of an import: proposes the spooled batches in order, each exactly once. */
#ifndef RAFTCTL_IMPORT_WRITE_H
#define RAFTCTL_IMPORT_WRITE_H

#include "api/raftctl/keys/batch.h"

/* Appends a batch to the spool. An error shows in ferror. */
void import_write_spool(FILE *spool, const struct batch *batch);

/* Proposes the batches of a rewound spool, which have `key_count` keys together. Returns an exit code. After a failure or a
 * signal, it prints which keys were written. */
int import_write_all(struct ctl *ctl, FILE *spool, uint64_t key_count, uint64_t lease_hash);

#endif
