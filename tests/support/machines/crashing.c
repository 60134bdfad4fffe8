/* A state machine for tests that counts its commands. The commands and queries "fault", "abort", "overflow" and "exit"
 * crash it, unless TEST_FAULT is "none". TEST_FAULT may also name `write` or `restore`, which then overflows its stack. The
 * command "hang" prints a line and never returns. The query "path" returns the library's path. */
#include <raftd/machine.h>

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static bool is_fault(const char *name) {
    const char *fault = getenv("TEST_FAULT");
    return fault != NULL && strcmp(fault, name) == 0;
}

static bool is_word(const char *text, size_t size, const char *word) {
    return size == strlen(word) + 2 && memcmp(text + 1, word, size - 2) == 0;
}

static size_t overflow_stack(size_t depth) {
    volatile size_t frame[32] = {depth};
    frame[1] = frame[0] < SIZE_MAX ? overflow_stack(depth + 1) : 0;
    return frame[1];
}

static void crash_on_request(const char *text, size_t size) {
    if (is_fault("none")) {
        return;
    }
    if (is_word(text, size, "fault")) {
        *(volatile char *)mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) = 1;
    } else if (is_word(text, size, "abort")) {
        abort();
    } else if (is_word(text, size, "overflow")) {
        overflow_stack(0);
    } else if (is_word(text, size, "exit")) {
        exit(7);
    }
    while (is_word(text, size, "hang")) {
        (void)fputs("the library hangs\n", stderr);
        pause();
    }
}

static void *create_count(void) {
    return calloc(1, sizeof(int));
}

static enum machine_verdict run_query(const void *count, const char *text, size_t size, struct machine_output result) {
    char json[1024];
    Dl_info library;
    crash_on_request(text, size);
    if (is_word(text, size, "path") && dladdr(raftd_machine(), &library) != 0) {
        snprintf(json, sizeof json, "\"%s\"", library.dli_fname);
    } else {
        snprintf(json, sizeof json, "%d", *(const int *)count);
    }
    result.append(result.context, json, strlen(json));
    return MACHINE_DONE;
}

static enum machine_verdict apply_command(void *count, uint64_t index, const char *text, size_t size,
                                          struct machine_output result) {
    (void)index;
    ++*(int *)count;
    return run_query(count, text, size, result);
}

static void *freeze_count(void *count) {
    return memcpy(create_count(), count, sizeof(int));
}

static bool write_count(const void *count, struct machine_output snapshot) {
    if (is_fault("write")) {
        overflow_stack(0);
    }
    return snapshot.append(snapshot.context, count, sizeof(int));
}

static void release_count(void *count, void *frozen) {
    (void)count;
    free(frozen);
}

static bool restore_count(void *count, struct machine_input snapshot, struct machine_output why) {
    (void)why;
    if (is_fault("restore")) {
        overflow_stack(0);
    }
    return snapshot.read(snapshot.context, count, sizeof(int)) == sizeof(int);
}

const struct machine *raftd_machine(void) {
    static const struct machine machine = {
        .abi_version = MACHINE_ABI_VERSION,
        .table_size = sizeof machine,
        .name = "crashing",
        .create = create_count,
        .destroy = free,
        .apply = apply_command,
        .query = run_query,
        .freeze = freeze_count,
        .write = write_count,
        .release = release_count,
        .restore = restore_count,
    };
    return &machine;
}
