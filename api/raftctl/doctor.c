#include "api/raftctl/ctl.h"

#include "server/members/urls.h"
#include "server/replies/findings.h"

#include <stdlib.h>
#include <string.h>

/* Each dead member delays the doctor's response by some seconds. */
enum { DOCTOR_MS = 10000, STATUS_MS = 1000 };

static long parse_port(const char *url) {
    const char *port = url_split_string(url).port.data;
    return port != NULL ? strtol(port, NULL, 10) : 0;
}

/* Returns true if clients know the node at this loopback URL by another loopback port, as with a container's published
 * port. To them, the URL may be another node's. Invalidates the client's last response. */
static bool is_port_mapped(const struct ctl *ctl, const char *url) {
    if (!url_is_loopback(url)) {
        return false;
    }
    const struct raftclient_request request = {
        .size = sizeof request, .method = "GET", .path = "/v1/status", .node_url = url, .attempt_ms = STATUS_MS};
    const struct raftclient_answer *answer = raftclient_call(ctl->client, &request);
    cJSON *status = answer->status == 200 ? response_json_parse(answer->body, answer->body_size) : NULL;
    const char *client_url = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(status, "client_url"));
    const bool is_mapped = client_url != NULL && url_is_loopback(client_url) && parse_port(client_url) != parse_port(url);
    cJSON_Delete(status);
    return is_mapped;
}

int doctor_run(struct ctl *ctl) {
    struct raftclient_request request = {
        .size = sizeof request, .method = "GET", .path = findings_choose_path(ctl->options->json), .attempt_ms = DOCTOR_MS};
    const char *url, *second;
    uint64_t id;
    bool healthy = false;
    /* With one endpoint, the user wants that node's view of the cluster, not the leader's. */
    if (raftclient_node(ctl->client, 0, &url, &id) && !raftclient_node(ctl->client, 1, &second, &id)) {
        request.node_url = url;
    }
    const struct raftclient_answer *answer = raftclient_call(ctl->client, &request);
    int code = ctl_judge(answer);
    if (code != CTL_DONE) {
        return code;
    }
    char node_url[RAFTCLIENT_URL_MAX + 1];
    snprintf(node_url, sizeof node_url, "%s", answer->node_url);
    cJSON *value = response_json_parse(answer->body, answer->body_size);
    if (!ctl->options->json) {
        printf("as seen from node %s", response_json_label(value, answer->node).text);
        if (!is_port_mapped(ctl, node_url)) {
            printf(", %s", node_url);
        }
        printf(":\n");
    }
    bool shown = findings_show(value, findings_choose_form(stdout, ctl->options->evidence),
                               ctl->options->json ? NULL : stdout, &healthy);
    cJSON_Delete(value);
    if (!shown) {
        return ctl_fail("the answer of %s is not a diagnosis", node_url);
    }
    if (ctl->options->json && !ctl_line(answer->body, answer->body_size)) {
        return CTL_FAILED;
    }
    return healthy ? CTL_DONE : CTL_FAILED;
}
