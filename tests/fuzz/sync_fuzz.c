/* Files for `raftctl sync --prune`, separated by zero bytes. They are synced one after the other, to each state machine. A
 * transaction must succeed, leave exactly the keys of its file, and leave nothing for a second sync to do. */
#include "tests/fuzz/check_here.h"

#include "api/raftctl/keys/sync_txn.h"
#include "server/base/level.h"
#include "server/machine/btree/cow_cursor.h"
#include "server/machine/key_source.h"
#include "server/machine/registry.h"
#include "server/machine/traits.h"
#include "tests/fuzz/captured.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct subject {
    const struct machine *machine;
    void *state;
    uint64_t index;
    struct target target;
    struct cow_tree wanted;
    struct cow_tree present;
};

static bool on_entry(void *context, const struct entry *entry) {
    struct subject *subject = context;
    const bool is_valid = batch_check_entry(&subject->target, entry) == nullptr;
    if (is_valid) {
        sync_store_entry(&subject->wanted, entry);
    }
    return is_valid;
}

static void on_loss(void * /* context */, uint64_t /* line */, const char * /* text */) {}

static bool read_wanted(struct subject *subject, struct json_span text) {
    struct reader reader = {.on_entry = on_entry, .on_loss = on_loss, .context = subject};
    FILE *file = fmemopen((void *)text.data, text.size, "r");
    cow_tree_clear(&subject->wanted);
    source_open(&reader.source, file, nullptr, SOURCE_CHUNK_BYTES);
    const bool is_valid = key_file_read(&reader);
    (void)fclose(file);
    return is_valid;
}

static void read_present(struct subject *subject) {
    const struct key_source *source = machine_traits_of(subject->machine)->key_source;
    struct cow_cursor cursor = cow_cursor_seek(source->tree(subject->state), "", 0, false);
    const bool is_json = !subject->target.is_etcd;
    cow_tree_clear(&subject->present);
    for (const struct pair *pair; (pair = cow_cursor_next(&cursor)) != nullptr;) {
        const struct key_entry stored = source->decode(subject->state, pair);
        const struct entry entry = {.key = stored.key,
                                    .value = stored.value,
                                    .is_key_text = is_json,
                                    .is_json = is_json,
                                    .modified = stored.modified};
        sync_store_entry(&subject->present, &entry);
    }
}

/* Returns false if raftctl would send nothing, because of an error. */
static bool build_plan(struct subject *subject, struct sync_plan *out_plan, struct json_writer *out_command) {
    static const struct options options = {};
    struct input input = {.options = &options, .prefix = "", .name = "file"};
    struct captured errors;
    *out_plan = (struct sync_plan){.target = &subject->target, .input = &input};
    captured_begin(&errors, &stderr);
    sync_plan_build(out_plan, &subject->wanted, &subject->present, true);
    const bool is_valid = !input.has_error && (out_plan->count == 0 || sync_txn_write(out_plan, out_command));
    captured_end(&errors);
    ck_assert_msg(is_valid == (errors.size == 0), "an error has no message, or a success has one");
    free(errors.text);
    out_plan->input = nullptr;
    return is_valid;
}

static bool append_result(void *context, const void *bytes, size_t size) {
    json_write_bytes(context, bytes, size);
    return true;
}

static void apply_command(struct subject *subject, const struct json_writer *command) {
    struct json_writer result = {};
    const struct machine_output output = {append_result, &result};
    ck_assert_msg(subject->machine->check(command->data, command->size, output) == MACHINE_DONE &&
                      subject->machine->apply(subject->state, ++subject->index, command->data, command->size, output) ==
                          MACHINE_DONE &&
                      json_member_true((struct json_span){result.data, result.size}, "succeeded"),
                  "a transaction fails: %.*s", (int)result.size, result.data);
    json_writer_discard(&result);
}

static void sync_file(struct subject *subject, struct json_span text) {
    struct sync_plan plan = {}, again = {};
    struct json_writer command = {};
    if (read_wanted(subject, text) && build_plan(subject, &plan, &command)) {
        const uint64_t size = subject->machine->size(subject->state);
        if (plan.count > 0) {
            apply_command(subject, &command);
        }
        ck_assert_msg(subject->target.is_etcd || (int64_t)(subject->machine->size(subject->state) - size) >= plan.growth,
                      "the plan overstates its growth, so raftctl could reject one that fits");
        read_present(subject);
        ck_assert_msg(cow_tree_count(&subject->present) + plan.expiring_count == cow_tree_count(&subject->wanted),
                      "the state has other keys than the file");
        ck_assert_msg(build_plan(subject, &again, &command) && again.count == 0, "a second sync has something to do");
    }
    sync_plan_free(&plan);
    sync_plan_free(&again);
    json_writer_discard(&command);
}

static void sync_files(const struct machine *machine, const char *data, size_t size) {
    struct subject subject = {
        .machine = machine,
        .state = machine->create(),
        .target = {.is_etcd = machine == machine_etcd(), .has_guards = true, .command_max = 4096, .operations_max = 128}};
    machine->raise(subject.state, LEVEL_NEWEST, ++subject.index);
    for (size_t at = 0, length; at < size; at += length + 1) {
        length = strnlen(data + at, size - at);
        if (length > 0) {
            sync_file(&subject, (struct json_span){data + at, length});
        }
    }
    cow_tree_clear(&subject.wanted);
    cow_tree_clear(&subject.present);
    machine->destroy(subject.state);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    sync_files(machine_hashmap(), (const char *)data, size);
    sync_files(machine_etcd(), (const char *)data, size);
    return 0;
}
