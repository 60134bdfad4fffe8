#include "server/common/process_manager.h"

#include "tests/support/check_main.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool is_child_of_init;

/* Replaces the C library's, because the test cannot choose its parent. */
pid_t getppid(void) {
    return is_child_of_init ? 1 : 2;
}

START_TEST(commands_name_the_unit) {
    static const char *const cases[][3] = {
        /* The cgroup, the command for this node, and the one for another node. */
        {"0::/system.slice/raftd.service\n", "systemctl restart raftd", "systemctl restart raftd"},
        {"1:name=systemd:/system.slice/etcd.service\n", "systemctl restart etcd", "systemctl restart etcd"},
        {"0::/system.slice/system-db.slice/db@a.service\n", "systemctl restart db@a", "systemctl restart UNIT"},
        {"0::/system.slice/etcd-2.service\n", "systemctl restart etcd-2", "systemctl restart UNIT"},
        {"0::/user.slice/user@1000.service/app.slice/kv.service\n", "systemctl restart kv --user",
         "systemctl restart kv --user"},
        {"0::/system.slice/a\\x20b.service\n", "systemctl restart UNIT", "systemctl restart UNIT"},
        {"0::/\n", "systemctl restart UNIT", "systemctl restart UNIT"},
        {"", "systemctl restart UNIT", "systemctl restart UNIT"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct service service = service_parse_cgroup(cases[i][0]);
        const struct service_command own = service_format_command(&service, SERVICE_RESTART, 1, true);
        const struct service_command other = service_format_command(&service, SERVICE_RESTART, 2, false);
        ck_assert_str_eq(own.text, cases[i][1]);
        ck_assert_str_eq(other.text, cases[i][2]);
    }
}
END_TEST

START_TEST(only_the_main_process_belongs_to_its_unit) {
    char number[24];
    snprintf(number, sizeof number, "%d", (int)getpid() + 1);
    setenv("SYSTEMD_EXEC_PID", number, 1);
    ck_assert_int_ne(service_detect().manager, SERVICE_SYSTEMD);
    snprintf(number, sizeof number, "%d", (int)getpid());
    setenv("SYSTEMD_EXEC_PID", number, 1);
    ck_assert_int_eq(service_detect().manager, SERVICE_SYSTEMD);
}
END_TEST

START_TEST(compose_declares_itself_and_its_project) {
    static const char *const cases[][2] = {
        {"shop_2-b", "shop_2-b"},
        {"7", "7"},
        {"", ""},
        {"Shop", ""},
        {"-f", ""},
        {"_a", ""},
        {"a b", ""},
        {"a;b", ""},
        {"$(a)", ""},
        {"a123456789b123456789c123456789d123456789e123456789f123456789g123", ""},
    };
    setenv("MANAGED_BY", "compose", 1);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        setenv("COMPOSE_PROJECT_NAME", cases[i][0], 1);
        const struct service service = service_detect();
        ck_assert_int_eq(service.manager, SERVICE_COMPOSE);
        ck_assert_str_eq(service.project, cases[i][1]);
    }
    setenv("MANAGED_BY", "other", 1);
    ck_assert_int_ne(service_detect().manager, SERVICE_COMPOSE);
    unsetenv("MANAGED_BY");
    ck_assert_int_ne(service_detect().manager, SERVICE_COMPOSE);
}
END_TEST

static void assert_command(struct service_command command, const char *expected) {
    ck_assert_str_eq(command.text, expected);
}

START_TEST(compose_commands_name_project_and_service) {
    struct service service = {.manager = SERVICE_COMPOSE};
    assert_command(service_format_command(&service, SERVICE_REPLACE, 2, false),
                   "RAFTD_REPLACE=true docker compose up -d --no-deps node2");
    assert_command(service_format_command(&service, SERVICE_LOG, 0, false), "docker compose logs");
    service = (struct service){.manager = SERVICE_COMPOSE, .project = "a", .needs_token = true};
    assert_command(service_format_command(&service, SERVICE_RECOVER, 3, false), "server/package/recover.sh node3 -p a");
    assert_command(service_format_addition(&service, 4), "server/package/resize.sh 5 -p a");
    assert_command(service_format_addition(&service, 3), "server/package/replace.sh node3 -p a");
    assert_command(service_format_exec(&service, 1, "raftctl upgrade"),
                   "docker compose -p a exec -T -e RAFTCTL_TOKEN node1 raftctl upgrade");
    assert_command(service_format_exec(&service, 1, "raftd doctor"), "docker compose -p a exec -T node1 raftd doctor");
    service.is_compose_1 = true;
    assert_command(service_format_command(&service, SERVICE_REPLACE, 2, false),
                   "RAFTD_REPLACE=true docker-compose -p a up -d --no-deps node2");
}
END_TEST

