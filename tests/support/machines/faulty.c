/* A machine for tests, faulty in the way that the variable TEST_FAULT names; without it, it answers every command and
 * query with what it was sent. */
#include <raftd/machine.h>

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

static bool is_fault(const char *name) {
    const char *fault = getenv("TEST_FAULT");
    return fault != NULL && strcmp(fault, name) == 0;
}

static const char *get_invalid_version(void) {
    return "1 beta";
}

static void say(struct machine_output output, const char *text) {
    output.append(output.context, text, strlen(text));
}

static void *create(void) {
    return malloc(1);
}

static atomic_bool is_at_gate;

/* raftd calls one function at a time, so a library's functions may share memory. */
static void abort_if_at_gate(void) {
    if (is_at_gate) {
        abort();
    }
}

/* Blocks while the file that TEST_GATE names exists. */
static void wait_at_gate(void) {
    const char *gate = getenv("TEST_GATE");
    struct stat status;
    while (gate != NULL && stat(gate, &status) == 0) {
        is_at_gate = true;
        nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
    is_at_gate = false;
}

/* Odd answers, by what is asked; anything else comes back as it went in. */
static enum machine_verdict answer(const char *text, size_t size, struct machine_output output) {
    if (size == 6 && memcmp(text, "\"wait\"", 6) == 0) {
        wait_at_gate();
    }
    if (size == 6 && memcmp(text, "\"junk\"", 6) == 0) {
        say(output, "no JSON");
        return MACHINE_DONE;
    }
    if (size == 7 && memcmp(text, "\"empty\"", 7) == 0) {
        return MACHINE_DONE;
    }
    if (size == 6 && memcmp(text, "\"huge\"", 6) == 0) {
        static const char spaces[64 * 1024] = "1";
        for (size_t said = 0; said <= MACHINE_RESULT_BYTES_MAX; said += sizeof spaces) {
            output.append(output.context, spaces, sizeof spaces);
        }
        return MACHINE_DONE;
    }
    if (size == 5 && memcmp(text, "\"odd\"", 5) == 0) {
        return (enum machine_verdict)7;
    }
    if (size == 4 && memcmp(text, "\"no\"", 4) == 0) {
        say(output, "it says no");
        return MACHINE_REFUSED;
    }
    if (size == 6 && memcmp(text, "\"mute\"", 6) == 0) {
        return MACHINE_REFUSED;
    }
    if (size == 6 && memcmp(text, "\"rude\"", 6) == 0) {
        say(output, "\xff\n");
        return MACHINE_REFUSED;
    }
    output.append(output.context, text, size);
    return MACHINE_DONE;
}

static enum machine_verdict check(const char *command, size_t size, struct machine_output why) {
    abort_if_at_gate();
    return size > 0 && command[0] == '{' ? answer(command, size, why) : MACHINE_DONE;
}

static enum machine_verdict apply(void *state, uint64_t index, const char *command, size_t size,
                                  struct machine_output result) {
    (void)state;
    (void)index;
    return answer(command, size, result);
}

static enum machine_verdict query(const void *state, const char *text, size_t size, struct machine_output result) {
    (void)state;
    return answer(text, size, result);
}

static void *freeze(void *state) {
    wait_at_gate();
    return state;
}

static bool write(const void *frozen, struct machine_output snapshot) {
    return frozen != NULL && snapshot.append(snapshot.context, "x", 1) && !is_fault("write");
}

static void release(void *state, void *frozen) {
    (void)state;
    (void)frozen;
}

static bool restore(void *state, struct machine_input snapshot, struct machine_output why) {
    (void)state;
    (void)why;
    char byte[2];
    return snapshot.read(snapshot.context, byte, sizeof byte) <= 1 && !is_fault("restore");
}

static void advance(void *state, uint64_t time_ms) {
    (void)state;
    (void)time_ms;
}

static uint64_t due(const void *state) {
    (void)state;
    return UINT64_MAX;
}

static void expire(void *state, uint64_t index, struct machine_output result) {
    (void)state;
    say(result, index == 1 ? "no JSON" : "[1]");
}

/* The whole request is its key. */
static bool report_keys(const char *request, size_t size, bool is_query, struct machine_keys_output output) {
    abort_if_at_gate();
    output.add(output.context, &(struct machine_keys){.written = !is_query, .key = request, .key_size = size});
    return true;
}

const struct machine *raftd_machine(void) {
    static struct {
        struct machine machine;
        void (*later)(void);
    } table = {.machine = {.abi_version = MACHINE_ABI_VERSION,
                           .table_size = sizeof table.machine,
                           .name = "faulty",
                           .create = create,
                           .destroy = free,
                           .check = check,
                           .apply = apply,
                           .query = query,
                           .freeze = freeze,
                           .write = write,
                           .release = release,
                           .restore = restore,
                           .advance = advance,
                           .due = due,
                           .expire = expire,
                           .keys = report_keys}};
    struct machine *machine = &table.machine;
    static const char long_name[] = "a2345678901234567890123456789012345678901234567890123456789012345";
    machine->abi_version += is_fault("version") ? 1 : 0;
    machine->table_size = is_fault("size")      ? 80
                          : is_fault("short")   ? offsetof(struct machine, may_have_changed)
                          : is_fault("keyless") ? offsetof(struct machine, keys)
                                                : machine->table_size;
    machine->table_size += is_fault("longer") || is_fault("later") ? 8 : 0;
    machine->due = is_fault("time") ? NULL : machine->due;
    machine->version = is_fault("release") ? get_invalid_version : NULL;
    table.later = is_fault("later") ? abort : NULL;
    machine->name = is_fault("shipped")    ? "hashmap"
                    : is_fault("name")     ? "a b"
                    : is_fault("long")     ? long_name
                    : is_fault("empty")    ? ""
                    : is_fault("nameless") ? NULL
                                           : machine->name;
    machine->apply = is_fault("function") ? NULL : machine->apply;
    machine->check = is_fault("check") ? NULL : machine->check;
    return is_fault("table") ? NULL : machine;
}
