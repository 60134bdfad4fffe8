#include "api/routes/handlers.h"

#include "api/http/answer.h"
#include "api/http/route.h"

#include <stdio.h>

enum { SOURCES_SIZE = 2048, POLICY_SIZE = SOURCES_SIZE + 256 };

void page_handle(struct request *request) {
    const struct asset *asset = asset_find(request->target.path, request->target.path_size);
    if (asset == NULL) {
        answer_reject(request, PROBLEM_NOT_FOUND, "there is no such file");
        return;
    }
    /* The page's scripts call this node, and probe whether the other nodes respond. */
    char others[SOURCES_SIZE];
    char policy[POLICY_SIZE];
    guard_write_sources(&request->api->guard, others, sizeof others);
    snprintf(policy, sizeof policy,
             "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'%s; "
             "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
             others);
    const bool is_gzip = head_prefers_gzip(&request->head);
    const struct asset_body *body = is_gzip ? &asset->gzip : &asset->plain;
    bool cached = head_has_etag(&request->head, body->etag);
    answer_send(request, &(struct answer){
                             .status = cached ? MHD_HTTP_NOT_MODIFIED : MHD_HTTP_OK,
                             .content_type = asset->content_type,
                             .fixed_body = body->bytes,
                             .size = body->size,
                             .etag = body->etag,
                             .policy = policy,
                             .is_gzip = is_gzip && !cached,
                             .is_immutable = asset->is_immutable,
                         });
}
