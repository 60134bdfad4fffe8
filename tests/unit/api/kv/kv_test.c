/* /v1/kv on a fake node with the real state machines. Loop tests run with `hashmap` for _i = 0, and with `etcd` for 1. */
#include "api/http/internal.h"
#include "server/base/memory.h"
#include "server/machine/registry.h"

#include "tests/support/check_main.h"
#include "tests/unit/api/stream_reader.h"

#define KV   "/v1/kv/"
#define JSON "Content-Type: application/json; charset=utf-8\r\n"
#define TEXT "text/plain; charset=utf-8"

enum { HASHMAP, ETCD };

static struct harness *begin_at(int kind, uint32_t level) {
    static const char *const origins[] = {"https://app.test", NULL};
    struct harness *harness = harness_create();
    const struct machine *machine = kind == HASHMAP ? machine_hashmap() : machine_etcd();
    api_select_machine(&harness->options, machine);
    harness->options.limits.command_bytes_max = (size_t)2 << 20;
    harness->options.allow_origins = origins;
    harness->node->machine = machine;
    harness->node->machine_state = machine->create();
    machine->raise(harness->node->machine_state, level, 1);
    harness_start(harness);
    return harness;
}

static struct harness *begin(int kind) {
    return begin_at(kind, MACHINE_LEVEL_EVENTS);
}

static void end(struct harness *harness) {
    const struct machine *machine = harness->node->machine;
    void *state = harness->node->machine_state;
    harness_end(harness);
    machine->destroy(state);
}

/* Sends a request, and requires its status and a part of its body. */
static void expect(struct harness *harness, const char *method, const char *target, const char *head, const char *body,
                   unsigned status, const char *part) {
    struct reply reply = ask(harness, method, target, head, body);
    ck_assert_msg(reply.status == status && strstr(reply.body, part) != NULL, "%s %.99s: %u %.300s", method, target,
                  reply.status, reply.body);
    reply_free(&reply);
}

static void put_key(struct harness *harness, const char *target, const char *head, const char *value) {
    expect(harness, "PUT", target, head, value, 200, ",\"term\":7}\n");
}

static void expect_value(struct harness *harness, const char *target, const char *head, const char *type,
                         const char *value) {
    struct reply reply = ask(harness, "GET", target, head, NULL);
    ck_assert_msg(reply.status == 200 && reply_has(&reply, "Content-Type", type), "%s", reply.head);
    ck_assert_str_eq(reply.body, value);
    reply_free(&reply);
}

/* Writes a header line with the current ETag of the target. */
static void format_condition(struct harness *harness, const char *target, const char *name, char out_line[128]) {
    char etag[512];
    struct reply reply = get(harness, target);
    ck_assert_ptr_nonnull(reply_field(&reply, "ETag", etag));
    (void)snprintf(out_line, 128, "%s: %.64s\r\n", name, etag);
    reply_free(&reply);
}

static char *repeat(const char *before, char byte, size_t count) {
    size_t size = strlen(before);
    char *text = memory_zalloc(size + count + 1);
    memcpy(text, before, size + 1);
    memset(text + size, byte, count);
    return text;
}

START_TEST(the_key_is_the_path_decoded_once) {
    struct harness *harness = begin(_i);
    put_key(harness, KV "/a//../b+c%2F%2541%3F%22%C3%A4", "", "v");
    expect(harness, "GET", KV "?prefix", "", NULL, 200,
           "[{\"key\":\"/a//../b+c/%41?\\\"\xC3\xA4\",\"value\":\"v\",\"modified\":");
    expect(harness, "GET", KV "/b", "", NULL, 404, "key_not_found");
    expect(harness, "GET", "/v1%2Fkv/a", "", NULL, 404, "\"not_found");
    expect(harness, "POST", KV "a", "", "", 405, "method_not_allowed");
    expect(harness, "PUT", KV "%FF", "", "v", _i == ETCD ? 200 : 400, _i == ETCD ? "index" : "--machine etcd");
    char *longest = repeat(KV, 'k', _i == ETCD ? 4080 : 4096);
    char *too_long = repeat(longest, 'k', 1);
    put_key(harness, longest, "", "long");
    expect_value(harness, longest, "", TEXT, "long");
    expect(harness, "PUT", too_long, "", "v", 422, _i == ETCD ? "at most 4080" : "at most 4096");
    char *longer = repeat(too_long, 'k', 100);
    expect(harness, "PUT", longer, "", "v", 422, _i == ETCD ? "at most 4080" : "at most 4096");
    free(longer);
    free(longest);
    free(too_long);
    end(harness);
}
END_TEST

