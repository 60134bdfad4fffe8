#include "api/raftctl/ctl.h"

#include "server/members/urls.h"
#include "server/replies/findings.h"

/* Each dead node costs the one that is asked some seconds. */
enum { ASK_MS = 10000 };

int doctor_run(struct ctl *ctl) {
    struct raftclient_request request = {
        .size = sizeof request, .method = "GET", .path = "/v1/doctor", .attempt_ms = ASK_MS};
    const char *url, *second;
    uint64_t id;
    bool healthy = false;
    /* Who names one node wants to know what the cluster looks like from there, not from the leader. */
    if (raftclient_node(ctl->client, 0, &url, &id) && !raftclient_node(ctl->client, 1, &second, &id)) {
        request.node_url = url;
    }
    const struct raftclient_answer *answer = raftclient_call(ctl->client, &request);
    int code = ctl_judge(answer);
    if (code != CTL_DONE) {
        return code;
    }
    cJSON *value = response_json_parse(answer->body, answer->body_size);
    if (!ctl->options->json) {
        /* In a container, a loopback address is not the one at which the reader knows this node. */
        const bool has_url = !url_is_loopback(answer->node_url);
        printf("as seen from node %s%s%s:\n", response_json_label(value, answer->node).text, has_url ? ", " : "",
               has_url ? answer->node_url : "");
    }
    bool shown = findings_show(value, findings_choose_form(stdout, ctl->options->evidence),
                               ctl->options->json ? NULL : stdout, &healthy);
    cJSON_Delete(value);
    if (!shown) {
        return ctl_fail("the answer of %s is not a diagnosis", answer->node_url);
    }
    if (ctl->options->json && !ctl_line(answer->body, answer->body_size)) {
        return CTL_FAILED;
    }
    return healthy ? CTL_DONE : CTL_FAILED;
}
