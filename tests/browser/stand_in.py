"""A stand-in for raftd that serves the page and canned pictures of a cluster.

Some states of the page (waiting to form, majority lost, an answer that is not what was hoped for) take a real cluster
seconds to reach and cannot be held still; here they are data. It is no Raft: one process, one dictionary.

    tests/browser/stand_in.py --port 8001 --state fine      # to look at the page while working on it
"""

import argparse
import copy
import http.server
import json
import math
import pathlib
import re
import sys
import threading
import time
import urllib.parse

PAGE = pathlib.Path(__file__).resolve().parents[2] / "admin-ui"
POLICY = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
)
TYPES = {
    ".html": "text/html; charset=utf-8",
    ".css": "text/css; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".svg": "image/svg+xml",
}
KEYS = [{"key": "nodes/482193789", "value": {"id": 482193789}, "modified": 1_283_000},
        {"key": "services/api/1", "value": "10.0.0.17:8080", "modified": 1_284_000, "expires_ms": 95_000}]
HASH = "9f3c1d7aa0b24e55"


def node_address(node_id):
    return f"http://node{node_id}:8001"


def make_clients(served, failed=0, failing_ms=None, failure=(401, "unauthorized", "unknown token")):
    """Returns the member `clients` of a status, for these rates."""
    failures = [{**dict(zip(("status", "code", "reason"), failure)), "per_second": failed, "total": int(40 * failed)}]
    return {"served": 1200, "failed": int(40 * failed), "served_per_second": served, "failed_per_second": failed,
            "failing_ms": failing_ms, "failures": failures if failed else []}