START_TEST(the_key_may_be_a_parameter) {
    struct harness *harness = begin(_i);
    put_key(harness, KV "?timeout=1s&key=/a//../b+%2B%2541", "", "v");
    expect_value(harness, KV "/a//../b%20+%2541", "", TEXT, "v");
    expect_value(harness, "/v1/kv?key=%2Fa//../b%20%2B%2541", "", TEXT, "v");
    expect(harness, "GET", KV "?key=/a/", "", NULL, 404, "add ?prefix");
    expect(harness, "GET", KV "?key=/a/&prefix", "", NULL, 200, "\"value\":\"v\"");
    expect(harness, "PUT", KV "a?key=b", "", "v", 400, "replace the key of the path");
    expect(harness, "PUT", KV "?key=a&key=b", "", "v", 400, "given twice");
    expect(harness, "DELETE", KV "?key=&prefix", "", NULL, 400, "deletes all keys");
    expect(harness, "DELETE", KV "?key=a/&prefix", "", NULL, 200, "\"deleted\":0");
    expect(harness, "DELETE", KV "?key=/a/&prefix", "", NULL, 200, "\"deleted\":1");
    struct reply reply = get(harness, KV "?key=");
    ck_assert(reply_has(&reply, "Raft-Version", RAFTD_VERSION));
    check_problem(&reply, 400, "bad_request", NULL);
    end(harness);
}
END_TEST

START_TEST(text_comes_back_byte_for_byte) {
    static const char *const values[] = {"", " a=1&b=\"\\\r\n\x01\n", "{\"a\": 1}", "\xEF\xBB\xBFmarked",
                                         "\xF0\x9F\x98\x80<script>"};
    struct harness *harness = begin(_i);
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        put_key(harness, KV "k", "Content-Type: application/x-ndjson\r\nIdempotency-Key: a\r\n", values[i]);
        expect_value(harness, KV "k", "Accept: */*\r\n", TEXT, values[i]);
    }
    end(harness);
}
END_TEST

START_TEST(hashmap_stores_json_and_text) {
    struct harness *harness = begin(HASHMAP);
    put_key(harness, KV "k", JSON, "\xEF\xBB\xBF {\"b\" :1e2,\n\"a\":null}\n");
    expect_value(harness, KV "k", "", "application/json", "{\"b\" :1e2,\n\"a\":null}");
    put_key(harness, KV "k", JSON, "\"\\u00e4\"");
    expect_value(harness, KV "k", "Accept: application/json;q=0, text/*\r\n", TEXT, "\xC3\xA4");
    expect_value(harness, KV "k", "Accept: text/html, Application/JSON; q=0.5\r\n", "application/json", "\"\\u00e4\"");
    put_key(harness, KV "k", JSON, "\"\\ud800\"");
    expect_value(harness, KV "k", "", "application/json", "\"\\ud800\"");
    expect(harness, "PUT", KV "k", JSON, "1,\"key\":\"other\"", 400, "\"offset\":1");
    expect(harness, "PUT", KV "k", JSON, "", 400, "bad_json");
    expect(harness, "PUT", KV "k", JSON, "\xFF\xFEx", 400, "UTF-8");
    expect(harness, "PUT", KV "k", "", "\xED\xA0\x80", 400, "base64, or use --machine etcd");
    char *opened = repeat("", '[', JSON_DEPTH_MAX);
    char *deepest = repeat(opened, ']', JSON_DEPTH_MAX);
    expect(harness, "PUT", KV "k", JSON, deepest, 400, "nested too deeply");
    deepest[2 * JSON_DEPTH_MAX - 1] = '\0';
    put_key(harness, KV "k", JSON, deepest + 1);
    free(opened);
    free(deepest);
    end(harness);
}
END_TEST

