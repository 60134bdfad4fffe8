/* raftctl revert and purge. */
#include "api/raftctl/keys/moment.h"
#include "api/raftctl/keys/request.h"
#include "api/raftctl/keys/undo.h"
#include "server/base/now.h"
#include "server/base/utc_text.h"
#include "server/json/utf8.h"

#include <inttypes.h>
#include <stdlib.h>

/* Reads the range of a command that changes it. Returns false after printing the cause. */
static bool parse_target(const struct options *options, const char *command, struct range *out_range) {
    if (!range_parse(options, command, out_range)) {
        return false;
    }
    if (options->all && !options->prefix) {
        ctl_wrong("--all needs --prefix");
        return false;
    }
    if (out_range->text[0] == '\0' && !options->all) {
        ctl_wrong("an empty prefix makes %s apply to all keys; to confirm that, add --all", command);
        return false;
    }
    return true;
}

static void begin_command(struct range range, const char *op, struct json_writer *command) {
    range_begin_request(range, op, command);
    json_write_optional_bool(command, "all", range.is_prefix && range.text[0] == '\0');
}

/* Ends the command's object, proposes it, and frees it. Returns an exit code. */
static int send_command(struct ctl *ctl, struct json_writer *command, propose_printer print) {
    size_t size;
    json_write_object_end(command);
    char *text = json_writer_take(command, &size);
    ctl->client->on_retry = propose_report_full_storage;
    const int code = propose_one(ctl, text, print);
    free(text);
    return code;
}

static uint64_t read_count(struct json_span result, const char *name) {
    uint64_t count = 0;
    (void)json_member_uint64(result, name, UINT64_MAX, &count);
    return count;
}

/* -- revert -- */

/* Prints the keys of an array of the result, and how many of `count` it lacks. */
static void print_keys(struct json_span result, const char *name, uint64_t count) {
    struct json_span keys, key;
    if (!json_member(result, name, &keys) || json_type(keys) != JSON_ARRAY) {
        return;
    }
    uint64_t listed = 0;
    for (struct json_cursor cursor = json_open(keys); json_next_element(&cursor, &key); listed++) {
        char *text = output_format_string(key);
        printf("  %s\n", text != nullptr ? text : "-");
        free(text);
    }
    if (count > listed) {
        printf("  ... and %" PRIu64 " more\n", count - listed);
    }
}

static bool print_revert(const struct ctl *ctl, const struct raftclient_answer *response) {
    if (ctl->options->json || response->result == nullptr) {
        return propose_print_result(ctl, response);
    }
    const struct json_span result = {response->result, response->result_size};
    const bool dry_run = ctl->options->dry_run;
    const uint64_t restored = read_count(result, "restored"), deleted = read_count(result, "deleted");
    printf("%s %" PRIu64 " key%s and %s %" PRIu64 "%s\n", dry_run ? "would restore" : "restored", restored,
           output_choose_plural(restored), dry_run ? "delete" : "deleted", deleted, restored + deleted > 0 ? ":" : "");
    print_keys(result, "keys", restored + deleted);
    const uint64_t skipped = read_count(result, "skipped_count");
    if (skipped > 0) {
        printf("%s changes of %" PRIu64 " key%s with a TTL or written by add:\n", dry_run ? "would skip" : "skipped",
               skipped, output_choose_plural(skipped));
        print_keys(result, "skipped", skipped);
    }
    return fflush(stdout) == 0 && !ferror(stdout);
}

/* Rejects a key that cannot be in the range: the revert would change the key that the user has meant. */
static bool check_exceptions(const struct options *options, struct range range) {
    for (size_t i = 0; i < options->except_count; i++) {
        const char *key = options->except[i];
        const bool is_inside =
            range.is_prefix ? strncmp(key, range.text, strlen(range.text)) == 0 : strcmp(key, range.text) == 0;
        if (!is_inside || !json_is_utf8(json_span_of(key))) {
            char name[OUTPUT_NAME_SIZE];
            ctl_wrong("--except: '%s' is none of the keys to revert; give the whole key, with its prefix",
                      output_format_name(json_span_of(key), name));
            return false;
        }
    }
    return true;
}

static bool parse_before(const struct options *options, struct moment *out_before) {
    if (options->before == nullptr) {
        ctl_wrong("revert needs --before, with the index of the first wrong change in raftctl history, a duration such "
                  "as 10m, or a time such as 2027-01-08T03:00:00Z");
        return false;
    }
    const char *error = moment_parse(options->before, now_us(CLOCK_REALTIME) / 1000, out_before);
    if (error != nullptr) {
        char name[OUTPUT_NAME_SIZE];
        ctl_wrong("--before: '%s' is not valid: %s", output_format_name(json_span_of(options->before), name), error);
    }
    return error == nullptr;
}

