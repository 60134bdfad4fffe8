/* The machines that ship. Lines of text that are JSON go to them one after the other as commands and as queries, in a
 * cluster of the old level and in one of the new, where time goes on and things end; a text that begins like a snapshot is
 * restored instead. A line such as {"by":"a","history_bytes":500,"utc_ms":1} is a stamp for the history of keys. */
#include "server/base/level.h"
#include "server/json/utf8.h"
#include "server/machine/btree/cow_tree.h"
#include "server/machine/etcd/scope.h"
#include "server/machine/key_condition.h"
#include "server/machine/operation.h"
#include "server/machine/traits.h"
#include "tests/fuzz/check_here.h"

#include "tests/unit/server/machine/driver.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Frees both. */
static void require_equal(struct bytes left, struct bytes right, const char *what) {
    ck_assert_msg(bytes_equal(&left, &right), "%s", what);
    free(left.data);
    free(right.data);
}

/* One machine with its state and a view that was set aside some commands ago. */
struct subject {
    const struct machine *machine;
    void *state;
    void *frozen;
    struct bytes frozen_bytes; /* What the view wrote when it was taken. */
    uint64_t index;
    bool raised;
    bool is_restored; /* The state comes from the input. */
    uint64_t time_ms;
    uint64_t history_bytes;   /* The budget in the last stamp. */
    struct json_span watched; /* A query that is asked before and after each command; `data` NULL: none yet. */
};

static struct bytes written(const struct machine *machine, const void *frozen) {
    struct bytes bytes = bytes_empty();
    ck_assert_msg(machine->write(frozen, bytes_output(&bytes)), "an output that takes everything was refused");
    return bytes;
}

static void subject_freeze(struct subject *subject) {
    subject->frozen = subject->machine->freeze(subject->state);
    subject->frozen_bytes = written(subject->machine, subject->frozen);
}

static void subject_release(struct subject *subject) {
    require_equal(written(subject->machine, subject->frozen), subject->frozen_bytes, "a frozen view has changed");
    subject->machine->release(subject->state, subject->frozen);
}

static struct bytes snapshot(struct subject *subject) {
    void *frozen = subject->machine->freeze(subject->state);
    struct bytes bytes = written(subject->machine, frozen);
    subject->machine->release(subject->state, frozen);
    return bytes;
}

/* A result is JSON; a refusal is a sentence. */
static void look_at_answer(enum machine_verdict verdict, const struct bytes *answer) {
    struct json_span value;
    size_t offset;
    ck_assert_msg(answer->size > 0, "an answer is empty");
    if (verdict == MACHINE_DONE) {
        /* A value as deep as a command may be is deeper within a result. */
        ck_assert_msg(json_scan(answer->data, answer->size, &value, &offset) || offset >= JSON_DEPTH_MAX,
                      "a result is not JSON");
    } else {
        ck_assert_msg(verdict == MACHINE_REFUSED, "a verdict is none");
        ck_assert_msg(memchr(answer->data, '\0', answer->size) == NULL && memchr(answer->data, '\n', answer->size) == NULL,
                      "a refusal is no sentence");
    }
}

/* check reports an ignored or ambiguous member before other errors. apply tolerates both in old log entries.
 * Only check can teach newer commands, since the errors of apply are results that nodes compare. */
static bool is_reported_by_check_only(const struct bytes *why) {
    return why->size > 0 &&
           (strstr(why->data, " has no \"") != NULL || strstr(why->data, "\" are members of a oneof") != NULL ||
            strstr(why->data, "\" are two requests") != NULL || strstr(why->data, "appears twice") != NULL ||
            strstr(why->data, OPERATION_IS_QUERY) != NULL || strstr(why->data, "\"revert\" or") != NULL ||
            strstr(why->data, "an object like {\"op\":\"set\"") != NULL || strstr(why->data, "\"all\"") != NULL ||
            strstr(why->data, "none of the keys to revert") != NULL);
}

/* Returns true if `why` says that the keys or their history do not allow a valid command. */
static bool is_rejected_by_state(const struct bytes *why) {
    return strstr(why->data, "add needs") != NULL || strstr(why->data, "the sum would") != NULL ||
           strstr(why->data, "the key holds") != NULL || strstr(why->data, "nothing was changed: ") != NULL;
}

