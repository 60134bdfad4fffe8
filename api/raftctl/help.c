#include "api/raftctl/help.h"

struct part {
    const char *usage;   /* Lines of what can be called. */
    const char *options; /* Its own; may be "". */
    const char *more;    /* For its own --help only. */
};

static const struct part parts[OPTIONS_COMMANDS] = {
    [OPTIONS_PROPOSE] =
        {"  raftctl propose COMMAND            propose a command (JSON) and print its result\n"
         "  raftctl propose -                  propose the commands on standard input, one a line, in order\n"
         "  raftctl propose --file FILE        propose those in a file\n",
         "  --file FILE              for propose: a file of commands, one a line (NDJSON)\n"
         "  --key KEY                for propose: an idempotency key; a retry with it within an hour applies nothing twice\n",
         "A single command is sent with an idempotency key, a random one unless --key names it. If the outcome is unknown, the\n"
         "message says with which --key to retry. Many commands go through a session, in order. At the first that fails, raftctl\n"
         "stops and names the line. With --key KEY, line 7 has the key KEY-7 instead: you can repeat the whole file, and what was\n"
         "applied is not applied again. Each line waits for the disk: to load many keys, use raftctl import.\n"},
    [OPTIONS_QUERY] =
        {"  raftctl query QUERY                query the state machine (JSON) and print the answer\n"
         "  raftctl query -                    send the queries on standard input, one a line\n"
         "  raftctl query --watch QUERY        print the answer, and each new one as it changes\n",
         "  --consistency LEVEL      for query and bench: linearizable (the default), lease or stale\n"
         "  --min-index N            for query: wait until the node has applied this log index\n"
         "  --watch                  for query: print each new answer, also while nodes fail\n",
         "With --watch, intermediate results may be skipped, but never the last one. It ends if no node answers within\n"
         "--timeout.\n"},
    [OPTIONS_PUT] =
        {"  raftctl put KEY VALUE              store a value\n"
         "  raftctl put KEY [-]                store the bytes of standard input\n"
         "  raftctl put KEY --file FILE        store the bytes of a file\n",
         "  --file FILE              for put: the file with the value\n"
         "  --json                   for put: the value is JSON, not text\n"
         "  --ttl DURATION           for put: the key expires after this long, such as 30s, 5m, 12h or 7d\n"
         "  --if-absent              for put: only if the key does not exist\n"
         "  --if-exists              for put: only if the key exists\n"
         "  --if-match N             for put: only if N is the key's last change, \"modified\" in get --output json\n"
         "  --key KEY                for put: an idempotency key, as for propose\n",
         "Prints OK. If a condition fails, the exit code is 1. Before a value that may begin with a dash or @, write --.\n"},
    [OPTIONS_GET] =
        {"  raftctl get KEY                    print a value\n"
         "  raftctl get --prefix PREFIX        print the keys that begin with PREFIX, each followed by its value\n"
         "  raftctl get --watch KEY            print the value, and each new one; also with --prefix\n",
         "  --prefix                 for get: all keys that begin with the argument\n"
         "  --watch                  for get: print each change, also while nodes fail\n"
         "  --raw                    for get: print exactly the bytes of the value, and add no line end\n"
         "  --consistency LEVEL      for get: linearizable (the default), lease or stale\n"
         "  --min-index N            for get: wait until the node has applied this log index\n",
         "If the key does not exist, the exit code is 1. --watch prints an empty line when the key is deleted or expires. With\n"
         "--prefix it prints the lines PUT, key and value, or DELETE and key. It may skip values, but never the last one.\n"},
    [OPTIONS_DEL] =
        {"  raftctl del KEY                    delete a key\n"
         "  raftctl del --prefix PREFIX        delete all keys that begin with PREFIX, atomically\n",
         "  --prefix                 for del: all keys that begin with the argument\n"
         "  --all                    for del --prefix: allow the empty prefix, which deletes every key\n"
         "  --if-match N             for del: only if N is the key's last change\n"
         "  --key KEY                for del: an idempotency key, as for propose\n",
         "Prints the number of deleted keys. If KEY does not exist, or the condition fails, the exit code is 1.\n"},
    [OPTIONS_LS] =
        {"  raftctl ls [PREFIX]                list the keys that begin with PREFIX, one a line\n",
         "  --consistency LEVEL      for ls: linearizable (the default), lease or stale\n"
         "  --min-index N            for ls: wait until the node has applied this log index\n",
         "Control characters and bytes that are not UTF-8 are printed as \\xNN. --output json has the exact keys.\n"},
    [OPTIONS_IMPORT] =
        {"  raftctl import FILE                store the keys of a file; - is standard input\n",
         "  --prefix PREFIX          for import: put PREFIX before each key\n"
         "  --dry-run                for import: check the file, and write nothing\n"
         "  --empty-values           for import: accept a file of etcdctl in which no key has a value\n",
         "FILE is the output of raftctl export, of the web page's export, of consul kv export or of etcdctl get -w json; or one\n"
         "JSON object; or .env. The whole file is checked before the first write. Existing keys are overwritten, and others stay,\n"
         "so an import is safe to repeat. --timeout applies to each batch of keys.\n"},
    [OPTIONS_EXPORT] = {"  raftctl export [PREFIX]            print one consistent state of the keys, for import\n", "",
                        "Each line is a JSON object with a key, its value, and the time that it has left if it expires.\n"},
    [OPTIONS_STATUS] = {"  raftctl status                     show all nodes: roles, terms, indexes\n", "", ""},
    [OPTIONS_FAILOVER] = {"  raftctl failover                   show the last failover, step by step\n", "",
                          "Each node uses its own clock, so times of two nodes can differ by some milliseconds.\n"},
    [OPTIONS_WATCH] =
        {"  raftctl watch                      print every command as it is committed, also while nodes fail\n",
         "  --from INDEX             for watch: begin with this log index, or \"now\" (the default)\n"
         "  --count N                for watch: end after this many commands\n",
         "It ends if no node answers within --timeout, or with exit code 1 if no node's log goes back that far.\n"},
    [OPTIONS_MEMBERS] = {"  raftctl members [list]             show the members\n"
                         "  raftctl members add ID URL         add a node that runs with --join, as a voter\n"
                         "  raftctl members promote ID         make a learner a voter\n"
                         "  raftctl members remove ID          remove a node, also the leader\n",
                         "  --learner                for members add: it receives the log, but does not vote\n",
                         "Each returns when the change is committed. --timeout is 60s by default.\n"},
    [OPTIONS_TRANSFER] =
        {"  raftctl transfer [ID]              transfer leadership to node ID, or to the most up-to-date voter\n", "", ""},
    [OPTIONS_UPGRADE] =
        {"  raftctl upgrade                    finish an upgrade: enable the features of this version\n", "",
         "First install this version on every node, learners too. Afterwards no node can go back to an older one.\n"},
    [OPTIONS_SNAPSHOT] = {"  raftctl snapshot save FILE         download a consistent backup; - is standard output\n"
                          "  raftctl snapshot verify FILE       check a backup, and print the commands that restore it\n"
                          "  raftctl snapshot restore FILE      another name for snapshot verify\n",
                          "",
                          "FILE is created, or replaced, only once the whole backup is on disk. It holds the whole state,\n"
                          "so only its owner may read it.\n"},
    [OPTIONS_DOCTOR] =
        {"  raftctl doctor                     what is wrong with the cluster, and what to do\n", "",
         "One node of --endpoints answers. It may see the cluster differently from the others: ask each in turn. Exit code 0:\n"
         "nothing found, but perhaps hints. 1: a problem or a warning.\n"},
    [OPTIONS_BENCH] =
        {"  raftctl bench                      measure requests a second, and how long each takes\n",
         "  --connections N          for bench: how many clients at the same time (16)\n"
         "  --seconds N              for bench: how long to measure (5)\n"
         "  --reads PERCENT          for bench: the percentage of requests that are queries (0)\n"
         "  --value-bytes N          for bench: the size of the values written (64)\n"
         "  --command JSON           for bench: propose this command, for state machines other than hashmap\n"
         "  --query JSON             for bench: send this query\n",
         "Without --command each client writes a key of its own, \"raftctl-bench-...\", and deletes it at the end.\n"},
    [OPTIONS_LOCK] =
        {"  raftctl lock NAME -- COMMAND       run a command while holding an exclusive, cluster-wide lock\n",
         "  --ttl DURATION           for lock: if this host dies, the lock expires after this long (10s)\n",
         "The lock is the key NAME of the state machine hashmap. raftctl renews it while the command runs, and releases it\n"
         "afterwards. If the cluster cannot be reached for four fifths of --ttl, the lock is lost: the command gets SIGTERM, and\n"
         "SIGKILL when --ttl expires. RAFTCTL_LOCK_TOKEN holds a fencing token, higher for each later holder. Whatever the\n"
         "command writes to should reject a token that is lower than one it has seen.\n"
         "--timeout limits how long to wait for the lock; 0s tries once. The exit code is the command's; 3 if the lock was lost;\n"
         "4 if it was not acquired and the command was not run; 127 or 126 if there is no such command or it cannot be run. If a\n"
         "signal ended the command, the same signal ends raftctl.\n"},
};

