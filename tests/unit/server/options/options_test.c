#include "server/options/options.h"
#include "server/options/memory_limit.h"
#include "server/options/help.h"

#include "tests/support/check_main.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { WORDS_MAX = 32 };

/* Space-separated words as a NULL-terminated array. */
struct words {
    char text[1024];
    const char *list[WORDS_MAX];
};

static const char *const *split(struct words *words, const char *text) {
    size_t count = 0;
    ck_assert_uint_lt(strlen(text), sizeof words->text);
    strcpy(words->text, text);
    for (char *at = strtok(words->text, " "); at != NULL; at = strtok(NULL, " ")) {
        ck_assert_uint_lt(count, WORDS_MAX - 1);
        words->list[count++] = at;
    }
    words->list[count] = NULL;
    return words->list;
}

static enum options_end read_options(const char *arguments, const char *environment, struct options *options,
                                     struct options_message *message) {
    struct words argument_words;
    struct words environment_words;
    return options_read(split(&argument_words, arguments), split(&environment_words, environment), options, message);
}

static struct options good(const char *arguments, const char *environment) {
    struct options options;
    struct options_message message = {.text = ""};
    ck_assert_msg(read_options(arguments, environment, &options, &message) == OPTIONS_RUN, "%s: %s", arguments,
                  message.text);
    return options;
}

/* The line says `part` and nothing is filled in. */
static void wrong(const char *arguments, const char *environment, const char *part) {
    struct options options;
    memset(&options, 0x5A, sizeof options);
    struct options_message message = {.text = ""};
    ck_assert_msg(read_options(arguments, environment, &options, &message) == OPTIONS_WRONG, "%s was taken", arguments);
    ck_assert_msg(strstr(message.text, part) != NULL, "%s: '%s' does not say '%s'", arguments, message.text, part);
    ck_assert_ptr_null(strchr(message.text, '\n'));
    ck_assert_uint_eq(options.id, UINT64_C(0x5A5A5A5A5A5A5A5A));
}

static const struct {
    const char *arguments;
    const char *environment;
    const char *error; /* NULL: none. */
} settings[] = {
    {"", "RAFTD_DATADIR=secret",
     "RAFTD_DATADIR is not an option, so correct or unset it; the nearest one is RAFTD_DATA_DIR"},
    {"", "RAFTD_BACKUP_DIRECTORY=secret", "is RAFTD_BACKUP_DIR"},
    {"", "RAFTD_TOKENS_FILE=secret", "is RAFTD_TOKEN_FILE"},
    {"", "RAFTD_NODE_ID=2", "is RAFTD_ID"},
    {"", "RAFTD_data_dir=a", "is RAFTD_DATA_DIR"},
    {"", "RAFTD_PORT=8002", "see raftd --help"},
    {"", "RAFTD_=secret", "see raftd --help"},
    {"", "RAFTD_DATA_DIR=\"/a\"", "RAFTD_DATA_DIR: the path \"/a\" begins with a literal \""},
    {"--backup-dir=~/a", "", "--backup-dir: the path ~/a"},
    {"", "RAFTD_AUDIT_LOG=$HOME/a", "literal $"},
    {"--data-dir=\t/a", "", "begins or ends with white space"},
    {"--data-dir=/a\t", "", "begins or ends with white space"},
    {"--allow-origin http://a,*", "", "'*' never matches"},
    {"--allow-origin app:3000", "", "SCHEME://"},
    {"--allow-origin http://app/page", "", "never matches"},
    {"--allow-origin https://*.a.test", "", "never matches"},
    {"", "RAFTD_ALLOW_HOST=.a.test", "RAFTD_ALLOW_HOST: '.a.test' never matches"},
    {"--allow-host a;b", "", "never matches"},
    {"--allow-origin HTTP://a/,https://b:443,http://[::1]:3000,tauri://localhost,null,file://,app://.", "", NULL},
    {"--allow-host a_b,a.test.,a:80,https://a/b,::1 --data-dir a~", "RAFTD_DATA_DIR=~", NULL},
    {"--allow-host 10.0.0.0/8", "", "never matches"},
    {"--insecure", "RAFTD_TOKEN=secret", "set RAFTD_TOKEN_FILE"},
    {"--insecure", "RAFTD_TOKEN=root:secret", NULL},
    {"--insecure --token-file a", "RAFTD_TOKEN=secret", NULL},
    {"", "RAFTD_TOKEN=a RAFTD_IMAGE=a RAFTD_PORT_PREFIX=900 RAFTD_APP=a", NULL},
    {"--token-file a", "RAFTD=a RAFTD_EMPTY= RAFTD_TOKEN=a RAFTD_URLS=a RAFTD_LOG_LEVEL=info", NULL},
    {"", "RAFTD_SERVICE_HOST=a RAFTD_PEERS_SERVICE_PORT_HTTP=1 RAFTD_PORT=tcp://a:1 RAFTD_0_PORT_8001_TCP_ADDR=a", NULL},
    {"", "RAFTD_1_NAME=/app/raftd RAFTD_ENV_RAFTD_ID=1", NULL},
};

