/* Macros that define the schema of a message: one line for each field, with its protobuf field number. */
#ifndef RAFTD_MACHINE_ETCD_MESSAGE_TABLE_H
#define RAFTD_MACHINE_ETCD_MESSAGE_TABLE_H

#include "server/machine/etcd/codec/message.h"

#define ETCD_COUNT(array) (sizeof(array) / sizeof(array)[0])

#define ETCD_FIELD(id, type, member, field_kind)                                                                           \
    { .name = #member, .kind = field_kind, .offset = offsetof(struct type, member), .number = id }
/* A field whose JSON name differs from the name of the struct member. */
#define ETCD_NAMED(id, type, member, field_kind, text)                                                                     \
    { .name = text, .kind = field_kind, .offset = offsetof(struct type, member), .number = id }
#define ETCD_ENUM_FIELD(id, type, member, list)                                                                            \
    { .name = #member, .kind = ETCD_ENUM, .offset = offsetof(struct type, member), .number = id, .names = &(list) }
/* A field that holds a message or a list of messages. */
#define ETCD_PART(id, type, member, field_kind, text, message_schema)                                                      \
    { .name = text, .kind = field_kind, .offset = offsetof(struct type, member), .number = id, .schema = &(message_schema) }
/* Members of a oneof: a scalar, and a message. */
#define ETCD_ONEOF_FIELD(id, type, member, field_kind)                                                                     \
    { .name = #member, .kind = field_kind, .offset = offsetof(struct type, member), .number = id, .oneof = true }
#define ETCD_ONEOF_PART(id, type, member, text, message_schema)                                                            \
    {                                                                                                                      \
        .name = text, .kind = ETCD_MESSAGE, .offset = offsetof(struct type, member), .number = id,                         \
        .schema = &(message_schema), .oneof = true                                                                         \
    }

#define ETCD_MESSAGE_OF(type, table)                                                                                       \
    { .size = sizeof(struct type), .fields = table, .count = ETCD_COUNT(table) }
#define ETCD_ENUM_OF(go_type, list)                                                                                        \
    { .type = go_type, .names = list, .count = ETCD_COUNT(list) }

#endif
