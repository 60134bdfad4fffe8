#include "server/machine/plugin/exec_snapshot.h"

#include "server/base/fatal_message.h"
#include "server/base/memory.h"
#include "server/base/now.h"
#include "server/base/text.h"
#include "server/machine/operation.h"
#include "server/machine/plugin/exec_stored.h"

#include <stdlib.h>
#include <time.h>

enum { REASON_BYTES_MAX = 400, PAUSE_US_MAX = 100000 };

struct exec_view {
    struct exec_process *process;
    struct json_writer value; /* The plain snapshot, or the current chunk. */
    bool is_frozen;           /* The program holds a view. */
};

/* -- Taking a snapshot -- */

/* Returns the response, which has no members after a failure. The caller holds the lock. */
static struct exec_response send_request(struct exec_process *process, const char *request, const char *expected) {
    const struct json_span part = json_span_of(request);
    exec_process_enqueue(process, &part, 1);
    return exec_process_receive_parsed(process, MACHINE_EXEC_LONG_MS, expected);
}

/* Handles a response without the expected member. A rejection fails only the snapshot; anything else, the process. */
static void handle_unexpected(struct exec_process *process, const struct exec_response *response, const char *error) {
    const struct json_span reason = response->refused;
    if (reason.size == 0) {
        exec_process_fail(process, error);
        return;
    }
    size_t size =
        reason.size > REASON_BYTES_MAX ? text_without_partial_character(reason.data, REASON_BYTES_MAX) : reason.size;
    fatal_message_print("raftd: the state machine rejects a request for its snapshot: %.*s\n", (int)size, reason.data);
}

struct exec_view *exec_snapshot_freeze(struct exec_process *process) {
    struct exec_view *view = memory_zalloc(sizeof *view);
    view->process = process;
    exec_process_lock(process);
    if (exec_process_hello(process)->has_chunks) {
        const struct exec_response response = send_request(process, "{\"do\":\"freeze\"}", "frozen");
        view->is_frozen = json_span_is(response.value, "true");
        if (!view->is_frozen) {
            handle_unexpected(process, &response, "responds to freeze without \"frozen\":true");
        }
    } else {
        const struct exec_response response = send_request(process, "{\"do\":\"snapshot\"}", "snapshot");
        if (response.value.size > 0) {
            json_write_bytes(&view->value, response.value.data, response.value.size);
        } else {
            handle_unexpected(process, &response, "answers without a snapshot");
        }
    }
    exec_process_unlock(process);
    return view;
}

/* Copies the next chunk to the view, so that no command waits for the disk. Returns false if the response has
 * neither a chunk nor "done". */
static bool fetch_chunk(struct exec_view *view, bool *out_is_last) {
    exec_process_lock(view->process);
    const uint64_t start_us = now_us(CLOCK_MONOTONIC);
    const struct exec_response response = send_request(view->process, "{\"do\":\"chunk\"}", "chunk");
    view->value.size = 0;
    *out_is_last = response.is_done;
    if (response.value.size > 0) {
        json_write_bytes(&view->value, response.value.data, response.value.size);
    } else if (!response.is_done) {
        handle_unexpected(view->process, &response, "responds to chunk with neither \"chunk\" nor \"done\":true");
    }
    const uint64_t held_us = now_us(CLOCK_MONOTONIC) - start_us;
    if (exec_process_unlock(view->process)) {
        /* Clients get as much of the program's time. Mere alternation would admit only one request for each chunk. */
        const struct timespec pause = {.tv_nsec = (long)(held_us < PAUSE_US_MAX ? held_us : PAUSE_US_MAX) * 1000};
        nanosleep(&pause, NULL);
    }
    return view->value.size > 0 || response.is_done;
}

static void drop_view(struct exec_view *view) {
    exec_process_lock(view->process);
    const struct exec_response response = send_request(view->process, "{\"do\":\"release\"}", "released");
    if (!json_span_is(response.value, "true")) {
        handle_unexpected(view->process, &response, "responds to release without \"released\":true");
    }
    exec_process_unlock(view->process);
    view->is_frozen = false;
    view->value.size = 0;
}

bool exec_snapshot_write(struct exec_view *view, struct machine_output output) {
    if (!view->is_frozen) {
        return view->value.size > 0 && output.append(output.context, view->value.data, view->value.size);
    }
    struct snapshot_writer *writer = exec_stored_begin(output);
    bool is_complete = false;
    while (!is_complete && snapshot_writer_is_good(writer) && fetch_chunk(view, &is_complete)) {
        if (view->value.size > 0) {
            exec_stored_write_chunk(writer, (struct json_span){view->value.data, view->value.size});
        }
    }
    if (is_complete) {
        exec_stored_write_end(writer);
    }
    drop_view(view); /* Freeing a large view takes time, and exec_snapshot_release would block the node. */
    return snapshot_writer_finish(writer) && is_complete;
}

void exec_snapshot_release(struct exec_view *view) {
    if (view->is_frozen) {
        drop_view(view);
    }
    json_writer_discard(&view->value);
    free(view);
}

/* -- Restoring a snapshot -- */

struct restore {
    struct exec_process *process;
    struct exec_gauges *gauges;
    struct machine_output why;
};

static bool on_stored_part(void *context, enum exec_stored_part part, struct json_span value) {
    static const char *const heads[] = {
        [EXEC_STORED_PLAIN] = "{\"do\":\"restore\",\"snapshot\":",
        [EXEC_STORED_CHUNK] = "{\"do\":\"restore_chunk\",\"chunk\":",
        [EXEC_STORED_END] = "{\"do\":\"restore_end\"",
    };
    const struct restore *restore = context;
    const struct exec_hello *hello = exec_process_hello(restore->process);
    if (part != EXEC_STORED_PLAIN && !hello->has_chunks) {
        operation_say(restore->why, "it was taken in chunks, but the program's response to hello lacks \"chunks\":true");
        return false;
    }
    const struct json_span parts[] = {json_span_of(heads[part]), value, json_span_of("}")};
    exec_process_enqueue(restore->process, parts, 3);
    const struct exec_response response = exec_process_receive_parsed(restore->process, MACHINE_EXEC_LONG_MS, "restored");
    if (response.refused.size > 0) {
        exec_response_write_reason(&response, restore->why);
        return false;
    }
    if (!json_span_is(response.value, "true")) {
        return exec_process_fail(restore->process, "answers with neither \"restored\":true nor \"refused\"");
    }
    exec_hello_read_gauges(hello, &response, restore->gauges);
    return true;
}

bool exec_snapshot_restore(struct exec_process *process, struct machine_input input, struct exec_gauges *gauges,
                           struct machine_output why) {
    struct restore restore = {.process = process, .gauges = gauges, .why = why};
    exec_process_lock(process);
    bool is_restored = exec_process_failure(process) == NULL && exec_stored_read(input, on_stored_part, &restore, why);
    if (exec_process_failure(process) != NULL) {
        operation_say(why, exec_process_failure(process));
    }
    exec_process_unlock(process);
    return is_restored;
}