START_TEST(settings_that_cannot_work_are_rejected) {
    struct options options;
    if (settings[_i].error == nullptr) {
        options = good(settings[_i].arguments, settings[_i].environment);
        options_clear(&options);
        return;
    }
    struct options_message message;
    wrong(settings[_i].arguments, settings[_i].environment, settings[_i].error);
    read_options(settings[_i].arguments, settings[_i].environment, &options, &message);
    ck_assert_ptr_null(strstr(message.text, "secret"));
}
END_TEST

START_TEST(a_relative_backup_directory_is_rejected_only_in_the_root) {
    char before[4096];
    struct options here = good("--backup-dir ./backups", "");
    ck_assert(getcwd(before, sizeof before) != NULL && chdir("/") == 0);
    wrong("--backup-dir ./backups", "", "is relative to /");
    ck_assert_int_eq(chdir(before), 0);
    options_clear(&here);
}
END_TEST

START_TEST(nodes_of_one_host_share_its_memory) {
    struct options alone = good("", "");
    struct options one_of_many = good("", "RAFTD_NODES_PER_HOST=100");
    ck_assert_uint_gt(one_of_many.limits.state_bytes_max, 0);
    ck_assert_uint_le(one_of_many.limits.state_bytes_max, alone.limits.state_bytes_max / 100);
    ck_assert_uint_lt(one_of_many.limits.account_bytes, alone.limits.account_bytes);
    options_clear(&alone);
    options_clear(&one_of_many);

    ck_assert_uint_eq(memory_limit_share_bytes(UINT64_MAX, 900, 3, false), 300);
    ck_assert_uint_eq(memory_limit_share_bytes(150, 900, 3, false), 150);
    ck_assert_uint_eq(memory_limit_share_bytes(150, 900, 3, true), 50);
    ck_assert_uint_eq(memory_limit_share_bytes(UINT64_MAX, 900, 1, true), UINT64_MAX);
    ck_assert_uint_eq(memory_limit_share_bytes(UINT64_MAX, UINT64_MAX, 3, true), UINT64_MAX);
}
END_TEST

START_TEST(without_an_argument_it_is_a_cluster_of_one_on_loopback) {
    struct options options = good("", "");
    ck_assert_uint_eq(options.id, 1);
    ck_assert_str_eq(options.listen.host, "127.0.0.1");
    ck_assert_uint_eq(options.listen.port, 8001);
    ck_assert_str_eq(options.advertise_url, "http://127.0.0.1:8001");
    ck_assert_str_eq(options.client_url, "http://127.0.0.1:8001");
    ck_assert_str_eq(options.data_dir, "./raftd-data");
    ck_assert_uint_eq(options.cluster.count, 1);
    ck_assert_uint_eq(options.cluster.list[0].id, 1);
    ck_assert(options.cluster.list[0].voter);
    ck_assert_str_eq(options.cluster.list[0].url, "http://127.0.0.1:8001");
    ck_assert_str_eq(options.machine->name, "hashmap");
    ck_assert_uint_eq(options.heartbeat_ms, 100);
    ck_assert_uint_eq(options.election_timeout_ms, 1000);
    ck_assert_int_eq(options.log_level, DIAGNOSTICS_INFO);
    ck_assert(!options.log_json);
    ck_assert(!options.insecure);
    ck_assert_ptr_null(options.allow_hosts[0]);
    ck_assert_ptr_null(options.allow_origins[0]);
    ck_assert_uint_eq(options.limits.command_bytes_max, 1048576);
    ck_assert_uint_eq(options.limits.query_bytes_max, 65536);
    ck_assert_uint_eq(options.limits.header_bytes_max, 0);
    ck_assert_uint_eq(options.limits.ndjson_bytes_max, 64 * 1048576);
    ck_assert_uint_eq(options.limits.connections_max, 1024);
    ck_assert_uint_eq(options.limits.idle_timeout_ms, 75000);
    options_clear(&options);
}
END_TEST

static const char three[] = "1=http://a:8001,2=http://b:8002,3=http://c:8003";

START_TEST(a_node_of_a_cluster_takes_its_url_from_the_list) {
    char arguments[256];
    snprintf(arguments, sizeof arguments, "--id 2 --listen 0.0.0.0:8002 --insecure --cluster %s", three);
    struct options options = good(arguments, "");
    ck_assert_str_eq(options.advertise_url, "http://b:8002");
    ck_assert_str_eq(options.client_url, "http://b:8002");
    ck_assert_uint_eq(options.cluster.count, 3);
    options_clear(&options);
    options = good("--cluster 7=http://127.0.0.1:8001", ""); /* Which one this is need not be said. */
    ck_assert_uint_eq(options.id, 7);
    options_clear(&options);
}
END_TEST

