#include "api/raftctl/keys/batch_writer.h"

#include "api/client/client.h"
#include "api/client/clock.h"
#include "api/raftctl/interrupt.h"
#include "api/raftctl/keys/request.h"
#include "api/raftctl/keys/spool.h"
#include "api/raftctl/keys/survey.h"
#include "api/raftctl/progress.h"
#include "server/base/memory.h"
#include "server/machine/etcd/lease_id.h"

#include <gnutls/gnutls.h>
#include <inttypes.h>
#include <stdlib.h>

enum { LEASE_NOT_FOUND = 5 /* The gRPC code in the result of a command whose lease has expired. */ };
enum { RETRY_PAUSE_MS = 200, ERROR_SIZE = 256 };

struct writing {
    struct ctl *ctl;
    const struct target *target;
    struct progress progress;
    bool may_have_skipped;
    uint64_t first_index; /* Log index of the first write; 0: none yet. */
    uint64_t key_count;
    uint64_t written;   /* Keys of the batches that are done. */
    uint64_t last_line; /* Line of the last of these keys. */
    struct batch batch; /* The current one. */
    struct planned_lease leases[BATCH_KEYS_MAX];
    struct entry_bytes command;
    uint64_t lease_secret;
    bool is_repeated;                             /* Most leases of the previous batch existed already. */
    struct planned_lease pending[BATCH_KEYS_MAX]; /* Leases of the batch that are not yet granted or renewed. */
    size_t pending_count;
    struct verdict_problem grant_problem; /* The first rejected grant or renewal of the last attempt. */
};

void batch_writer_spool(void *spool, const struct batch *batch) {
    if (spool != nullptr) {
        fwrite(batch, sizeof *batch, 1, spool);
        fwrite(batch->leases, sizeof *batch->leases, batch->lease_count, spool);
        fwrite(batch->command.data, 1, batch->command.size, spool);
    }
}

static bool read_batch(struct writing *writing, FILE *spool) {
    struct batch *batch = &writing->batch;
    if (!spool_read(spool, batch, sizeof *batch)) {
        return false;
    }
    writing->command.data = memory_grow(writing->command.data, &writing->command.capacity, batch->command.size, 1);
    batch->leases = writing->leases;
    batch->command.data = writing->command.data;
    if (!spool_read(spool, writing->leases, batch->lease_count * sizeof *writing->leases) ||
        !spool_read(spool, writing->command.data, batch->command.size)) {
        return false;
    }
    if (batch->lease_count > 0) {
        lease_plan_finalize(writing->command.data, batch->command.size, writing->lease_secret);
    }
    return true;
}

/* Removes the pending leases whose line in the response has a TTL: they now have their full time. */
static void read_lease_results(struct writing *writing, const char *line) {
    size_t kept = 0;
    writing->grant_problem.code[0] = '\0';
    for (size_t i = 0; i < writing->pending_count; i++) {
        struct json_span object, result, ttl;
        size_t size = strcspn(line, "\n");
        if (!json_scan(line, size, &object, nullptr) || !json_member(object, "result", &result) ||
            !json_member(result, "TTL", &ttl)) {
            writing->pending[kept++] = writing->pending[i];
            if (writing->grant_problem.code[0] == '\0') {
                verdict_read_problem(line, size, &writing->grant_problem);
            }
        }
        line += size + (line[size] == '\n');
    }
    writing->pending_count = kept;
}

/* Grants or renews the pending leases in one request. A repeated or late copy is harmless: it renews a lease, or leaves an
 * empty one. */
static const struct raftclient_answer *send_leases(struct writing *writing, bool renews, uint64_t extra_s) {
    struct raftclient *client = writing->ctl->client;
    struct json_writer body = {};
    for (size_t i = 0; i < writing->pending_count; i++) {
        char line[sizeof "{\"grant\":{\"ID\":\"18446744073709551615\",\"TTL\":\"18446744073709551615\"}}\n"];
        uint64_t id = lease_plan_final_id(writing->pending[i].id, writing->lease_secret);
        int size = renews ? snprintf(line, sizeof line, "{\"keepalive\":{\"ID\":\"%" PRIu64 "\"}}\n", id)
                          : snprintf(line, sizeof line, "{\"grant\":{\"ID\":\"%" PRIu64 "\",\"TTL\":\"%" PRIu64 "\"}}\n",
                                     id, writing->pending[i].ttl_s + extra_s);
        json_write_bytes(&body, line, (size_t)size);
    }
    const struct call call = {.method = "POST",
                              .path = "/v1/propose",
                              .body = body.data,
                              .body_size = body.size,
                              .content_type = "Content-Type: application/x-ndjson",
                              .kind = VERDICT_READ, /* Its outcome does not matter for the keys. */
                              .takes_timeout = true,
                              .deadline_ms = call_deadline(client)};
    call_begin(client);
    const struct raftclient_answer *response = call_run(client, &call);
    json_writer_discard(&body);
    if (response->status == 422) { /* Some lines have failed, and the body has the outcome of each. */
        client->answer.outcome = RAFTCLIENT_DONE;
    }
    if (response->outcome == RAFTCLIENT_DONE) {
        read_lease_results(writing, response->body);
    }
    return response;
}

