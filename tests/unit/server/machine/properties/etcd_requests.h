/* The parts of the properties that are specific to `etcd`. */
#ifndef RAFTD_TESTS_PROPERTIES_ETCD_REQUESTS_H
#define RAFTD_TESTS_PROPERTIES_ETCD_REQUESTS_H

#include "server/machine/etcd/codec/message.h"
#include "tests/unit/server/machine/properties/properties.h"

struct subject etcd_subject(void);
/* Checks that random messages of the schema decode to the same from protobuf and from JSON. */
void check_decoding(const struct etcd_message *schema, unsigned seed);

#endif
