#include "server/node/service/service_batch.h"

#include "server/base/buffer.h"
#include "server/base/memory.h"

#include <stdlib.h>

enum { BATCH_MS = 20, BATCH_BYTES = 4 * 1024 * 1024 };

void service_batch_clear(struct service_batch *batch) {
    free(batch->lines);
    free(batch->commands);
    json_writer_discard(&batch->text);
}

void service_batch_add(struct service_batch *batch, const struct origin *origin, struct json_span command,
                       bool needs_handler) {
    batch->lines = memory_grow(batch->lines, &batch->capacity, batch->count + 1, sizeof *batch->lines);
    batch->commands = memory_grow(batch->commands, &batch->command_capacity, batch->count + 1, sizeof *batch->commands);
    batch->lines[batch->count] = (struct service_batch_line){.origin = *origin, .needs_handler = needs_handler};
    batch->commands[batch->count++] = command;
}

/* Writes the entry of the next line. */
static void finish_line(struct service_batch *batch, struct effects *effects) {
    struct service_batch_line *line = &batch->lines[batch->prepared];
    json_write_bytes(&batch->text, line->origin.key.data, line->origin.key.size);
    if (line->origin.type == RAFT_COMMAND) {
        effects->command = batch->commands[batch->prepared];
        batch->text.need_comma = false;
        effects_write(effects, &batch->text);
    }
    line->end = batch->text.size;
    batch->prepared++;
}

static void on_outcome(void *context, struct effects *effects) {
    struct service_batch *batch = context;
    const uint64_t bytes = batch->draft->bytes;
    /* Also beyond the quota, so that the remaining handlers of this exchange read a consistent state. */
    draft_add(batch->draft, effects, batch->first_index + batch->prepared, batch->time_ms);
    batch->exceeds_quota |= bytes >= batch->quota_bytes && batch->draft->bytes > bytes;
    if (!batch->exceeds_quota) {
        finish_line(batch, effects);
    }
}

void service_batch_add_prepared(struct service_batch *batch, struct json_span command, struct effects *effects) {
    const struct origin plain = origin_plain();
    service_batch_add(batch, &plain, command, true);
    on_outcome(batch, effects);
}

/* Returns the number of lines for the next exchange with the program. */
static size_t count_runnable(const struct service_batch *batch) {
    const size_t limit = service_batch_is_full(batch) ? batch->prepared + 1 : batch->count;
    size_t end = batch->prepared;
    while (end < limit && batch->lines[end].needs_handler) {
        end++;
    }
    return end - batch->prepared;
}

void service_batch_prepare(struct service_batch *batch, struct runner *runner) {
    const struct runner_client client = {.draft = batch->draft, .on_outcome = on_outcome, .context = batch};
    const uint64_t end_ms = runner->read_clock_ms(runner->clock_context) + BATCH_MS;
    do {
        const size_t count = count_runnable(batch);
        if (count > 0) {
            const struct runner_commands commands = {
                .list = batch->commands + batch->prepared, .count = count, .index = batch->first_index + batch->prepared};
            runner_prepare(runner, commands, &client);
        } else {
            finish_line(batch, &(struct effects){0});
        }
    } while (batch->prepared < batch->count && !batch->exceeds_quota && runner->process != NULL &&
             batch->text.size < BATCH_BYTES && runner->read_clock_ms(runner->clock_context) < end_ms);
}

bool service_batch_append(const struct service_batch *batch, struct raft *core) {
    struct buffer *buffer = batch->text.size > 0 ? buffer_copy(batch->text.data, batch->text.size) : NULL;
    struct raft_entry *entries = memory_alloc(batch->prepared * sizeof *entries);
    for (size_t i = 0, start = 0; i < batch->prepared; start = batch->lines[i++].end) {
        struct raft_entry *entry = &entries[i];
        *entry = (struct raft_entry){.time_ms = batch->time_ms};
        origin_to_entry(&batch->lines[i].origin, entry);
        if (buffer != NULL && batch->lines[i].end > start) {
            entry->buffer = buffer;
            entry->key = entry->key_size > 0 ? buffer->data + start : NULL;
            entry->size = (uint32_t)(batch->lines[i].end - start - entry->key_size);
            entry->data = entry->size > 0 ? buffer->data + start + entry->key_size : NULL;
        }
    }
    const bool is_appended = raft_propose(core, entries, batch->prepared);
    free(entries);
    buffer_release(buffer);
    return is_appended;
}
