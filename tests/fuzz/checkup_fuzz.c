/* What three members tell the doctor. The first byte has the process manager in its low three bits, and a flag of the
 * checkup in each of the others. Each line begins with the digit of a member, and a letter for the kind of its response:
 * s and S (the status in the two rounds), r (reach), e (events) or t (settings). Every finding must name its problem and
 * have a cure, on one line. */
#include "tests/fuzz/check_here.h"

#include "api/routes/doctor/checkup.h"
#include "api/routes/doctor/doctor.h"
#include "server/base/memory.h"
#include "server/replies/response_json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

constexpr size_t MEMBERS = 3;

static struct checkup checkup;
static struct checkup_findings findings;

static void list_members(uint8_t bits) {
    memset(&checkup, 0, sizeof checkup);
    checkup.service = (struct service){.manager = (enum service_manager)((bits & 7) % (SERVICE_HELM + 1)),
                                       .unit = "raftd",
                                       .has_bundle = (bits & 7) == SERVICE_HELM + 1,
                                       .helm = {"release", "space", "set"}};
    checkup.self = 1;
    checkup.leader = (bits & 8) != 0 ? 0 : 1;
    checkup.has_token_file = checkup.service.needs_token = (bits & 16) != 0;
    checkup.has_etcd_options = (bits & 32) != 0;
    checkup.has_machine_path = (bits & 64) != 0;
    checkup.term = 3;
    checkup.now_s = 1767225600;
    checkup.leaderless_ms = CHECKUP_LOST_MS;
    strcpy(checkup.cluster_id, "c");
    for (size_t i = 0; i < MEMBERS; i++) {
        struct checkup_node *node = &checkup.nodes[checkup.count++];
        node->id = i + 1;
        node->label = members_label(nullptr, node->id);
        node->member = true;
        node->voter = i < MEMBERS - 1 || (bits & 128) == 0;
        (void)snprintf(node->url, sizeof node->url, "http://node%zu.test:8001", i + 1);
        strcpy(node->incarnation, "i");
    }
}

static void take_status(size_t place, size_t round, const cJSON *status) {
    const uint64_t sent_us = (round + 1) * CHECKUP_APART_MS * 1000;
    const struct checkup_clock clock = {.sent_us = sent_us, .got_us = sent_us + 2000, .got_wall_ms = checkup.now_s * 1000};
    checkup.reach[0][place] =
        checkup_take_status(&checkup, place, round, status, &clock) ? CHECKUP_REACHED : CHECKUP_NOT_REACHED;
}

static void take_response(size_t place, char kind, struct json_span body) {
    cJSON *value = response_json_parse(body.data, body.size);
    struct json_span object;
    if (kind == 's' || kind == 'S') {
        take_status(place, kind == 'S', value);
    } else if (kind == 'r') {
        checkup_take_reach(&checkup, place, value);
    } else if (kind == 'e') {
        checkup_take_peer_events(&checkup, value);
    } else if (kind == 't' && checkup.survey.count == place && json_scan(body.data, body.size, &object, nullptr) &&
               json_type(object) == JSON_OBJECT) {
        settings_parse(object, drift_add_member(&checkup.survey, place + 1, checkup.nodes[place].voter));
    }
    cJSON_Delete(value);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) {
        return 0;
    }
    list_members(data[0]);
    for (size_t at = 1, length; at < size; at += length + 1) {
        const uint8_t *end = memchr(data + at, '\n', size - at);
        length = end != nullptr ? (size_t)(end - data) - at : size - at;
        if (length >= 2) {
            char *body = memory_text((const char *)data + at + 2, length - 2);
            take_response(data[at] % MEMBERS, (char)data[at + 1], (struct json_span){body, length - 2});
            free(body);
        }
    }
    checkup_judge(&checkup, &findings);
    for (const struct checkup_finding *found = findings.list; found < findings.list + findings.count; found++) {
        ck_assert_msg(found->problem[0] != '\0' && found->step_count > 0, "%s lacks its problem or its cure", found->code);
        for (const char *at = found->command; *at != '\0'; at++) {
            ck_assert_msg((unsigned char)*at >= ' ', "the command of %s has a control character", found->code);
        }
    }
    return 0;
}
