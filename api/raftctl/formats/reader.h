/* The state of one pass over a file of keys, which the parsers of all formats share. */
#ifndef RAFTCTL_READER_H
#define RAFTCTL_READER_H

#include "api/raftctl/formats/entry.h"
#include "api/raftctl/formats/source.h"

#include "server/machine/btree/cow_tree.h"

enum reader_format { READER_EMPTY, READER_EXPORT, READER_CONSUL, READER_ETCDCTL, READER_OBJECT, READER_DOTENV };

struct reader {
    struct source source;
    /* Receives each entry, in the order of the file. Returns false to stop, after a call of source_fail. */
    bool (*on_entry)(void *context, const struct entry *entry);
    void *context;

    enum reader_format format;
    uint64_t leases_without_ttl; /* Keys that had a lease whose TTL is not in the file. */
    uint64_t consul_flags;       /* Keys whose `flags` are not 0. */
    uint64_t variables;          /* Values in .env with a ${NAME} that a shell would expand. */
    bool is_partial;             /* etcdctl has printed only some of the keys. */

    struct entry_buffers buffers;
    struct cow_tree lease_ttls; /* Maps the ID of each lease in the file to its TTL in milliseconds. */
};

#endif