START_TEST(etcd_stores_any_bytes) {
    struct harness *harness = begin(ETCD);
    put_key(harness, KV "%FF", JSON "Content-Encoding: gzip\r\n", "\x1F\x8B\xFF");
    put_key(harness, KV "%FF%FF", "", "");
    expect_value(harness, KV "%FF", "Accept: application/json\r\n", "application/octet-stream", "\x1F\x8B\xFF");
    expect(
        harness, "GET", KV "%FF?prefix&limit=1", "", NULL, 200,
        "{\"index\":40,\"entries\":[{\"key_base64\":\"/w==\",\"value_base64\":\"H4v/\",\"modified\":2}],\"more\":true}\n");
    expect(harness, "GET", KV "?prefix&after_base64=/w==", "", NULL, 200,
           "[{\"key_base64\":\"//8=\",\"value\":\"\",\"modified\":3}],\"more\":false}");
    end(harness);
}
END_TEST

START_TEST(escapes_do_not_count_towards_the_limit_and_pages_are_bounded) {
    struct harness *harness = begin(_i);
    char *value = repeat("", '\x01', (size_t)1 << 20);
    static const char *const keys[] = {KV "a", KV "b", KV "c", KV "d"};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        put_key(harness, keys[i], "", value);
    }
    struct reply reply = get(harness, KV "?prefix");
    ck_assert_uint_lt(reply.size, 19 << 20);
    ck_assert_str_eq(reply.body + reply.size - strlen("\"more\":true}\n"), "\"more\":true}\n");
    reply_free(&reply);
    char *larger = repeat(value, '\x01', (size_t)1 << 19);
    expect(harness, "PUT", KV "e", "", larger, _i == ETCD ? 200 : 413, _i == ETCD ? "index" : "encoded as JSON");
    free(value);
    free(larger);
    end(harness);
}
END_TEST

START_TEST(conditions_decide_puts_and_deletions) {
    struct harness *harness = begin(_i % 2);
    const char *target = _i < 2 ? KV "k" : KV "k?ttl=1h";
    char first[128];
    char second[128];
    expect(harness, "PUT", target, "If-Match: *\r\n", "0", 412, "\"outcome\":\"rejected\"");
    expect(harness, "PUT", target, "If-Match: \"0\"\r\n", "0", 412, "condition_failed");
    expect(harness, "DELETE", KV "k", "If-None-Match: *\r\n", NULL, 200, "\"deleted\":0}");
    ck_assert_uint_eq(harness->node->machine->due(harness->node->machine_state), UINT64_MAX);
    put_key(harness, target, "If-None-Match: *\r\n", "1");
    ck_assert_uint_eq(harness->node->machine->due(harness->node->machine_state), _i < 2 ? UINT64_MAX : 3600000);
    expect(harness, "PUT", target, "If-None-Match: *\r\n", "2", 412, "the key exists");
    format_condition(harness, KV "k", "If-Match", first);
    put_key(harness, target, first, "3");
    expect(harness, "PUT", target, first, "4", 412, "it has changed");
    expect(harness, "DELETE", KV "k", first, NULL, 412, "condition_failed");
    expect_value(harness, KV "k", "", TEXT, "3");
    format_condition(harness, KV "k", "If-Match", second);
    expect(harness, "DELETE", KV "k", second, NULL, 200, "\"deleted\":1}");
    expect(harness, "DELETE", KV "k", "If-Match: *\r\n", NULL, 412, "does not exist");
    end(harness);
}
END_TEST

/* Headers, with # for the key's present version, and whether they hold. */
static const struct {
    const char *form;
    bool holds;
} conditions[] = {
    {"If-Match: \"999\", \"#\"", true},
    {"If-Match: ,\"a,b\" ,W/\"1\",,\"#\",\"998\"", true},
    {"If-Match: \"998\", \"999\"", false},
    {"If-Match: \"abc\"", false},
    {"If-Match: \"\"", false},
    {"If-Match: W/\"#\"", true},
    {"If-Match: \"#-gzip\"", true},
    {"If-Match: W/\"#-br\"", true},
    {"If-Match: W/\"999-gzip\"", false},
    {"If-Match: \"-#\"", false},
    {"If-None-Match: \"#-zstd\"", false},
    {"If-Match: \"0#\"", false},
    {"If-Match: \"#99999999999999999999\"", false},
    {"If-None-Match: \"999\"", true},
    {"If-None-Match: \"abc\"", true},
    {"If-None-Match: \"998\", \"999\"", true},
    {"If-None-Match: W/\"#\"", false},
    {"If-None-Match: \"999\", \"#\"", false},
};

