/* Verifies a backup file, prints what it contains, and explains how to create a cluster from it. */
#include "api/raftctl/ctl.h"

#include "api/raftctl/backup_file.h"
#include "server/base/shell_word.h"
#include "server/common/bundle_record.h"
#include "server/machine/registry.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

/* Returns true if the state has authentication enabled. */
static bool has_auth(const struct backup *backup) {
    const struct user_source *users = backup->state != NULL ? machine_traits_of(backup->machine)->users : NULL;
    return users != NULL && users->read_status(backup->state).enabled;
}

static void print_json(const struct backup *backup) {
    const struct snapshot_head *head = &backup->head;
    const struct etcd_import *import = backup->import;
    printf("{\"index\":%" PRIu64 ",\"term\":%" PRIu64 ",\"machine\":\"%s\",\"cluster_id\":\"%s\",\"size_bytes\":%" PRIu64
           ",\"state_loaded\":%s",
           head->id.index, head->id.term, machine_skip_service_prefix(head->machine), head->cluster_id, backup->bytes,
           backup->state != NULL ? "true" : "false");
    if (machine_has_service_prefix(head->machine)) {
        printf(",\"service\":true");
    }
    if (import != NULL) {
        printf(",\"revision\":%" PRId64 ",\"keys\":%" PRIu64 ",\"leases\":%" PRIu64
               ",\"auth_enabled\":%s,\"users\":%" PRIu64,
               import->store->revision, cow_tree_count(&import->store->keys), cow_tree_count(&import->store->leases.all),
               import->store->users.enabled ? "true" : "false", cow_tree_count(&import->store->users.records[USERS_USER]));
    }
    printf("}\n");
}

static void print_contents(const struct backup *backup, const char *path) {
    const struct snapshot_head *head = &backup->head;
    const struct etcd_import *import = backup->import;
    printf("%s is complete: %" PRIu64 " bytes", path, backup->bytes);
    if (import == NULL || import->is_from_raftd) {
        printf(", everything up to index %" PRIu64 " of the %s %s, from cluster %s", head->id.index,
               machine_has_service_prefix(head->machine) ? "Service" : "state machine",
               machine_skip_service_prefix(head->machine), head->cluster_id);
    }
    if (import != NULL) {
        printf(".\nIt has etcd's format, with %" PRIu64 " keys and %" PRIu64 " leases at revision %" PRId64,
               cow_tree_count(&import->store->keys), cow_tree_count(&import->store->leases.all), import->store->revision);
    }
    if (has_auth(backup)) {
        printf(".\nAuthentication is enabled");
    }
    if (import != NULL && import->has_unusable_user) {
        printf(".\nWarning: it has " ETCD_IMPORT_UNUSABLE_USER);
    } else if (import != NULL && import->store->users.bytes > 0) {
        printf(".\nIts users and roles are restored only with etcd's options and without a token file");
    }
    if (import != NULL && !import->is_from_raftd) {
        printf(".\nWarning: " ETCD_IMPORT_V2_WARNING);
    }
    printf(".\n%s\n",
           backup->state != NULL ? "" : "The state itself was not loaded, because this state machine is not built in.\n");
}

/* Prints the members that etcd has recorded. A restore skips those without a name, which have never started. */
static void print_members(const struct json_writer *members) {
    struct json_span record, name, urls;
    printf("\nIf these members of etcd restore the snapshot, they accept writes only once all of them have joined:\n\n");
    for (struct json_cursor cursor = json_open((struct json_span){members->data, members->size});
         json_next_element(&cursor, &record);) {
        if (json_member(record, "name", &name) && json_member(record, "peerURLs", &urls)) {
            printf("  %.*s %.*s\n", (int)name.size, name.data, (int)urls.size, urls.data);
        }
    }
    printf(
        "\nIf one is gone, start the others with RAFTD_KEEP_INITIAL_CLUSTER=true and an --initial-cluster without it.\n");
}

/* A node with raftd's own options would reject the backup, or drop its users. */
static void print_restore_with_users(const struct etcd_import *import, const char *file) {
    const bool drops_users = import != NULL && import->has_unusable_user;
    printf("It creates a new cluster with a new id. Start each member with an empty data directory, etcd's options\n"
           "and %s:\n"
           "\n"
           "  %sraftd etcd OPTIONS --restore %s\n",
           drops_users ? "a token file, which replaces the users" : "no token file",
           drops_users ? "RAFTD_TOKEN_FILE=TOKENS " : "", file);
    if (import != NULL && import->members.size > 0) {
        print_members(&import->members);
    }
}

/* A failed write shows in ferror(stdout), which main checks. */
static void print_report(const struct ctl *ctl, const struct backup *backup, const char *path) {
    static const char common_flags[] = "--listen 0.0.0.0:8001 --token-file TOKENS"
                                       " --tls-cert CERTIFICATE --tls-key KEY --tls-ca AUTHORITY"
                                       " --cluster 1=https://node1:8001,2=https://node2:8001,3=https://node3:8001";
    const struct snapshot_head *head = &backup->head;
    const char *option = machine_find_option(head->machine);
    char file[SHELL_WORD_SIZE(PATH_MAX)];
    shell_word(path, file, sizeof file);
    if (ctl->options->json) {
        print_json(backup);
        return;
    }
    print_contents(backup, path);
    if (has_auth(backup)) {
        print_restore_with_users(backup->import, file);
        return;
    }
    if (bundle_record_exists()) {
        printf(
            "It creates a new cluster with a new id. Run `raftd-node reset` on each machine that has data, and then on one:\n"
            "\n"
            "  raftd-node restore %s\n",
            file);
        return;
    }
    printf("It creates a new cluster with a new id; the old one, if it still runs, is not affected. "
           "Start nodes with empty\n"
           "data directories and the same list, and one of them (or all) with the file:\n"
           "\n");
    for (int id = 1; id <= 3; id++) {
        printf("  raftd --id %d --data-dir DIRECTORY%s %s%s%s\n", id, option[0] != '\0' ? option : " --machine hashmap",
               common_flags, id == 1 ? " --restore " : "", id == 1 ? file : "");
    }
    printf("\n"
           "The others get the state from the first. Until all listed nodes have joined, the cluster "
           "answers queries but rejects\n"
           "commands. Without tokens or without TLS, use --insecure instead of their options. For a state "
           "machine of your own,\n"
           "give its file to --machine. A node that has other data does not start with --restore.\n");
    if (backup->import != NULL && backup->import->members.size > 0) {
        print_members(&backup->import->members);
    }
    if (backup->import != NULL) {
        printf("\n"
               "To replace an etcd, stop all its members, move their data directories away, and start each with "
               "its options:\n"
               "\n"
               "  raftd etcd OPTIONS --restore %s\n",
               file);
    }
}

int snapshot_verify(struct ctl *ctl, const char *path) {
    struct backup backup;
    char absolute_path[PATH_MAX];
    int code = CTL_FAILED;
    const char *error = backup_file_open(path, &backup);
    if (error != NULL) {
        fprintf(stderr, "raftctl: %s %s\n", path, error);
    } else if (realpath(path, absolute_path) == NULL) {
        fprintf(stderr, "raftctl: %s cannot be read: %s\n", path, strerror(errno));
    } else {
        print_report(ctl, &backup, absolute_path);
        code = CTL_DONE;
    }
    backup_file_close(&backup);
    return code;
}
