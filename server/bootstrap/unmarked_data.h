/* Checks a data directory that has lost the marker with its state machine's name, before a wrong name replaces it. */
#ifndef RAFTD_UNMARKED_DATA_H
#define RAFTD_UNMARKED_DATA_H

#include "storage/storage.h"

/* Returns false with a message if the marker is missing, and the data does not belong to `machine`. A snapshot or a
 * checkpoint has the name. Without one, the log shows only whether it is a service's. Damage is left to the code that loads
 * the data. */
bool unmarked_data_check(struct storage *storage, const char *machine, struct storage_message *out_message);

#endif
