#include "api/kv/condition.h"

#include "server/json/json.h"

static const char *skip_any(const char *at, const char *end, const char *set) {
    while (at < end && *at != '\0' && strchr(set, *at) != NULL) {
        at++;
    }
    return at;
}

/* Parses an element of a list of ETags, and sets `out_tag` to its text as the node sent it. Returns the start of the next
 * one, or NULL if it is malformed. */
static const char *parse_tag(const char *at, const char *end, struct json_span *out_tag) {
    at += end - at >= 2 && memcmp(at, "W/", 2) == 0 ? 2 : 0;
    const char *closing = at < end && *at == '"' ? memchr(at + 1, '"', (size_t)(end - at - 1)) : NULL;
    if (closing == NULL) {
        return NULL;
    }
    const char *suffix = memchr(at, '-', (size_t)(closing - at)); /* Apache and Caddy append "-gzip" or the like. */
    *out_tag = (struct json_span){at + 1, (size_t)((suffix != NULL ? suffix : closing) - at - 1)};
    at = skip_any(closing + 1, end, " \t");
    return at == end || *at == ',' ? skip_any(at, end, ", \t") : NULL;
}

/* Unlike in RFC 9110, a weak ETag satisfies If-Match: only a proxy that compresses makes a key's ETag weak, and the number
 * still names one exact value. ETags are text, so "07" is not "7". */
static const char *parse_list(const struct head_value *field, struct kv_condition *condition) {
    _Static_assert(KV_CONDITION_TAGS_MAX == 100, "the sentence below names the limit");
    const char *end = field->text + field->size;
    const char *at = skip_any(field->text, end, ", \t");
    do {
        struct json_span tag;
        uint64_t version;
        at = parse_tag(at, end, &tag);
        if (at == NULL) {
            return "If-Match and If-None-Match must be * or ETags with their quotes. In a shell: -H 'If-Match: \"7\"'. If the GET had no ETag, a proxy that compresses has removed it";
        }
        if (!json_number_uint64(tag, INT64_MAX, &version) || tag.data[0] == '0') {
            continue;
        }
        if (condition->count == KV_CONDITION_TAGS_MAX) {
            return "a condition may list at most 100 ETags";
        }
        condition->versions[condition->count++] = version;
    } while (at < end);
    return NULL;
}

const char *kv_condition_parse(const struct head *head, bool is_write, struct kv_condition *out_condition) {
    bool is_negated = is_write && head->if_none_match.count > 0;
    const struct head_value *field = is_negated ? &head->if_none_match : &head->if_match;
    out_condition->kind = KV_ALWAYS;
    out_condition->count = 0;
    if (field->count == 0) {
        return NULL;
    }
    if (is_negated && head->if_match.count > 0) {
        return "send either If-Match or If-None-Match, not both";
    }
    if (field->count > 1) {
        return "send If-Match or If-None-Match once, with commas between the ETags";
    }
    if (field->size == 1 && field->text[0] == '*') {
        out_condition->kind = is_negated ? KV_IF_ABSENT : KV_IF_PRESENT;
        return NULL;
    }
    out_condition->kind = is_negated ? KV_IF_NONE_OF : KV_IF_ONE_OF;
    return parse_list(field, out_condition);
}

bool kv_condition_is_single(const struct kv_condition *condition) {
    return condition->kind == KV_IF_PRESENT || condition->kind == KV_IF_ABSENT || condition->count == 1;
}

struct key_condition kv_condition_convert(const struct kv_condition *condition, struct json_span key) {
    static const enum key_condition_kind kinds[] = {[KV_IF_ONE_OF] = KEY_CONDITION_MODIFIED,
                                                    [KV_IF_NONE_OF] = KEY_CONDITION_NOT_MODIFIED,
                                                    [KV_IF_PRESENT] = KEY_CONDITION_PRESENT,
                                                    [KV_IF_ABSENT] = KEY_CONDITION_ABSENT};
    return (struct key_condition){
        .key = key, .kind = kinds[condition->kind], .modified = condition->count > 0 ? condition->versions[0] : 0};
}

bool kv_condition_allows_read(const struct head *head, uint64_t version) {
    struct kv_condition condition;
    (void)kv_condition_parse(head, false, &condition);
    for (size_t i = 0; i < condition.count; i++) {
        if (condition.versions[i] == version) {
            return true;
        }
    }
    return condition.kind != KV_IF_ONE_OF;
}