static const char common[] =
    "  --endpoints URL,URL      one node or more; raftctl learns the others from them (http://127.0.0.1:8001)\n"
    "  --token-file FILE        a file that holds only the token; or set the variable RAFTCTL_TOKEN\n"
    "  --tls-ca FILE            the certificate authority to trust, instead of the system's\n"
    "  --tls-cert FILE          the client certificate; requires --tls-key\n"
    "  --tls-key FILE           the private key of the client certificate\n"
    "  --timeout DURATION       how long to try, retries included (30s; 60s for changes of members, transfer and snapshot save)\n"
    "  --output FORMAT          table (the default) or json\n"
    "  --help                   show this help, or that of a command\n"
    "  --version                show the version\n";

static const char codes[] =
    "Exit codes: 0 done; 1 rejected or failed (also a missing key or a failed condition; doctor: something is wrong); 2 usage\n"
    "error; 3 the outcome is unknown: it may have taken effect; 4 no node could do it in time: it will never take effect.\n";

void help_print(FILE *file, enum options_command command) {
    if (command != OPTIONS_COMMANDS) {
        const struct part *part = &parts[command];
        fprintf(file, "%s", part->usage);
        fprintf(file, "%s%s%s%s\n%s", part->options[0] != '\0' ? "\n" : "", part->options,
                part->more[0] != '\0' ? "\n" : "", part->more, "Options of all commands:\n");
        fprintf(file, "%s\n%s", common, codes);
        return;
    }
    fprintf(file, "raftctl [OPTION...] COMMAND: a client for a cluster of raftd nodes.\n\n");
    for (size_t i = 0; i < OPTIONS_COMMANDS; i++) {
        fprintf(file, "%s", parts[i].usage);
    }
    fprintf(file, "\nOptions:\n%s", common);
    for (size_t i = 0; i < OPTIONS_COMMANDS; i++) {
        fprintf(file, "%s", parts[i].options);
    }
    fprintf(
        file,
        "\nThe options of all commands are also variables: RAFTCTL_ENDPOINTS, RAFTCTL_TLS_CA and so on. There is no option for the\n"
        "token itself, because other users of the machine can read command lines.\n%s",
        codes);
}
