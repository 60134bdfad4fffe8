#include "server/machine/etcd/reply.h"

#include "server/json/base64.h"
#include "server/machine/etcd/store.h"

#include <string.h>

enum { INVALID_ARGUMENT = 3, NOT_FOUND = 5, RESOURCE_EXHAUSTED = 8, FAILED_PRECONDITION = 9, OUT_OF_RANGE = 11 };

const struct etcd_error etcd_error_compacted = {OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted",
                                                LIMIT_HISTORY};
const struct etcd_error etcd_error_future = {OUT_OF_RANGE, "etcdserver: mvcc: required revision is a future revision",
                                             LIMIT_NONE};
const struct etcd_error etcd_error_lease_not_found = {NOT_FOUND, "etcdserver: requested lease not found", LIMIT_NONE};
const struct etcd_error etcd_error_lease_exists = {FAILED_PRECONDITION, "etcdserver: lease already exists", LIMIT_NONE};
const struct etcd_error etcd_error_lease_ttl = {OUT_OF_RANGE, "etcdserver: too large lease TTL", LIMIT_TTL};
const struct etcd_error etcd_error_key_not_found = {INVALID_ARGUMENT, "etcdserver: key not found", LIMIT_NONE};
const struct etcd_error etcd_error_lease_full[2] = {
    {RESOURCE_EXHAUSTED, "etcdserver: a lease may have at most 10000 keys", LIMIT_LEASE_KEYS},
    {RESOURCE_EXHAUSTED, "etcdserver: a lease may have at most 100000 keys", LIMIT_LEASE_KEYS}};
_Static_assert(STORE_DELETED_MAX == 100000, "the sentence below names the limit");
const struct etcd_error etcd_error_too_many_deleted = {
    RESOURCE_EXHAUSTED, "etcdserver: one request may delete at most 100000 keys; delete them in parts", LIMIT_DELETED_KEYS};
_Static_assert(STORE_REQUEST_DELETED_MAX == 2000000, "the message below names the limit");
const struct etcd_error etcd_error_request_deletes_too_many = {
    RESOURCE_EXHAUSTED, "etcdserver: one request may delete at most 2000000 keys; delete them in parts",
    LIMIT_DELETED_KEYS};
const struct etcd_error etcd_error_too_large = {
    RESOURCE_EXHAUSTED, "etcdserver: the answer would be too large; ask for less with a limit", LIMIT_RESULT_BYTES};
const struct etcd_error etcd_error_too_much_work = {
    RESOURCE_EXHAUSTED, "etcdserver: the request would visit too many keys; split it, or narrow its ranges", LIMIT_WORK};

/* Does without snprintf, which would take most of the time of a long list. */
void reply_int64(struct json_writer *writer, const char *name, int64_t number) {
    char text[sizeof "\"-9223372036854775808\""];
    char *end = text + sizeof text;
    char *first = end;
    if (number == 0) {
        return;
    }
    *--first = '"';
    for (uint64_t left = number < 0 ? 0 - (uint64_t)number : (uint64_t)number; left > 0; left /= 10) {
        *--first = (char)('0' + (left % 10));
    }
    if (number < 0) {
        *--first = '-';
    }
    *--first = '"';
    json_write_member_value(writer, name, (struct json_span){first, (size_t)(end - first)});
}

void reply_bytes(struct json_writer *writer, const char *name, struct json_span bytes) {
    if (bytes.size > 0) {
        json_write_name(writer, name);
        base64_write(writer, bytes);
    }
}

void reply_header(struct json_writer *writer, int64_t revision) {
    json_write_member_object_begin(writer, "header");
    reply_int64(writer, "revision", revision);
    json_write_object_end(writer);
}

void reply_bare(struct json_writer *writer, int64_t revision) {
    json_write_object_begin(writer);
    reply_header(writer, revision);
    json_write_object_end(writer);
}

void reply_kv(struct json_writer *writer, const struct pair *pair, bool key_only) {
    struct kv kv = kv_of(pair);
    work_count(REPLY_PAIR_UNITS, 0);
    json_write_object_begin(writer);
    reply_bytes(writer, "key", kv.key);
    reply_int64(writer, "create_revision", kv.create_revision);
    reply_int64(writer, "mod_revision", kv.mod_revision);
    reply_int64(writer, "version", kv.version);
    if (!key_only) {
        reply_bytes(writer, "value", kv.value);
    }
    reply_int64(writer, "lease", kv.lease);
    json_write_object_end(writer);
}

void reply_kv_member(struct json_writer *writer, const char *name, const struct pair *pair) {
    if (pair != NULL) {
        json_write_name(writer, name);
        reply_kv(writer, pair, false);
    }
}

void reply_error(struct json_writer *writer, const struct etcd_error *error) {
    json_write_object_begin(writer);
    json_write_member_text(writer, "error", error->text);
    json_write_member_uint64(writer, "code", error->code);
    json_write_object_end(writer);
}

bool reply_has_header(struct json_span result) {
    static const char prefix[] = "{\"header\":{";
    return result.size >= sizeof prefix && memcmp(result.data, prefix, sizeof prefix - 1) == 0;
}

bool reply_read_bare(struct json_span result, uint64_t *out_revision) {
    static const char prefix[] = "{\"header\":{\"revision\":\"";
    const size_t others = strlen(prefix) + strlen("\"}}");
    return result.size > others && memcmp(result.data, prefix, strlen(prefix)) == 0 &&
           json_number_uint64((struct json_span){result.data + strlen(prefix), result.size - others}, INT64_MAX,
                              out_revision);
}

bool reply_is_error(struct json_span result) {
    static const char prefix[] = "{\"error\":";
    return result.size >= sizeof prefix && memcmp(result.data, prefix, sizeof prefix - 1) == 0;
}

const struct etcd_error *reply_find_limit_error(const char *text) {
    static const struct etcd_error *const errors[] = {
        &etcd_error_compacted,     &etcd_error_lease_ttl,        &etcd_error_lease_full[0],
        &etcd_error_lease_full[1], &etcd_error_too_many_deleted, &etcd_error_request_deletes_too_many,
        &etcd_error_too_large,     &etcd_error_too_much_work,    NULL};
    return reply_find_error(errors, text);
}

const struct etcd_error *reply_find_error(const struct etcd_error *const *error, const char *text) {
    while (*error != NULL && strcmp((*error)->text, text) != 0) {
        error++;
    }
    return *error;
}
