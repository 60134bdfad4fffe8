/* The advice on the state machine, and on the code of a service. */
#include "api/routes/doctor/advice.h"

#define FAILURE_DOCS "docs/machine-interface.md, \"Crashes and halts\""
#define CHOICE_DOCS  "docs/machine-interface.md, \"If a node chose between two states\""
#define CHECK_CODE                                                                                                         \
    .with = RUNS_OWN_CODE,                                                                                                 \
    .words = "check that your own state machine is deterministic, and that each change has a new version"
#define CHECK_COPIES                                                                                                       \
    .without = RUNS_OWN_CODE,                                                                                              \
    .words = "if older copies of data directories were put back, writes may be lost, so verify the data"
#define TEST_MEMORY "if it happens again, test the node's memory (memtest86+)"
#define FORMER_VERSION                                                                                                     \
    " has crashed before the change, start it with its former version, which its log names; "                              \
    "see docs/machine-interface.md: \"If a node stays suspended\""

static const struct advice_row rows[] = {
    /* -- Failures -- */

    {FOR(finding_halted), .on = HELM},
    {.command = "{log}",
     .remark = "the log shows the error; unless a snapshot of the leader repairs it, upgrade the release with the fix"},

    /* A backup that ends before the entry is no way out: clients may have seen its result. */
    {FOR(finding_halted), .cause = ENTRY_APPLIED_ELSEWHERE},
    {.words = "wait for the leader's snapshot, since {other.node} has applied the entry"},
    {.words =
         "if a node stays halted, give it the same code and memory as {other.node}, and restart it (" FAILURE_DOCS ")"},

    {FOR(finding_halted), .cause = ENTRY_FAILS},
    {.words = "fix the state machine, and restart the nodes"},
    {.words = "to see the entry",
     .command = "{curl} -G {self.client_url}/v1/log -d from={number} -d limit=1",
     .remark = "to discard it instead, see " FAILURE_DOCS},

    {FOR(finding_halted), .cause = START_FAILS},
    {.words = "remove the cause that the log names, and restart {text}"},
    {.words = "see " FAILURE_DOCS},

    {FOR(finding_service_down)},
    {.command = "{log}",
     .remark = "the log shows the error; fix the program's files: a node keeps trying, and has lost no data"},

    {FOR(finding_machine_failed), .with = RUNS_SERVICE},
    {.command = "{log}",
     .remark = "the log shows the error; no data was lost, and a restart of the node clears this warning"},

    {FOR(finding_machine_failed)},
    {.command = "{log}", .remark = "the log shows the error"},
    {.on = MACHINES | COMPOSE, .remark = "install the fix on one stopped node at a time"},
    {.on = HELM, .remark = "install the fix with an upgrade of the release"},

    /* -- A service's code -- */

    {FOR(finding_timer_fails)},
    {.words = "remove the cause, or cancel the timer with a command that deletes its key"},

    {FOR(finding_timers_late)},
    {.words = "after an outage, wait until they catch up"},
    {.words =
         "otherwise repair those that fail, correct the leader's clock, make their handlers faster, or schedule fewer"},

    {FOR(finding_timer_refused)},
    {.command = "{log}",
     .remark = "the log names a timer; a refusal also undoes `schedule`, so catch it if the timer must recur"},

    {FOR(finding_shared_process)},
    {.words = "if that matters, remove the cause, such as short memory, a fixed port that its log names, or new files "
              "without a restart"},

    {FOR(finding_operation_fails)},
    {.command = "{log}", .remark = "the log has the traceback; to reject a request on purpose, throw Refused"},

    {FOR(finding_operation_slow)},
    {.words = "let the handler do less in one call: read in pages, or split the work into commands"},

    {FOR(finding_watches_slow)},
    {.words = "let clients watch one shared query, or let each query read only its own keys"},

    /* -- States that differ -- */

    {FOR(finding_diverged)},
    {.words = "wait: a snapshot repairs it"},
    {CHECK_CODE},
    {CHECK_COPIES},
    {.words = TEST_MEMORY},

    {FOR(finding_repaired)},
    {CHECK_CODE},
    {CHECK_COPIES},
    {.words = TEST_MEMORY "; a restart of the node clears this warning"},

    {FOR(finding_divergence_alarm)},
    {.words = "start any voter that is down"},
    {CHECK_CODE},
    {CHECK_COPIES},
    {.words = "then choose a state (docs/troubleshooting.md, \"When a node's state differs\")"},

    {FOR(finding_suspended), .on = HELM},
    {.command = "{all.status}", .remark = "all pods must run"},
    {.words = "if one has crashed before the change, roll the release back to the version that its log names"},

    {FOR(finding_suspended)},
    {.with = VOTERS_ABSENT, .words = "start all voters"},
    {.with = VOTERS_ABSENT, .words = "if one" FORMER_VERSION},
    {.without = VOTERS_ABSENT, .words = "if a voter" FORMER_VERSION},

    {FOR(finding_checkpoint_preferred), .on = HELM},
    {.words = "verify the data: this is normal after a change of the code"},
    {.words = "if it is wrong, restore a backup: " RESTORE_DOCS},

    /* All nodes must go back together. A single one would get a new snapshot from the leader, which makes the choice final.
     */
    {FOR(finding_checkpoint_preferred)},
    {.words = "verify the data: this is normal after a change of the code, but a faulty snapshot or restore function also "
              "causes it"},
    {.with = IN_SNAPSHOT,
     .words = "if it is wrong, correct it or restore a backup, since a snapshot now has this state: while a node has the "
              "whole log or an older snapshot, raftd replay can save the replayed state as one (" CHOICE_DOCS ")"},
    {.without = IN_SNAPSHOT,
     .words = "only if it is wrong, and before the next snapshot: stop all nodes, copy their data directories, delete "
              "raftd-checkpoint on each node, and start them (" CHOICE_DOCS ")"},

    {FOR(finding_checkpoint_ignored)},
    {.command = "{log}", .remark = "the log shows why"},
    {.words = "if the data is wrong, act before the next snapshot: " CHOICE_DOCS},
};

const struct advice_part advice_on_machine = {rows, sizeof rows / sizeof rows[0]};