START_TEST(helm_declares_itself_with_valid_names) {
    static const char *const invalid[][2] = {
        {"HOSTNAME", "raftd"},
        {"HOSTNAME", "a b-1"},
        {"POD_NAMESPACE", ""},
        {"HELM_RELEASE", "-f"},
        {"POD_NAMESPACE", "$(a)"},
        {"MANAGED_BY", "other"},
        {"HELM_RELEASE", "a123456789b123456789c123456789d123456789e123456789f123456789g123"}};
    setenv("MANAGED_BY", "helm", 1);
    setenv("HELM_RELEASE", "db", 1);
    setenv("POD_NAMESPACE", "shop", 1);
    setenv("HOSTNAME", "db-2-raftd-10", 1);
    const struct service service = service_detect();
    assert_command(service_format_command(&service, SERVICE_RESTART, 1, false), "kubectl -n shop delete pod db-2-raftd-0");
    assert_command(service_format_command(&service, SERVICE_LOG, 0, false),
                   "kubectl -n shop logs statefulset/db-2-raftd --all-pods");
    assert_command(service_format_upgrade(&service, ""), "helm upgrade db CHART -n shop --reuse-values");
    setenv(invalid[_i][0], invalid[_i][1], 1);
    ck_assert_int_ne(service_detect().manager, SERVICE_HELM);
    unsetenv("MANAGED_BY");
}
END_TEST

static void name_main_process(pid_t pid) {
    char number[24];
    snprintf(number, sizeof number, "%d", (int)pid);
    setenv("SYSTEMD_EXEC_PID", number, 1);
}

/* Returns true if a process in this cgroup has a bundle. */
static bool detect_bundle(const char *cgroup, const char *marker_path) {
    FILE *file = tmpfile();
    ck_assert_ptr_nonnull(file);
    ck_assert(fputs(cgroup, file) >= 0 && fflush(file) == 0);
    char cgroup_path[64];
    snprintf(cgroup_path, sizeof cgroup_path, "/proc/self/fd/%d", fileno(file));
    struct service service = {0};
    const bool has_bundle = service_detect_bundle_at(cgroup_path, marker_path, &service);
    fclose(file);
    ck_assert(service.has_bundle == has_bundle);
    return has_bundle;
}

START_TEST(bundle_needs_its_marker_and_the_main_process_of_the_system_unit) {
    const char *const unit = "2:cpu:/\n1:name=systemd:/system.slice/raftd.service\n";
    name_main_process(getpid());
    ck_assert(detect_bundle(unit, "/dev/null"));
    ck_assert(!detect_bundle(unit, "/dev/null/missing"));
    ck_assert(!detect_bundle("0::/system.slice/system-raftd.slice/raftd@2.service\n", "/dev/null"));
    ck_assert(!detect_bundle("0::/user.slice/user@1000.service/app.slice/raftd.service\n", "/dev/null"));
    ck_assert(!detect_bundle("0::/user.slice/session-1.scope\n", "/dev/null"));
    name_main_process(getpid() + 1);
    ck_assert(!detect_bundle(unit, "/dev/null"));
    is_child_of_init = true; /* As under a systemd that does not name the main process. */
    ck_assert(detect_bundle(unit, "/dev/null"));
    is_child_of_init = false;
}
END_TEST

START_TEST(commands_on_data_run_in_the_nodes_container) {
    struct service service = {.manager = SERVICE_COMPOSE};
    assert_command(service_format_command(&service, SERVICE_SHOW_SPACE, 2, false),
                   "docker compose exec -T node2 df -h /var/lib/raftd");
    service = (struct service){.manager = SERVICE_HELM, .helm = {"db", "shop", "db-raftd"}};
    assert_command(service_format_command(&service, SERVICE_SHOW_SPACE, 2, false),
                   "kubectl -n shop exec db-raftd-1 -- df -h /var/lib/raftd");
}
END_TEST

START_TEST(helm_recovers_without_naming_a_node) {
    const struct service service = {.manager = SERVICE_HELM, .helm = {"db", "shop", "db-raftd"}};
    const struct service_command command = service_format_command(&service, SERVICE_RECOVER, 0, false);
    ck_assert_msg(strstr(command.text, "restore.from=survivor") != NULL, "%s", command.text);
}
END_TEST

START_TEST(bundle_commands_use_raftd_node) {
    struct service service = {.manager = SERVICE_SYSTEMD, .unit = "raftd", .has_bundle = true};
    assert_command(service_format_command(&service, SERVICE_REPLACE, 2, true), "raftd-node join");
    assert_command(service_format_command(&service, SERVICE_REBUILD, 2, false), "raftd-node join");
    assert_command(service_format_command(&service, SERVICE_RECOVER, 2, false), "raftd-node recover");
    assert_command(service_format_command(&service, SERVICE_RESTART, 2, false), "systemctl restart raftd");
    service.has_bundle = false;
    assert_command(service_format_command(&service, SERVICE_REPLACE, 2, true), "raftd --id 2 --replace ...");
    assert_command(service_format_command(&service, SERVICE_RECOVER, 2, false), "raftd recover --data-dir DIR");
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_loop_test(tcase, helm_declares_itself_with_valid_names, 0, 7);
    tcase_add_test(tcase, compose_declares_itself_and_its_project);
    tcase_add_test(tcase, compose_commands_name_project_and_service);
    tcase_add_test(tcase, bundle_needs_its_marker_and_the_main_process_of_the_system_unit);
    tcase_add_test(tcase, commands_on_data_run_in_the_nodes_container);
    tcase_add_test(tcase, helm_recovers_without_naming_a_node);
    tcase_add_test(tcase, bundle_commands_use_raftd_node);
    tcase_add_test(tcase, commands_name_the_unit);
    tcase_add_test(tcase, only_the_main_process_belongs_to_its_unit);
}

CHECK_MAIN(add_tests)
