#include "api/http/header_limit.h"

#include "api/http/answer.h"
#include "api/http/connections.h"

#include <inttypes.h>

static size_t get_header_bytes(const struct request *request) {
    return MHD_get_connection_info(request->connection->mhd, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE)->header_size;
}

bool header_limit_is_exceeded(const struct request *request) {
    const uint64_t limit = request->api->options.limits.header_bytes_max;
    return limit != 0 && request->connection->mhd != NULL &&
           (get_header_bytes(request) > limit || !http_has_room(request, 0));
}

void header_limit_reject(struct request *request) {
    const uint64_t limit = request->api->options.limits.header_bytes_max;
    const size_t bytes = get_header_bytes(request);
    struct problem problem;
    if (bytes > limit) {
        problem_set(&problem, PROBLEM_TOO_LARGE, false,
                    "the URL and the header fields have %zu bytes, but --max-header-bytes allows %" PRIu64, bytes, limit);
    } else {
        problem_set(&problem, PROBLEM_TOO_LARGE, false,
                    "the header has too many fields and cookies for --max-header-bytes %" PRIu64, limit);
    }
    api_record_limit(request->api, LIMIT_HEADER_BYTES);

    const struct answer response = {.status = 431, .content_type = ANSWER_PROBLEM, .code = problem_name(problem.code)};
    struct json_writer body = {0};
    answer_problem_body(request, &problem, response.status, NULL, 0, &body);
    request->stage = REQUEST_BODY; /* A response in this stage needs no space in the pool. */
    request->unread = true;
    answer_written(request, &response, &body);
    request->gone = true;
}
