#include "server/machine/etcd/lease_id.h"

#include "server/base/fatal_message.h"
#include "server/base/fnv.h"
#include "server/json/base64.h"
#include "server/machine/etcd/request.h"

#include <endian.h>
#include <gnutls/crypto.h>
#include <stdlib.h>
#include <string.h>

/* -- The secret -- */

/* The command is {"leasesecret":"BASE64"}. The secret is that text, not decoded. */
static const char command_begin[] = "{\"leasesecret\":\"";
_Static_assert(MACHINE_SECRET_RANDOM_BYTES / 3 * 4 == STORE_SECRET_SIZE, "the secret is the random bytes in base64");

bool lease_id_lacks_secret(const void *state) {
    return !((const struct store *)state)->has_secret;
}

bool lease_id_needs_secret(struct json_span command) {
    enum etcd_call call = etcd_request_find_call(command, true);
    return call == ETCD_CALL_GRANT || call == ETCD_CALL_PUT_EXPIRING;
}

void lease_id_write_secret(const char random[MACHINE_SECRET_RANDOM_BYTES], struct json_writer *writer) {
    json_write_object_begin(writer);
    json_write_name(writer, "leasesecret");
    base64_write(writer, (struct json_span){random, MACHINE_SECRET_RANDOM_BYTES});
    json_write_object_end(writer);
}

bool lease_id_apply_secret(struct store *store, struct json_span command) {
    const size_t offset = strlen(command_begin);
    if (store->level < MACHINE_LEVEL_LEASES || command.size != offset + STORE_SECRET_SIZE + strlen("\"}") ||
        memcmp(command.data, command_begin, offset) != 0) {
        return false;
    }
    if (!store->has_secret) {
        memcpy(store->secret, command.data + offset, STORE_SECRET_SIZE);
        store->has_secret = true;
    }
    return true;
}

uint64_t lease_id_hmac(struct json_span secret, uint64_t number, struct json_span bytes) {
    const uint64_t ordered = htobe64(number);
    uint64_t digest[4];
    gnutls_hmac_hd_t hmac;
    if (gnutls_hmac_init(&hmac, GNUTLS_MAC_SHA256, secret.data, secret.size) != 0 ||
        gnutls_hmac(hmac, &ordered, sizeof ordered) != 0 || gnutls_hmac(hmac, bytes.data, bytes.size) != 0) {
        fatal_message_print("raftd: GnuTLS cannot compute HMAC-SHA256\n");
        abort();
    }
    gnutls_hmac_deinit(hmac, digest);
    return be64toh(digest[0]);
}

/* -- IDs -- */

/* Returns a positive ID. */
static int64_t make_id(uint64_t bits) {
    return (int64_t)(bits >> 1 | 1);
}

static int64_t derive_secret_id(const struct store *store, uint64_t salt, struct json_span bytes) {
    return make_id(lease_id_hmac((struct json_span){store->secret, STORE_SECRET_SIZE}, salt, bytes));
}

static uint64_t hash_bytes(uint64_t salt, struct json_span bytes) {
    return fnv_add(FNV_BASIS ^ salt, bytes.data, bytes.size);
}

int64_t lease_id_for_grant(const struct store *store, uint64_t index) {
    uint64_t mixed = hash_bytes(0, (struct json_span){store->cluster, store->cluster_size});
    struct lease existing;
    int64_t id;
    do {
        mixed += index * 0x9E3779B97F4A7C15U + 1;
        uint64_t bits = (mixed ^ mixed >> 30) * 0xBF58476D1CE4E5B9U;
        bits = (bits ^ bits >> 27) * 0x94D049BB133111EBU;
        bits ^= bits >> 31;
        /* No key is empty, so no put derives the same ID. */
        id = store->has_secret ? derive_secret_id(store, bits, json_span_of("")) : (int64_t)(bits >> 1);
    } while (id == 0 || leases_find(&store->leases, id, &existing));
    return id;
}

/* Returns true if the lease has a key other than `key`. */
static bool has_other_key(const struct store *store, int64_t id, struct json_span key) {
    const struct pair *current = store_get(store, key);
    struct lease lease;
    return leases_find(&store->leases, id, &lease) && lease.keys != (current != NULL && kv_of(current).lease == id ? 1 : 0);
}

int64_t lease_id_for_key(const struct store *store, uint64_t index, struct json_span key) {
    int64_t id;
    if (store->has_secret) {
        uint64_t salt = 0;
        do {
            id = derive_secret_id(store, salt++, key);
        } while (has_other_key(store, id, key));
        return id;
    }
    id = make_id(hash_bytes(0, key));
    if (has_other_key(store, id, key)) {
        struct lease existing;
        for (uint64_t salt = index << 16; leases_find(&store->leases, id, &existing); salt++) {
            id = make_id(hash_bytes(salt, key));
        }
    }
    return id;
}

bool lease_id_reveals_key(int64_t id, struct json_span key) {
    return id == make_id(hash_bytes(0, key));
}
