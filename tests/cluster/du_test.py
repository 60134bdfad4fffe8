"""raftctl du, ?prefix&usage, and the folders that the doctor names near the quota."""

import base64
import http.server
import json
import pty
import re
import subprocess
import threading
import unittest
import urllib.parse
from contextlib import suppress

import key_service
from harness import DEADLINE, ClusterTest
from raftctl import FAILED, RAFTCTL, UNAVAILABLE, WRONG, ctl, url

KEY_OVERHEAD = 48
TOKENS = {role: f"{number}-0123456789abcdef" for number, role in enumerate(("admin", "write", "read", "metrics", "read:small/", "peer"))}
TOKEN_FILE = "".join(f"{role} {token}\n" for role, token in TOKENS.items())


def encode(raw):
    return base64.b64encode(raw).decode()


def run_du(node, *arguments, **options):
    """Returns the bytes, keys and folder of each line."""
    lines = ctl("du", *arguments, endpoints=url(node), **options)[0].splitlines()
    return [(int(size), int(keys), folder) for size, keys, folder in (line.split(maxsplit=2) for line in lines)]


def read_evidence(node, token=None):
    headers = {"Authorization": f"Bearer {token}"} if token else None
    found, = [one for one in node.ask("GET", "/v1/doctor", headers=headers).json()["findings"] if one["code"].startswith("state_")]
    return found["evidence"]


def name_folders(node, token=None):
    return re.findall(r'"(.*?)" \([\d.]+ [KM]iB\)', read_evidence(node, token))


class KeysTest(ClusterTest):
    def start_node(self, *flags, **options):
        return self.cluster(1, extra=list(flags), **options).start().nodes[0]

    def store(self, node, sizes):
        """Stores keys of `hashmap`, whose values take these numbers of bytes as JSON."""
        lines = "".join(json.dumps({"op": "put", "key": key, "value": "v" * (size - 2)}) + "\n" for key, size in sizes.items())
        response = node.ask("POST", "/v1/propose", lines.encode(), {**node.headers, "Content-Type": "application/x-ndjson"})
        self.assertEqual([line for line in response.body.splitlines() if b'"status"' in line], [])

    def store_bytes(self, node, sizes):
        for key, size in sizes.items():
            self.assertEqual(node.ask("POST", "/v3/kv/put", json.dumps({"key": encode(key), "value": encode(b"v" * size)})).status, 200)