START_TEST(every_option_is_read) {
    struct options options = good(
        "--id 9007199254740991 --listen [::1]:9000 --advertise http://n:9 --client-url http://c:9 --data-dir /d --machine register "
        "--heartbeat 10ms --election-timeout 50ms --log-level debug --log-format json --insecure --allow-host x --allow-origin "
        "http://o",
        "");
    ck_assert_uint_eq(options.id, UINT64_C(9007199254740991));
    ck_assert_str_eq(options.listen.host, "::1");
    ck_assert_str_eq(options.advertise_url, "http://n:9");
    ck_assert_str_eq(options.client_url, "http://c:9");
    ck_assert_str_eq(options.data_dir, "/d");
    ck_assert_str_eq(options.machine->name, "register");
    ck_assert_uint_eq(options.heartbeat_ms, 10);
    ck_assert_uint_eq(options.election_timeout_ms, 50);
    ck_assert_int_eq(options.log_level, DIAGNOSTICS_DEBUG);
    ck_assert(options.log_json);
    ck_assert(options.insecure);
    ck_assert_str_eq(options.allow_hosts[0], "x");
    ck_assert_str_eq(options.allow_origins[0], "http://o");
    options_clear(&options);
    options = good(
        "--max-command-bytes 2MiB --max-query-bytes 1KiB --max-ndjson-bytes 3MiB --max-connections 5 --max-queued-bytes "
        "4MiB --max-queued-commands 6 --cache-bytes 0 --snapshot-entries 1",
        "");
    ck_assert_uint_eq(options.limits.command_bytes_max, 2097152);
    ck_assert_uint_eq(options.limits.query_bytes_max, 1024);
    ck_assert_uint_eq(options.limits.ndjson_bytes_max, 3145728);
    ck_assert_uint_eq(options.limits.connections_max, 5);
    ck_assert_uint_eq(options.limits.queued_bytes_max, 4194304);
    ck_assert_uint_eq(options.limits.queued_commands_max, 6);
    ck_assert_uint_eq(options.cache_bytes, 0);
    ck_assert_uint_eq(options.snapshot_entries, 1);
    options_clear(&options);
}
END_TEST

START_TEST(an_ipv6_address_is_advertised_in_brackets) {
    struct options options = good("--listen [::1]:8001", "");
    ck_assert_str_eq(options.advertise_url, "http://[::1]:8001");
    options_clear(&options);
}
END_TEST

START_TEST(every_option_can_come_from_the_environment) {
    struct options options =
        good("", "RAFTD_DATA_DIR=/e RAFTD_ID=7 RAFTD_INSECURE=true RAFTD_ALLOW_HOST=a,b RAFTD_HEARTBEAT=20ms OTHER=1");
    ck_assert_str_eq(options.data_dir, "/e");
    ck_assert_uint_eq(options.id, 7);
    ck_assert(options.insecure);
    ck_assert_str_eq(options.allow_hosts[1], "b");
    ck_assert_uint_eq(options.heartbeat_ms, 20);
    options_clear(&options);
}
END_TEST

START_TEST(the_command_line_wins_over_the_environment) {
    struct options options =
        good("--id 2 --allow-host c --insecure=false", "RAFTD_ID=nonsense RAFTD_ALLOW_HOST=a RAFTD_INSECURE=1");
    ck_assert_uint_eq(options.id, 2);
    ck_assert_str_eq(options.allow_hosts[0], "c");
    ck_assert_ptr_null(options.allow_hosts[1]);
    ck_assert(!options.insecure);
    options_clear(&options);
}
END_TEST

START_TEST(an_empty_variable_counts_as_absent) {
    struct options options = good("", "RAFTD_ID= RAFTD_CLUSTER=");
    ck_assert_uint_eq(options.id, 1);
    options_clear(&options);
}
END_TEST

START_TEST(values_may_follow_an_equals_sign_and_lists_may_be_repeated) {
    struct options options = good("--id=3 --allow-origin=http://a --allow-origin http://b,http://c --id=4", "");
    ck_assert_uint_eq(options.id, 4);
    ck_assert_str_eq(options.allow_origins[0], "http://a");
    ck_assert_str_eq(options.allow_origins[2], "http://c");
    ck_assert_ptr_null(options.allow_origins[3]);
    options_clear(&options);
}
END_TEST

