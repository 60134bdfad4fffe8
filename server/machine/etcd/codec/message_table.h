/* How the tables of messages are written down: a line for each member, with its number in protobuf. */
#ifndef RAFTD_MACHINE_ETCD_MESSAGE_TABLE_H
#define RAFTD_MACHINE_ETCD_MESSAGE_TABLE_H

#include "server/machine/etcd/codec/message.h"

#define ETCD_COUNT(array) (sizeof(array) / sizeof(array)[0])

#define ETCD_FIELD(id, type, member, what)                                                                                 \
    { .name = #member, .kind = what, .offset = offsetof(struct type, member), .number = id }
/* One that the struct calls otherwise. */
#define ETCD_NAMED(id, type, member, what, text)                                                                           \
    { .name = text, .kind = what, .offset = offsetof(struct type, member), .number = id }
#define ETCD_ENUM_FIELD(id, type, member, list)                                                                            \
    { .name = #member, .kind = ETCD_ENUM, .offset = offsetof(struct type, member), .number = id, .names = &(list) }
/* A message, or a list of them. */
#define ETCD_PART(id, type, member, what, text, of)                                                                        \
    { .name = text, .kind = what, .offset = offsetof(struct type, member), .number = id, .shape = &(of) }
/* Members of a oneof: a scalar, and a message. */
#define ETCD_ONEOF_FIELD(id, type, member, what)                                                                           \
    { .name = #member, .kind = what, .offset = offsetof(struct type, member), .number = id, .oneof = true }
#define ETCD_ONEOF_PART(id, type, member, text, of)                                                                        \
    {                                                                                                                      \
        .name = text, .kind = ETCD_MESSAGE, .offset = offsetof(struct type, member), .number = id, .shape = &(of),         \
        .oneof = true                                                                                                      \
    }

#define ETCD_MESSAGE_OF(type, table)                                                                                       \
    { .size = sizeof(struct type), .fields = table, .count = ETCD_COUNT(table) }
#define ETCD_ENUM_OF(go_type, list)                                                                                        \
    { .type = go_type, .names = list, .count = ETCD_COUNT(list) }

#endif