/* Returns 1 or 0 if a valid command can wait for a condition, which holds or not, and otherwise -1. */
static int test_condition(const struct subject *subject, struct json_span command) {
    const struct machine_traits *traits = machine_traits_of(subject->machine);
    struct operation_text key;
    struct key_condition condition;
    if (subject->machine != machine_hashmap() || !subject->raised || !traits->find_condition(command, &key, &condition)) {
        return -1;
    }
    const struct pair *pair =
        cow_tree_get(traits->key_source->tree(subject->state), condition.key.data, condition.key.size);
    const struct key_entry entry =
        pair != nullptr ? traits->key_source->decode(subject->state, pair) : (struct key_entry){};
    return key_condition_holds(&condition, pair != nullptr ? &entry : nullptr);
}

/* A write with `wait` would otherwise wait in vain, or be proposed again and again. */
static void check_condition(const struct subject *subject, struct json_span command, const struct bytes *result,
                            int holds) {
    const struct json_span span = {result->data, result->size};
    const char *outcome = machine_traits_of(subject->machine)->read_outcome(command, span).name;
    ck_assert_msg((outcome != nullptr && strcmp(outcome, "condition_failed") == 0) == (holds == 0),
                  "a command has another condition than that for which it waits: %s", result->data);
}

/* A node that has restored `before` must apply a command with the same result, and reach the same state. */
static void check_restored_twin(struct subject *subject, const struct bytes *before, struct json_span command,
                                const struct bytes *result) {
    struct subject twin = {.machine = subject->machine, .state = subject->machine->create()};
    struct source source = {.data = before->data, .size = before->size, .step = SIZE_MAX};
    struct bytes again = bytes_empty();
    ck_assert_msg(twin.machine->restore(twin.state, source_input(&source), bytes_output(&again)), "%s", again.data);
    twin.machine->raise(twin.state, LEVEL_NEWEST, 1);
    twin.machine->advance(twin.state, subject->time_ms);
    twin.machine->apply(twin.state, subject->index, command.data, command.size, bytes_output(&again));
    ck_assert_msg(bytes_equal(result, &again), "a restored node has another result: %s; %s", result->data, again.data);
    require_equal(snapshot(subject), snapshot(&twin), "a restored node has another state");
    free(again.data);
    twin.machine->destroy(twin.state);
}

/* What check accepts apply does, but for commands that the cluster is too old for, which never get there, and for what a
 * transaction would have to read, which no input here is long enough for. Apply does more: a log may hold what earlier
 * versions accepted. */
static void run_command(struct subject *subject, struct json_span text) {
    struct bytes why = bytes_empty();
    struct bytes result = bytes_empty();
    enum machine_verdict checked = subject->machine->check(text.data, text.size, bytes_output(&why));
    if (!subject->raised && subject->machine->level != NULL && subject->machine->level(text.data, text.size) > 0) {
        free(why.data);
        return;
    }
    struct bytes before = snapshot(subject);
    const int holds = checked == MACHINE_DONE ? test_condition(subject, text) : -1;
    enum machine_verdict applied =
        subject->machine->apply(subject->state, ++subject->index, text.data, text.size, bytes_output(&result));
    bool by_state = applied == MACHINE_REFUSED && checked == MACHINE_DONE && is_rejected_by_state(&result);
    bool is_denied = applied == MACHINE_REFUSED &&
                     (etcd_find_denial(result.data) != NULL || strstr(result.data, PREFIXES_DENIED) != NULL);
    ck_assert_msg(checked == MACHINE_REFUSED || applied == MACHINE_DONE || by_state || is_denied,
                  "apply does not accept what check accepts");
    look_at_answer(applied, &result);
    if (applied == MACHINE_REFUSED) {
        ck_assert_msg(by_state || bytes_equal(&why, &result) || is_reported_by_check_only(&why) || is_denied ||
                          etcd_has_caller(text),
                      "check and apply refuse for different reasons: %s; %s", why.data, result.data);
        require_equal(before, snapshot(subject), "a refused command has changed the state");
    } else {
        if (holds >= 0) {
            check_condition(subject, text, &result, holds);
        }
        if (subject->machine == machine_hashmap() && subject->raised && !subject->is_restored) {
            check_restored_twin(subject, &before, text, &result);
        }
        free(before.data);
    }
    const struct machine_traits *traits = machine_traits_of(subject->machine);
    ck_assert_msg(traits->key_history_bytes == NULL || traits->key_history_bytes(subject->state) <= subject->history_bytes,
                  "the history exceeds its budget");
    free(why.data);
    free(result.data);
}

