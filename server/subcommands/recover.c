#include "server/subcommands/recover.h"

#include "server/base/command_line.h"
#include "server/subcommands/inspect_report.h"
#include "server/bootstrap/marks.h"
#include "server/bootstrap/new_cluster.h"

#include "server/base/buffer.h"
#include "server/base/fail.h"
#include "server/base/shell_word.h"
#include "server/common/bundle_record.h"
#include "storage/snapshot/snapshot_directory.h"

#include <errno.h>
#include <grp.h>
#include <inttypes.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum options_end recover_read(const char *const *arguments, const char *const *environment,
                              struct recover_request *out_request, struct options_message *out_message) {
    const char *folder = command_line_setting(environment, "RAFTD_DATA_DIR", COMMAND_LINE_PATH);
    *out_request = (struct recover_request){.data_dir = folder != NULL ? folder : "./raftd-data"};
    const struct command_line_option few[] = {{"data-dir", &out_request->data_dir, NULL}, {"yes", NULL, &out_request->yes}};
    return options_read_few("recover [--data-dir FOLDER] [--yes]", arguments, few, 2, NULL, out_message);
}

/* -- What there is -- */

static size_t count_voters(const struct members *members) {
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        count += members->list[i].voter || members->list[i].outgoing ? 1 : 0;
    }
    return count;
}

/* There is something to be recovered, and this is the node for it. */
static bool judge(const struct inspect_report *report, struct storage_message *out_message) {
    const struct storage_identity *identity = &report->state.identity;
    const struct members_member *self = members_find(&report->members, identity->node_id);
    if (!identity->formed || report->members.count == 0) {
        return fail(out_message, "this node has never been in a cluster that was formed: there is nothing to recover");
    }
    if (self == NULL) {
        return fail(out_message,
                    "its log says that this node was removed from the cluster. If its data is the last copy: "
                    "start it, curl -X POST URL/v1/snapshot, stop it, copy the newest file out of its "
                    "snapshots/, and %s",
                    bundle_record_exists() ? "give it to raftd-node restore" : "start an empty node with --restore FILE");
    }
    if (count_voters(&report->members) == 1 && (self->voter || self->outgoing)) {
        return fail(out_message, "this node is the only voter of its cluster already: start it");
    }
    return true;
}

static void tell(const char *data_dir, const struct inspect_report *report) {
    const struct storage_state *state = &report->state;
    const struct members_member *self = members_find(&report->members, state->identity.node_id);
    printf("%s: node %" PRIu64 " of cluster %s\n", data_dir, state->identity.node_id, state->identity.cluster_id);
    for (size_t i = 0; i < report->members.count; i++) {
        const struct members_member *member = &report->members.list[i];
        printf("  %s node %s, %s, %s\n", member == self ? "this" : "lost", members_label(&report->members, member->id).text,
               member->voter || member->outgoing ? "voter" : "learner", member->url);
    }
    printf("Its log ends at index %" PRIu64 ", term %" PRIu64 ".\n\n", state->last.index, state->last.term);
    printf("It becomes the only voter of a NEW cluster, with the state of that log. Before you "
           "agree:\n"
           "- Everything that only the lost nodes had is LOST. This node cannot know how much that "
           "is. Run `raftd inspect` on\n"
           "  every directory that is left, and recover only the one whose log ends in the highest "
           "term; among those, the one\n"
           "  with the highest index.\n"
           "- Commands at the end of its log take effect, even if no client ever got an answer for "
           "them.\n"
           "- If a majority of the old cluster runs, or will run again, do NOT continue: there "
           "would be two clusters. The\n"
           "  other nodes can join the new one only with empty data directories.\n"
           "- The only way back is a copy of the directory. Make it before you agree.\n");
}

static bool is_agreed(const struct recover_request *request, struct storage_message *out_message) {
    char answer[16] = "";
    if (request->yes) {
        return true;
    }
    if (isatty(STDIN_FILENO) == 0) {
        return fail(out_message, "nothing was changed; to do it, add --yes");
    }
    fflush(stdout);
    fprintf(stderr, "\nType yes to continue: "); /* Where somebody sees it who keeps the output in a file. */
    if (fgets(answer, sizeof answer, stdin) == NULL) {
        fprintf(stderr, "\n"); /* Ctrl-D ends no line. */
    }
    if (strcmp(answer, "yes\n") != 0) {
        return fail(out_message, "nothing was changed");
    }
    return true;
}