/* Stores "old" in the key k, and writes the header line of a condition for it. */
static void prepare_condition(struct harness *harness, const char *form, char out_line[128]) {
    char etag[512];
    put_key(harness, KV "k", "", "old");
    struct reply reply = get(harness, KV "k");
    ck_assert_ptr_nonnull(reply_field(&reply, "ETag", etag));
    reply_free(&reply);
    int before = (int)strcspn(form, "#");
    bool has_version = form[before] != '\0';
    (void)snprintf(out_line, 128, "%.*s%.*s%s\r\n", before, form, has_version ? (int)strlen(etag) - 2 : 0, etag + 1,
                   form + before + has_version);
}

START_TEST(lists_of_etags_follow_http) {
    char line[128];
    for (size_t i = 0; i < sizeof conditions / sizeof conditions[0]; i++) {
        struct harness *harness = begin(_i);
        bool holds = conditions[i].holds;
        bool is_match = strstr(conditions[i].form, "If-Match") != NULL;
        for (int has_ttl = 0; has_ttl < 2; has_ttl++) {
            prepare_condition(harness, conditions[i].form, line);
            expect(harness, "PUT", has_ttl ? KV "k?ttl=1h" : KV "k", line, "new", holds ? 200 : 412, "");
            expect_value(harness, KV "k", "", TEXT, holds ? "new" : "old");
        }
        prepare_condition(harness, conditions[i].form, line);
        if (is_match) {
            expect(harness, "GET", KV "k", line, NULL, holds ? 200 : 412, holds ? "old" : "condition_failed");
        }
        expect(harness, "DELETE", KV "k", line, NULL, holds ? 200 : 412, holds ? "\"deleted\":1}" : "ETag");
        expect(harness, "GET", KV "k", "", NULL, holds ? 404 : 200, "");
        expect(harness, "DELETE", KV "missing", line, NULL, is_match ? 412 : 200, "");
        end(harness);
    }
    struct harness *harness = begin(_i);
    put_key(harness, KV "k", "", "v");
    expect(harness, "GET", KV "missing", "If-Match: \"1\"\r\n", NULL, 404, "key_not_found");
    expect(harness, "GET", KV "k", "If-Match: \"999\"\r\nIf-None-Match: *\r\n", NULL, 412, "");
    expect(harness, "GET", KV "?prefix", "If-Match: \"999\"\r\n", NULL, 412, "");
    expect(harness, "GET", KV "?prefix", "If-Match: *\r\n", NULL, 200, "entries");
    char many[1024] = "If-Match: ";
    for (int i = 1; i <= 101; i++) {
        (void)snprintf(many + strlen(many), 16, i < 101 ? "\"%d\"," : "\"%d\"\r\n", i);
    }
    expect(harness, "PUT", KV "k", many, "v", 400, "at most 100 ETags");
    end(harness);
}
END_TEST

START_TEST(a_get_does_not_encode_the_value) {
    struct harness *harness = begin(_i);
    put_key(harness, KV "k", "", "v");
    expect_value(harness, KV "k", "Accept: */*\r\n", TEXT, "v");
    const struct fake_call *call = fake_node_last(harness->node);
    ck_assert(call->kind == FAKE_QUERY && call->sizes[0] == 0 && call->consistency == NODE_LINEARIZABLE);
    harness->api->options.key_source = NULL; /* The way of a request that waits. */
    expect_value(harness, KV "k", "", TEXT, "v");
    ck_assert_uint_gt(fake_node_last(harness->node)->sizes[0], 0);
    end(harness);
}
END_TEST

START_TEST(usage_has_the_index_and_names_each_folder) {
    struct harness *harness = begin(_i);
    put_key(harness, KV "a/b/c", "", "v");
    expect(harness, "GET", KV "a/?prefix&usage", "", NULL, 200, "{\"index\":40,\"folders\":[{\"folder\":\"a/b/\",");
    end(harness);
}
END_TEST

