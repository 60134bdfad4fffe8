#include "api/permission/whoami.h"

#include "api/http/answer.h"
#include "api/permission/key_text.h"

void whoami_handle(struct request *request) {
    const struct access_principal *principal = &request->who;
    const char *credential = request->api->options.tokens == NULL || principal->missing ? "none"
                             : principal->token_id != 0                                 ? "token"
                                                                                        : "certificate";
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_text(&writer, "name", principal->name);
    json_write_member_text(&writer, "role",
                           tokens_role_name(request->api->options.tokens == NULL ? TOKENS_ADMIN : principal->role));
    json_write_member_text(&writer, "credential", credential);
    if (principal->prefixes != NULL) {
        json_write_member_array_begin(&writer, "prefixes");
        for (size_t i = 0; i < principal->prefixes->count; i++) {
            const struct prefix *prefix = &principal->prefixes->list[i];
            json_write_object_begin(&writer);
            key_text_write(&writer, "prefix", prefix->bytes);
            json_write_member_text(&writer, "access", prefix->writable ? "write" : "read");
            json_write_object_end(&writer);
        }
        json_write_array_end(&writer);
    }
    json_write_object_end(&writer);
    answer_written(request, &(struct answer){.status = 200, .content_type = ANSWER_JSON}, &writer);
}