/* Gives each lease of the batch its full time. One that an earlier import has left needs a renewal, any other a grant. It
 * begins with what most leases of the previous batch needed. Some leases may still be pending afterwards. */
static const struct raftclient_answer *prepare_leases(struct writing *writing, uint64_t extra_s) {
    bool renews = writing->is_repeated;
    writing->pending_count = writing->batch.lease_count;
    memcpy(writing->pending, writing->leases, writing->pending_count * sizeof *writing->pending);
    const struct raftclient_answer *response = send_leases(writing, renews, extra_s);
    if (response->outcome != RAFTCLIENT_DONE || writing->pending_count == 0) {
        return response;
    }
    writing->is_repeated = writing->pending_count > writing->batch.lease_count / 2 ? !renews : renews;
    const struct verdict_problem first = writing->grant_problem;
    response = send_leases(writing, !renews, extra_s);
    if (writing->pending_count > 0 && writing->grant_problem.code[0] == '\0') {
        writing->grant_problem = first;
    }
    return response;
}

/* Records the index of the import's first write. Returns `response`. */
static const struct raftclient_answer *record_write(struct writing *writing, const struct raftclient_answer *response) {
    if (response->outcome == RAFTCLIENT_DONE && writing->first_index == 0) {
        writing->first_index = response->index;
    }
    return response;
}

/* Writes the key if its version is still `modified`, or if it is still absent. */
static const struct raftclient_answer *send_put(const struct writing *writing, uint64_t modified) {
    const struct batch *batch = &writing->batch;
    size_t body_offset = strlen(batch->command.data) + 1;
    struct request_path path;
    request_path_begin(&path, batch->command.data, false); /* The batcher has checked the key. */
    if (batch->put_ttl_ms > 0) {
        request_path_add(&path, "ttl=%" PRIu64 "ms", batch->put_ttl_ms);
    }
    char key[CLOCK_ID_SIZE], header[sizeof "Idempotency-Key: " + CLOCK_ID_SIZE];
    snprintf(header, sizeof header, "Idempotency-Key: %s", clock_random_id(key));
    char if_match[sizeof "If-Match: \"18446744073709551615\""];
    snprintf(if_match, sizeof if_match, "If-Match: \"%" PRIu64 "\"", modified);
    struct call call = {.method = "PUT",
                        .path = path.text,
                        .body = batch->command.data + body_offset,
                        .body_size = batch->command.size - body_offset,
                        .header = header,
                        .extra_headers = {modified != 0 ? if_match : "If-None-Match: *"},
                        .content_type = batch->put_type,
                        .kind = VERDICT_REPEATABLE};
    return request_send(writing->ctl, &call);
}

/* Writes the key of a PUT unless it has a TTL, which no header can state as a condition. */
static const struct raftclient_answer *put_unless_ttl(struct writing *writing) {
    const uint64_t deadline_ms = call_deadline(writing->ctl->client);
    const struct raftclient_answer *response;
    do {
        uint64_t modified;
        bool has_ttl;
        response = survey_fetch_version(writing->ctl, writing->batch.command.data, &modified, &has_ttl);
        if (response->outcome != RAFTCLIENT_DONE || has_ttl) {
            writing->may_have_skipped = true;
            return response;
        }
        response = record_write(writing, send_put(writing, modified));
    } while (strcmp(response->code, "condition_failed") == 0 && clock_ms() < deadline_ms);
    return response;
}