/* Passes a stamp to a state machine with a history of keys. Does nothing for any other text. */
static void run_stamp(struct subject *subject, struct json_span text) {
    const struct machine_traits *traits = machine_traits_of(subject->machine);
    char name[MACHINE_AUTHOR_SIZE_MAX + 1];
    struct machine_attribution stamp = {.by = {name, json_member_text(text, "by", name, sizeof name)}};
    if (subject->raised && traits->attribute != NULL && stamp.by.size < sizeof name && json_is_utf8(stamp.by) &&
        json_member_uint64(text, "history_bytes", UINT32_MAX, &stamp.history_bytes) &&
        json_member_uint64(text, "utc_ms", UINT32_MAX, &stamp.utc_ms) && stamp.utc_ms > 0) {
        traits->attribute(subject->state, &stamp);
        subject->history_bytes = stamp.history_bytes;
    }
}

static void run_query(const struct subject *subject, struct json_span text) {
    struct bytes result = bytes_empty();
    look_at_answer(subject->machine->query(subject->state, text.data, text.size, bytes_output(&result)), &result);
    free(result.data);
}

static struct bytes asked(const struct subject *subject, struct json_span text) {
    struct bytes result = bytes_empty();
    if (text.data != NULL) {
        subject->machine->query(subject->state, text.data, text.size, bytes_output(&result));
    }
    return result;
}

/* A command, and whether the machine tells who waits for another answer to the watched query. */
static void run_watched(struct subject *subject, struct json_span text) {
    uint64_t since = subject->index;
    struct bytes before = asked(subject, subject->watched);
    run_command(subject, text);
    struct bytes after = asked(subject, subject->watched);
    bool changed = !bytes_equal(&before, &after);
    ck_assert_msg(
        !changed || subject->machine->may_have_changed == NULL ||
            subject->machine->may_have_changed(subject->state, subject->watched.data, subject->watched.size, since),
        "an answer has changed that cannot have");
    free(before.data);
    free(after.data);
    struct bytes result = bytes_empty();
    if (subject->machine->query(subject->state, text.data, text.size, bytes_output(&result)) == MACHINE_DONE) {
        subject->watched = text;
    }
    free(result.data);
}

/* Time goes on by as much as there is text. What is due ends in one call or several, the rest stays. */
static void pass_time(struct subject *subject, size_t size) {
    const struct machine *machine = subject->machine;
    if (machine->advance == NULL) {
        return;
    }
    subject->time_ms += size;
    machine->advance(subject->state, subject->time_ms);
    while (subject->raised && size % 4 == 0 && machine->due(subject->state) <= subject->time_ms) {
        struct bytes result = bytes_empty();
        machine->expire(subject->state, ++subject->index, bytes_output(&result));
        look_at_answer(MACHINE_DONE, &result);
        free(result.data);
    }
}

/* Appends the entries of a page of the whole history. Returns false on the last page, and otherwise updates `after`. */
static bool append_history(const struct subject *subject, unsigned limit, char after[static 32], struct bytes *entries) {
    char query[128];
    (void)snprintf(query, sizeof query, "{\"op\":\"history\",\"prefix\":\"\",\"limit\":%u,\"after\":\"%s\"}", limit, after);
    struct bytes result = asked(subject, json_span_of(query));
    const struct json_span page = {result.data, result.size};
    struct json_span list, entry;
    ck_assert_msg(json_member(page, "entries", &list), "a page has no entries: %s", result.data);
    for (struct json_cursor cursor = json_open(list); json_next_element(&cursor, &entry);) {
        bytes_append(entries, entry.data, entry.size);
    }
    const bool has_more = json_member_text(page, "after", after, 32) > 0;
    ck_assert(has_more == json_member_true(page, "more"));
    free(result.data);
    return has_more;
}