def make_status(node_id, role, term, last, *, commit=None, applied=None, leader=1, size=3, **more):
    """One answer of GET /v1/status, as the contract describes it."""
    commit = last if commit is None else commit
    voters = [{"id": i, "url": node_address(i)} for i in range(1, size + 1)]
    status = {
        "id": node_id, "url": node_address(node_id), "client_url": f"http://localhost:800{node_id}",
        "cluster_id": "4b1f0c6e92d74e0ab7f35f0d6a1c88e2", "incarnation": f"{node_id:016x}", "version": "2.0.0",
        "machine": "hashmap", "role": role, "term": term, "voted_for": leader,
        "leader": {"id": leader, "url": node_address(leader)} if leader else None,
        "first_index": 1, "last_index": last, "last_term": term, "commit_index": commit,
        "applied_index": commit if applied is None else applied, "snapshot": None,
        "configuration": {"index": 1, "voters": voters, "learners": [], "outgoing": []},
        "peers": [], "uptime_seconds": 5025 + 3 * node_id, "storage_bytes": 1_320_000 + 90_000 * node_id,
        "disk_write_ms": {"p50": 0.19 + 0.04 * node_id, "p99": 1.71 + 0.62 * node_id},
        "state_hash": {"index": 1_284_000, "hash": HASH}, "diverged": None, "divergence_alarm": False, "waiting_for": [],
        "log_terms": [{"from": begin, "term": run} for begin, run in ((1, term - 2), (1_284_015, term - 1), (1_284_030, term))
                      if begin <= last and run > 0],
        "proposals": {"waiting": 3, "latency_ms": {"p50": 0.9, "p99": 3.1}}, "events": 3,
        "clients": make_clients(100),
        "level": {"reached": 7, "known": 7},
        "clock": {"elapsed_us": time.monotonic_ns() // 1000, "wall_ms": time.time_ns() // 1_000_000},
    }
    status.update(more)
    return status


def make_events(node):
    """An election an hour ago, for each node as it would tell it."""
    leader = (node["status"]["leader"] or {"id": 0})["id"]
    events = [{"age_ms": 290_000, "kind": "started", "term": 2, "subject": 0},
              {"age_ms": 280_000, "kind": "members", "term": 2, "subject": 1}]
    if node["status"]["role"] == "leader":
        events.append({"age_ms": 279_000, "kind": "candidate", "term": 3, "subject": 0})
        events.append({"age_ms": 278_900, "kind": "leader", "term": 3, "subject": leader})
    elif leader:
        events.append({"age_ms": 278_800, "kind": "follows", "term": 3, "subject": leader})
    else:
        events.append({"age_ms": 278_800, "kind": "leader" if node["id"] == 1 else "follows", "term": 3, "subject": 1})
        events.append({"age_ms": 9_000, "kind": "no_leader", "term": 3, "subject": 1})
    return events


def make_samples(count, newest, step=1, away=range(0)):
    """A look a step until now, but for those `away`, counted from now: forty commits a second."""
    ago = [at for at in reversed(range(count)) if at not in away]
    return {"age_ms": [1000 * step * at for at in ago], "commit_index": [newest["commit_index"] - 40 * step * at for at in ago],
            "served": [newest["served"] - 100 * step * at for at in ago], "failed": [newest["failed"]] * len(ago),
            "waiting": [2] * len(ago), "storage_bytes": [1_300_000] * len(ago), "snapshot_bytes": [812] * len(ago),
            "latency_p50_ms": [None] + [0.8] * (len(ago) - 1), "latency_p99_ms": [None] + [2.9] * (len(ago) - 1),
            "disk_write_p50_ms": [0.2] * len(ago), "disk_write_p99_ms": [2.4 if at % 90 else 48 for at in ago]}


HOUR_MS = 3_600_000


def make_night(node):
    """Node 3 led until it died for an hour, seven hours ago; snapshots all day, more often than can be drawn."""
    died, back = 7 * HOUR_MS, 6 * HOUR_MS
    follows = [{"age_ms": died - 200, "kind": "no_leader", "term": 2, "subject": 3}]
    events = {
        1: [*follows, {"age_ms": died - 300, "kind": "candidate", "term": 3, "subject": 0},
            {"age_ms": died - 310, "kind": "leader", "term": 3, "subject": 1},
            {"age_ms": died - 3000, "kind": "silent", "term": 3, "subject": 3}, {"age_ms": back - 500, "kind": "answers", "term": 3, "subject": 3}],
        2: [*follows, {"age_ms": died - 315, "kind": "follows", "term": 3, "subject": 1}],
        3: [{"age_ms": back, "kind": "started", "term": 2, "subject": 0}, {"age_ms": back - 400, "kind": "follows", "term": 3, "subject": 1}],
    }[node["id"]]
    snapshots = [{"age_ms": age, "kind": "snapshot", "term": 3, "subject": 9} for age in range(0, 24 * HOUR_MS, HOUR_MS // 4)
                 if node["id"] != 3 or age < back]
    return sorted(events + snapshots, key=lambda event: -event["age_ms"])


def echo_facts(facts):
    """Returns a step whose command has the query of its request, like `task --for add --id 4`."""
    return [make_step(" ".join(["task", *(f"--{name} {value}" for name, value in facts.items())]), "run this", remark="a remark")]


def make_step(command: str, words: str = "", **more: object) -> dict[str, object]:
    """Returns a step of a cure. By default, its command runs as pasted."""
    return {name: value for name, value in {"command": command, "words": words, "runnable": True, **more}.items() if value}


def make_cure(*steps: dict[str, object], **more: object) -> dict[str, object]:
    """Returns the members of a finding that hold its cure. The page only compares `command`, so its form does not matter."""
    return {"steps": steps, "command": json.dumps(steps), **more}


def make_findings(picture):
    """What a node's doctor would find in a picture, in its words."""
    found = []
    for node in picture["nodes"]:
        if not node["reachable"]:
            found.append({
                "severity": "problem", "code": "member_silent", "node": node["id"], "problem": f"node {node['id']} does not answer",
                "evidence": f"{node['url']}: connection refused (asked by node 1); the leader last heard from it 42 s ago",
                **make_cure(make_step("systemctl status raftd", "on its machine"),
                            make_step("systemctl restart raftd", "if it does not run, or hangs", conditional=True),
                            make_step(f"curl -X DELETE http://localhost:8001/v1/members/{node['id']}", "if it is gone for good", conditional=True,
                                      remark="or replace it, by starting a new node with its ID and --replace", or_replace=True), evident=True)})
        elif node["status"].get("disk", {}).get("full"):
            found.append({"severity": "problem", "code": "disk_full", "node": node["id"],
                          "problem": f"the disk of node {node['id']} has no room for commands",
                          "evidence": "3 MiB are free, 96 MiB are enough; raftd has 1 MiB there",
                          **make_cure(make_step("df -h DIR; du -xh / | sort -h | tail", "on its machine", runnable=False,
                                                remark="delete nothing in DIR itself; the node continues when there is room"))})
    if sum(node["reachable"] for node in picture["nodes"]) <= len(picture["nodes"]) // 2:
        found.insert(0, {"severity": "problem", "code": "no_leader", "node": None, "problem": "there is no leader, so nothing can be written",
                         "evidence": "node 1 knows no leader in term 5",
                         **make_cure({"words": "start the stopped nodes with their data directories"}, evident=True)})
    clients = [node["status"].get("clients", {}) for node in picture["nodes"] if node["reachable"]]
    for failure in [one["failures"][0] for one in clients if one.get("failing_ms")][:1]:
        found.append({"severity": "problem", "code": "clients_failing", "node": None,
                      "problem": f"requests fail: {failure['status']}, {failure['reason']}, for 40 s",
                      "summary": f"requests fail: {failure['status']}, {failure['reason']}",
                      "evidence": "300 of 300 requests a second fail", **make_cure({"words": "correct the client"}, evident=True)})
    if len(picture["nodes"]) == 1 and picture["leader"]:
        found.append({"severity": "warning", "code": "one_voter", "node": None, "evidence": "the configuration has 1 voter",
                      "problem": "there is only one voter: if it fails, everything stops",
                      **make_cure(make_step("raftd --id 2 --listen 127.0.0.1:8002 --data-dir raftd-data-2 --join http://localhost:8001",
                                            "to try a cluster on this machine", remark="then add a third node"))})
    return {"node": 1, "leader": picture["leader"], "term": picture["term"], "healthy": not found,
            "findings": found}


def make_entry(index):
    if index % 50 == 0:
        return {"index": index, "term": 3, "type": "noop", "command": None}
    return {"index": index, "term": 3, "type": "command", "command": {"op": "put", "key": "greeting", "value": index}}


def make_peer(node_id, last, lag=0, contact=12, state="replicate", percent=None):
    return {"id": node_id, "url": node_address(node_id), "state": state, "match_index": last - lag,
            "next_index": last - lag + 1, "last_contact_ms": contact, "snapshot_percent": percent}


def make_cluster(statuses, leader, term, size=3):
    known = {status["id"]: status for status in statuses}
    nodes = [{"id": i, "url": node_address(i), "client_url": f"http://localhost:800{i}", "reachable": i in known,
              "status": known.get(i)} for i in range(1, size + 1)]
    return {"leader": leader, "term": term, "nodes": nodes}


def picture_fine(last):
    peers = [make_peer(2, last, contact=8), make_peer(3, last, lag=2, contact=23)]
    return make_cluster([
        make_status(1, "leader", 3, last, commit=last - 1, peers=peers),
        make_status(2, "follower", 3, last, commit=last - 1),
        make_status(3, "follower", 3, last - 2, commit=last - 2),
    ], 1, 3)


def picture_failing(last):
    picture = picture_fine(last)
    for node in picture["nodes"]:
        node["status"]["clients"] = make_clients(0, 100, 40_000)
    return picture


def picture_busy(last):
    """Under load, seen from a follower: the leader answered some hundred entries ago, node 3 before it."""
    peers = [make_peer(1, last - 330), make_peer(3, last - 310)]
    runs = [{"from": 1, "term": 3}]
    return make_cluster([
        make_status(1, "follower", 3, last, commit=last - 30, leader=2, log_terms=runs),
        make_status(2, "leader", 3, last - 300, commit=last - 320, leader=2, log_terms=runs, peers=peers),
        make_status(3, "follower", 3, last - 700, commit=last - 730, applied=last - 735, leader=2, log_terms=runs),
    ], 2, 3)


def picture_elected(last):
    """Node 1 follows the new leader, which was asked before the election."""
    return make_cluster([
        make_status(1, "follower", 4, last, leader=3),
        make_status(2, "follower", 3, last, leader=1),
        make_status(3, "follower", 3, last, leader=1),
    ], 3, 4)


def picture_deposed(last):
    """Node 2 was asked when it still led."""
    return make_cluster([
        make_status(1, "follower", 4, last, leader=3),
        make_status(2, "leader", 3, last, leader=2, peers=[make_peer(1, last), make_peer(3, last)]),
        make_status(3, "leader", 4, last, leader=3, peers=[make_peer(1, last), make_peer(2, last)]),
    ], 3, 4)


def picture_discovered(last):
    """Identical nodes that found each other: nine digits each, in containers of one network."""
    ids = {1: 482193789, 2: 127400789, 3: 935518206}
    text = json.dumps(picture_unreachable(last))
    for node_id, long_id in ids.items():
        text = text.replace(f'"id": {node_id},', f'"id": {long_id},').replace(f"http://node{node_id}:", f"http://172.18.0.{node_id + 1}:")
        text = text.replace(f'"voted_for": {node_id},', f'"voted_for": {long_id},')
    return {**json.loads(text), "leader": ids[1]}


def picture_restored(last):
    """A cluster that began with a backup: its indexes go on far behind those of the old one."""
    picture = picture_fine(last + 10**9)
    for node in picture["nodes"]:
        node["status"].update(first_index=last + 10**9 - 4000, snapshot={"index": last + 10**9 - 4001, "term": 2, "size_bytes": 812})
    return picture


def picture_grown(last):
    """As fine as before, after a change of the members."""
    picture = picture_fine(last)
    for node in picture["nodes"]:
        node["status"]["configuration"]["index"] = 1_284_000
    return picture


def picture_unreachable(last):
    peers = [make_peer(2, last, contact=11), make_peer(3, last, lag=5210, contact=48211, state="probe")]
    return make_cluster([make_status(1, "leader", 3, last, peers=peers), make_status(2, "follower", 3, last)], 1, 3)


def picture_unheard(last):
    """Node 3 died, and node 1 has led since: what node 3 has, it never heard."""
    picture = picture_unreachable(last)
    picture["nodes"][0]["status"]["peers"][1].update(match_index=0, next_index=last - 7)
    return picture


def picture_lost_disk(last):
    """Node 3 was started with a blank disk: it answers, and must not vote."""
    picture = picture_unreachable(last)
    status = make_status(3, "waiting", 0, 0, leader=0, cluster_id=None, configuration=None, state_hash=None)
    picture["nodes"][2].update(reachable=True, status=status)
    return picture


def picture_no_leader(last):
    return make_cluster([
        make_status(1, "pre_candidate", 4, last, leader=0),
        make_status(2, "candidate", 5, last, leader=0, voted_for=2),
        make_status(3, "follower", 5, last - 3, commit=last - 3, leader=0, voted_for=2),
    ], 0, 5)


def picture_majority_lost(last):
    return make_cluster([make_status(1, "pre_candidate", 5, last, commit=last - 12, leader=0)], 0, 5)


def picture_waiting(_last):
    nothing = {"cluster_id": None, "configuration": None, "machine": "hashmap", "state_hash": None}
    why = [{"id": 2, "url": node_address(2), "why": "connection refused"},
           {"id": 3, "url": node_address(3), "why": "the name does not resolve"}]
    return make_cluster([make_status(1, "waiting", 0, 0, leader=0, waiting_for=why, **nothing)], 0, 0, size=1)


def picture_alone(last):
    return make_cluster([make_status(1, "leader", 1, last, size=1)], 1, 1, size=1)


def picture_catching_up(last):
    """Five voters, one far behind, and a learner on its way that gets a snapshot."""
    peers = [make_peer(2, last, contact=9), make_peer(3, last, lag=3140, contact=14), make_peer(4, last, lag=1, contact=7),
             make_peer(5, last, contact=31), make_peer(6, last, lag=last, contact=5, state="snapshot", percent=42)]
    statuses = [make_status(1, "leader", 7, last, peers=peers, size=5)]
    for node_id in (2, 4, 5):
        statuses.append(make_status(node_id, "follower", 7, last, size=5))
    statuses.append(make_status(3, "follower", 7, last - 3140, applied=last - 3600, size=5))
    statuses.append(make_status(6, "learner", 7, 0, size=5, state_hash=None, voted_for=0))
    for status in statuses:
        status["first_index"] = max(0, min(last - 4000, status["last_index"]))
        status["snapshot"] = {"index": last - 4001, "term": 7, "size_bytes": 812} if status["id"] != 6 else None
        status["configuration"]["learners"] = [{"id": 6, "url": node_address(6), "promote": True}]
    return make_cluster(statuses, 1, 7, size=6)


def picture_learner(last):
    return picture_catching_up(last)


def picture_conflict(_last):
    """Node 3 led term 3, and has four entries of it that nobody else has; node 2 has just been elected by node 1."""
    base = 1_284_000
    runs = [{"from": 1, "term": 2}, {"from": base - 12, "term": 3}]
    led = [*runs, {"from": base + 1, "term": 4}]
    peers = [make_peer(1, base + 4), make_peer(3, base + 4, lag=4, state="probe", contact=20)]
    return make_cluster([
        make_status(1, "follower", 4, base + 4, leader=2, log_terms=led, last_term=4),
        make_status(2, "leader", 4, base + 4, leader=2, log_terms=led, last_term=4, peers=peers),
        make_status(3, "follower", 4, base + 5, commit=base, leader=2, log_terms=runs, last_term=3),
    ], 2, 4)


def picture_repaired(last):
    picture = picture_conflict(last)
    picture["nodes"][2]["status"].update({name: picture["nodes"][0]["status"][name]
                                          for name in ("log_terms", "last_term", "last_index", "commit_index", "applied_index")})
    return picture


def picture_diverged(last):
    picture = copy.deepcopy(picture_fine(last))
    picture["nodes"][2]["status"]["state_hash"]["hash"] = "0000000000000000"
    return picture


def picture_out_of_service(last):
    picture = picture_diverged(last)
    picture["nodes"][2]["status"]["diverged"] = {"since_index": 1_283_968}
    return picture


def picture_halted(last):
    picture = picture_fine(last)
    error = "the program has ended with exit code 1: KeyError: '<b>12345678901234</b>'"
    for node in picture["nodes"]:
        node["status"].update(suspended=True, halted=True, halted_at=1_284_001, applied_index=1_284_000, machine_error=error)
    return picture


def picture_disk_full(last):
    picture = picture_fine(last)
    picture["nodes"][1]["status"]["disk"] = {"full": True, "stalled": False, "free_bytes": 3_400_000, "oldest_write_ms": 0}
    return picture


def picture_seven(last):
    peers = [make_peer(i, last, contact=9 + i) for i in range(1, 8) if i != 4]
    return make_cluster([make_status(i, "leader" if i == 4 else "follower", 12, last, leader=4, size=7,
                                     peers=peers if i == 4 else []) for i in range(1, 8)], 4, 12, size=7)


def picture_partition(last):
    """Seen from the smaller side: the other three of five may well go on. All are on one machine."""
    picture = make_cluster([make_status(1, "pre_candidate", 5, last, commit=last - 2, leader=0, size=5),
                            make_status(2, "follower", 5, last - 1, commit=last - 2, leader=0, size=5)], 0, 5, size=5)
    return json.loads(re.sub("http://node([0-9]):8001", r"http://127.0.0.1:2400\1", json.dumps(picture)))


def picture_deaf_leader(last):
    """All answer this node, and the leader has heard nobody for a while: it will step down."""
    picture = picture_fine(last)
    for peer in picture["nodes"][0]["status"]["peers"]:
        peer.update(last_contact_ms=1420, state="probe")
    return picture


def picture_transfer(last):
    """Node 2 has been told to stand at once: it has the votes of a new term, and node 1 has not heard so yet."""
    runs = [{"from": 1, "term": 2}, {"from": last - 9, "term": 3}]
    return make_cluster([
        make_status(1, "leader", 3, last, log_terms=runs, peers=[make_peer(2, last), make_peer(3, last)]),
        make_status(2, "candidate", 4, last, leader=0, voted_for=2, last_term=3, log_terms=runs),
        make_status(3, "follower", 4, last, leader=0, voted_for=2, last_term=3, log_terms=runs),
    ], 0, 4)


def picture_joint(last):
    """From 1, 2, 3 to 1, 4, 5 by joint consensus; node 3 does not answer."""
    peers = [make_peer(2, last), make_peer(3, last, lag=212, contact=5200, state="probe"), make_peer(4, last), make_peer(5, last, lag=1)]
    statuses = [make_status(i, "leader" if i == 1 else "follower", 6, last, size=5, peers=peers if i == 1 else []) for i in (1, 2, 4, 5)]
    for status in statuses:
        status["configuration"] = {"index": 1_284_000, "voters": [{"id": i, "url": node_address(i)} for i in (1, 4, 5)], "learners": [],
                                   "outgoing": [{"id": i, "url": node_address(i)} for i in (1, 2, 3)]}
    return make_cluster(statuses, 1, 6, size=5)


def picture_removed(last):
    """This page's own node was removed; it still knows the others by their configuration."""
    picture = picture_fine(last)
    for node in picture["nodes"]:
        node["status"]["configuration"] = {"index": 1_284_000, "voters": [{"id": i, "url": node_address(i)} for i in (2, 3)], "learners": [],
                                           "outgoing": []}
    picture["nodes"][0]["status"].update(role="removed", peers=[])
    picture["nodes"][1]["status"].update(role="leader", peers=[make_peer(3, last, lag=2)])
    return {**picture, "leader": 0}  # A removed node knows of none.


def picture_empty(_last):
    """Just formed: the configuration and the first leader's no-op are all there is."""
    peers = [make_peer(2, 2, contact=8), make_peer(3, 2, contact=23)]
    return make_cluster([make_status(i, "leader" if i == 1 else "follower", 1, 2, peers=peers if i == 1 else [], state_hash=None, uptime_seconds=4,
                                     log_terms=[{"from": 1, "term": 1}]) for i in (1, 2, 3)], 1, 1)


def picture_extremes(_last):
    """The longest numbers the contract allows, and names as long as those of a container platform."""
    last = 2**53 - 2
    picture = picture_fine(last)
    for node in picture["nodes"]:
        node["url"] = f"http://raftd-{node['id']}.raftd-headless.production-europe.svc.cluster.local:8001"
        node["status"].update(term=2**53 - 1, voted_for=2**53 - 1, uptime_seconds=10**9, storage_bytes=2**53,
                              disk_write_ms={"p50": 9999, "p99": 99999})
        for peer in node["status"]["peers"]:
            peer.update(match_index=1, next_index=last, last_contact_ms=10**9)
    return picture


PICTURES = {
    name.removeprefix("picture_").replace("_", "-"): make for name, make in globals().items() if name.startswith("picture_")
}


class StandIn:
    """Serves until closed. `state` may be changed at any time: a name in PICTURES, `silent` or `token`."""

    def __init__(self, port=0, state="fine"):
        self.state = state
        self.last_index = 1_284_017
        self.values = {entry["key"]: json.dumps(entry["value"]).encode() for entry in KEYS}
        self.requests = []  # The path of each; a picture of a stream counts as /v1/cluster.
        self.principal = {"name": "", "role": "admin", "credential": "none"}  # The response of /v1/whoami.
        self.failover = None  # The answer of GET /v1/failover; None: there was none.
        self.steps = lambda facts: []  # Returns the steps for the query of GET /v1/doctor/steps.
        self.streams = 0  # Open now.
        self.downtimes = {}  # By the ID of a node.
        self.records = {}  # More members of GET /v1/events, by the ID of a node.
        self.samples = 0  # So many seconds each node tells of its past.
        self.night = False  # Whether each tells of the last day.
        self.totals = {}  # By node: the time and the counters of its newest sample.
        self.keys = []  # The Idempotency-Key of each proposal.
        self.ages = []  # The Raft-Retry-Age of each proposal, or None.
        self.operations = []  # (method, path, body) of each request that changes the cluster.
        self.operate_gate = threading.Event()  # While it is clear, they wait for it.
        self.operate_gate.set()
        self.ask_gate = threading.Event()  # While it is clear, proposals and queries wait for it.
        self.ask_gate.set()
        self.doctor_gate = threading.Event()  # While it is clear, GET /v1/doctor waits for it.
        self.doctor_gate.set()
        self.gate = threading.Event()  # While it is clear, GET /v1/cluster waits for it.
        self.gate.set()
        self.lock = threading.Lock()
        outer = self

        class Handler(_Handler):
            house = outer

        self.is_lost = lambda path: False  # Whether a GET gets a proxy's 502.
        self.server = _Server(("127.0.0.1", port), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_address[1]}"
        self.thread = threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True)
        self.thread.start()

    def close(self):
        self.state = "silent"
        for gate in (self.operate_gate, self.ask_gate, self.doctor_gate, self.gate):
            gate.set()
        self.server.shutdown()
        self.server.server_close()

    def count(self, path):
        return sum(asked == path for asked in self.requests)

    def picture(self, state):
        with self.lock:
            self.last_index += 7
            picture = PICTURES.get(state, picture_fine)(self.last_index)
        for status in filter(None, (node["status"] for node in picture["nodes"])):
            status["sample"] = self.make_sample(status)
        return picture

    def make_sample(self, status):
        """Returns the node's newest sample, whose totals grow at the rates of its clients."""
        now = time.monotonic()
        then, totals = self.totals.get(status["id"], (now, {"served": 10**7, "failed": 0}))
        totals = {name: total + (now - then) * status["clients"][f"{name}_per_second"] for name, total in totals.items()}
        self.totals[status["id"]] = now, totals
        latency = status["proposals"]["latency_ms"] if status["clients"]["served_per_second"] else {}
        return {"age_ms": 0, "waiting": 3, "commit_index": status["commit_index"], "storage_bytes": status["storage_bytes"],
                "snapshot_bytes": 812, "latency_p50_ms": latency.get("p50"), "latency_p99_ms": latency.get("p99"),
                "disk_write_p50_ms": status["disk_write_ms"]["p50"], "disk_write_p99_ms": status["disk_write_ms"]["p99"], **totals}

    def propose(self, body):
        command = json.loads(body)
        with self.lock:
            self.last_index += 1
            previous = self.values.get(command["key"])
            # The value goes back byte for byte as it came, which no parsed and printed one would.
            self.values[command["key"]] = value_bytes(body)
            return self.last_index, b'{"previous":%s}' % previous if previous else b"{}"

    def query(self, body):
        question = json.loads(body)
        with self.lock:
            if "longest" in question:
                return self.last_index, json.dumps(list_keys(question)).encode()
            if question["op"] == "count":
                return self.last_index, b'{"count":%d}' % len(self.values)
            value = self.values.get(question["key"])
            return self.last_index, b'{"found":true,"value":%s}' % value if value else b'{"found":false}'


def list_keys(query):
    return {"entries": [entry for entry in KEYS if entry["key"].startswith(query.get("prefix", ""))], "more": False, "now_ms": 5000}


def value_bytes(body):
    """The member "value" of a flat command whose value comes last, as sent."""
    return body[body.index(b'"value":') + len(b'"value":'):].strip()[:-1].strip()


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128  # A browser opens six connections at once, and one that finds no room waits for a second.

    def handle_error(self, request, client_address):
        if not isinstance(sys.exc_info()[1], ConnectionError):  # A page that is left resets its connections.
            super().handle_error(request, client_address)


class _Handler(http.server.BaseHTTPRequestHandler):
    disable_nagle_algorithm = True
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def answer(self, status, content_type, body, **headers):
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("X-Content-Type-Options", "nosniff")
        for name, value in headers.items():
            self.send_header(name.replace("_", "-"), value)
        try:
            self.end_headers()
            self.wfile.write(body)
        except ConnectionError:  # The page was left while it waited.
            self.close_connection = True

    def answer_problem(self, status, title, code, detail, **more):
        problem = {"type": "about:blank", "title": title, "status": status, "code": code, "detail": detail, **more}
        self.answer(status, "application/problem+json", json.dumps(problem).encode(), Raft_Node="1")

    def refuses(self):
        """A node that is down, or that wants a token, has said all there is to say."""
        if self.house.state == "silent":
            self.close_connection = True
            return True
        if self.house.state == "token" and self.headers.get("Raft-Token") != "open-sesame":
            self.answer_problem(401, "Unauthorized", "unauthorized", "a token is needed")
            return True
        return False

    def do_GET(self):
        path, state = self.path.split("?")[0], self.house.state  # Once a request is counted, its answer is decided.
        self.house.requests.append(path)
        if self.house.is_lost(path):
            self.answer(502, "text/plain", b"Bad Gateway")
            return
        if path == "/v1/cluster/watch":
            if not self.refuses():
                self.stream()
            return
        if path == "/v1/query":
            if not self.refuses():
                self.answer_keys()
            return
        for entry in KEYS:
            if path == f"/v1/kv/{entry['key']}":
                self.answer(200, "application/json", json.dumps(entry["value"]).encode(), ETag=f'"{entry["modified"]}"')
                return
        if path == "/v1/whoami":
            if not self.refuses():
                self.answer(200, "application/json", json.dumps(self.house.principal).encode(), Raft_Node="1")
            return
        if path == "/v1/tokens":
            if not self.refuses():
                self.answer(200, "application/json", b'{"tokens":[]}', Raft_Node="1")
            return
        if path == "/v1/failover":
            if not self.refuses():
                self.answer_failover()
            return
        if path == "/v1/log":
            if not self.refuses():
                self.answer_log()
            return
        if path == "/v1/doctor/steps":
            if not self.refuses():
                steps = self.house.steps(dict(urllib.parse.parse_qsl(self.path.partition("?")[2])))
                self.answer(200, "application/json", json.dumps({"steps": steps}).encode(), Raft_Node="1")
            return
        if path == "/v1/doctor":
            if "prefixes" in self.house.principal:
                self.answer_problem(403, "Forbidden", "forbidden", "the token is limited to prefixes")
            elif not self.refuses():
                picture = self.house.picture(state)
                self.house.doctor_gate.wait()
                self.answer(200, "application/json", json.dumps(make_findings(picture)).encode(), Raft_Node="1")
            return
        if path == "/v1/snapshot":
            self.send_backup()
            return
        if path == "/v1/cluster":
            self.house.gate.wait()
            if self.refuses():
                return
            picture = self.house.picture(self.house.state)
            self.answer(200, "application/json", json.dumps(picture).encode(), Raft_Node="1")
            return
        file = PAGE / ("index.html" if path == "/" else path[1:])
        if PAGE not in file.resolve().parents or not file.is_file():
            self.answer_problem(404, "Not found", "not_found", f"there is nothing at {path}")
            return
        self.answer(200, TYPES[file.suffix], file.read_bytes(), Content_Security_Policy=POLICY, Cache_Control="no-cache")

    def send_backup(self):
        """2 MiB, of which the second comes when the gate of the operations is open."""
        half = b"x" * 1024 * 1024
        self.send_response(200)
        for name, value in (("Content-Type", "application/octet-stream"), ("Content-Length", str(2 * len(half))), ("Raft-Node", "1"),
                            ("Content-Disposition", 'attachment; filename="raftd-9-3.snapshot"')):
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(half)
        self.wfile.flush()
        self.house.operate_gate.wait()
        self.wfile.write(half)

    def answer_log(self):
        asked = dict(pair.split("=") for pair in self.path.partition("?")[2].split("&") if pair)
        empty = self.house.state == "empty"
        first, last = (1, 2) if empty else (1_280_000, self.house.last_index)
        begin = int(asked.get("from", 0)) or first
        if begin < first:
            self.answer_problem(410, "Compacted", "compacted", "it is in the snapshot", first_index=first)
            return
        entries = [make_entry(index) for index in range(begin, min(last, begin + int(asked.get("limit", 100)) - 1) + 1)]
        body = {"first_index": first, "last_index": last, "commit_index": last - 1, "entries": entries}
        self.answer(200, "application/json", json.dumps(body).encode(), Raft_Node="1")

    def stream(self):
        """The live picture, as often as a node tells it, until the node is down, wants a token, or nobody listens."""
        self.send_response(200)
        own = "482193789" if self.house.state == "discovered" else "1"
        for name, value in (("Content-Type", "text/event-stream"), ("Raft-Node", own), ("Connection", "close")):
            self.send_header(name, value)
        self.end_headers()
        self.close_connection = True
        state = self.house.state
        told = None
        with self.house.lock:
            self.house.streams += 1
        try:
            while self.house.state not in ("silent", "token") or self.house.state == state == "token":
                self.house.requests.append("/v1/cluster")
                self.house.gate.wait()
                state = self.house.state
                if state == "silent":
                    return
                picture = self.house.picture(state)
                pasts = [self.make_past(node) for node in picture["nodes"] if node["reachable"] and told != state]
                told = state
                events = [("cluster", picture), *(("events", past) for past in pasts)]
                # In one piece, so that the page's first drawing has all of it.
                self.wfile.write("".join(f"event: {name}\ndata: {json.dumps(value)}\n\n" for name, value in events).encode())
                time.sleep(0.2)
        except OSError:
            return
        finally:
            with self.house.lock:
                self.house.streams -= 1

    def make_past(self, node):
        told = {"id": node["id"], "events": make_events(node), "downtimes": self.house.downtimes.get(node["id"], [])}
        told.update(self.house.records.get(node["id"], {}))
        for name, step in ("samples", 1), ("hour", 12), ("day", 288):
            samples = told[name] = make_samples(math.ceil(self.house.samples / step), node["status"]["sample"], step)
            if node["id"] == 3:  # It came back half a minute ago, and got at once what it had missed.
                samples["commit_index"] = [0 if age > 30_000 else index for age, index in zip(samples["age_ms"], samples["commit_index"])]
        if self.house.night:
            steps = {"samples": (1, range(0)), "hour": (12, range(0)), "day": (288, range(75, 88 if node["id"] < 3 else 300))}
            told.update({name: make_samples(300, node["status"]["sample"], step, away) for name, (step, away) in steps.items()})
            told["events"] = make_night(node)
        return {"id": node["id"], "late_ms": 5, "told": told}

    def answer_keys(self):
        """Two keys that never change. The list has no folders."""
        if self.headers["If-None-Match"] == '"keys"':
            self.answer(304, "application/json", b"", ETag='"keys"')
            return
        query = json.loads(urllib.parse.parse_qs(self.path.partition("?")[2])["q"][0])
        told = {"index": 1_284_000, "term": 3, "result": list_keys(query)}
        self.answer(200, "application/json", json.dumps(told).encode(), Raft_Node="1", ETag='"keys"')

    def answer_failover(self):
        if self.house.failover is None:
            self.answer_problem(404, "Not found", "not_found", "no leader has failed since the nodes started")
        else:
            self.answer(200, "application/json", json.dumps(self.house.failover).encode(), Raft_Node="1")

    def do_DELETE(self):
        self.operate()

    def operate(self):
        """What changes the cluster: noted as it came, and refused while another change is under way."""
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        self.house.operations.append((self.command, self.path, json.loads(body) if body else None))
        self.house.operate_gate.wait()
        if self.house.state == "catching-up" and self.command == "POST":
            self.answer_problem(409, "Change in progress", "change_in_progress", "node 6 is being added", outcome="rejected")
        else:
            self.answer(200, "application/json", b'{"index":9}', Raft_Node="1")

    def do_POST(self):
        if not self.path.startswith(("/v1/propose", "/v1/query")):
            self.operate()
            return
        body = self.rfile.read(int(self.headers["Content-Length"]))
        path, _, question = self.path.partition("?")
        self.house.requests.append(self.path)
        if path == "/v1/propose":
            self.house.keys.append(self.headers["Idempotency-Key"])
            self.house.ages.append(self.headers["Raft-Retry-Age"])
        self.house.ask_gate.wait()
        if self.refuses():
            return
        try:
            json.loads(body)
        except ValueError as error:
            self.answer_problem(400, "Not JSON", "bad_json", f"the body stops being JSON at byte {error.pos}", offset=error.pos, outcome="rejected")
            return
        if self.house.state in ("no-leader", "majority-lost") and "stale" not in question:
            self.answer_problem(503, "No leader", "no_leader", "node 1 knows no leader in term 5; an election may be under way",
                                outcome="rejected")
            return
        index, result = self.house.propose(body) if path == "/v1/propose" else self.house.query(body)
        more = {} if path == "/v1/propose" else {"Raft_Consistency": "stale" if "stale" in question else "linearizable"}
        self.answer(200, "application/json", b'{"index":%d,"term":3,"result":%s}' % (index, result), Raft_Node="1",
                    Raft_Leader="1", Raft_Term="3", Raft_Index=str(index), **more)


def main():
    parser = argparse.ArgumentParser(description="Serve the page and canned pictures of a cluster.")
    parser.add_argument("--port", type=int, default=8001)
    parser.add_argument("--state", default="fine", choices=[*PICTURES, "token"])
    options = parser.parse_args()
    stand_in = StandIn(options.port, options.state)
    print(stand_in.url, flush=True)
    stand_in.thread.join()


if __name__ == "__main__":
    main()