/* Proposes the batch. If a lease has expired or was not granted, the batch has had no effect, and is tried again. */
static const struct raftclient_answer *propose_batch(struct writing *writing) {
    struct raftclient *client = writing->ctl->client;
    const struct batch *batch = &writing->batch;
    if (batch->is_put) {
        return put_unless_ttl(writing);
    }
    uint64_t deadline_ms = call_deadline(client);
    for (uint64_t attempt = 0;; attempt++) {
        char error[ERROR_SIZE] = "a lease can be neither granted nor renewed";
        uint64_t code = 0;
        const struct raftclient_answer *response = batch->lease_count > 0 ? prepare_leases(writing, attempt) : nullptr;
        if (response != nullptr && response->outcome != RAFTCLIENT_DONE) {
            return response;
        }
        if (writing->pending_count == 0) {
            response = record_write(writing, raftclient_propose(client, batch->command.data, batch->command.size));
            if (response->result_omitted && batch->lease_count > 0) { /* Only the result shows if a lease was missing. */
                if (clock_ms() >= deadline_ms) {
                    return call_say(client, RAFTCLIENT_UNKNOWN, "overloaded", "the node has no memory for the result");
                }
                exchange_sleep(&client->setting, clock_after(clock_ms(), RETRY_PAUSE_MS));
                continue;
            }
            struct json_span result = {response->result, response->result_size};
            writing->may_have_skipped |= result.data == nullptr || batch_has_skipped(writing->target, batch, result);
            if (response->outcome != RAFTCLIENT_DONE || result.data == nullptr ||
                json_member_text(result, "error", error, sizeof error) == 0) {
                return response;
            }
            (void)json_member_uint64(result, "code", UINT8_MAX, &code);
        }
        const struct verdict_problem *grant = &writing->grant_problem;
        bool is_cause = writing->pending_count > 0 && grant->code[0] != '\0';
        bool may_pass = writing->pending_count > 0 ? strcmp(grant->code, "forbidden") != 0 : code == LEASE_NOT_FOUND;
        if (!may_pass || clock_ms() >= deadline_ms) {
            return call_say(client, RAFTCLIENT_REJECTED, is_cause ? grant->code : "rejected", "%s",
                            is_cause ? grant->detail : error);
        }
        exchange_sleep(&client->setting, clock_after(clock_ms(), RETRY_PAUSE_MS));
    }
}

static void report_position(const struct writing *writing, bool is_unknown) {
    const struct batch *batch = &writing->batch;
    fprintf(stderr, "raftctl: %" PRIu64 " of %" PRIu64 " keys were written", writing->written, writing->key_count);
    if (writing->last_line > 0) { /* The entries of a folder have no line. */
        fprintf(stderr, ", in the order of the file up to line %" PRIu64, writing->last_line);
    }
    if (is_unknown) {
        fprintf(stderr, "; the next %zu", batch->key_count);
        if (batch->last_line > 0) {
            fprintf(stderr, " (lines %" PRIu64 " to %" PRIu64 ")", batch->first_line, batch->last_line);
        }
        fprintf(stderr, " may have been written");
    }
    fprintf(stderr, "\nraftctl: it is safe to repeat the import\n");
}

/* Returns a secret that only the holder of the same token, or else of the same private key, derives from this file. */
static uint64_t derive_lease_secret(const struct ctl *ctl, uint64_t lease_hash) {
    const struct options *options = ctl->options;
    const char *header = ctl->client->setting.authorization; /* After a login it has no password, which could be guessed. */
    struct json_span credential = json_span_of(header != nullptr ? header + strlen(EXCHANGE_BEARER) : "");
    gnutls_datum_t key = {};
    if (credential.size == 0 && options->tls_key != nullptr && gnutls_load_file(options->tls_key, &key) == 0) {
        credential = (struct json_span){(const char *)key.data, key.size};
    }
    uint64_t secret = lease_id_hmac(credential, lease_hash, json_span_of(""));
    gnutls_free(key.data);
    return secret;
}

int batch_writer_run(struct ctl *ctl, const struct target *target, FILE *spool, uint64_t key_count, uint64_t lease_hash,
                     struct batch_writer_result *out_result) {
    struct writing *writing = memory_zalloc(sizeof *writing);
    int code = CTL_DONE;
    writing->ctl = ctl;
    writing->target = target;
    writing->key_count = key_count;
    writing->lease_secret = derive_lease_secret(ctl, lease_hash);
    ctl->client->on_retry = propose_report_full_storage;
    progress_begin(&writing->progress, "importing");
    interrupt_hold(ctl->client);
    while (code == CTL_DONE && writing->written < key_count) {
        progress_show(&writing->progress, writing->written, key_count);
        const struct raftclient_answer *response = read_batch(writing, spool) ? propose_batch(writing) : nullptr;
        if (response != nullptr && response->outcome == RAFTCLIENT_DONE) {
            writing->written += writing->batch.key_count;
            writing->last_line = writing->batch.last_line;
        } else {
            progress_end(&writing->progress);
            code = response != nullptr ? ctl_judge(response) : CTL_FAILED;
        }
    }
    progress_end(&writing->progress);
    if (code != CTL_DONE || interrupt_is_pending()) {
        report_position(writing, code == CTL_UNKNOWN);
    }
    interrupt_release();
    ctl->changed = code == CTL_DONE && key_count > 0;
    /* Exit code 4 promises that nothing takes effect. */
    code = code == CTL_UNAVAILABLE && writing->written > 0 ? CTL_FAILED : code;
    *out_result = (struct batch_writer_result){writing->first_index, writing->may_have_skipped};
    free(writing->command.data);
    free(writing);
    return code;
}
