#include "api/kv/stream.h"

#include "api/http/answer.h"

void kv_stream_begin(struct request *request, struct json_span key, bool prefix) {
    (void)key;
    (void)prefix;
    struct problem problem;
    problem_set(&problem, PROBLEM_BAD_REQUEST, false, "this node cannot stream keys; use /v1/query/watch");
    answer_problem(request, &problem);
}