START_TEST(a_prefix_is_listed_and_deleted) {
    struct harness *harness = begin(_i);
    static const char *const keys[] = {KV "a", KV "a/", KV "a/b+", KV "a/c", KV "a0"};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        put_key(harness, keys[i], "", "v");
    }
    expect(harness, "GET", KV "a/?prefix=true&after=a/b%2B", "", NULL, 200, "\"entries\":[{\"key\":\"a/c\"");
    expect(harness, "GET", "/v1/kv?prefix", "", NULL, 200, "\"entries\":[{\"key\":\"a\"");
    expect(harness, "GET", "/v1/kvs?prefix", "", NULL, 404, "no such path");
    expect(harness, "DELETE", KV "a/?prefix=false", "", NULL, 200, "\"deleted\":1}");
    expect(harness, "GET", KV "a/", "", NULL, 404, "add ?prefix");
    expect(harness, "DELETE", KV "a/?prefix", "", NULL, 200, "\"deleted\":2}");
    expect(harness, "GET", KV "a/?prefix", "", NULL, 200, "\"entries\":[],\"more\":false}");
    expect(harness, "DELETE", KV "?prefix&all", "", NULL, 200, "\"deleted\":2}");
    end(harness);
}
END_TEST

static const struct {
    const char *method;
    const char *target;
    const char *head;
    const char *part;
} invalid[] = {
    {"PUT", KV "k?cas=0", "", "If-Match"},
    {"DELETE", KV "k?recurse", "", "?prefix"},
    {"GET", KV "k?raw", "", "the value alone"},
    {"PUT", KV "k?acquire=7", "", "If-None-Match: *"},
    {"PUT", KV "k?prefix", "", "unknown parameter prefix: PUT takes"},
    {"GET", KV "k?ttl=1s", "", "unknown parameter ttl"},
    {"GET", KV "k?prefix&first=5", "", "first needs the parameter whole"},
    {"PUT", KV "k?ttl=30", "", "such as 500ms"},
    {"PUT", KV "k?ttl=0s", "", "above zero"},
    {"PUT", KV "k?ttl=36501d", "", "100 years"},
    {"PUT", KV "k?ttl=1s&ttl=2s", "", "given twice"},
    {"DELETE", KV "k?session=1", "", "session and seq"},
    {"PUT", KV, "", "the key is empty"},
    {"GET", KV, "", "/v1/kv/?prefix"},
    {"GET", KV "a%00", "", "%00"},
    {"GET", KV "?prefix=a", "", "belongs in the path"},
    {"DELETE", KV "?prefix", "", "?prefix&all"},
    {"DELETE", KV "k?all", "", "needs the parameter prefix"},
    {"GET", KV "k?limit=1", "", "need the parameter prefix"},
    {"GET", KV "k?prefix&after=%FF", "", "after is not UTF-8"},
    {"GET", KV "k?prefix&after=a&after_base64=YQ==", "", "excludes after"},
    {"GET", KV "k?watch&wait=1s", "", "takes no limit"},
    {"DELETE", KV "k?prefix", "If-Match: *\r\n", "apply to one key"},
    {"PUT", KV "k", "If-Match: 7\r\n", "with their quotes"},
    {"GET", KV "k", "If-Match: 7\r\n", "with their quotes"},
    {"PUT", KV "k", "If-Match: \"7\" \"8\"\r\n", "with their quotes"},
    {"PUT", KV "k", "If-Match: \"7\", *\r\n", "with their quotes"},
    {"PUT", KV "k", "If-Match: \r\n", "with their quotes"},
    {"PUT", KV "k", "If-None-Match: \"7\r\n", "with their quotes"},
    {"PUT", KV "k", "If-Match: \"7\"\r\nIf-Match: \"8\"\r\n", "once, with commas"},
    {"GET", KV "k?wait=1s", "If-Match: *\r\n", "use If-None-Match"},
    {"PUT", KV "k?wait=1s", "", "a write with wait needs"},
    {"DELETE", KV "k?wait=1s", "If-Match: \"7\", \"8\"\r\n", "one ETag"},
    {"DELETE", KV "k?prefix&wait=1s", "", "a write with wait needs"},
    {"GET", "/v1/kv", "", "/v1/kv/?prefix"},
    {"DELETE", "/v1/kv?prefix", "", "?prefix&all"},
    {"PUT", KV "k", "If-Match: *\r\nIf-None-Match: *\r\n", "not both"},
};

