/* The responses that a command of raftctl gets. The first byte selects the command. Each response is a status of three
 * digits and a body, and ends with a zero byte. After the last one, the client is stopped. They replace exchange_run, so
 * nothing is sent. The command must end, explain a failure, and print no control character that it has received. */
#include "tests/fuzz/check_here.h"

#include "api/client/exchange.h"
#include "api/raftctl/keys/follow.h"
#include "api/raftctl/keys/request.h"
#include "api/raftctl/keys/variables.h"
#include "server/base/memory.h"
#include "tests/fuzz/captured.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
void __wrap_exchange_run(struct exchange_setting *setting, const struct exchange_request *request,
                         struct exchange_answer *answer);
void __wrap_exchange_sleep(struct exchange_setting *setting, uint64_t until_ms);
int __wrap_isatty(int descriptor);

constexpr size_t STATUS_DIGITS = 3;

static struct json_span rest;

/* Takes nothing from the input for the requests that the client library makes for itself. */
static struct json_span take_response(const char *url) {
    if (strstr(url, "/v1/cluster") != nullptr || strstr(url, "/v1/whoami") != nullptr) {
        return json_span_of("200{}");
    }
    const struct json_span response = {rest.data, strnlen(rest.data, rest.size)};
    const size_t taken = response.size + (response.size < rest.size);
    rest = (struct json_span){rest.data + taken, rest.size - taken};
    return response;
}

void __wrap_exchange_run(struct exchange_setting *setting, const struct exchange_request *request,
                         struct exchange_answer *answer) {
    const struct json_span response = take_response(request->url);
    const size_t size = response.size;
    uint64_t status;
    *answer =
        (struct exchange_answer){.end = EXCHANGE_BROKEN, .body = answer->body, .body_capacity = answer->body_capacity};
    answer->body = memory_grow(answer->body, &answer->body_capacity, size + 1, 1);
    if (size < STATUS_DIGITS || !json_number_uint64((struct json_span){response.data, STATUS_DIGITS}, 599, &status) ||
        status < 200) {
        atomic_store(&setting->stopped, true);
    } else {
        const struct json_span body = {response.data + STATUS_DIGITS, size - STATUS_DIGITS};
        answer->status = (unsigned)status;
        answer->node = answer->leader = answer->index = 1;
        answer->has_leader = answer->is_json = true;
        answer->sunk = status == 200 && request->sink != nullptr;
        const bool wants_more = !answer->sunk || (request->sink(request->sink_context, nullptr, 0, 0) &&
                                                  request->sink(request->sink_context, body.data, body.size, 0));
        answer->end = wants_more ? EXCHANGE_ANSWERED : EXCHANGE_ENOUGH;
        answer->body_size = answer->sunk ? 0 : body.size;
        memcpy(answer->body, body.data, answer->body_size);
    }
    answer->body[answer->body_size] = '\0';
}

void __wrap_exchange_sleep(struct exchange_setting * /* setting */, uint64_t /* until_ms */) {}

/* On a terminal, a revert could wait for a confirmation. */
int __wrap_isatty(int /* descriptor */) {
    return 0;
}

/* Does what `exec` does before it starts the program. */
static int read_variables(struct ctl *ctl) {
    struct cow_tree keys = {};
    bool is_stale;
    const char *prefix = ctl->options->key_prefix;
    const int code = follow_read(ctl, (struct follow_scope){.key = prefix, .is_prefix = true}, &keys, &is_stale);
    if (code == CTL_DONE) {
        variables_destroy(variables_create(&keys, strlen(prefix), ctl->options->program));
    }
    cow_tree_clear(&keys);
    return code;
}

static const struct command {
    int (*run)(struct ctl *ctl);
    const char *arguments[8];
} commands[] = {
    {du_run, {"du", "a/"}},
    {history_run, {"history", "--prefix", "a/"}},
    {revert_run, {"revert", "--prefix", "a/", "--before", "5"}},
    {purge_run, {"purge", "a/b"}},
    {token_run, {"token", "list"}},
    {read_variables, {"exec", "--prefix", "a/", "--", "true"}},
    {ls_run, {"ls", "a/"}},
    {du_run, {"du", "--output", "json"}},
};

static void check_printed(const struct captured *printed) {
    ck_assert_msg(memchr(printed->text, '\x1b', printed->size) == nullptr, "an escape character is printed: %s",
                  printed->text);
    ck_assert_msg(printed->size == 0 || printed->text[printed->size - 1] == '\n', "a line has no end: %s", printed->text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const char *const environment[] = {"RAFTCTL_ENDPOINTS=http://127.0.0.1:1", nullptr};
    if (size == 0) {
        return 0;
    }
    const struct command *command = &commands[data[0] % (sizeof commands / sizeof *commands)];
    rest = (struct json_span){(const char *)data + 1, size - 1};
    struct options options;
    char message[512];
    struct ctl ctl;
    ck_assert_msg(options_read(command->arguments, environment, &options, message, sizeof message) == OPTIONS_RUN, "%s",
                  message);
    ck_assert(ctl_open(&ctl, &options));
    struct captured output, errors;
    captured_begin(&output, &stdout);
    captured_begin(&errors, &stderr);
    const int code = command->run(&ctl);
    captured_end(&errors);
    captured_end(&output);
    ctl_close(&ctl);
    ck_assert_msg(code == CTL_DONE || errors.size > 0, "a failure has no message");
    check_printed(&output);
    check_printed(&errors);
    free(output.text);
    free(errors.text);
    return 0;
}
