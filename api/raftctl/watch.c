#include "api/raftctl/ctl.h"
#include "api/raftctl/closed_output.h"

#include "server/json/json.h"

#include <inttypes.h>

struct tale {
    const struct ctl *ctl;
    uint64_t left; /* Events; 0: no end. */
    bool unread;
};

/* By what a retry is known, where the proposal had it. */
static void tell_origin(const struct raftclient_event *event) {
    static const char *const names[] = {"idempotency_key", "session", "seq"};
    struct json_span data, value;
    char before = '\t';
    bool whole = json_scan_message(event->data, event->data_size, &data, NULL);
    for (size_t i = 0; whole && i < sizeof names / sizeof names[0]; i++) {
        if (json_member(data, names[i], &value)) {
            printf("%c%s %.*s", before, names[i], (int)value.size, value.data);
            before = ' ';
        }
    }
}

static bool tell(void *context, const struct raftclient_event *event) {
    struct tale *tale = context;
    if (tale->ctl->options->json) {
        tale->unread = !ctl_line(event->data, event->data_size);
    } else {
        printf("%" PRIu64 "\t%" PRIu64 "\t", event->index, event->term);
        fwrite(event->command, 1, event->command_size, stdout);
        tell_origin(event);
        tale->unread = !ctl_line("", 0);
    }
    return !tale->unread && (tale->left == 0 || --tale->left > 0);
}

/* Silence has a reason when the log does not reach that far yet; a mistyped index looks the same. */
static int tell_wait(const struct ctl *ctl) {
    const struct raftclient_answer *answer;
    struct json_span status;
    uint64_t last, from = ctl->options->from;
    if (from == RAFTCLIENT_FROM_NOW || from <= 1) {
        return CTL_DONE;
    }
    int code = ctl_get(ctl, "/v1/status", &answer);
    if (code == CTL_DONE && json_scan(answer->body, answer->body_size, &status, NULL) &&
        json_member_uint64(status, "last_index", UINT64_MAX - 1, &last) && from > last + 1) {
        fprintf(stderr, "raftctl: the log of %s ends at index %" PRIu64 ": waiting for index %" PRIu64 "\n",
                answer->node_url, last, from);
    }
    return code;
}

int watch_run(struct ctl *ctl) {
    struct tale tale = {.ctl = ctl, .left = ctl->options->count};
    if (ctl->options->argument_count != 0) {
        return ctl_wrong("watch takes no argument; to watch a key, use raftctl get --watch KEY");
    }
    int code = tell_wait(ctl);
    if (code != CTL_DONE) {
        return code;
    }
    closed_output_start_monitor();
    code = ctl_judge(raftclient_watch(ctl->client, ctl->options->from, tell, &tale));
    return tale.unread ? CTL_FAILED : code;
}