START_TEST(invalid_requests_do_not_reach_the_node) {
    struct harness *harness = begin(HASHMAP);
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++) {
        expect(harness, invalid[i].method, invalid[i].target, invalid[i].head, "", 400, invalid[i].part);
    }
    harness->api->options.kv_dialect = NULL;
    expect(harness, "PUT", KV "k", "", "v", 404, "/v1/propose");
    ck_assert_uint_eq(harness->node->call_count, 0);
    end(harness);
}
END_TEST

/* Requires that the call at `at` has waited for the key k, and has left the queue. */
static void expect_wait(const struct node *node, size_t at, enum key_condition_kind kind, bool has_taken_effect) {
    const struct fake_call *call = &node->calls[at];
    ck_assert(call->kind == FAKE_JOIN_QUEUE && call->awaited == kind && call->cancelled);
    ck_assert_str_eq(call->texts[0], "k");
    ck_assert(call->has_taken_effect == has_taken_effect);
}

START_TEST(write_with_wait_is_proposed_only_after_its_grant) {
    struct harness *harness = begin(_i);
    put_key(harness, KV "k?wait=9s", "If-None-Match: *\r\n", "v");
    ck_assert_uint_eq(harness->node->call_count, 2);
    expect_wait(harness->node, 0, KEY_CONDITION_ABSENT, true);
    ck_assert_uint_eq(harness->node->calls[0].wait_ms, 9000);

    problem_set(&harness->node->decision, PROBLEM_CONDITION_FAILED, false, "the wait is over");
    expect(harness, "DELETE", KV "k?wait=9s", "If-Match: *\r\n", "", 412, "the wait is over");
    ck_assert_uint_eq(harness->node->call_count, 3);
    expect_wait(harness->node, 2, KEY_CONDITION_PRESENT, false);

    problem_set(&harness->node->decision, PROBLEM_NO_LEADER, false, "no leader is known");
    expect(harness, "DELETE", KV "k?wait=9s", "If-Match: *\r\n", "", 503, "no leader is known");
    expect_wait(harness->node, 3, KEY_CONDITION_PRESENT, false);
    ck_assert_uint_eq(harness->api->http_streams, 0);
    end(harness);
}
END_TEST

START_TEST(only_listed_pages_may_write) {
    struct harness *harness = begin(HASHMAP);
    char sent[512];
    struct reply reply =
        ask(harness, "OPTIONS", KV "a%2Fb", "Origin: https://app.test\r\nAccess-Control-Request-Method: PUT\r\n", NULL);
    ck_assert(reply_has(&reply, "Access-Control-Allow-Methods", "GET, HEAD, PUT, DELETE"));
    ck_assert_ptr_nonnull(strstr(reply_field(&reply, "Access-Control-Allow-Headers", sent), "If-Match"));
    reply_free(&reply);
    expect(harness, "PUT", KV "k", "Origin: https://other.test\r\n", "v", 403, "forbidden");
    expect(harness, "GET", KV "k", "Sec-Fetch-Site: cross-site\r\nSec-Fetch-Dest: script\r\n", NULL, 403, "forbidden");
    end(harness);
}
END_TEST

START_TEST(a_dropped_result_never_confirms_a_condition) {
    struct harness *harness = begin(_i);
    harness->node->omitted = true;
    harness->node->duplicate = true;
    expect(harness, "DELETE", KV "k", "", NULL, 200, "\"term\":7,\"result_omitted\":true,\"duplicate\":true}");
    expect(harness, "PUT", KV "k", "If-Match: *\r\n", "v", 504, "\"outcome\":\"unknown\"");
    end(harness);
}
END_TEST