START_TEST(help_and_version_are_told_apart) {
    struct options options;
    struct options_message message;
    ck_assert_int_eq(read_options("--id 2 --help", "", &options, &message), OPTIONS_HELP);
    ck_assert_int_eq(read_options("--version", "", &options, &message), OPTIONS_VERSION);
}
END_TEST

START_TEST(the_chosen_port_replaces_port_zero) {
    struct options options = good("--listen [::1]:0", "");
    ck_assert(options_need_free_port(&options));
    options_set_port(&options, 4711);
    ck_assert(!options_need_free_port(&options));
    ck_assert_str_eq(options.advertise_url, "http://[::1]:4711");
    ck_assert_str_eq(options.client_url, "http://[::1]:4711");
    ck_assert_str_eq(options.cluster.list[0].url, "http://[::1]:4711");
    options_clear(&options);

    options = good("--listen localhost:0 --client-url https://proxy --tls-cert c --tls-key k", "");
    options_set_port(&options, 4711);
    ck_assert_str_eq(options.advertise_url, "https://localhost:4711");
    ck_assert_str_eq(options.client_url, "https://proxy");
    options_clear(&options);
}
END_TEST

START_TEST(port_zero_excludes_options_that_need_the_port) {
    wrong("--listen 127.0.0.1:0 --id 1 --cluster 1=http://127.0.0.1:1,2=http://127.0.0.1:2", "", "used with --cluster");
    wrong("--id 2 --join http://127.0.0.1:1", "RAFTD_LISTEN=127.0.0.1:0", "used with --join");
    wrong("--listen 127.0.0.1:0 --discover localhost:1 --expect 3", "", "used with --discover");
    wrong("--listen 127.0.0.1:0 --advertise http://127.0.0.1:1", "", "used with --advertise");
    wrong("--listen 0.0.0.0:0 --insecure", "", "like 127.0.0.1:0, not 0.0.0.0");
}
END_TEST

START_TEST(numbers_out_of_range_are_refused) {
    wrong("--id 0", "", "--id: '0' is not a number from 1 to 9007199254740991");
    wrong("--id 9007199254740992", "", "--id");
    wrong("--id x", "", "'x'");
    wrong("", "RAFTD_ID=0", "RAFTD_ID: '0'");
    wrong("--listen 127.0.0.1:65536", "", "port from 0 to 65535");
    wrong("--max-connections 0", "", "--max-connections");
    wrong("--snapshot-entries 0", "", "--snapshot-entries");
    wrong("--snapshot-entries 1000000001", "", "--snapshot-entries");
    wrong("", "RAFTD_SNAPSHOT_ENTRIES=many", "RAFTD_SNAPSHOT_ENTRIES");
    wrong("--max-command-bytes 1023", "", "from 1024");
    wrong("--max-command-bytes 1MB", "", "64KiB");
}
END_TEST

START_TEST(durations_are_checked_at_their_edges) {
    wrong("--heartbeat 9ms", "", "--heartbeat: '9ms' is not a duration");
    wrong("--heartbeat 100", "", "like 250ms");
    wrong("--election-timeout 49ms --heartbeat 10ms", "", "--election-timeout");
    wrong("--election-timeout 199ms", "", "two heartbeats");
    struct options options = good("--election-timeout 200ms", "");
    options_clear(&options);
}
END_TEST

START_TEST(identical_nodes_are_told_a_name_and_a_number) {
    wrong("--discover raftd:8001", "", "needs --expect");
    wrong("--expect 3", "", "needs --discover");
    wrong("--discover raftd --expect 3", "", "HOST:PORT");
    wrong("--discover RAFTD_LISTEN=raftd:8001 --expect 3", "", "HOST:PORT");
    wrong("--discover raftd:8001 --expect 0", "", "--expect");
    wrong("--discover raftd:8001 --expect 32", "", "from 1 to 31");
    wrong("--discover raftd:8001 --expect 3 --join http://a:1", "", "cannot be used with");
    wrong("--discover raftd:8001 --expect 3 --cluster 1=http://a:1 --id 1", "", "cannot be used with");
    wrong("--discover raftd:8001 --expect 3 --restore b", "", "cannot be used with");
    wrong("--discover raftd:8001 --expect 3 --replace", "", "cannot be used with");
    wrong("--discover raftd:8001 --expect 3 --tls-cert c --tls-key k", "", "certificate");
    wrong("--discover raftd:8001 --expect 3", "", "other nodes cannot reach --listen 127.0.0.1");
    wrong("--discover raftd:8001 --expect 3 --listen 0.0.0.0:8001 --token-file a", "", "--discover has no TLS");
    struct options options = good("--discover raftd:8001 --expect 3 --listen 0.0.0.0:8001 --insecure --allow-host a", "");
    ck_assert_str_eq(options.discover, "raftd:8001");
    ck_assert_uint_eq(options.expect, 3);
    ck_assert_uint_eq(options.id, 0);
    ck_assert_str_eq(options.advertise_url, "");
    ck_assert_str_eq(options.client_url, "");
    ck_assert_uint_eq(options.cluster.count, 0);
    ck_assert_str_eq(options.allow_hosts[0], "a");
    ck_assert_str_eq(options.allow_hosts[1], "raftd");
    ck_assert_ptr_null(options.allow_hosts[2]);
    options_clear(&options);
    options = good("--discover my_raftd.example:8001 --expect 3 --listen 10.0.0.1:8001 --insecure", "");
    options_clear(&options);
    options = good("--insecure --discover raftd:8001 --expect 31 --id 7 --advertise http://a:1", "");
    ck_assert_uint_eq(options.id, 7);
    ck_assert_str_eq(options.client_url, "http://a:1");
    options_clear(&options);
}
END_TEST

