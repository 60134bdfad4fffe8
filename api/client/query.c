#include "api/client/call.h"

#include "server/base/text.h"
#include "server/json/json.h"

#include <inttypes.h>
#include <stdio.h>

bool reading_result(struct raftclient_answer *answer) {
    struct json_span object, result = {NULL, 0};
    uint64_t index, term;
    if (!json_scan_message(answer->body, answer->body_size, &object, NULL) ||
        !json_member_uint64(object, "index", UINT64_MAX, &index) ||
        !json_member_uint64(object, "term", UINT64_MAX, &term)) {
        return false;
    }
    bool omitted = json_member_true(object, "result_omitted");
    if (!json_member(object, "result", &result) && !omitted) {
        return false;
    }
    answer->index = index;
    answer->term = term;
    answer->result = result.data;
    answer->result_size = result.size;
    answer->duplicate = json_member_true(object, "duplicate");
    answer->result_omitted = omitted;
    return true;
}

uint64_t reading_session(const char *body, size_t size) {
    struct json_span object;
    uint64_t session;
    if (!json_scan(body, size, &object, NULL) || !json_member_uint64(object, "session", UINT64_MAX, &session)) {
        return 0;
    }
    return session;
}

enum { PATH_SIZE = 96 };

const struct raftclient_answer *raftclient_query(struct raftclient *client, const char *query, size_t size,
                                                 enum raftclient_consistency consistency, uint64_t min_index) {
    static const char *const names[] = {"linearizable", "lease", "stale"};
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "/v1/query?consistency=%s", names[consistency]);
    if (min_index > 0) {
        text_append(path, sizeof path, "&min_index=%" PRIu64, min_index);
    }
    const struct call call = {.method = "POST",
                              .path = path,
                              .body = query,
                              .body_size = size,
                              .kind = VERDICT_READ,
                              .takes_timeout = true,
                              .spread = client->options.spread_reads,
                              .deadline_ms = call_deadline(client)};
    call_begin(client);
    const struct raftclient_answer *answer = call_run(client, &call);
    if (answer->outcome == RAFTCLIENT_DONE && !reading_result(&client->answer)) {
        return call_say(client, RAFTCLIENT_UNAVAILABLE, "bad_answer", "the response is not a raftd response");
    }
    return answer;
}