/* -- Doing it -- */

/* A node that runs as another user could not read what root had made: root becomes that user, for good. It is the one who
 * made the identity; the directory itself may have been made by somebody else, as a mounted one. */
static bool become_owner(const char *data_dir, struct storage_message *out_message) {
    char identity[4096];
    struct stat status;
    snprintf(identity, sizeof identity, "%s/identity", data_dir);
    if (geteuid() != 0 || stat(identity, &status) != 0 || status.st_uid == 0) {
        return true;
    }
    const struct passwd *owner = getpwuid(status.st_uid);
    int grouped = owner == NULL ? setgroups(0, NULL) : initgroups(owner->pw_name, status.st_gid);
    if (grouped != 0 || setgid(status.st_gid) != 0 || setuid(status.st_uid) != 0) {
        return fail(out_message,
                    "its node runs as the user %u, and this process cannot switch to it (%s): run this as that user",
                    status.st_uid, strerror(errno));
    }
    if (access(data_dir, R_OK | W_OK | X_OK) != 0) { /* Docker keeps its volumes in a directory that is root's. */
        return fail(out_message,
                    "its node runs as the user %u, who cannot access this path (%s): run this where the node runs, for "
                    "example in its container",
                    status.st_uid, strerror(errno));
    }
    printf("\n"
           "Continuing as the user %u, which the node runs as.\n",
           status.st_uid);
    return true;
}

/* The snapshot that counts, with the new cluster's id in it. */
static bool move_snapshot(struct snapshot_directory *directory, const struct storage_snapshot *counts,
                          const char *cluster_id, struct storage_write *write, struct storage_message *out_message) {
    struct snapshot_file *file;
    if (counts->length == 0) {
        return true;
    }
    if (snapshot_file_open(directory, counts, &file, out_message) != STORAGE_OK) {
        return false;
    }
    write->snapshot_changed =
        new_cluster_snapshot(file, cluster_id, NULL, NULL, directory, &write->snapshot, out_message) == STORAGE_OK;
    snapshot_file_close(file);
    return write->snapshot_changed;
}

/* The configuration behind the log that makes this node the only voter. */
static struct raft_entry make_configuration(const struct inspect_report *report, struct raft_entry_id id) {
    const struct storage_identity *identity = &report->state.identity;
    const struct members_member *self = members_find(&report->members, identity->node_id);
    struct members alone = {.count = 1, .list = {{.id = self->id, .voter = true}}};
    memcpy(alone.list[0].url, self->url, sizeof alone.list[0].url);
    memcpy(alone.list[0].incarnation, identity->incarnation, sizeof identity->incarnation);
    struct json_writer writer = {0};
    members_write(&alone, &writer);
    size_t size;
    char *text = json_writer_take(&writer, &size);
    return (struct raft_entry){
        .id = id, .type = RAFT_CONFIGURATION, .size = (uint32_t)size, .data = text, .buffer = buffer_take(text, size)};
}

static bool found(struct storage *storage, const struct inspect_report *report, struct storage_write *write,
                  struct storage_message *out_message) {
    const struct storage_state *state = &report->state;
    struct snapshot_directory *directory;
    struct node_checkpoint checkpoint;
    if (!marks_read_checkpoint(storage, &checkpoint, out_message) || !new_cluster_id(write->cluster_id, out_message) ||
        snapshot_directory_open(storage_directory(storage), &state->snapshot, &checkpoint.file, &directory, out_message) !=
            STORAGE_OK) {
        return false;
    }
    const raft_term term = state->hard_state.term + 1;
    struct raft_entry entry = make_configuration(report, (struct raft_entry_id){state->last.index + 1, term});
    write->entries = &entry;
    write->entry_count = 1;
    write->hard_state_changed = true;
    write->hard_state = (struct raft_hard_state){.term = term};
    write->cluster_changed = true;
    write->formed = true;
    bool done = move_snapshot(directory, &state->snapshot, write->cluster_id, write, out_message) &&
                marks_set(storage_directory(storage), MARK_RENUMBER, out_message) &&
                marks_set(storage_directory(storage), MARK_RECOVERED, out_message) &&
                storage_write(storage, write, out_message) == STORAGE_OK;
    if (done) {
        marks_remove(storage_directory(storage), MARK_CONTRADICTED, NULL); /* The operator has chosen this log. */
    }
    if (done && write->snapshot_changed) {
        snapshot_directory_clean(directory, &write->snapshot, &checkpoint.file);
    }
    snapshot_directory_close(directory);
    buffer_release(entry.buffer);
    return done;
}