static struct bytes list_history(const struct subject *subject, unsigned limit) {
    struct bytes entries = bytes_empty();
    char after[32] = "18446744073709551615";
    while (append_history(subject, limit, after, &entries)) {
    }
    return entries;
}

/* Lists, reverts, purges and evicts a restored history. */
static void use_history(struct subject *subject) {
    static const char *const lines[] = {"{\"op\":\"history\",\"prefix\":\"\"}", "{\"op\":\"revertible\",\"prefix\":\"\"}",
                                        "{\"op\":\"revert\",\"prefix\":\"a/\",\"before_ms\":1000}",
                                        "{\"op\":\"purge\",\"prefix\":\"b\"}",
                                        "{\"by\":\"\",\"history_bytes\":100,\"utc_ms\":1}"};
    subject->index = INT64_MAX - 100;
    subject->raised = subject->is_restored = true;
    subject->history_bytes = UINT64_MAX;
    subject->machine->raise(subject->state, LEVEL_NEWEST, subject->index);
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        run_stamp(subject, json_span_of(lines[i]));
        run_query(subject, json_span_of(lines[i]));
        run_command(subject, json_span_of(lines[i]));
    }
}

/* True when the bytes are a snapshot; then the restored state writes them again. */
static bool run_restore(const struct machine *machine, const char *data, size_t size) {
    struct subject subject = {.machine = machine, .state = machine->create()};
    struct source source = {.data = data, .size = size, .step = 7};
    struct bytes why = bytes_empty();
    bool good = machine->restore(subject.state, source_input(&source), bytes_output(&why));
    ck_assert_msg(good == (why.size == 0), "a sentence without a refusal, or the other way round");
    if (good) {
        struct bytes again = snapshot(&subject);
        ck_assert_msg(again.size == size && memcmp(again.data, data, size) == 0,
                      "a restored snapshot is written differently");
        free(again.data);
    }
    if (good && machine == machine_hashmap()) {
        use_history(&subject);
    }
    free(why.data);
    machine->destroy(subject.state);
    return good;
}

static void run_lines(const struct machine *machine, bool raised, const char *data, size_t size) {
    struct subject subject = {.machine = machine, .state = machine->create(), .raised = raised || machine->raise == NULL};
    if (raised) {
        machine->raise(subject.state, LEVEL_NEWEST, ++subject.index);
        run_stamp(&subject, json_span_of("{\"by\":\"first\",\"history_bytes\":1000,\"utc_ms\":1000}"));
    }
    subject_freeze(&subject);
    const char *end = data + size;
    for (const char *line = data; line < end;) {
        const char *newline = memchr(line, '\n', (size_t)(end - line));
        const char *line_end = newline == NULL ? end : newline;
        struct json_span text;
        size_t offset;
        if (json_scan(line, (size_t)(line_end - line), &text, &offset)) {
            run_stamp(&subject, text);
            run_query(&subject, text);
            pass_time(&subject, text.size);
            run_watched(&subject, text);
        }
        if (subject.index % 4 == 3) {
            subject_release(&subject);
            subject_freeze(&subject);
        }
        line = line_end + 1;
    }
    subject_release(&subject);
    if (raised && machine == machine_hashmap()) {
        require_equal(list_history(&subject, 2), list_history(&subject, 1000), "the size of the pages changes the history");
    }
    struct bytes last = snapshot(&subject);
    ck_assert_msg(run_restore(machine, last.data, last.size), "a snapshot is refused");
    free(last.data);
    machine->destroy(subject.state);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const char *text = (const char *)data;
    const struct machine *machines[] = {machine_hashmap(), machine_register(), machine_etcd()};
    for (size_t i = 0; i < sizeof machines / sizeof machines[0]; i++) {
        if (size >= 5 && memcmp(text, "raftd", 5) == 0) {
            run_restore(machines[i], text, size);
        } else {
            run_lines(machines[i], false, text, size);
            if (machines[i]->raise != NULL) {
                run_lines(machines[i], true, text, size);
            }
        }
    }
    return 0;
}
