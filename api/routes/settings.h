/* GET /raft/v1/settings: the settings that an operator must change on every machine, namely the tokens and the bundle.
 * Nodes fetch them from each other to detect drift (drift.h).
 *
 * They are not part of the status, because that is passed on to clients, and the digest of the tokens is a secret. */
#ifndef RAFTD_API_SETTINGS_H
#define RAFTD_API_SETTINGS_H

#include "api/http/internal.h"
#include "server/access/tokens.h"
#include "server/common/bundle_record.h"

#define SETTINGS_PATH "/raft/v1/settings"

struct request;

struct settings {
    struct tokens_digest tokens; /* Its count is 0 if the node has no token file, or withholds the digest. */
    struct bundle_record bundle;
    uint64_t changed_ago_ms; /* The time since the node reloaded its tokens or got its bundle; UINT64_MAX: never. */
};

void settings_handle(struct request *request);

/* Reads this node's settings. */
void settings_read(const struct api *api, struct settings *out_settings);

/* Parses the response of another node. A part that is missing or invalid counts as absent. */
void settings_parse(struct json_span response, struct settings *out_settings);

#endif