static void say_repair(void *context, const char *line) {
    (void)context;
    printf("%s\n", line);
}

/* Nobody has run the node since: not even to take a snapshot, which changes no term. */
static bool is_untouched(const struct storage_state *then, const struct storage_state *now) {
    return now->last.index == then->last.index && now->last.term == then->last.term &&
           now->hard_state.term == then->hard_state.term && now->base.index == then->base.index &&
           snapshot_same(&now->snapshot, &then->snapshot);
}

static bool recover(const struct recover_request *request, const struct inspect_report *report,
                    struct storage_message *out_message) {
    struct storage *storage;
    if (storage_open(request->data_dir, report->state.identity.node_id, say_repair, NULL, &storage, out_message) !=
        STORAGE_OK) {
        return false;
    }
    struct storage_state now;
    storage_state(storage, &now);
    struct storage_write write = {0};
    bool done = is_untouched(&report->state, &now);
    if (!done) {
        fail(out_message, "another process has used the directory meanwhile: nothing was changed");
    }
    done = done && found(storage, report, &write, out_message);
    storage_close(storage);
    if (done) {
        const struct members_member *self = members_find(&report->members, report->state.identity.node_id);
        char url[SHELL_WORD_SIZE(MEMBERS_URL_SIZE)];
        shell_word(self->url, url, sizeof url);
        char joining[sizeof url + 80];
        snprintf(joining, sizeof joining, "start them with --join %s, or as before if all have the same --cluster list",
                 url);
        printf("\n"
               "Node %" PRIu64 " is the only voter of cluster %s. Start it as before. Then move the others' data "
               "directories\n"
               "away and %s.\n"
               "Clients that watch must query the state again and go on from there: the log of the new "
               "cluster continues at a far higher index.\n",
               self->id, write.cluster_id,
               self->profile.name[0] != '\0' ? "add them again with `etcdctl member add`" : joining);
    }
    return done;
}

/* Who is interrupted must know whether the cluster is a new one: what was agreed to is done, and told, before the process
 * ends. */
static void hold_signals(sigset_t *out_before) {
    sigset_t ending;
    sigemptyset(&ending);
    sigaddset(&ending, SIGINT);
    sigaddset(&ending, SIGTERM);
    sigaddset(&ending, SIGHUP);
    sigaddset(&ending, SIGQUIT);
    sigaddset(&ending, SIGPIPE);
    sigprocmask(SIG_BLOCK, &ending, out_before);
}

bool recover_run(const struct recover_request *request) {
    struct inspect_report *report = inspect_report_make(request->data_dir);
    struct storage_message message = report->why;
    bool done = report->sound && judge(report, &message);
    sigset_t before;
    sigprocmask(SIG_BLOCK, NULL, &before);
    if (done) {
        tell(request->data_dir, report);
        done = is_agreed(request, &message);
    }
    if (done) {
        hold_signals(&before);
        done = become_owner(request->data_dir, &message) && recover(request, report, &message);
    }
    bool told = fflush(stdout) == 0;
    if (done && !told) {
        fprintf(stderr, "raftd: the node is the only voter of a new cluster, but the output could not be written\n");
    }
    if (!done) {
        bool named = strstr(message.text, request->data_dir) != NULL;
        fprintf(stderr, "raftd: %s%s%s\n", named ? "" : request->data_dir, named ? "" : ": ", message.text);
    }
    free(report);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return done;
}