START_TEST(backups_have_a_place) {
    wrong("--backup-dir b --backup-every 999ms", "", "--backup-every");
    wrong("--backup-dir b --backup-every 721h", "", "--backup-every");
    wrong("--backup-dir b --backup-keep 0", "", "--backup-keep");
    wrong("--backup-every 1h", "", "need --backup-dir");
    wrong("", "RAFTD_BACKUP_KEEP=3", "need --backup-dir");
    struct options options = good("--backup-dir b --backup-every 720h", "");
    ck_assert_str_eq(options.backup_dir, "b");
    ck_assert_uint_eq(options.backup_every_ms, 720 * 3600000U);
    ck_assert_uint_eq(options.backup_keep, 24);
    options_clear(&options);
}
END_TEST

START_TEST(a_machine_with_a_slash_is_a_library_which_is_not_opened_here) {
    struct options options = good("--machine ./no/such.so", "");
    ck_assert_str_eq(options.machine_path, "./no/such.so");
    ck_assert_ptr_null(options.machine);
    options_clear(&options);
}
END_TEST

START_TEST(an_unknown_option_or_a_missing_value_is_refused) {
    wrong("--nonsense", "", "unknown option '--nonsense'");
    wrong("--idx 1", "", "unknown option '--idx'");
    wrong("-v", "", "unknown option '-v'");
    wrong("serve", "", "unexpected argument 'serve'");
    wrong("--id", "", "--id needs a value");
    wrong("--id --insecure", "", "--id needs a value");
    wrong("--data-dir=", "", "--data-dir needs a value");
    wrong("--allow-host=", "", "--allow-host needs a value");
    wrong("--insecure=maybe", "", "--insecure");
    wrong("--machine tape", "", "hashmap, register, etcd, sqlite, a library like ./mine.so, or a program");
    wrong("--log-level loud", "", "warning");
    wrong("--log-format xml", "", "text or json");
    wrong("--advertise node1:8001", "", "--advertise");
    wrong("--client-url http://a/b", "", "--client-url");
}
END_TEST

START_TEST(whose_place_is_to_be_taken_is_where_others_are) {
    struct options options = good("--replace --id 1 --cluster 1=http://a:1,2=http://b:1 --insecure --listen 0.0.0.0:1", "");
    ck_assert(options.replace);
    options_clear(&options);
    wrong("--replace", "", "--cluster or --join");
    wrong("--id 1", "RAFTD_REPLACE=true", "--cluster or --join");
    wrong("--id 1 --cluster 1=http://a:1 --replace", "", "--cluster or --join");
}
END_TEST

START_TEST(a_backup_is_for_a_node_that_founds_a_cluster) {
    struct options options = good(
        "--insecure --restore backup --cluster 1=http://a:1,2=http://b:1 --id 2 --listen 127.0.0.1:1 --audit-log -", "");
    ck_assert_str_eq(options.restore_file, "backup");
    ck_assert_str_eq(options.audit_log, "-");
    options_clear(&options);
    options = good("--insecure --restore backup --join http://a:1 --id 4", ""); /* With data, both mean nothing. */
    options_clear(&options);
    wrong("--restore", "", "--restore needs a value");
}
END_TEST

