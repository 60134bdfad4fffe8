"""The peer in Python; ../java_peers_test.py describes its commands."""

import sys

import raftd


def hold_lock(db: raftd.Client, name: str) -> None:
    try:
        with db.lock(name, wait=0) as lock:
            print(lock.fence, flush=True)
            sys.stdin.read()
    except raftd.Conflict:
        sys.exit(4)


def copy_values(db: raftd.Client, source: str, target: str) -> None:
    for entry in db.list(source):
        db.put(target + entry.key.removeprefix(source), entry.value)


with raftd.Client() as client:
    if sys.argv[1] == "lock":
        hold_lock(client, *sys.argv[2:])
    else:
        copy_values(client, *sys.argv[2:])