START_TEST(a_304_announces_no_body) {
    struct harness *harness = begin_at(HASHMAP, _i == 0 ? 0 : 1); /* Level 0 does not record changes. */
    expect(harness, "POST", "/v1/propose", "", "{\"op\":\"put\",\"key\":\"k\",\"value\":\"a\\nb\"}", 200, "");
    const char *target = _i < 2 ? KV "k" : KV "k?prefix";
    char condition[128];
    char request[256];
    format_condition(harness, target, "If-None-Match", condition);
    (void)snprintf(request, sizeof request, "GET %s HTTP/1.1\r\nHost: localhost\r\n%s\r\n", target, condition);
    int client = client_open(harness);
    client_send_text(harness, client, request);
    struct reply reply = client_read_head(harness, client);
    ck_assert(reply.status == 304 && !reply_announces_body(&reply));
    expect(harness, "POST", "/v1/propose", "", "{\"op\":\"put\",\"key\":\"k\",\"value\":1}", 200, "");
    expect(harness, "GET", target, condition, NULL, 200, "1");
    reply_free(&reply);
    close(client);
    end(harness);
}
END_TEST

/* The results differ in the time, which is no change of the key. */
START_TEST(a_wait_ends_only_with_another_version) {
    struct harness *harness = begin(HASHMAP);
    struct stream stream;
    stream_request(&stream, harness, "1.1", KV "k?wait=10s", "If-None-Match: \"5\"\r\n", FAKE_WATCH_QUERY);
    ck_assert(stream_deliver_result(&stream, 8, "{\"found\":true,\"value\":1,\"modified\":5,\"now_ms\":1}"));
    ck_assert(stream_deliver_result(&stream, 9, "{\"found\":true,\"value\":1,\"modified\":5,\"now_ms\":2}"));
    ck_assert(!stream_deliver_result(&stream, 10, "{\"found\":false,\"now_ms\":3}"));
    struct reply reply = client_read(harness, stream.client);
    ck_assert(reply_has(&reply, "Raft-Index", "10") && reply_has(&reply, "Raft-Consistency", "linearizable"));
    check_problem(&reply, 404, "key_not_found", NULL);
    stream_close(&stream);

    stream_request(&stream, harness, "1.1", KV "k?wait=1s", "If-None-Match: \"0\"\r\n", FAKE_WATCH_QUERY);
    ck_assert(stream_deliver_result(&stream, 11, "{\"found\":false,\"now_ms\":4}"));
    harness->node->checked = 12;
    pass(harness, 2000);
    reply = client_read(harness, stream.client);
    ck_assert(reply_has(&reply, "Raft-Index", "12"));
    check_problem(&reply, 404, "key_not_found", NULL);
    stream_close(&stream);
    end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, the_key_is_the_path_decoded_once, 0, 2);
    tcase_add_loop_test(tcase, the_key_may_be_a_parameter, 0, 2);
    tcase_add_loop_test(tcase, text_comes_back_byte_for_byte, 0, 2);
    tcase_add_test(tcase, hashmap_stores_json_and_text);
    tcase_add_test(tcase, etcd_stores_any_bytes);
    tcase_add_loop_test(tcase, escapes_do_not_count_towards_the_limit_and_pages_are_bounded, 0, 2);
    tcase_add_loop_test(tcase, conditions_decide_puts_and_deletions, 0, 4);
    tcase_add_loop_test(tcase, lists_of_etags_follow_http, 0, 2);
    tcase_add_loop_test(tcase, a_get_does_not_encode_the_value, 0, 2);
    tcase_add_loop_test(tcase, usage_has_the_index_and_names_each_folder, 0, 2);
    tcase_add_loop_test(tcase, a_prefix_is_listed_and_deleted, 0, 2);
    tcase_add_test(tcase, invalid_requests_do_not_reach_the_node);
    tcase_add_test(tcase, only_listed_pages_may_write);
    tcase_add_loop_test(tcase, a_dropped_result_never_confirms_a_condition, 0, 2);
    tcase_add_loop_test(tcase, a_304_announces_no_body, 0, 3);
    tcase_add_loop_test(tcase, write_with_wait_is_proposed_only_after_its_grant, HASHMAP, ETCD + 1);
    tcase_add_test(tcase, a_wait_ends_only_with_another_version);
}

CHECK_MAIN(add_tests)