class DuTest(KeysTest):
    def test_lines_have_the_largest_folder_first_and_add_up_to_the_state(self):
        node = self.start_node()
        self.assertEqual(run_du(node), [])
        self.store(node, {"app/a": 47, "app/db/b": 9944, "app": 49, "apple/c": 945, "top": 149, "z\x1b[2J\n/d": 2})
        self.assertEqual(ctl("du", endpoints=url(node))[0], "10100  2  app/\n 1000  1  apple/\n  300  2  *\n   58  1  z\\x1B[2J\\x0A/\n")
        self.assertEqual(sum(size for size, _, _ in run_du(node)), node.status()["state"]["bytes"])
        self.assertEqual(run_du(node, "app/"), [(10000, 1, "app/db/"), (100, 1, "app/*")])
        self.assertEqual(run_du(node, "app"), [(10100, 2, "app/"), (1000, 1, "apple/"), (100, 1, "app*")])
        self.assertEqual([json.loads(line) for line in ctl("du", "app/", "--output", "json", endpoints=url(node))[0].splitlines()],
                         [{"bytes": 10000, "keys": 1, "folder": "app/db/"}, {"bytes": 100, "keys": 1, "folder": "app/", "direct": True}])
        ctl("du", "a/", "b/", endpoints=url(node), code=WRONG)

    def test_keys_of_etcd_with_leading_slashes_and_any_bytes(self):
        node = self.start_node("--machine", "etcd")
        empty_bytes = node.status()["state"]["bytes"]
        self.store_bytes(node, {b"/registry/pods/x": 3000, b"/registry/pods/y": 3000, b"/registry/events/z": 1000, b"/\xff\0/k": 500, b"/lone": 1})
        for prefix in "", "/":
            self.assertEqual([line[1:] for line in run_du(node, prefix)], [(3, "/registry/"), (1, "/\\xFF\\x00/"), (1, prefix + "*")])
        self.assertEqual([line[1:] for line in run_du(node, "/registry/")], [(2, "/registry/pods/"), (1, "/registry/events/")])
        self.assertEqual(sum(size for size, _, _ in run_du(node)), node.status()["state"]["bytes"] - empty_bytes)
        self.assertEqual(json.loads(ctl("du", "--output", "json", endpoints=url(node))[0].splitlines()[1])["folder_base64"], encode(b"/\xff\0/"))

    def test_keys_of_a_service_need_an_admin(self):
        node = self.start_node("--machine", key_service.ARGUMENT, tokens=TOKEN_FILE, token=TOKENS["admin"])
        self.assertEqual(node.propose({"op": "put", "key": "a/b", "value": 1}).status, 200)
        self.assertEqual([line[1:] for line in run_du(node, environment={"RAFTCTL_TOKEN": TOKENS["admin"]})], [(1, "a/")])
        self.assertIn("needs admin", ctl("du", endpoints=url(node), environment={"RAFTCTL_TOKEN": TOKENS["write"]}, code=FAILED)[1])

    def test_pages_count_each_key_once(self):
        node = self.start_node()
        long_name = "p/" + "\u00e9" * 2040
        self.store(node, {**{f"p/many/\0\ud800{i:05}": 2 for i in range(7000)}, **{f"p/{i:04}{rest}": 2 for i in range(1000) for rest in ("", "/k")},
                          **{f"{long_name}{i:03}/k": 2 for i in range(100)}})
        lines = run_du(node, "p/")
        self.assertEqual(lines[:2], [(7000 * (KEY_OVERHEAD + 18), 7000, "p/many/"), (1000 * (KEY_OVERHEAD + 8), 1000, "p/*")])
        self.assertEqual([folder for _, _, folder in lines[2:]], [f"{long_name}{i:03}/" for i in range(100)] + [f"p/{i:04}/" for i in range(1000)])
        self.assertEqual(sum(size for size, _, _ in lines), node.status()["state"]["bytes"])
        self.assertEqual(run_du(node, long_name), lines[2:102])
        for prefix in "p/", "p/many/", long_name:
            page = node.ask("GET", f"/v1/kv/{urllib.parse.quote(prefix)}?prefix&usage")
            self.assertTrue(page.json()["more"])
            self.assertLess(len(page.body), 256 * 1024)

    def test_parameters_that_do_not_fit_are_rejected(self):
        node = self.start_node()
        for query, cause in (("usage", "needs the parameter prefix"), ("prefix&cursor=61", "needs the parameter usage"),
                             *((f"prefix&usage&cursor={cursor}", "cursor must") for cursor in ("6", "6x", "x6", "61" * 4097)),
                             *((f"prefix&usage&{other}", "takes no") for other in ("whole", "history", "after=a", "limit=1", "watch", "wait=1s"))):
            response = node.ask("GET", f"/v1/kv/a?{query}")
            self.assertEqual(response.status, 400, query)
            self.assertIn(cause, response.json()["detail"])
        for header in "If-Match", "If-None-Match":
            self.assertEqual(node.ask("GET", "/v1/kv/a?prefix&usage", headers={header: "*"}).status, 400)
        self.assertEqual(node.ask("GET", "/v1/kv/a?prefix&usage&cursor=" + "ff" * 4096).json()["more"], False)

    def test_limited_token_sees_only_its_prefix(self):
        node = self.start_node(tokens=TOKEN_FILE, token=TOKENS["admin"])
        self.store(node, {"small/a/b": 43, "smaller/c": 2})
        limited = {"RAFTCTL_TOKEN": TOKENS["read:small/"]}
        self.assertEqual(run_du(node, "small/", environment=limited), [(100, 1, "small/a/")])
        for prefix in "", "small", "smaller/":
            output, error = ctl("du", prefix, endpoints=url(node), environment=limited, code=FAILED)
            self.assertEqual(output, "")
            self.assertIn("forbidden", error)


