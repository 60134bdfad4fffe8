#include "api/raftctl/options_table.h"

#define ID_MAX         ((UINT64_C(1) << 53) - 1)
#define KEY_TTL_MAX_MS UINT64_C(3153600000000) /* 100 years. */

enum { SECONDS_MAX = 3600, CONNECTIONS_MAX = 1024, VALUE_BYTES_MAX = 1 << 20 };

const struct command command_table[OPTIONS_COMMANDS] = {
    {"propose",
     "  raftctl propose COMMAND         propose a command (JSON) and print its result\n"
     "  raftctl propose -               propose the commands on standard input, one per line, in order\n"
     "  raftctl propose --file FILE     propose the commands in a file",
     "A single command is sent with an idempotency key, a random one unless --key names it. If the outcome is unknown, the "
     "message names the --key to retry with. Many commands go through a session, in order. At the first that fails, raftctl "
     "stops and names the line. With --key, line 7 has the idempotency key KEY-7 instead: you can repeat the whole file, "
     "and nothing is applied twice. Each line waits for the disk: to load many keys, use raftctl import."},
    {"query",
     "  raftctl query QUERY             send a query (JSON) and print its result\n"
     "  raftctl query -                 send the queries on standard input, one per line\n"
     "  raftctl query --watch QUERY     print the result, and each new one",
     "With --watch, intermediate results may be skipped, but never the last one. It ends if no node responds within --timeout."},
    {"put",
     "  raftctl put KEY VALUE           store a value\n"
     "  raftctl put KEY [-]             store the bytes of standard input\n"
     "  raftctl put KEY --file FILE     store the bytes of a file",
     "Without --json or --text, the value must fit the type that the key holds, and keeps it; a new key holds text. "
     "Prints OK. If a condition fails, the exit code is 1. Put -- before a value that may begin with a dash or @."},
    {"get",
     "  raftctl get KEY                 print a value\n"
     "  raftctl get --prefix PREFIX     print the keys that begin with PREFIX, each followed by its value\n"
     "  raftctl get --watch KEY         print the value, and each new one; also with --prefix\n"
     "  raftctl get KEY --to FILE       write the value to a file; with --watch, also each new one",
     "If the key does not exist, the exit code is 1. --watch prints an empty line when the key is deleted or expires. With "
     "--prefix it prints the lines PUT, key and value, or DELETE and key. It may skip values, but never the last one.\n\n"
     "With --to, the file keeps its mode; a new one has 0600. Under --watch, a deletion or an outage leaves it as it is."},
    {"del",
     "  raftctl del KEY                 delete a key\n"
     "  raftctl del --prefix PREFIX     delete all keys that begin with PREFIX, atomically",
     "Prints the number of deleted keys. If KEY does not exist, or the condition fails, the exit code is 1. The "
     "command that undoes the deletion is printed on standard error. If the history may not keep the deletion of a prefix, "
     "raftctl asks for a confirmation on a terminal; with </dev/null it does not."},
    {"ls", "  raftctl ls [PREFIX]             list the keys that begin with PREFIX",
     "Prints one key per line, with control characters and bytes that are not UTF-8 as \\xNN. --output json has the exact keys."},
    {"du", "  raftctl du [PREFIX]             show the bytes and keys of each folder",
     "Each line has bytes, keys and a folder below PREFIX, the largest first. Bytes are those that count towards the quota."},
    {"history",
     "  raftctl history KEY             show who has changed a key, and when\n"
     "  raftctl history --prefix P      show the changes of all keys that begin with P, also of deleted ones",
     "Prints the newest change first, with its index, time, author, key and value. Long values are shortened; --output json "
     "has each exact entry on a line. Standard error shows how far the history reaches back. Keys with a TTL, and add, "
     "leave no history. It needs the state machine hashmap."},
    {"revert",
     "  raftctl revert KEY              undo the changes of a key, from --before on\n"
     "  raftctl revert --prefix PREFIX  undo the changes of all keys that begin with PREFIX, atomically",
     "Each key gets the value that it had before --before, or is deleted if it had none. That undoes the changes of all "
     "authors, so try --dry-run first. It undoes neither add nor changes of keys with a TTL, and lists the keys that it "
     "skips. If the history does not reach back far enough, nothing changes, and the exit code is 1."},
    {"purge",
     "  raftctl purge KEY               erase the values in the history of a key\n"
     "  raftctl purge --prefix PREFIX   do so for all keys that begin with PREFIX",
     "The purged changes can no longer be reverted. Keys, authors, times and the present value stay, so overwrite a secret "
     "first. Old values remain in logs, older snapshots, backups and stored results."},
    {"import", "  raftctl import FILE             store the keys of a file or a folder",
     "FILE is a folder, as for sync; or the output of raftctl export, of the web page's export, of consul kv export or of etcdctl get -w json; or one "
     "JSON object; or .env. - is standard input. The whole file is checked before the first write. Existing keys are overwritten unless they "
     "have a TTL, and others stay, so an import is safe to repeat. --timeout applies to each batch of keys."},
    {"export", "  raftctl export [PREFIX]         print a consistent copy of keys and values",
     "Each line is a JSON object with a key, its value, and its remaining TTL if it expires. raftctl import reads them. "
     "--from needs no node and runs no handler, but needs enough memory for the whole state."},
    {"sync", "  raftctl sync PREFIX SOURCE      make a prefix equal to a folder or a file",
     "SOURCE is a folder, whose files are the keys, or a file in a format of import; - is standard input. In a folder, a .json "
     "file is JSON, any other is text, and names that begin with a dot are skipped. Prints + KEY, ~ KEY or - KEY for each "
     "change. The changes are one transaction, which fails if another client changes one of their keys meanwhile. Keys with "
     "a TTL are never touched. A dry run needs only the role read."},
    {"exec", "  raftctl exec --prefix P -- CMD  run a command with keys as its variables",
     "Each key becomes a variable, named without the prefix. Without any key, the command does not run. Signals and the exit "
     "code pass through. With --watch, a written key restarts the command after 1s without a further change; a deletion or "
     "an outage is only logged. With --consistency stale, the command also starts without a majority."},
    {"sql",
     "  raftctl sql STATEMENT           run a statement of --machine sqlite\n"
     "  raftctl sql --file FILE         run a script, atomically; - is standard input",
     "A statement that only reads needs only the role read. Any other, and a script, is applied exactly once. Rows are "
     "printed as a table, with control characters as \\xNN. --output json has the exact values."},
    {"status", "  raftctl status                  show all nodes: roles, terms, indexes", ""},
    {"watch", "  raftctl watch                   print every command as it is committed",
     "It continues while nodes fail. It ends if no node responds within --timeout, or if no node's log goes back to --from."},
    {"members",
     "  raftctl members [list]          show the members\n"
     "  raftctl members add ID URL      add a node that runs with --join, as a voter\n"
     "  raftctl members promote MEMBER  make a learner a voter\n"
     "  raftctl members remove MEMBER   remove a node, also the leader",
     "MEMBER is an ID, a name, or the hexadecimal ID that etcdctl shows. A change returns when it is committed."},
    {"token",
     "  raftctl token [list]            show the tokens, with their roles and last use\n"
     "  raftctl token create NAME       create a token with --role, and print it\n"
     "  raftctl token revoke ID         revoke a token on all nodes",
     "These need the role admin. create prints only the token, which cannot be shown again. A token of the token file can "
     "be revoked too, except a peer token. A revocation is final."},
    {"transfer", "  raftctl transfer [MEMBER]       make another node the leader",
     "MEMBER is an ID or a name. Without it, the most up-to-date voter becomes the leader."},
    {"upgrade", "  raftctl upgrade                 wait for the features of this version",
     "The feature level rises by itself once every member runs this version, learners too. Afterwards no node can go back to an older one."},
    {"snapshot",
     "  raftctl snapshot save FILE      download a backup; - is standard output\n"
     "  raftctl snapshot export FILE    download the database of --machine sqlite, as a file that sqlite3 opens\n"
     "  raftctl snapshot verify FILE    check a backup or a snapshot of etcd, and print the commands that restore it",
     "FILE is created, or replaced, only once the whole backup is on disk. It holds the whole state, so only its owner may read it. "
     "If no leader confirms that a node is up to date, save and export fail; with --consistency stale, they take the newest state. verify loads the state of a built-in state machine, and needs that much memory."},
    {"doctor", "  raftctl doctor                  find problems, and print what to do",
     "One node of --endpoints responds. It may see the cluster differently from the others, so try each in turn. "
     "As for raftd doctor, --token-file may be the token file of a node, and RAFTD_TOKEN may have the token."},
    {"bench", "  raftctl bench                   measure requests per second, and their latency",
     "Without --command each client writes a key of its own, \"raftctl-bench-...\", and deletes it at the end."},
    {"lock",
     "  raftctl lock NAME -- COMMAND    run a command while holding an exclusive lock\n"
     "  raftctl lock --break NAME       end the lock of another holder, safely",
     "The lock is the key NAME of the state machine hashmap. raftctl renews it while the command runs, and releases it "
     "afterwards. If the cluster cannot be reached for four fifths of --ttl, the lock is lost: the command gets SIGTERM, and "
     "SIGKILL when --ttl expires. RAFTCTL_LOCK_TOKEN holds a fencing token, higher for each later holder. Any system that the "
     "command writes to should reject a token that is lower than one it has seen.\n\n"
     "The option --timeout limits how long to wait for the lock; 0s tries once. raftctl exits with the command's exit code, "
     "or by the signal that killed the command.\n\n"
     "After --break, the holder's next renewal fails, and the lock stays taken until the holder's time has run out. raftctl "
     "waits for that; if --timeout expires first, the exit code is 3."},
    {"failover", "  raftctl failover                show the last failover, step by step",
     "Each node uses its own clock, so times of two nodes can differ by some milliseconds."},
};