START_TEST(values_are_read_as_people_and_templates_write_them) {
    struct options options =
        good("--id \t2\r --cluster 1=http://localhost:1,\t2=http://localhost:2/,\n --allow-host \t --machine Register\n",
             "RAFTD_DATA_DIR=/data\r RAFTD_AUDIT_LOG=-\r\n RAFTD_AUDIT_WRITES=True\r RAFTD_JOIN=\r "
             "RAFTD_LOG_FORMAT=JSON RAFTD_LOG_LEVEL=DEBUG\t RAFTD_HEARTBEAT=\t50ms RAFTD_INSECURE=False");
    ck_assert(options.id == 2 && options.cluster.count == 2 && options.heartbeat_ms == 50);
    ck_assert_str_eq(options.advertise_url, "http://localhost:2");
    ck_assert_str_eq(options.machine->name, "register");
    ck_assert_str_eq(options.data_dir, "/data");
    ck_assert_str_eq(options.audit_log, "-");
    ck_assert(options.audit_writes && !options.insecure && options.log_json && options.log_level == DIAGNOSTICS_DEBUG);
    options_clear(&options);

    options = good("--insecure --discover \traftd:8001\t --expect 3 --advertise http://a:1\t", "");
    ck_assert_str_eq(options.discover, "raftd:8001");
    options_clear(&options);

    wrong("--data-dir \r", "", "--data-dir needs a value");
    wrong("", "RAFTD_CLUSTER=,", "RAFTD_CLUSTER"); /* The node must not create a cluster of one. */
}
END_TEST

START_TEST(paths_and_commands_keep_their_case_and_spaces) {
    struct options options = good("--data-dir Da\tta, --machine exec:./Run\t\n", "");
    ck_assert_str_eq(options.data_dir, "Da\tta,");
    ck_assert_str_eq(options.machine_path, "exec:./Run\t");
    options_clear(&options);
}
END_TEST

START_TEST(clearing_frees_paths_and_words) {
    enum { ROUNDS = 1000 };
    const size_t before = mallinfo2().uordblks;
    for (int round = 0; round < ROUNDS; round++) {
        struct options options =
            good("--insecure --data-dir a --discover raftd:8001 --expect 3 --advertise http://a:1", "");
        options_clear(&options);
    }
    /* The allocator caches a few blocks. A leaked one would take at least 32 bytes in each round. */
    ck_assert_uint_lt(mallinfo2().uordblks, before + (ROUNDS * 16));
}
END_TEST

START_TEST(options_of_later_versions_are_not_known) {
    const char *const later[] = {"--discover-cluster", "--backup"};
    for (size_t i = 0; i < sizeof later / sizeof later[0]; i++) {
        wrong(later[i], "", "unknown option");
    }
}
END_TEST

START_TEST(a_cluster_list_is_checked_against_this_node) {
    wrong("--id 4 --cluster 1=http://a:1,2=http://b:1", "", "--id 4 is not in the list");
    wrong("--cluster 1=http://a:1,2=http://b:1", "", "--id");
    wrong("--id 1 --cluster 1=http://a:1,1=http://b:1", "", "listed twice");
    wrong("--id 1 --cluster 1=http://a:1,2=http://a:1", "", "listed twice");
    wrong("--id 1 --cluster a", "", "--cluster");
    wrong("--id 1", "RAFTD_CLUSTER=a", "RAFTD_CLUSTER");
    wrong("--id 1 --cluster 1=http://a:1,2=http://b:1 --advertise http://c:1", "", "is not what --cluster lists");
    struct options options = good("--insecure --id 1 --cluster 1=http://a:1,2=http://b:1 --advertise http://a:1", "");
    options_clear(&options);
}
END_TEST

START_TEST(every_address_of_the_machine_is_none_to_call) {
    wrong("--listen 0.0.0.0:8001 --insecure", "", "add --advertise");
    wrong("--listen [::]:8001 --insecure", "", "add --advertise");
    struct options options = good("--listen 0.0.0.0:8001 --insecure --advertise http://node1:8001", "");
    ck_assert_str_eq(options.cluster.list[0].url, "http://node1:8001");
    options_clear(&options);
}
END_TEST

START_TEST(with_tls_nodes_call_each_other_by_https) {
    struct options options = good("--tls-cert c --tls-key k --tls-ca a", "");
    ck_assert_str_eq(options.advertise_url, "https://127.0.0.1:8001");
    ck_assert_str_eq(options.client_url, "https://127.0.0.1:8001");
    ck_assert_str_eq(options.tls_ca, "a");
    options_clear(&options);
    options = good("--id 1 --tls-cert c --tls-key k --cluster 1=https://a:1,2=https://b:1 --client-url http://proxy", "");
    options_clear(&options);
    wrong("--tls-cert c", "", "--tls-cert and --tls-key must be given together");
    wrong("--tls-key k", "", "--tls-cert and --tls-key must be given together");
    wrong("--tls-ca a", "", "--tls-ca needs both");
    wrong("--insecure --tls-cert c --tls-key k --id 1 --cluster 1=https://a:1,2=http://b:1", "",
          "http://b:1: node URLs must begin with");
    wrong("--tls-cert c --tls-key k --advertise http://a:1", "", "http://a:1: node URLs must begin with");
    wrong("--insecure --tls-cert c --tls-key k --id 2 --join http://a:1", "", "http://a:1: node URLs must begin with");
    wrong("--id 1 --cluster 1=https://a:1,2=https://b:1", "",
          "node URLs must begin with http:// when --tls-cert is not given");
}
END_TEST