static void write_revert(const struct options *options, struct range range, struct moment before, bool dry_run,
                         struct json_writer *command) {
    begin_command(range, "revert", command);
    json_write_member_uint64(command, before.is_time ? "before_ms" : "before", before.number);
    json_write_optional_bool(command, "dry_run", dry_run);
    if (options->except_count > 0) {
        json_write_member_array_begin(command, "except");
        for (size_t i = 0; i < options->except_count; i++) {
            json_write_text(command, options->except[i]);
        }
        json_write_array_end(command);
    }
}

static int confirm_revert(const struct ctl *ctl, struct range range, struct moment before) {
    struct json_writer dry_run = {};
    write_revert(ctl->options, range, before, true, &dry_run);
    json_write_object_end(&dry_run);
    const int code = undo_confirm_revert(ctl, (struct json_span){dry_run.data, dry_run.size});
    json_writer_discard(&dry_run);
    return code;
}

/* Prints the alternatives after a rejection, if the history does not include `before`. */
static void explain_rejection(const struct ctl *ctl, struct range range, struct moment before) {
    struct history_page page;
    const struct raftclient_answer *response = range_fetch_history(ctl, range, "", 1, &page);
    if (response->outcome != RAFTCLIENT_DONE) {
        return;
    }
    if (!before.is_time && before.number > response->index) {
        ctl_note("a time has the form --before 2027-01-08T03:00:00Z");
    } else if (before.number < (before.is_time ? page.since_ms : page.since)) {
        ctl_note("choose a later --before%s. For an earlier state, act soon: see docs/backup.md, \"Undo a mistake\"",
                 range.is_prefix ? " or a longer prefix, or leave out a key with --except" : "");
    }
}

/* Prints what a revert leaves out, and how to undo it. */
static void explain_revert(const struct ctl *ctl, struct range range, const struct raftclient_answer *response) {
    const struct json_span result = {response->result, response->result_size};
    const bool is_empty = result.data != nullptr && read_count(result, "restored") + read_count(result, "deleted") == 0;
    ctl_note("revert undoes neither add nor changes of keys with a TTL; deleted keys that had a TTL do not come back");
    if (is_empty) {
        range_suggest_prefix(range);
    } else if (ctl->options->dry_run) {
        if (undo_is_doubtful(result)) {
            ctl_note(UNDO_DOUBT);
        }
    } else if (undo_print_command(ctl, range, response->index) == UNDO_NOT_KEPT) {
        ctl_note("this revert cannot be reverted. If it was a mistake, act soon: see docs/backup.md, \"Undo a mistake\"");
    }
}

int revert_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    struct range range;
    struct moment before;
    if (!parse_target(options, "revert", &range) || !parse_before(options, &before) || !check_exceptions(options, range)) {
        return CTL_WRONG_OPTION;
    }
    int code = ctl_judge(range_check_machine(ctl));
    if (code != CTL_DONE) {
        return code;
    }
    /* A duration means another time on each run, so a retry, or the run after a dry one, needs this one. */
    if (before.is_relative) {
        char time[UTC_TEXT_SIZE];
        utc_text(before.number, time);
        ctl_note("%s ago is --before %s", options->before, time);
    }
    code = options->dry_run ? CTL_DONE : confirm_revert(ctl, range, before);
    if (code != CTL_DONE) {
        return code;
    }
    struct json_writer command = {};
    write_revert(options, range, before, options->dry_run, &command);
    code = send_command(ctl, &command, print_revert);
    const struct raftclient_answer *response = &ctl->client->answer;
    if (code == CTL_DONE) {
        explain_revert(ctl, range, response);
    } else if (code == CTL_FAILED && response->status == 422) {
        explain_rejection(ctl, range, before);
    }
    return code;
}

/* -- purge -- */

static bool print_purge(const struct ctl *ctl, const struct raftclient_answer *response) {
    if (ctl->options->json || response->result == nullptr) {
        return propose_print_result(ctl, response);
    }
    const uint64_t count = read_count((struct json_span){response->result, response->result_size}, "purged");
    printf("purged the values of %" PRIu64 " change%s\n", count, output_choose_plural(count));
    return fflush(stdout) == 0 && !ferror(stdout);
}

int purge_run(struct ctl *ctl) {
    struct range range;
    if (!parse_target(ctl->options, "purge", &range)) {
        return CTL_WRONG_OPTION;
    }
    int code = ctl_judge(range_check_machine(ctl));
    if (code != CTL_DONE) {
        return code;
    }
    struct json_writer command = {};
    begin_command(range, "purge", &command);
    code = send_command(ctl, &command, print_purge);
    if (code == CTL_DONE) {
        ctl_note("present values stay, so overwrite a secret before the purge. Old values remain in logs, older snapshots, "
                 "backups and stored results");
        range_suggest_prefix(range);
    }
    return code;
}