class FailoverTest(KeysTest):
    def start_relay(self, node, intercept):
        """Returns the URL of a relay to the node. A request gets no response if `intercept` returns true."""
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                if intercept(node, self):
                    return
                response = node.ask("GET", self.path)
                with suppress(ConnectionError):
                    self.send_response(response.status)
                    self.send_header("Content-Type", "application/json")
                    self.send_header("Raft-Node", str(node.number))
                    self.end_headers()
                    self.wfile.write(response.body)

            def log_message(self, *_):
                pass

        relay = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        self.addCleanup(relay.server_close)
        self.addCleanup(relay.shutdown)
        return f"http://127.0.0.1:{relay.server_port}"

    def check_failover(self, is_frozen):
        cluster = self.cluster(extra=["--max-state-bytes", "380000"]).start()
        leader, followers, has_failed = cluster.leader(), cluster.followers(), threading.Event()
        self.store(leader, {f"{folder}/{i:05}": 2 for folder, count in (("a", 2000), ("b", 4000)) for i in range(count)})

        def intercept(node, request):
            """The leader fails during the first request for the second page, so another node must serve that."""
            if "cursor=" in request.path and not has_failed.is_set():
                (leader.freeze if is_frozen else leader.kill)()
                has_failed.set()
            elif node is not leader or not has_failed.is_set():
                return False
            if is_frozen:
                with suppress(ConnectionError):
                    request.rfile.read()
            return True

        endpoints = ",".join(self.start_relay(node, intercept) for node in cluster.nodes)
        output, _ = ctl("du", "--timeout", f"{DEADLINE:.0f}s", endpoints=endpoints)
        self.assertTrue(has_failed.is_set())
        self.assertEqual(output, "228000  4000  b/\n114000  2000  a/\n")
        self.assertEqual(name_folders(followers[0]), ["b/", "a/"])
        return followers, output

    def test_leader_is_frozen_between_two_pages(self):
        self.check_failover(is_frozen=True)

    def test_leader_is_killed_between_two_pages_and_then_the_majority(self):
        (survivor, other), output = self.check_failover(is_frozen=False)
        other.kill()
        self.assertEqual(ctl("du", "--timeout", "200ms", endpoints=url(survivor), code=UNAVAILABLE)[0], "")
        self.assertEqual(ctl("du", "--consistency", "stale", endpoints=url(survivor))[0], output)


class DoctorTest(KeysTest):
    def test_only_an_admin_gets_the_names(self):
        node = self.start_node("--max-state-bytes", "100000", tokens=TOKEN_FILE, token=TOKENS["admin"])
        self.store(node, {"small/a": 20000, "glutton/a": 70000})
        self.assertIn('"glutton/" (68.4 KiB), "small/" (19.6 KiB); raftctl du', read_evidence(node, TOKENS["admin"]))
        for role, token in TOKENS.items():
            for path in "/v1/doctor?steps=true", "/v1/status", "/v1/events", "/metrics":
                body = node.ask("GET", path, headers={"Authorization": f"Bearer {token}"}).body
                self.assertEqual(body.count(b"glutton"), int(role == "admin" and "doctor" in path), (role, path))
        self.assertIn("raftctl du", read_evidence(node, TOKENS["read"]))
        self.assertNotIn("glutton", node.log())

    def test_only_root_gets_the_names_among_etcds_users(self):
        node = self.start_node("--quota-backend-bytes", "100000", etcd=True)
        self.store_bytes(node, {b"/registry/pods/a": 50000, b"/registry/events/b": 35000})
        self.assertEqual(name_folders(node), ["/registry/", "/registry/pods/", "/registry/events/"])
        for path, body in (*(("user/add", {"name": name, "password": "secret"}) for name in ("root", "app")),
                           ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
            self.assertEqual(node.ask("POST", f"/v3/auth/{path}", json.dumps(body)).status, 200)
        for name in "root", "app":
            token = node.ask("POST", "/v3/auth/authenticate", json.dumps({"name": name, "password": "secret"})).json()["token"]
            self.assertEqual(b"registry" in node.ask("GET", "/v1/doctor", headers={"Authorization": f"Bearer {token}"}).body, name == "root")

    def test_full_store_is_explained_and_the_names_follow_a_deletion(self):
        node = self.start_node("--max-state-bytes", "100000")
        self.store(node, {"teams/a/x": 55000, "teams/b/y": 36000, "ops/z": 10000})
        self.assertEqual(node.propose({"op": "put", "key": "more", "value": 1}).status, 507)
        self.assertEqual(name_folders(node), ["teams/", "teams/a/", "teams/b/", "ops/"])
        self.assertEqual([folder for _, _, folder in run_du(node, "teams/")], ["teams/a/", "teams/b/"])
        ctl("del", "--prefix", "ops/", endpoints=url(node))
        self.assertEqual(name_folders(node), ["teams/", "teams/a/", "teams/b/"])

    def test_terminal_shows_the_names_as_text(self):
        node = self.start_node("--max-state-bytes", "100000")
        self.store(node, {"$(id)\x1b[2J\x9b\n/a": 90000})
        ours, theirs = pty.openpty()
        with open(ours, "rb", buffering=0) as terminal, open(theirs, "wb") as device:
            subprocess.run([RAFTCTL, "doctor", "--endpoints", url(node)], stdout=device, timeout=DEADLINE, check=False)
            shown = b""
            while b"--evidence" not in shown:
                shown += terminal.read(4096)
        self.assertIn(b'"$(id)\\x1B[2J \\x0A/" (88.0 KiB)', shown)


if __name__ == "__main__":
    unittest.main()
