#include "server/peers/message.h"

#include "server/base/text.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

const char *message_kind_name(enum message_kind kind) {
    static const char *const names[MESSAGE_KIND_COUNT] = {
        [MESSAGE_REQUEST_VOTE] = "request_vote",
        [MESSAGE_APPEND_ENTRIES] = "append_entries",
        [MESSAGE_READ_INDEX] = "read_index",
        [MESSAGE_PROPOSE] = "propose",
        [MESSAGE_TIMEOUT_NOW] = "timeout_now",
        [MESSAGE_TRANSFER] = "transfer",
        [MESSAGE_CHANGE] = "members",
        [MESSAGE_WAITERS] = "waiters",
        [MESSAGE_PROBE] = "probe",
        [MESSAGE_INSTALL_SNAPSHOT] = "install_snapshot",
    };
    assert((unsigned)kind < MESSAGE_KIND_COUNT);
    return names[kind];
}

/* Lists the traced writes of a request (server/node/traces.h). This goes in the query string, because a follower rejects
 * an AppendEntries with an unknown JSON member. */
static const char traced[] = "traced=";
enum { TRACED_SIZE = sizeof traced - 1 };

void message_traced_write(const struct message_request *request, char out_query[MESSAGE_TRACED_SIZE]) {
    out_query[0] = '\0';
    for (size_t i = 0; i < request->traced_count; i++) {
        text_append(out_query, MESSAGE_TRACED_SIZE, "%s%" PRIu64, i == 0 ? "?traced=" : ",", request->traced[i]);
    }
}

void message_traced_read(const char *query, size_t size, struct message_request *request) {
    request->traced_count = 0;
    if (size <= TRACED_SIZE || memcmp(query, traced, TRACED_SIZE) != 0) {
        return;
    }
    raft_index index = 0;
    for (size_t i = TRACED_SIZE; i <= size && request->traced_count < MESSAGE_TRACED_MAX; i++) {
        if (i == size || query[i] == ',') {
            request->traced[request->traced_count++] = index;
            index = 0;
        } else if (query[i] >= '0' && query[i] <= '9' && index <= RAFT_NUMBER_MAX / 10) {
            index = 10 * index + (raft_index)(query[i] - '0');
        } else {
            request->traced_count = 0;
            return;
        }
    }
}
