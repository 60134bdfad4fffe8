#include "server/node/pipeline.h"

#include "server/base/buffer.h"
#include "server/base/min_max.h"
#include "server/sessions/origin.h"
#include "server/sessions/stamp.h"
#include "storage/crc32c.h"

void pipeline_init(struct pipeline *pipeline) {
    pipeline->count = pipeline->bytes = 0;
}

void pipeline_clear(struct pipeline *pipeline) {
    for (size_t i = 0; i < pipeline->count; i++) {
        buffer_release(pipeline->entries[i].buffer);
    }
    pipeline_init(pipeline);
}

static bool has_origin(const struct pipeline *pipeline, uint64_t origin) {
    for (size_t i = 0; i < pipeline->count; i++) {
        if (pipeline->origins[i] == origin) {
            return true;
        }
    }
    return false;
}

bool pipeline_add(struct pipeline *pipeline, const struct sessions *sessions, const struct raft_entry *entry) {
    const size_t count = pipeline->count;
    if (entry->type != RAFT_COMMAND || count == PIPELINE_COMMANDS_MAX || pipeline->bytes >= PIPELINE_BYTES_MAX) {
        return false;
    }
    const struct origin given = origin_of_entry(entry);
    struct origin_key key;
    struct sessions_origin origin = origin_decode(&given, entry->id.index, &key);
    origin.time_ms = MAX(entry->time_ms, count > 0 ? pipeline->commands[count - 1].time_ms : sessions_time_ms(sessions));
    const uint64_t id = origin.key != NULL ? UINT64_C(1) + crc32c_extend(0, origin.key, origin.key_size) : origin.session;
    if (id != 0 && (has_origin(pipeline, id) || !sessions_would_apply(sessions, &origin))) {
        return false;
    }
    struct machine_command *command = &pipeline->commands[count];
    *command =
        (struct machine_command){.index = entry->id.index, .time_ms = origin.time_ms, .text = {entry->data, entry->size}};
    command->has_stamp = stamp_read(stamp_of_entry(entry), &command->stamp);
    pipeline->origins[count] = id;
    pipeline->entries[count] = *entry;
    buffer_retain(entry->buffer);
    pipeline->bytes += entry->size;
    pipeline->count++;
    return true;
}

size_t pipeline_adapt_window(size_t window, size_t count, uint64_t elapsed_us) {
    const uint64_t fitting = (uint64_t)count * PIPELINE_TARGET_US / MAX(elapsed_us, 1);
    const size_t grown = MAX(window, 2 * count);
    return (size_t)MIN(fitting, grown);
}