START_TEST(while_tls_is_optional_urls_may_be_either) {
    struct options options = good("--tls-cert c --tls-key k --tls-optional", "");
    ck_assert_str_eq(options.advertise_url, "http://127.0.0.1:8001"); /* As before. */
    options_clear(&options);
    options = good("--insecure --tls-cert c --tls-key k --tls-optional --id 1 --cluster 1=https://a:1,2=http://b:1", "");
    ck_assert_str_eq(options.advertise_url, "https://a:1");
    options_clear(&options);
}
END_TEST

START_TEST(listening_beyond_loopback_needs_tokens_or_insecure) {
    wrong("--listen 192.0.2.1:8001", "", "--insecure if");
    wrong("--listen node1:8001", "", "add --token-file");
    wrong("--tokens-optional", "", "needs --token-file");
    wrong("--tls-optional", "", "needs --tls-cert");
    wrong("--listen 0.0.0.0:8001 --advertise http://node1:8001", "", "--insecure if");
    struct options options = good("--listen localhost:8001", "");
    ck_assert_ptr_null(options.token_file);
    options_clear(&options);
    options = good("--listen 192.0.2.1:8001 --token-file tokens", "");
    ck_assert_str_eq(options.token_file, "tokens");
    options_clear(&options);
    options = good("--listen 192.0.2.1:8001", "RAFTD_TOKEN_FILE=/run/secrets/raftd");
    ck_assert_str_eq(options.token_file, "/run/secrets/raftd");
    options_clear(&options);
}
END_TEST

START_TEST(a_command_must_fit_where_commands_go) {
    wrong("--max-command-bytes 2MiB --max-ndjson-bytes 1MiB", "", "--max-command-bytes");
    wrong("--max-command-bytes 2MiB --max-queued-bytes 1MiB", "", "--max-command-bytes");
}
END_TEST

START_TEST(a_node_that_joins_lists_nobody) {
    struct options options = good("--insecure --id 4 --join http://a:8001 --learner --replace", "");
    ck_assert_str_eq(options.join_url, "http://a:8001");
    ck_assert(options.learner && options.replace);
    ck_assert_uint_eq(options.cluster.count, 0);
    options_clear(&options);
    options = good("--insecure", "RAFTD_JOIN=http://a RAFTD_ID=2 RAFTD_LEARNER=true");
    ck_assert_str_eq(options.join_url, "http://a");
    ck_assert(options.learner && !options.replace);
    options_clear(&options);
    wrong("--id 4 --join a:8001", "", "--join: 'a:8001' is not a URL");
    wrong("--id 1 --join http://a --cluster 1=http://b", "", "--join and --cluster cannot be used together");
    wrong("--join http://a", "", "--id");
    wrong("--id 4 --listen 127.0.0.1:8004 --join http://127.0.0.1:8004", "", "this node itself");
    wrong("--learner", "", "--learner needs --join");
}
END_TEST

START_TEST(help_names_every_option) {
    char *text = NULL;
    size_t size = 0;
    FILE *file = open_memstream(&text, &size);
    help_print_all(file);
    fclose(file);
    const char *const names[] = {"--id",
                                 "--listen",
                                 "--advertise",
                                 "--client-url",
                                 "--data-dir",
                                 "--cluster",
                                 "--machine",
                                 "--heartbeat",
                                 "--election-timeout",
                                 "--log-level",
                                 "--log-format",
                                 "--insecure",
                                 "--allow-host",
                                 "--allow-origin",
                                 "--max-command-bytes",
                                 "--max-query-bytes",
                                 "--max-ndjson-bytes",
                                 "--max-connections",
                                 "--max-queued-bytes",
                                 "--max-queued-commands",
                                 "--snapshot-entries",
                                 "--cache-bytes",
                                 "--join",
                                 "--learner",
                                 "--replace",
                                 "--restore",
                                 "--audit-log",
                                 "RAFTD_DATA_DIR",
                                 "health",
                                 "2  an invalid option"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        ck_assert_msg(strstr(text, names[i]) != NULL, "%s", names[i]);
    }
    free(text);
}
END_TEST

/* What etcd's clients send has room in a command without an option, and who has set less room starts as before. */
START_TEST(etcd_takes_larger_commands) {
    const struct {
        const char *arguments;
        uint64_t bytes;
    } rows[] = {{"--machine etcd", 2112 * 1024},
                {"--machine etcd --max-command-bytes 1MiB", 1048576},
                {"--machine etcd --max-queued-bytes 2MiB", 2097152},
                {"--machine etcd --max-ndjson-bytes 1MiB", 1048576}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct options options = good(rows[i].arguments, "");
        ck_assert_uint_eq(options.limits.command_bytes_max, rows[i].bytes);
        options_clear(&options);
    }
}
END_TEST

