#include "api/routes/relay.h"

#include "api/http/answer.h"

#include <inttypes.h>
#include <stdio.h>

static raft_index get_last_revocation(const struct api *api) {
    return token_table_get_last_revocation(node_get_tokens(api->node));
}

struct relay_parameter relay_make_parameter(const struct api *api) {
    struct relay_parameter parameter;
    snprintf(parameter.text, sizeof parameter.text, "unchecked_from=%" PRIu64, get_last_revocation(api) + 1);
    return parameter;
}

bool relay_is_outdated(const struct request *request) {
    const raft_index unchecked_from = request->parameters.unchecked_from;
    return unchecked_from != 0 && get_last_revocation(request->api) >= unchecked_from;
}

bool relay_check(struct request *request) {
    if (!relay_is_outdated(request)) {
        return true;
    }
    answer_reject(request, PROBLEM_NOT_READY, "the node that forwarded the request lacks the revocation at index %" PRIu64,
                  get_last_revocation(request->api));
    return false;
}
