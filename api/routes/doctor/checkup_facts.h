/* What a check records about a finding, so that the table of advice (advice.h) can choose and word the steps. */
#ifndef RAFTD_API_CHECKUP_FACTS_H
#define RAFTD_API_CHECKUP_FACTS_H

#include "server/members/members.h"

#include <stdint.h>

/* The cases of the findings that have several. That of limit_hit is the limit, and that of clients_failing the status. */
enum checkup_cause {
    /* no_leader */
    LEADER_BLOCKED = 1,
    ELECTING,
    VOTERS_IN_OTHER_CLUSTER,
    VOTERS_REJECTED,
    LONE_STANDBY,
    VOTERS_STOPPED,
    VOTERS_EMPTY,
    CUT_OFF,
    /* Members that cannot be called */
    PROBABLY_STOPPED,
    CONTAINER_UNNAMED,
    HOST_UNREACHED,
    PORT_SILENT,
    ONLY_FOLLOWS,
    ADDRESS_WRONG,
    NEW_URL_FAILS,
    /* other_cluster */
    URL_MISLEADS,
    BOTH_SERVE,
    FOREIGN_DATA,
    OTHER_MEMBER_RESPONDS,
    STRANGER_RESPONDS,
    /* refused */
    TOKEN_REJECTED,
    CALLER_CERTIFICATE_REJECTED,
    OWN_CERTIFICATE_REJECTED,
    /* waiting */
    CLUSTER_LEADERLESS,
    KEPT_OUT,
    AWAITS_FOUNDERS,
    AWAITS_UNKNOWN,
    AWAITS_RESTORED,
    /* files_deleted */
    LOCK_LOST,
    DIRECTORY_LOST,
    /* halted */
    ENTRY_APPLIED_ELSEWHERE,
    ENTRY_FAILS,
    START_FAILS,
    /* tokens_differ */
    MACHINE_MOVES,
    MACHINE_OMITTED,
    BUNDLE_OUTDATED
};

enum fact : uint64_t {
    /* checkup_find_facts derives these from the cluster. */
    NO_MAJORITY = 1ULL << 0,      /* Rejected tokens or certificates do not explain it. The next three imply this one. */
    VOTERS_SILENT = 1ULL << 1,    /* Some voters do not respond. */
    VOTERS_ELSEWHERE = 1ULL << 2, /* Some voters are in another cluster. */
    MAJORITY_LOST = 1ULL << 3,    /* Too many voters are empty, or there has been no leader for long. */
    ALONE = 1ULL << 4,            /* No voter takes part. */
    /* It derives these from the node of the finding. */
    SELF = 1ULL << 5,
    EMPTY = 1ULL << 6,
    ELSEWHERE = 1ULL << 7,
    IN_CONTACT = 1ULL << 8,
    LONG_SILENT = 1ULL << 9,
    LEADS_ELSEWHERE = 1ULL << 10, /* Its cluster is another one, and has a leader. */
    REPLACEABLE = 1ULL << 11,     /* There is a leader, and the other voters are a majority with the data. */
    /* A check sets the others, if its finding's rows need them. About the cluster: */
    HAS_LEADER = 1ULL << 12,
    LONG_LEADERLESS = 1ULL << 13,
    FEW_VOTERS = 1ULL << 14,      /* Those that take part are no majority. */
    VOTERS_ABSENT = 1ULL << 15,   /* Not all take part. */
    FOUNDERS_ABSENT = 1ULL << 16, /* None of the first three nodes takes part. */
    NEEDS_ALL = 1ULL << 17,       /* A majority needs all listed voters. */
    NEEDS_ONE = 1ULL << 18,
    NEEDS_MORE = 1ULL << 19,
    NAME_FAILS = 1ULL << 20,
    ROUTE_FAILS = 1ULL << 21,
    CALL_FAILS = 1ULL << 22, /* The name of the host is known. */
    ON_LOOPBACK = 1ULL << 23,
    HAS_TOKENS = 1ULL << 24,
    NONE_READY = 1ULL << 25,
    HAS_AUDIT_LOG = 1ULL << 26,
    HAS_OUTDATED_NODE = 1ULL << 27, /* This release does not talk to it. */
    /* About a node: */
    STOPPED = 1ULL << 28,
    MAY_RETURN = 1ULL << 29,
    REMOVABLE = 1ULL << 30,
    DISPENSABLE = 1ULL << 31, /* The other voters are a majority with the data. */
    LEARNER = 1ULL << 32,
    HAS_URL = 1ULL << 33, /* The URL that the steps need is known. */
    DROPS_TLS = 1ULL << 34,
    CONTACT_EMPTY = 1ULL << 35, /* Neither this node nor the one of the --join is in a cluster. */
    DISK_REPLACED = 1ULL << 36,
    LACKS_INODES = 1ULL << 37,
    HAS_RECOVERED = 1ULL << 38,
    /* About the state machine: */
    RUNS_SERVICE = 1ULL << 39,
    RUNS_OWN_CODE = 1ULL << 40, /* The user's code can make states differ. */
    HAS_CULPRIT = 1ULL << 41,
    HAS_OPTION = 1ULL << 42, /* An option changes the limit. */
    IN_SNAPSHOT = 1ULL << 43,
    /* About a task: */
    HAS_ID = 1ULL << 44,
    IS_MEMBER = 1ULL << 45,
    WAS_REMOVED = 1ULL << 46,
    HAS_PORT = 1ULL << 47,
    HAS_NAME = 1ULL << 48,
    HAS_PATHS = 1ULL << 49, /* The command has paths of this node. */
    INSECURE = 1ULL << 50,
    NO_SERVICE = 1ULL << 51,  /* docker-compose.yml has no service for the node. */
    LAST_SERVICE = 1ULL << 52 /* resize.sh can remove the node. */
};

/* The rows of a finding show which of these it sets, and what they mean there. */
struct checkup_facts {
    unsigned cause;
    uint64_t flags; /* Of enum fact. */
    raft_node_id other;
    size_t listed_count;
    raft_node_id listed[RAFT_MEMBERS_MAX + 1];
    uint64_t number;
    char text[512];
    char url[MEMBERS_URL_SIZE];
};

#endif
