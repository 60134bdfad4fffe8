#include "api/raftctl/ctl.h"
#include "api/raftctl/lines.h"
#include "api/raftctl/closed_output.h"

#include "server/json/json.h"

#include <string.h>

static bool tell(void *context, const struct raftclient_change *change) {
    const struct ctl *ctl = context;
    return ctl->options->json ? ctl_line(change->data, change->data_size) : ctl_line(change->result, change->result_size);
}

static int ask(struct ctl *ctl, const char *query, size_t size, bool typed) {
    const struct options *options = ctl->options;
    struct json_span value;
    size_t offset;
    if (!json_scan(query, size, &value, &offset)) {
        return ctl_bad_json("query", offset, typed ? ctl_hint(query, offset) : json_reason(query, size, offset));
    }
    if (options->watch) {
        closed_output_start_monitor();
        int code = ctl_judge(raftclient_watch_query(ctl->client, query, size, options->consistency, tell, ctl));
        return ferror(stdout) ? CTL_FAILED : code;
    }
    const struct raftclient_answer *answer =
        raftclient_query(ctl->client, query, size, options->consistency, options->min_index);
    int code = ctl_judge(answer);
    if (code != CTL_DONE) {
        return code;
    }
    bool told = options->json ? ctl_line(answer->body, answer->body_size) : ctl_line(answer->result, answer->result_size);
    return told ? CTL_DONE : CTL_FAILED;
}

int query_run(struct ctl *ctl) {
    const struct options *options = ctl->options;
    if (options->argument_count != 1) {
        return ctl_wrong("query takes one query (JSON in quotes), or -");
    }
    if (options->watch && (options->min_index != 0 || strcmp(options->arguments[0], "-") == 0)) {
        return ctl_wrong("query --watch takes one query (JSON in quotes), and no --min-index");
    }
    if (strcmp(options->arguments[0], "-") != 0) {
        return ask(ctl, options->arguments[0], strlen(options->arguments[0]), true);
    }
    struct lines lines;
    const char *line;
    size_t size;
    int code = CTL_DONE;
    lines_open(&lines, "-");
    while (code == CTL_DONE && lines_next(&lines, &line, &size)) {
        code = ask(ctl, line, size, false);
    }
    return !lines_close(&lines) && code == CTL_DONE ? CTL_FAILED : code;
}
