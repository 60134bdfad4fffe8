/* Takes over a data directory that `etcdutl snapshot restore` has made: the member starts as with --restore of that
 * directory, and creates its store beside etcd's subdirectory `member`, whose files it only reads.
 *
 * MARK_TAKEOVER is written before the store, and identifies etcd's database. So a later start finds out if etcd has run
 * or has restored again, and does not serve the store as if nothing had happened. A second marker, in `member/snap`, is
 * written after the store. It moves with the database, and shows that this is outdated wherever the store is missing.
 * etcd 3.4 and 3.5 skip an unknown file in that directory, with a warning.
 */
#ifndef RAFTD_TAKEOVER_H
#define RAFTD_TAKEOVER_H

#include "server/options/options.h"
#include "storage/storage.h"

/* Sets `restore_file` to the data directory if there is something to take over. Returns false with a message if etcd's
 * files are unreadable, or may have data that raftd's store lacks. */
bool takeover_prepare(struct options *options, bool has_store, struct storage_message *out_message);
/* Writes MARK_TAKEOVER. Returns false with a message. */
bool takeover_mark(const char *directory, struct storage_message *out_message);
/* Writes the marker in `member/snap`. A failure only logs a warning, because that directory may be read-only. */
void takeover_mark_used(const char *directory, const struct diagnostics *diagnostics);

#endif
