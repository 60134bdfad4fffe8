#include "api/http/route.h"

#include "tests/support/check_main.h"
#include "tests/unit/api/harness.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

START_TEST(every_file_is_served_as_it_is_built_in) {
    struct harness *harness = harness_begin();
    ck_assert_uint_ge(asset_count, 3);
    for (size_t i = 0; i < asset_count; i++) {
        struct reply reply = get(harness, asset_table[i].path);
        ck_assert_uint_eq(reply.status, 200);
        ck_assert_uint_eq(reply.size, asset_table[i].plain.size);
        ck_assert(memcmp(reply.body, asset_table[i].plain.bytes, reply.size) == 0);
        ck_assert(reply_has(&reply, "Content-Type", asset_table[i].content_type));
        ck_assert(reply_has(&reply, "X-Content-Type-Options", "nosniff"));
        ck_assert(reply_has(&reply, "ETag", asset_table[i].plain.etag));
        const bool has_hash = strncmp(asset_table[i].path, "/page-", strlen("/page-")) == 0;
        ck_assert(reply_has(&reply, "Cache-Control", has_hash ? "max-age=31536000, immutable" : "no-cache"));
        ck_assert(reply_has(&reply, "Vary", "Accept-Encoding"));
        ck_assert(reply_has(&reply, "X-Frame-Options", "DENY"));
        reply_free(&reply);
    }
    harness_end(harness);
}
END_TEST

START_TEST(the_page_is_at_the_root_and_keeps_to_its_cluster) {
    struct harness *harness = harness_begin();
    struct reply reply = get(harness, "/");
    ck_assert(reply_has(&reply, "Content-Type", "text/html; charset=utf-8"));
    ck_assert(reply_has(
        &reply, "Content-Security-Policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
        "connect-src 'self' client1.test:* node1.test:* node2.test:* node3.test:*; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"));
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

START_TEST(a_file_that_has_not_changed_is_not_sent_again) {
    struct harness *harness = harness_begin();
    char field[128];
    snprintf(field, sizeof field, "If-None-Match: %s\r\n", asset_find("/", 1)->plain.etag);
    struct reply reply = ask(harness, "HEAD", "/", field, NULL);
    ck_assert_uint_eq(reply.status, 304);
    ck_assert(reply_has(&reply, "ETag", asset_find("/", 1)->plain.etag));
    reply_free(&reply);
    /* Squid takes a length in a 304 for that of its cached file, so it must be absent or right. */
    char length[32];
    snprintf(length, sizeof length, "%zu", asset_find("/", 1)->plain.size);
    int client = client_open(harness);
    for (int i = 0; i < 2; i++) { /* And nothing follows that would be taken for the next answer. */
        char text[512];
        snprintf(text, sizeof text, "GET / HTTP/1.1\r\nHost: localhost\r\n%s\r\n", field);
        client_send_text(harness, client, text);
        reply = client_read_head(harness, client);
        ck_assert_uint_eq(reply.status, 304);
        ck_assert(reply_field(&reply, "Content-Length", text) == NULL || strcmp(text, length) == 0);
        reply_free(&reply);
    }
    close(client);
    reply = ask(harness, "GET", "/", "If-None-Match: \"other\"\r\n", NULL);
    ck_assert_uint_eq(reply.status, 200);
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

static const struct {
    const char *value;
    bool is_gzip;
} encodings[] = {
    {"gzip", true},
    {"gzip, deflate, br, zstd", true},
    {"br;q=1.0 , GZip ; q=0.001", true},
    {"*", true},
    {"*;q=0, gzip", true},
    {"identity;q=0.5, gzip", true},
    {"", false},
    {"identity", false},
    {"br, gzipped", false},
    {"gzip;q=0", false},
    {"*, gzip; Q=0.000", false},
    {"*;q=0", false},
    {"gzip;q=0.5, identity", false},
    {"*\r\nAccept-Encoding: gzip;q=0", false},
};

START_TEST(accept_encoding_selects_the_body) {
    struct harness *harness = harness_begin();
    const struct asset *asset = asset_find("/app.js", strlen("/app.js"));
    const struct asset_body *body = encodings[_i].is_gzip ? &asset->gzip : &asset->plain;
    char field[512];
    snprintf(field, sizeof field, "Accept-Encoding: %s\r\n", encodings[_i].value);
    struct reply reply = ask(harness, "GET", asset->path, field, nullptr);
    ck_assert_uint_eq(reply.size, body->size);
    ck_assert_mem_eq(reply.body, body->bytes, body->size);
    ck_assert(reply_has(&reply, "ETag", body->etag));
    ck_assert_pstr_eq(reply_field(&reply, "Content-Encoding", field), encodings[_i].is_gzip ? "gzip" : nullptr);
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

START_TEST(file_for_a_listed_origin_varies_by_both_fields) {
    static const char *const origins[] = {"http://console.example", nullptr};
    struct harness *harness = harness_create();
    harness->options.allow_origins = origins;
    harness_start(harness);
    struct reply reply = ask(harness, "GET", "/openapi.json", "Origin: http://console.example\r\n", nullptr);
    ck_assert(reply_has(&reply, "Vary", "Accept-Encoding, Origin"));
    reply_free(&reply);
    harness_end(harness);
}
END_TEST

START_TEST(other_names_are_not_found) {
    struct harness *harness = harness_begin();
    const char *targets[] = {"/{file}", "/%7Bfile%7D", "/style.cs", "/style.css/", "/../Makefile", "/favicon.ico"};
    for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++) {
        struct reply reply = get(harness, targets[i]);
        check_problem(&reply, 404, "not_found", NULL);
    }
    harness_end(harness);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, every_file_is_served_as_it_is_built_in);
    tcase_add_test(tcase, the_page_is_at_the_root_and_keeps_to_its_cluster);
    tcase_add_test(tcase, a_file_that_has_not_changed_is_not_sent_again);
    tcase_add_loop_test(tcase, accept_encoding_selects_the_body, 0, sizeof encodings / sizeof encodings[0]);
    tcase_add_test(tcase, file_for_a_listed_origin_varies_by_both_fields);
    tcase_add_test(tcase, other_names_are_not_found);
}

CHECK_MAIN(add_tests)
