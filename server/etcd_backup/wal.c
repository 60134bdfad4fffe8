#include "server/etcd_backup/wal.h"

#include "server/base/memory.h"
#include "server/etcd_backup/records.h"
#include "server/machine/etcd/codec/message_table.h"
#include "storage/bytes.h"
#include "storage/file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

enum { READ_BYTES = 256 * 1024, FRAME_HEADER_SIZE = 8 };
enum { INVALID = -1, RECORD_NONE, RECORD_METADATA, RECORD_ENTRY, RECORD_STATE, RECORD_CRC, RECORD_SNAPSHOT };
enum { ENTRY_CONF_CHANGE = 1 };

struct message {
    int64_t type;
    struct json_span data;
    int64_t node_id;
};
static const struct etcd_field record_fields[] = {ETCD_FIELD(1, message, type, ETCD_INT64),
                                                  ETCD_FIELD(3, message, data, ETCD_BYTES)};
static const struct etcd_message record_schema = ETCD_MESSAGE_OF(message, record_fields);
static const struct etcd_field entry_fields[] = {ETCD_FIELD(1, message, type, ETCD_INT64),
                                                 ETCD_FIELD(4, message, data, ETCD_BYTES)};
static const struct etcd_message entry_schema = ETCD_MESSAGE_OF(message, entry_fields);
/* The data of a ConfChange is the record of the member. */
static const struct etcd_field change_fields[] = {ETCD_FIELD(3, message, node_id, ETCD_INT64),
                                                  ETCD_FIELD(4, message, data, ETCD_BYTES)};
static const struct etcd_message change_schema = ETCD_MESSAGE_OF(message, change_fields);
static const struct etcd_field metadata_fields[] = {ETCD_FIELD(1, message, node_id, ETCD_INT64)};
static const struct etcd_message metadata_schema = ETCD_MESSAGE_OF(message, metadata_fields);

static struct message decode_message(const struct etcd_message *schema, struct json_span bytes) {
    struct message message;
    return etcd_record_decode(schema, bytes, &message) ? message : (struct message){.type = INVALID};
}

/* Removes the next record from `rest`. The zeros after the last one are RECORD_NONE. */
static struct message take_record(struct json_span *rest) {
    const size_t size = rest->size >= FRAME_HEADER_SIZE ? bytes_get_u32_little(rest->data) : READ_BYTES;
    if (size >= READ_BYTES || FRAME_HEADER_SIZE + size > rest->size) {
        return (struct message){.type = INVALID};
    }
    const struct json_span record = {rest->data + FRAME_HEADER_SIZE, size};
    const size_t frame_size = FRAME_HEADER_SIZE + (size + 7) / 8 * 8;
    *rest = (struct json_span){rest->data + frame_size, rest->size - frame_size};
    return decode_message(&record_schema, record);
}

static bool read_records(struct json_span rest, struct json_writer *out_members, char out_name[ETCD_WAL_NAME_SIZE]) {
    const struct message checksum = take_record(&rest);
    const struct message metadata = take_record(&rest);
    if (checksum.type != RECORD_CRC || metadata.type != RECORD_METADATA || take_record(&rest).type != RECORD_SNAPSHOT) {
        return false;
    }
    const int64_t own_id = decode_message(&metadata_schema, metadata.data).node_id;
    struct message record;
    json_write_array_begin(out_members);
    while ((record = take_record(&rest)).type == RECORD_ENTRY) {
        const struct message entry = decode_message(&entry_schema, record.data);
        const struct message change = decode_message(&change_schema, entry.data);
        const struct json_span text = change.data;
        struct json_span member;
        if (entry.type != ENTRY_CONF_CHANGE || text.size == 0 || !json_scan(text.data, text.size, &member, NULL)) {
            return false;
        }
        json_write_value(out_members, member);
        if (change.node_id == own_id && json_type(member) == JSON_OBJECT) {
            (void)json_member_text(member, "name", out_name, ETCD_WAL_NAME_SIZE);
        }
    }
    json_write_array_end(out_members);
    return out_members->size > sizeof "[]" && record.type == RECORD_STATE && take_record(&rest).type == RECORD_SNAPSHOT &&
           take_record(&rest).type == RECORD_NONE;
}

bool etcd_wal_read_restored(const char *directory, struct json_writer *out_members, char out_name[ETCD_WAL_NAME_SIZE]) {
    out_name[0] = '\0';
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/member/wal/0000000000000000-0000000000000000.wal", directory);
    char *bytes = memory_alloc(READ_BYTES);
    int file = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    bool is_restored = file >= 0 && file_read_at(file, bytes, READ_BYTES, 0) &&
                       read_records((struct json_span){bytes, READ_BYTES}, out_members, out_name);
    file_close(file);
    free(bytes);
    return is_restored;
}