#define AT(member) offsetof(struct options, member)

const struct row option_table[] = {
    {"endpoints", "URL,URL", ALL, LIST, AT(endpoints), 0, 0, "one or more nodes of the cluster (http://127.0.0.1:8001)"},
    {"token-file", "FILE", ALL, PATH, AT(token_file), 0, 0,
     "a file that holds only the token, or NAME:PASSWORD; or set the variable RAFTCTL_TOKEN"},
    {"output", "FORMAT", ALL, OUTPUT, AT(json), 0, 0, "table (the default) or json"},
    {"tls-ca", "FILE", ALL, PATH, AT(tls_ca), 0, 0, "the certificate authority to trust, instead of the system's"},
    {"tls-cert", "FILE", ALL, PATH, AT(tls_cert), 0, 0, "the client certificate; requires --tls-key"},
    {"tls-key", "FILE", ALL, PATH, AT(tls_key), 0, 0, "the private key of the client certificate"},
    {"timeout", "DURATION", ALL, TIMEOUT, AT(timeout_ms), 0, OPTIONS_TIMEOUT_MAX_MS,
     "how long to try, retries included (30s; 60s for membership changes, transfer and snapshot)"},
    {"file", "FILE", OF(PROPOSE), PATH, AT(file), 0, 0, "a file of commands, one per line (NDJSON)"},
    {"key", "KEY", OF(PROPOSE), TEXT, AT(key), 0, 0,
     "an idempotency key; a retry with the same key within an hour is not applied again"},
    {"prefix", "", OF(GET) | OF(DEL) | WITH_HISTORY, STRICT_SWITCH, AT(prefix), 0, 0,
     "all keys that begin with the argument"},
    {"prefix", "", OF(LS) | OF(DU) | OF(EXPORT), STRICT_SWITCH, AT(prefix), 0, 0, NULL},
    {"watch", "", OF(GET), SWITCH, AT(watch), 0, 0, "print each change, also while nodes fail"},
    {"raw", "", OF(GET), STRICT_SWITCH, AT(raw), 0, 0, "print exactly the bytes of the value, without adding a newline"},
    {"to", "FILE", OF(GET), PATH, AT(to_file), 0, 0, "replace this file with the value, atomically"},
    {"then", "COMMAND", OF(GET), TEXT, AT(then), 0, 0, "with --to: a shell command to run after each replacement"},
    {"prefix", "PREFIX", OF(EXEC), ANY_TEXT, AT(key_prefix), 0, 0,
     "the keys that become variables, without PREFIX in their names"},
    {"watch", "", OF(EXEC), STRICT_SWITCH, AT(watch), 0, 0, "restart the command when the keys have changed"},
    {"consistency", "LEVEL", OF(QUERY) | OF(GET) | OF(LS) | OF(DU) | OF(HISTORY) | OF(EXEC) | OF(BENCH) | OF(SNAPSHOT),
     CONSISTENCY, AT(consistency), 0, 0, "linearizable (the default), lease or stale"},
    {"min-index", "N", OF(QUERY) | OF(GET) | OF(LS) | OF(HISTORY), NUMBER64, AT(min_index), 0, ID_MAX,
     "wait until the node has applied this log index"},
    {"watch", "", OF(QUERY), SWITCH, AT(watch), 0, 0, "print each new result, also while nodes fail"},
    {"file", "FILE", OF(PUT), PATH, AT(file), 0, 0, "the file with the value"},
    {"json", "", OF(PUT), STRICT_SWITCH, AT(is_json_value), 0, 0, "the value is JSON"},
    {"text", "", OF(PUT), STRICT_SWITCH, AT(is_text_value), 0, 0, "the value is text, whatever the key holds"},
    {"ttl", "DURATION", OF(LOCK), DURATION, AT(ttl_ms), 0, OPTIONS_TIMEOUT_MAX_MS,
     "if this host dies, the lock expires after this long (10s)"},
    {"break", "", OF(LOCK), STRICT_SWITCH, AT(break_lock), 0, 0, "end the lock of another holder, and run no command"},
    {"ttl", "DURATION", OF(PUT), LIFETIME, AT(key_ttl_ms), 0, KEY_TTL_MAX_MS,
     "the key expires after this long, such as 30s, 5m, 12h or 7d"},
    {"if-absent", "", OF(PUT), STRICT_SWITCH, AT(if_absent), 0, 0, "only if the key does not exist"},
    {"if-exists", "", OF(PUT), STRICT_SWITCH, AT(if_exists), 0, 0, "only if the key exists"},
    {"if-match", "N", OF(PUT), NUMBER64, AT(if_match), 1, INT64_MAX,
     "only if the key was last changed at index N, \"modified\" in get --output json"},
    {"all", "", OF(DEL), STRICT_SWITCH, AT(all), 0, 0, "with --prefix: allow the empty prefix, which deletes every key"},
    {"if-match", "N", OF(DEL), NUMBER64, AT(if_match), 1, INT64_MAX, "only if the key was last changed at index N"},
    {"before", "WHEN", OF(REVERT), TEXT, AT(before), 0, 0,
     "the first change to undo: its index, a time with its zone (2027-01-08T03:00:00Z), or how long ago (10m)"},
    {"except", "KEY", OF(REVERT), EXCEPT, AT(except), 0, 0, "leave this key as it is; may be repeated"},
    {"dry-run", "", OF(REVERT), STRICT_SWITCH, AT(dry_run), 0, 0, "list the keys that would change, and change none"},
    {"all", "", OF(REVERT) | OF(PURGE), STRICT_SWITCH, AT(all), 0, 0,
     "with --prefix: allow the empty prefix, which covers every key"},
    {"file", "FILE", OF(SQL), PATH, AT(file), 0, 0, "the file with the script"},
    {"key", "KEY", OF(PUT) | OF(DEL) | OF(REVERT) | OF(PURGE) | OF(SQL), TEXT, AT(key), 0, 0,
     "an idempotency key, as for propose"},
    {"prefix", "PREFIX", OF(IMPORT), ANY_TEXT, AT(key_prefix), 0, 0, "put PREFIX before each key"},
    {"encoding", "NAME", OF(IMPORT) | OF(SYNC) | OF(SQL), ENCODING, AT(encoding), 0, 0,
     "the encoding of the file, such as UTF-16 or WINDOWS-1252; iconv -l lists all (UTF-8)"},
    {"dry-run", "", OF(IMPORT), STRICT_SWITCH, AT(dry_run), 0, 0, "check the file, and write nothing"},
    {"lossy", "", OF(IMPORT), STRICT_SWITCH, AT(lossy), 0, 0, "import also if keys, TTLs or flags are lost"},
    {"prune", "", OF(SYNC), STRICT_SWITCH, AT(prune), 0, 0, "also delete the keys that the source does not have"},
    {"dry-run", "", OF(SYNC), STRICT_SWITCH, AT(dry_run), 0, 0, "print the changes, and write nothing"},
    {"show-values", "", OF(SYNC), STRICT_SWITCH, AT(show_values), 0, 0, "also print the old and new values"},
    {"all", "", OF(SYNC), STRICT_SWITCH, AT(all), 0, 0, "with --prune: allow the empty prefix, which covers every key"},
    {"lossy", "", OF(SYNC), STRICT_SWITCH, AT(lossy), 0, 0,
     "accept a file that cannot be carried over whole, as import does"},
    {"empty-values", "", OF(IMPORT) | OF(SYNC), STRICT_SWITCH, AT(empty_values), 0, 0,
     "accept output of etcdctl in which no key has a value"},
    {"from", "INDEX", OF(WATCH), FROM, AT(from), 1, ID_MAX, "begin with this log index, or \"now\" (the default)"},
    {"from", "FILE", OF(EXPORT), PATH, AT(file), 0, 0, "read this backup or snapshot of etcd, instead of a cluster"},
    {"count", "N", OF(WATCH), NUMBER64, AT(count), 1, ID_MAX, "exit after this many commands"},
    {"learner", "", OF(MEMBERS), SWITCH, AT(learner), 0, 0, "with add: the node receives the log, but does not vote"},
    {"role", "ROLE", OF(TOKEN), TEXT, AT(role), 0, 0,
     "with create: read, write, admin, metrics, or a list such as write:app/,read:shared/"},
    {"ttl", "DURATION", OF(TOKEN), LIFETIME, AT(token_ttl_ms), 0, KEY_TTL_MAX_MS,
     "with create: the token expires after this long, such as 1h or 90d"},
    {"evidence", "", OF(DOCTOR), STRICT_SWITCH, AT(evidence), 0, 0,
     "also print the evidence for each finding; always on if the output is not a terminal"},
    {"connections", "N", OF(BENCH), NUMBER32, AT(connections), 1, CONNECTIONS_MAX, "the number of concurrent clients (16)"},
    {"seconds", "N", OF(BENCH), NUMBER32, AT(seconds), 1, SECONDS_MAX, "how long to measure (5)"},
    {"reads", "PERCENT", OF(BENCH), NUMBER32, AT(reads), 0, 100, "the percentage of requests that are queries (0)"},
    {"value-bytes", "N", OF(BENCH), NUMBER32, AT(value_bytes), 0, VALUE_BYTES_MAX, "the size of the values written (64)"},
    {"command", "JSON", OF(BENCH), TEXT, AT(bench_command), 0, 0,
     "propose this command, for state machines other than hashmap"},
    {"query", "JSON", OF(BENCH), TEXT, AT(bench_query), 0, 0, "send this query"},
};

static_assert(sizeof option_table / sizeof option_table[0] == OPTION_ROWS);
