#include "server/machine/plugin/library_calls.h"

#include "server/base/memory.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>

enum { SIGNAL_STACK_BYTES = 128 * 1024 };

static const struct machine *inner;
static pthread_key_t stack_key;
static _Atomic uint64_t awaited_index = UINT64_MAX;
static void (*on_index_passed)(void);

static _Thread_local volatile struct library_call current;
static _Thread_local uint64_t last_index; /* The entry whose effect `digest`, `due` and `size` read. */
static _Thread_local bool has_signal_stack;

static void free_signal_stack(void *memory) {
    sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL);
    free(memory);
}

/* Keeps a stack that a sanitizer or the library has installed. */
static void install_signal_stack(void) {
    stack_t stack;
    has_signal_stack = true;
    if (sigaltstack(NULL, &stack) == 0 && (stack.ss_flags & SS_DISABLE) != 0) {
        stack = (stack_t){.ss_sp = memory_alloc(SIGNAL_STACK_BYTES), .ss_size = SIGNAL_STACK_BYTES};
        pthread_setspecific(stack_key, stack.ss_sp);
        sigaltstack(&stack, NULL);
    }
}

static void begin_call(const char *function, uint64_t index) {
    if (!has_signal_stack) {
        install_signal_stack();
    }
    current.index = index;
    current.function = function;
}

static void begin_entry(const char *function, uint64_t index) {
    if (index > awaited_index) {
        awaited_index = UINT64_MAX;
        on_index_passed();
    }
    last_index = index;
    begin_call(function, index);
}

static void end_call(void) {
    current.function = NULL;
}

struct library_call library_calls_get_current(void) {
    return current;
}

void library_calls_await_index(uint64_t index, void (*on_passed)(void)) {
    on_index_passed = on_passed;
    awaited_index = index;
}

/* -- The table. `version` and `size_max` return constants, and are not tracked. -- */

static void *call_create(void) {
    begin_call("create", 0);
    void *state = inner->create();
    end_call();
    return state;
}

static void call_destroy(void *state) {
    begin_call("destroy", 0);
    inner->destroy(state);
    end_call();
}

static enum machine_verdict call_check(const char *command, size_t size, struct machine_output why) {
    begin_call("check", 0);
    enum machine_verdict verdict = inner->check(command, size, why);
    end_call();
    return verdict;
}

static enum machine_verdict call_apply(void *state, uint64_t index, const char *command, size_t size,
                                       struct machine_output result) {
    begin_entry("apply", index);
    enum machine_verdict verdict = inner->apply(state, index, command, size, result);
    end_call();
    return verdict;
}

static enum machine_verdict call_query(const void *state, const char *query, size_t size, struct machine_output result) {
    begin_call("query", 0);
    enum machine_verdict verdict = inner->query(state, query, size, result);
    end_call();
    return verdict;
}

static void *call_freeze(void *state) {
    begin_call("freeze", 0);
    void *frozen = inner->freeze(state);
    end_call();
    return frozen;
}

static bool call_write(const void *frozen, struct machine_output snapshot) {
    begin_call("write", 0);
    bool is_written = inner->write(frozen, snapshot);
    end_call();
    return is_written;
}

static void call_release(void *state, void *frozen) {
    begin_call("release", 0);
    inner->release(state, frozen);
    end_call();
}

static bool call_restore(void *state, struct machine_input snapshot, struct machine_output why) {
    begin_call("restore", 0);
    bool is_restored = inner->restore(state, snapshot, why);
    end_call();
    return is_restored;
}

static bool call_may_have_changed(const void *state, const char *query, size_t size, uint64_t since) {
    begin_call("may_have_changed", 0);
    bool may_have_changed = inner->may_have_changed(state, query, size, since);
    end_call();
    return may_have_changed;
}

static void call_advance(void *state, uint64_t time_ms) {
    begin_call("advance", 0);
    inner->advance(state, time_ms);
    end_call();
}

static uint64_t call_due(const void *state) {
    begin_call("due", last_index);
    uint64_t due_ms = inner->due(state);
    end_call();
    return due_ms;
}

static void call_expire(void *state, uint64_t index, struct machine_output result) {
    begin_entry("expire", index);
    inner->expire(state, index, result);
    end_call();
}

static uint32_t call_level(const char *command, size_t size) {
    begin_call("level", 0);
    uint32_t level = inner->level(command, size);
    end_call();
    return level;
}

static void call_raise(void *state, uint32_t level, uint64_t index) {
    begin_entry("raise", index);
    inner->raise(state, level, index);
    end_call();
}

static uint64_t call_size(const void *state) {
    begin_call("size", last_index);
    uint64_t bytes = inner->size(state);
    end_call();
    return bytes;
}

static uint64_t call_growth(const void *state, const char *command, size_t size) {
    begin_call("growth", 0);
    uint64_t bytes = inner->growth(state, command, size);
    end_call();
    return bytes;
}

static bool call_keys(const char *request, size_t size, bool is_query, struct machine_keys_output output) {
    begin_call("keys", 0);
    bool is_known = inner->keys(request, size, is_query, output);
    end_call();
    return is_known;
}

static void call_stamp(void *state, const struct machine_stamp *stamp) {
    begin_call("stamp", 0);
    inner->stamp(state, stamp);
    end_call();
}

static void call_ignored(const char *request, size_t size, bool is_query, struct machine_output names) {
    begin_call("ignored", 0);
    inner->ignored(request, size, is_query, names);
    end_call();
}

static uint64_t call_digest(const void *state) {
    begin_call("digest", last_index);
    uint64_t digest = inner->digest(state);
    end_call();
    return digest;
}

const struct machine *library_calls_track(const struct machine *machine) {
    static struct machine table;
    pthread_key_create(&stack_key, free_signal_stack);
    inner = machine;
    table = *machine;
    table.create = call_create;
    table.destroy = call_destroy;
    table.check = machine->check != NULL ? call_check : NULL;
    table.apply = call_apply;
    table.query = call_query;
    table.freeze = call_freeze;
    table.write = call_write;
    table.release = call_release;
    table.restore = call_restore;
    table.may_have_changed = machine->may_have_changed != NULL ? call_may_have_changed : NULL;
    table.advance = machine->advance != NULL ? call_advance : NULL;
    table.due = machine->due != NULL ? call_due : NULL;
    table.expire = machine->expire != NULL ? call_expire : NULL;
    table.level = machine->level != NULL ? call_level : NULL;
    table.raise = machine->raise != NULL ? call_raise : NULL;
    table.size = machine->size != NULL ? call_size : NULL;
    table.growth = machine->growth != NULL ? call_growth : NULL;
    table.keys = machine->keys != NULL ? call_keys : NULL;
    table.stamp = machine->stamp != NULL ? call_stamp : NULL;
    table.ignored = machine->ignored != NULL ? call_ignored : NULL;
    table.digest = machine->digest != NULL ? call_digest : NULL;
    return &table;
}
