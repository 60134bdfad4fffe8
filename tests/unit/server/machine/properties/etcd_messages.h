/* Generates etcd's messages from their schemas, in JSON and protobuf at once, without the product's encoders. */
#ifndef RAFTD_TESTS_PROPERTIES_ETCD_MESSAGES_H
#define RAFTD_TESTS_PROPERTIES_ETCD_MESSAGES_H

#include "server/machine/etcd/codec/message.h"
#include "tests/unit/server/machine/properties/generator.h"

/* One message in both encodings. Zero-initialise before use. */
struct encodings {
    struct json_writer json;
    struct json_writer protobuf; /* Raw bytes. */
    bool json_only;              /* The JSON is malformed, or has no equivalent in protobuf. */
};

/* `revision` is the store's. Generated revisions are mostly close to it. */
void generate_message(struct generator *generator, int64_t revision, const struct etcd_message *schema,
                      struct encodings *out);
void discard_encodings(struct encodings *encodings);

#endif
