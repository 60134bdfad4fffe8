#include "api/raftctl/keys/sync_print.h"

#include "api/raftctl/keys/request.h"

#include <inttypes.h>
#include <stdlib.h>

enum change_kind { CHANGE_ADD, CHANGE_UPDATE, CHANGE_DELETE, CHANGE_KINDS };

static enum change_kind classify_change(const struct sync_change *change) {
    if (sync_is_addition(change)) {
        return CHANGE_ADD;
    }
    return sync_is_deletion(change) ? CHANGE_DELETE : CHANGE_UPDATE;
}

static void print_json(const struct sync_change *change, bool shows_values) {
    static const char *const names[CHANGE_KINDS] = {"add", "update", "delete"};
    struct json_writer line = {};
    json_write_object_begin(&line);
    json_write_member_text(&line, "change", names[classify_change(change)]);
    entry_write_members(&line, &(struct entry){.key = change->after.key, .is_key_text = change->after.is_key_text});
    if (shows_values) {
        entry_write_value(&line, "previous", "previous_base64", &change->before);
        entry_write_value(&line, "value", "value_base64", &change->after);
    }
    json_write_object_end(&line);
    printf("%.*s\n", (int)line.size, line.data);
    json_writer_discard(&line);
}

static void print_text(const struct sync_change *change, bool shows_values) {
    static const char *const signs[CHANGE_KINDS] = {"+ ", "~ ", "- "};
    const enum change_kind kind = classify_change(change);
    struct json_writer line = {};
    json_write_raw(&line, signs[kind]);
    json_write_bytes(&line, change->after.key.data, change->after.key.size);
    if (shows_values) {
        json_write_raw(&line, " = ");
        sync_write_compact(&line, kind == CHANGE_ADD ? &change->after : &change->before);
        if (kind == CHANGE_UPDATE) {
            json_write_raw(&line, " -> ");
            sync_write_compact(&line, &change->after);
        }
    }
    char *text = output_format_text((struct json_span){line.data, line.size});
    (void)puts(text);
    free(text);
    json_writer_discard(&line);
}

void sync_print_plan(const struct sync_plan *plan, const struct options *options) {
    uint64_t counts[CHANGE_KINDS] = {};
    for (size_t i = 0; i < plan->count; i++) {
        counts[classify_change(&plan->changes[i])]++;
        (options->json ? print_json : print_text)(&plan->changes[i], options->show_values);
    }
    (void)fflush(stdout); /* The changes come first. main detects a failure. */
    ctl_note("%s%" PRIu64 " added, %" PRIu64 " changed, %" PRIu64 " deleted, %" PRIu64 " unchanged",
             options->dry_run ? "dry run: " : "", counts[CHANGE_ADD], counts[CHANGE_UPDATE], counts[CHANGE_DELETE],
             plan->unchanged_count);
    const uint64_t left_out = plan->expiring_count + plan->input->reader.consul_locks;
    if (left_out > 0) {
        ctl_note("left out %" PRIu64 " key%s with a TTL or a lock", left_out, output_choose_plural(left_out));
    }
    if (plan->extra_count > 0) {
        ctl_note("kept %" PRIu64 " key%s that the source lacks; --prune deletes such keys", plan->extra_count,
                 output_choose_plural(plan->extra_count));
    }
}
