/* The table of advice as a whole. */
#include "api/routes/doctor/advice.h"

#include "tests/support/check_main.h"
#include "tests/unit/api/routes/doctor/checkup_fixture.h"

static const enum platform platforms[] = {PLAIN, ETCD, BUNDLE, COMPOSE, HELM};

static void choose_platform(enum platform platform) {
    checkup->service = (struct service){.has_bundle = platform == BUNDLE, .helm = {"db", "shop", "db-raftd"}};
    checkup->service.manager = platform == HELM ? SERVICE_HELM : platform == COMPOSE ? SERVICE_COMPOSE : SERVICE_SYSTEMD;
    checkup->has_etcd_options = platform == ETCD;
    ck_assert_int_eq(advice_find_platform(checkup), platform);
}

static const struct checkup_finding *advise(const char *code, unsigned cause, uint64_t flags) {
    findings->list[0] = (struct checkup_finding){
        .code = code, .node = 2, .facts = {cause, flags, 3, 1, {3}, 7, "the text", "http://node4.test:8001"}};
    advice_write(checkup, findings->list);
    return findings->list;
}

/* The findings whose checks always record a cause. Each range is inclusive. */
static const struct causes {
    const char *code;
    unsigned first;
    unsigned last;
    uint64_t flags; /* The facts that come with these causes. */
} causes[] = {
    {"no_leader", LEADER_BLOCKED, CUT_OFF, 0},
    {"member_silent", PROBABLY_STOPPED, ONLY_FOLLOWS, 0},
    {"member_silent", 0, 0, NAME_FAILS},
    {"advertise_unreachable", ADDRESS_WRONG, NEW_URL_FAILS, CALL_FAILS},
    {"partly_unreachable", 0, 0, CALL_FAILS},
    {"partly_unreachable", 0, 0, NAME_FAILS},
    {"other_cluster", URL_MISLEADS, STRANGER_RESPONDS, 0},
    {"refused", TOKEN_REJECTED, OWN_CERTIFICATE_REJECTED, 0},
    {"waiting", CLUSTER_LEADERLESS, AWAITS_RESTORED, 0},
    {"halted", ENTRY_APPLIED_ELSEWHERE, START_FAILS, 0},
    {"tokens_differ", 0, BUNDLE_OUTDATED, 0},
    {"clients_failing", 400, 507, 0},
};

/* Tries each cause with no further fact, and with each single one. */
static void assert_has_steps(const struct causes *row) {
    for (unsigned cause = row->first; cause <= row->last; cause++) {
        for (uint64_t fact = LAST_SERVICE << 1; fact > 0; fact >>= 1) {
            const struct checkup_finding *found = advise(row->code, cause, row->flags | fact);
            if (found->step_count == 0 || strchr(found->command, '{') != nullptr) {
                ck_abort_msg("%s, cause %u, on %d: '%s'", row->code, cause, advice_find_platform(checkup), found->command);
            }
        }
    }
}

START_TEST(each_finding_has_steps_on_each_platform) {
    choose_platform(platforms[_i]);
    static char text[32768];
    FILE *file = fopen("server/common/findings.h", "r"); /* Tests run in the root of the repository. */
    ck_assert(file != nullptr && fread(text, 1, sizeof text - 1, file) > 0 && feof(file));
    fclose(file);
    size_t count = 0;
    for (const char *at = text; (at = strstr(at, "{\"")) != nullptr; at++, count++) {
        char code[64];
        ck_assert_int_eq(sscanf(at, "{\"%63[a-z_]", code), 1);
        bool has_causes = false;
        for (const struct causes *row = causes; row < causes + (sizeof causes / sizeof *causes); row++) {
            if (strcmp(row->code, code) == 0) {
                assert_has_steps(row);
                has_causes = true;
            }
        }
        if (!has_causes && strcmp(code, "limit_hit") != 0) {
            assert_has_steps(&(struct causes){.code = code});
        }
    }
    ck_assert_uint_gt(count, 60);
}
END_TEST

/* The node logs its own advice on a limit, so the two must agree where the options are flags. */
START_TEST(each_limit_has_steps_on_each_platform) {
    choose_platform(platforms[_i]);
    for (enum limit limit = LIMIT_NONE + 1; limit < LIMIT_COUNT; limit++) {
        const struct limit_row *row = limit_row_of(limit);
        if (row->kind == LIMIT_OF_SPACE) { /* These have findings of their own. */
            continue;
        }
        checkup->nodes[1].limits[limit].hits = 1;
        checkup_judge(checkup, findings);
        checkup->nodes[1].limits[limit].hits = 0;
        const struct checkup_finding *found = finding_of("limit_hit");
        ck_assert_uint_gt(found->step_count, 0);
        if (platforms[_i] == PLAIN || platforms[_i] == BUNDLE) {
            ck_assert_str_eq(found->steps[0].words, row->advice);
        } else if (platforms[_i] != ETCD) {
            assert_lacks(found->command, "--");
        }
    }
}
END_TEST

START_TEST(curl_sends_a_token_if_the_caller_did) {
    says(advise("halted", ENTRY_FAILS, 0)->command, "curl -G ");
    checkup->has_caller_token = true;
    says(advise("halted", ENTRY_FAILS, 0)->command, "curl -H \"Authorization: Bearer $TOKEN\" -G ");
}
END_TEST

START_TEST(facts_are_never_read_as_placeholders) {
    const struct checkup_finding found = {.facts.text = "{log} --replace it's"};
    choose_platform(COMPOSE);
    ck_assert_str_eq(advice_expand(checkup, &found, "{text}, {--replace}").text,
                     "{log} --replace it's, RAFTD_REPLACE=true");
    ck_assert_str_eq(advice_expand(checkup, &found, "a {argument}").text, "a '{log} --replace it'\\''s'");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_checked_fixture(tcase, given_a_healthy_cluster, end);
    tcase_add_loop_test(tcase, each_finding_has_steps_on_each_platform, 0, sizeof platforms / sizeof *platforms);
    tcase_add_loop_test(tcase, each_limit_has_steps_on_each_platform, 0, sizeof platforms / sizeof *platforms);
    tcase_add_test(tcase, curl_sends_a_token_if_the_caller_did);
    tcase_add_test(tcase, facts_are_never_read_as_placeholders);
}

CHECK_MAIN(add_tests)
