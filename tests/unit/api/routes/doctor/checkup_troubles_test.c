/* Follows each trouble from a node's samples, through its status, to the doctor's finding. */
#include "api/metrics/process.h"
#include "api/routes/doctor/advice.h"
#include "server/replies/response_json.h"

#include "tests/support/check_main.h"

#include <sys/resource.h>
#include <unistd.h>

static struct troubles troubles;
static struct node_status status = {.disk = {.free_bytes = UINT64_C(10) << 30}};
static struct troubles_sample sample = {.status = &status, .why_not_ready = "", .backup_error = ""};
static uint64_t filled_bytes_per_second;
static uint64_t logged_bytes_per_second;
static struct checkup checkup = {
    .service = {.manager = SERVICE_SYSTEMD}, .self = 1, .count = 1, .nodes = {{.id = 1, .member = true}}};
static struct checkup_findings findings;

/* Lets time pass, and runs the doctor. Returns the number of findings. */
static size_t run_minutes(unsigned minutes) {
    for (unsigned second = 0; second < 60 * minutes; second++) {
        sample.now_ms += 1000;
        status.disk.free_bytes -= filled_bytes_per_second + logged_bytes_per_second;
        sample.log_bytes += logged_bytes_per_second;
        troubles_add_sample(&troubles, &sample);
    }
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    json_write_member_uint64(&writer, "id", 1);
    troubles_write_status(&troubles, sample.now_ms, &writer);
    json_write_object_end(&writer);
    cJSON *parsed = response_json_parse(writer.data, writer.size);
    ck_assert(checkup_take_status(&checkup, 0, 0, parsed, &(struct checkup_clock){.known = false}));
    cJSON_Delete(parsed);
    json_writer_discard(&writer);
    findings.count = 0;
    checkup_troubles(&checkup, &findings);
    for (size_t i = 0; i < findings.count; i++) {
        advice_write(&checkup, &findings.list[i]);
    }
    return findings.count;
}

static void expect_finding(unsigned minutes, const char *code, enum checkup_severity severity) {
    ck_assert_uint_eq(run_minutes(minutes), 1);
    ck_assert_str_eq(findings.list[0].code, code);
    ck_assert_int_eq(findings.list[0].severity, severity);
}

START_TEST(failed_backup_is_a_warning_until_one_succeeds) {
    sample.backups_failed = 13;
    sample.backup_error = "disk full";
    expect_finding(1, "backup_failed", CHECKUP_WARNING);
    ck_assert_str_eq(findings.list[0].evidence, "13 since the node started; the last: disk full");
    sample.backup_error = "";
    expect_finding(14, "backup_failed", CHECKUP_HINT);
    ck_assert_ptr_nonnull(strstr(findings.list[0].problem, "backups, but the last one succeeded"));
    ck_assert_ptr_nonnull(strstr(findings.list[0].steps[0].command.text, "journalctl"));
    ck_assert_str_eq(findings.list[0].steps[0].remark, "its log shows the errors");
    ck_assert_uint_eq(run_minutes(1), 0);
}
END_TEST

START_TEST(failures_are_reported_as_long_as_their_alerts_fire) {
    status.snapshots_failed = 1;
    status.are_snapshots_failing = true;
    expect_finding(1, "snapshot_failed", CHECKUP_WARNING);
    status.are_snapshots_failing = false;
    expect_finding(59, "snapshot_failed", CHECKUP_HINT);
    sample.audit_failures = 1;
    expect_finding(10, "audit_failed", CHECKUP_PROBLEM);
    histogram_add(&sample.disk_writes, 1000000);
    ck_assert_uint_eq(run_minutes(1), 0);
    histogram_add(&sample.disk_writes, 1100000);
    expect_finding(2, "disk_paused", CHECKUP_HINT);
    ck_assert_uint_eq(run_minutes(1), 0);
}
END_TEST

START_TEST(unready_node_is_reported_unless_a_problem_explains_it) {
    sample.why_not_ready = "catching up";
    ck_assert_uint_eq(run_minutes(2), 0);
    expect_finding(1, "not_ready", CHECKUP_WARNING);
    findings.count = 0;
    checkup_add(&findings, &finding_no_leader, 0);
    checkup_troubles(&checkup, &findings);
    ck_assert_uint_eq(findings.count, 1);
    sample.why_not_ready = "";
    ck_assert_uint_eq(run_minutes(1), 0);
}
END_TEST

START_TEST(leader_reports_a_member_that_stays_behind) {
    status.raft = (struct raft_status){.last = {.index = 10005}, .peer_count = 1, .peers = {{.id = 3, .match_index = 5}}};
    ck_assert_uint_eq(run_minutes(10), 0);
    status.raft.last.index++;
    ck_assert_uint_eq(run_minutes(5), 0);
    expect_finding(1, "member_behind", CHECKUP_WARNING);
    ck_assert_uint_eq(findings.list[0].node, 3);
}
END_TEST

START_TEST(disk_is_filling_if_six_hours_are_left) {
    filled_bytes_per_second = status.disk.free_bytes / (8 * 3600);
    ck_assert_uint_eq(run_minutes(130), 0);
    expect_finding(10, "disk_filling", CHECKUP_WARNING);
    filled_bytes_per_second = 0;
    ck_assert_uint_eq(run_minutes(30), 0);
}
END_TEST

START_TEST(growing_log_is_only_a_hint_and_hides_no_other_growth) {
    logged_bytes_per_second = status.disk.free_bytes / (4 * 3600);
    expect_finding(60, "disk_filling", CHECKUP_HINT);
    filled_bytes_per_second = logged_bytes_per_second;
    expect_finding(15, "disk_filling", CHECKUP_WARNING);
}
END_TEST

START_TEST(one_large_file_is_only_a_hint) {
    ck_assert_uint_eq(run_minutes(60), 0);
    status.disk.free_bytes -= status.disk.free_bytes / 7;
    expect_finding(35, "disk_filling", CHECKUP_HINT);
}
END_TEST

START_TEST(descriptors_run_out) {
    struct process_figures process;
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){100, 100}), 0);
    ck_assert_uint_eq(run_minutes(10), 0);
    for (process_read(&process); process.open_descriptors <= 80; process_read(&process)) {
        ck_assert_int_ge(dup(STDERR_FILENO), 0);
    }
    ck_assert_uint_eq(run_minutes(5), 0);
    expect_finding(1, "few_descriptors", CHECKUP_WARNING);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, failed_backup_is_a_warning_until_one_succeeds);
    tcase_add_test(tcase, failures_are_reported_as_long_as_their_alerts_fire);
    tcase_add_test(tcase, unready_node_is_reported_unless_a_problem_explains_it);
    tcase_add_test(tcase, leader_reports_a_member_that_stays_behind);
    tcase_add_test(tcase, disk_is_filling_if_six_hours_are_left);
    tcase_add_test(tcase, growing_log_is_only_a_hint_and_hides_no_other_growth);
    tcase_add_test(tcase, one_large_file_is_only_a_hint);
    tcase_add_test(tcase, descriptors_run_out);
}

CHECK_MAIN_APART(add_tests)
