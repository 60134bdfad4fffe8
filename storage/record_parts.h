/* Checksum helpers shared by the records of entries and all other records (record.h). */
#ifndef RAFTD_RECORD_PARTS_H
#define RAFTD_RECORD_PARTS_H

#include "storage/record.h"

enum { RECORD_VERSION_1 = 1, RECORD_CHECKSUM_SIZE = 4 };

/* Appends the checksum to a value of `size` bytes. Returns the total size. */
size_t record_seal(struct record_key key, char *bytes, size_t size);
/* Checks that a value is intact, has a version up to `newest`, and has at least `fields` bytes before the checksum, or
 * exactly that many if `exact`. */
enum record_error record_unseal(struct record_key key, const char *bytes, size_t size, char newest, size_t fields,
                                bool exact);

#endif