START_TEST(quota_has_a_default_and_grpc_follows_a_given_command_limit) {
    struct options options = good("--machine etcd", "");
    ck_assert_uint_gt(options.limits.state_bytes_max, 0);
    ck_assert_uint_eq(options.limits.rpc_write_bytes_max, 0);
    ck_assert_uint_eq(options.limits.txn_operations_max, 128);
    options_clear(&options);
    options = good("--machine etcd --max-state-bytes 0 --max-command-bytes 8MiB --max-txn-ops 100000", "");
    ck_assert_uint_eq(options.limits.state_bytes_max, 0);
    ck_assert_uint_eq(options.limits.rpc_write_bytes_max, 8388608);
    ck_assert_uint_eq(options.limits.txn_operations_max, 100000);
    options_clear(&options);
}
END_TEST

START_TEST(history_of_zero_bytes_differs_from_the_default) {
    struct options options = good("", "");
    ck_assert(!options.limits.has_history_bytes);
    options_clear(&options);
    options = good("--history-bytes 0", "");
    ck_assert(options.limits.has_history_bytes && options.limits.history_bytes == 0);
    options_clear(&options);
    options = good("", "RAFTD_HISTORY_BYTES=2MiB");
    ck_assert(options.limits.has_history_bytes && options.limits.history_bytes == 2097152);
    options_clear(&options);
}
END_TEST

static void add_tests(TCase *tcase) {
    tcase_add_test(tcase, history_of_zero_bytes_differs_from_the_default);
    tcase_add_test(tcase, quota_has_a_default_and_grpc_follows_a_given_command_limit);
    tcase_add_test(tcase, etcd_takes_larger_commands);
    tcase_add_test(tcase, without_an_argument_it_is_a_cluster_of_one_on_loopback);
    tcase_add_test(tcase, a_node_of_a_cluster_takes_its_url_from_the_list);
    tcase_add_test(tcase, every_option_is_read);
    tcase_add_test(tcase, an_ipv6_address_is_advertised_in_brackets);
    tcase_add_test(tcase, every_option_can_come_from_the_environment);
    tcase_add_test(tcase, the_command_line_wins_over_the_environment);
    tcase_add_test(tcase, an_empty_variable_counts_as_absent);
    tcase_add_test(tcase, values_may_follow_an_equals_sign_and_lists_may_be_repeated);
    tcase_add_test(tcase, help_and_version_are_told_apart);
    tcase_add_test(tcase, the_chosen_port_replaces_port_zero);
    tcase_add_test(tcase, port_zero_excludes_options_that_need_the_port);
    tcase_add_test(tcase, numbers_out_of_range_are_refused);
    tcase_add_test(tcase, durations_are_checked_at_their_edges);
    tcase_add_test(tcase, backups_have_a_place);
    tcase_add_test(tcase, identical_nodes_are_told_a_name_and_a_number);
    tcase_add_test(tcase, a_machine_with_a_slash_is_a_library_which_is_not_opened_here);
    tcase_add_test(tcase, an_unknown_option_or_a_missing_value_is_refused);
    tcase_add_test(tcase, whose_place_is_to_be_taken_is_where_others_are);
    tcase_add_test(tcase, a_backup_is_for_a_node_that_founds_a_cluster);
    tcase_add_test(tcase, values_are_read_as_people_and_templates_write_them);
    tcase_add_test(tcase, paths_and_commands_keep_their_case_and_spaces);
    tcase_add_test(tcase, clearing_frees_paths_and_words);
    tcase_add_test(tcase, options_of_later_versions_are_not_known);
    tcase_add_test(tcase, a_cluster_list_is_checked_against_this_node);
    tcase_add_test(tcase, every_address_of_the_machine_is_none_to_call);
    tcase_add_test(tcase, with_tls_nodes_call_each_other_by_https);
    tcase_add_test(tcase, while_tls_is_optional_urls_may_be_either);
    tcase_add_test(tcase, listening_beyond_loopback_needs_tokens_or_insecure);
    tcase_add_test(tcase, a_command_must_fit_where_commands_go);
    tcase_add_test(tcase, a_node_that_joins_lists_nobody);
    tcase_add_loop_test(tcase, settings_that_cannot_work_are_rejected, 0, sizeof settings / sizeof *settings);
    tcase_add_test(tcase, a_relative_backup_directory_is_rejected_only_in_the_root);
    tcase_add_test(tcase, nodes_of_one_host_share_its_memory);
    tcase_add_test(tcase, help_names_every_option);
}

CHECK_MAIN(add_tests)
