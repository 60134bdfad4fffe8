/* Any bytes as the database in a snapshot of etcd, without its SHA-256. The checksums of the meta pages are corrected. */
#include "tests/fuzz/check_here.h"
#include "tests/unit/server/etcd_backup/round_trip.h"

#include "server/etcd_backup/bolt.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void correct_checksum(struct database database, uint64_t offset) {
    if (offset + BOLT_META_SIZE <= database.size) {
        bolt_put(database.bytes + offset, bolt_meta_checksum, bolt_checksum(database.bytes + offset));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size < BOLT_META_SIZE) {
        return 0;
    }
    struct database database = {memory_copy(data, size), size};
    correct_checksum(database, 0);
    correct_checksum(database, bolt_get(database.bytes, bolt_meta_page_size));
    struct storage_message message = {""};
    struct etcd_import *import = import_database(database, 0, &message);
    ck_assert(import != NULL || message.text[0] != '\0');
    if (import != NULL) {
        assert_round_trip(import->store, (struct json_span){import->sessions.data, import->sessions.size});
    }
    etcd_import_destroy(import);
    free(database.bytes);
    return 0;
}
