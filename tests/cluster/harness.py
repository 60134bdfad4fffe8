"""Real raftd processes on loopback for tests: start, kill, freeze, ask, and wait for conditions."""

import contextlib
import functools
import glob
import http.client
import itertools
import json
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
from typing import Any

import failed_starts
import node_logs
from credentials import bearer, context_with, make_certs, put_tokens
from openapi_check import RECORDER

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
RAFTD = os.environ.get("RAFTD", os.path.join(ROOT, "build", "raftd"))
LIBRARIES = os.environ.get("TEST_LIBRARIES", os.path.join(ROOT, "build", "tests", "cluster"))
DEADLINE = 30.0  # Seconds until a condition that must come true counts as failed.
PROGRAM_DEADLINE = 120.0  # The same for the start of a node with a program. It starts a service twice, and allows a minute each time.
# The environment of a node whose clock runs ten times slower. Its limit of 5 s for a shutdown then exceeds DEADLINE, so `stop` fails if the
# node waits for that limit.
SLOW_CLOCK = {"LD_PRELOAD": os.path.join(LIBRARIES, "drift_clock.so"), "TEST_DRIFT_PERCENT": "10"}


PORTS = range(10000, 32000)  # Below those that the kernel gives to whoever connects.
PORTS_EACH = 200


class Ports:
    """A block of ports that no other test has: the process holds an abstract socket with the block's name. Such names have the same scope
    as ports, also for a test in a chroot. Ports are given out in turn, so that a closed one is not reused soon."""

    def __init__(self):
        self.lock = socket.socket(socket.AF_UNIX)
        for first in range(PORTS.start, PORTS.stop, PORTS_EACH):
            try:
                self.lock.bind(f"\0raftd-test-ports-{first}")
            except OSError:
                continue
            self.turn = itertools.cycle(range(first, first + PORTS_EACH))
            return
        raise RuntimeError("all ports for tests are taken: do many tests run?")

    def take(self):
        for port in itertools.islice(self.turn, PORTS_EACH):
            with socket.socket() as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                try:
                    probe.bind(("127.0.0.1", port))
                    return port
                except OSError:
                    pass  # Something that is no test listens there.
        raise RuntimeError("no port is free")


PORTS_LOCK = threading.Lock()  # Two threads that both took the first port had two blocks, one of which was soon somebody else's.


@functools.lru_cache(maxsize=None)
def our_ports():
    return Ports()


def free_ports(count):
    """Ports that nobody listens on, and that no other test will take."""
    with PORTS_LOCK:
        return [our_ports().take() for _ in range(count)]


def has_ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        return True
    except OSError:
        return False


def wait_for(condition, what, seconds=DEADLINE):
    """Asks until the condition's answer is true, and answers it. Errors of a node that is not there count as not yet."""
    end = time.monotonic() + seconds
    last, pause = None, 0.01
    while time.monotonic() < end:
        try:
            last = condition()
            if last:
                return last
        except (OSError, http.client.HTTPException, ValueError, KeyError, TypeError) as error:
            last = error
        time.sleep(pause)
        pause = min(1.5 * pause, 0.06)  # Each attempt is usually a request, and long waits would spend much CPU time on them.
    raise AssertionError(f"not within {seconds} s: {what} (last: {last!r})")


def has_dry_run(command: list[Any]) -> bool:
    """Returns whether the command starts a node of this version with raftd's own options."""
    return command[0] == RAFTD and (len(command) == 1 or str(command[1]).startswith("-"))


def run_raftd(*arguments: Any, timeout: float = 2 * DEADLINE, **options: Any) -> subprocess.CompletedProcess[str]:
    """Runs raftd until it exits. If it fails to start a node, its dry run must fail too."""
    command = [RAFTD, *arguments]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout, check=False, **options)
    if has_dry_run(command):
        failed_starts.check_dry_run(command, done.returncode, done.stderr, timeout=timeout, **options)
    return done


def read_thread_state(stat):
    """Returns the letter for the state of the thread with that file in /proc."""
    try:
        with open(stat, encoding="ascii", errors="replace") as file:
            return file.read().rpartition(")")[2].split()[0]
    except OSError:
        return "X"  # It has ended.


def is_running(stat):
    """Does the thread with that file in /proc run, or wait for a processor?"""
    return read_thread_state(stat) == "R"


def freeze_process(pid):
    """Sends SIGSTOP, and waits for its effect. Until then, a blocked read may still consume input."""
    os.kill(pid, signal.SIGSTOP)
    wait_for(lambda: all(read_thread_state(stat) in "TZX" for stat in glob.glob(f"/proc/{pid}/task/*/stat")), f"process {pid} has stopped")


class Answer:
    """One HTTP answer: status, headers, body as bytes, and the body as JSON where it is."""

    def __init__(self, response):
        self.status = response.status
        self.headers = response.headers
        self.body = response.read()

    def json(self):
        return json.loads(self.body)

    def __repr__(self):
        return f"<{self.status} {self.body[:300]!r}>"


class Client:
    """One keep-alive connection to one node. Not for more than one thread at a time."""

    def __init__(self, port, timeout=20.0, host="127.0.0.1"):
        self.port = port
        self.connection = http.client.HTTPConnection(host, port, timeout=timeout)

    def ask(self, method, path, body=None, headers=None):
        try:
            self.connection.request(method, path, body=body, headers=headers or {})
            response = Answer(self.connection.getresponse())
        except (OSError, http.client.HTTPException):
            self.connection.close()
            raise
        RECORDER.record((self.connection.host, self.port), method, path, response)
        return response

    def close(self):
        self.connection.close()


class SecureClient(Client):
    """A Client with TLS."""

    def __init__(self, port, context, timeout=20.0, host="127.0.0.1"):
        super().__init__(port, timeout, host)
        self.connection = http.client.HTTPSConnection(host, port, timeout=timeout, context=context)


class Node:
    """One raftd process and its data directory."""

    def __init__(self, number, port, directory, arguments, environment=None, host="127.0.0.1", within=()):
        self.number = number
        self.host = host
        self.port = port
        self.within = list(within)  # A command that starts it where it shall be.
        self.directory = directory
        self.arguments = arguments
        self.environment = dict(environment or {})
        self.make_client = Client
        self.headers = {}  # Of every request, unless it has others.
        self.log_path = os.path.join(os.path.dirname(directory), f"node{number}.log")
        self.process = None
        self.program = RAFTD
        self.last_start = None  # The environment of `process` and the offset of its log, if its command has a dry run.

    def command_line(self):
        return [self.program, *self.arguments]

    def start(self):
        assert self.process is None
        node_logs.register(f"node {self.number}", self.log_path)
        RECORDER.add_node((self.host, self.port), self.program == RAFTD)
        with open(self.log_path, "ab") as log:
            command, environment = self.command_line(), {**os.environ, **self.environment}
            self.last_start = (environment, os.fstat(log.fileno()).st_size) if has_dry_run(command) else None
            self.process = subprocess.Popen([*self.within, *command], stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment)
        return self

    def kill(self):
        self.last_start = None  # A cleanup must not fail.
        self.process.kill()
        self.wait_exit(None)

    def stop(self):
        """SIGTERM; answers the exit code."""
        self.process.send_signal(signal.SIGTERM)
        return self.wait_exit()

    def wait_exit(self, timeout=DEADLINE):
        """Returns the exit code. If the node has failed to start, its dry run must fail too."""
        code = self.process.wait(timeout)
        command, last_start = self.process.args, self.last_start
        self.process = self.last_start = None
        RECORDER.remove_node((self.host, self.port))
        node_logs.save_tail(self.log_path)
        if code > 0 and last_start and os.path.isfile(self.log_path):
            environment, offset = last_start
            with open(self.log_path, "rb") as log:
                log.seek(offset)
                failed_starts.check_dry_run(command, code, log.read().decode(errors="replace"), env=environment, timeout=2 * DEADLINE)
        return code

    def use_tls(self, certificate, key, authority):
        self.arguments += ["--tls-cert", certificate, "--tls-key", key, "--tls-ca", authority]

    def use_tokens(self, path):
        self.arguments += ["--token-file", path]

    def freeze(self):
        freeze_process(self.process.pid)

    def thaw(self):
        self.process.send_signal(signal.SIGCONT)

    def ask(self, method, path, body=None, headers=None, timeout=20.0):
        client = self.make_client(self.port, timeout, self.host)
        try:
            return client.ask(method, path, body, headers if headers is not None else self.headers)
        finally:
            client.close()

    def status(self):
        return self.ask("GET", "/v1/status", timeout=2.0).json()

    def propose(self, command, query="", **options):
        return self.ask("POST", "/v1/propose" + query, json.dumps(command), **options)

    def query(self, question, query="", **options):
        return self.ask("POST", "/v1/query" + query, json.dumps(question), **options)

    def ready(self):
        return self.ask("GET", "/readyz", timeout=2.0).status == 200

    def wait_ready(self):
        has_program = any("exec:" in str(argument) for argument in self.arguments)
        try:
            wait_for(self.ready, f"node {self.number} is ready", PROGRAM_DEADLINE if has_program else DEADLINE)
        except AssertionError as error:
            with contextlib.suppress(OSError, http.client.HTTPException):
                error.add_note(f"/readyz: {self.ask('GET', '/readyz', timeout=2.0)}")
            raise

    def settle(self):
        """Waits until the node's loop has ended its turn, and then the threads what that gave them: each was seen waiting once."""
        threads = f"/proc/{self.process.pid}/task"
        end = time.monotonic() + DEADLINE
        for part in ([str(self.process.pid)], os.listdir(threads)):
            while part and time.monotonic() < end:
                part = [thread for thread in part if is_running(f"{threads}/{thread}/stat")]
                time.sleep(0.001)

    def log(self):
        """All that the node has said until now, which a thread of its own writes."""
        if self.process is not None and self.process.poll() is None:
            self.settle()
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            return log.read()

    def committed(self):
        """All committed entries, read page by page."""
        entries, start = [], 1
        while True:
            page = self.ask("GET", f"/v1/log?from={start}&limit=1000").json()
            entries += [entry for entry in page["entries"] if entry["index"] <= page["commit_index"]]
            if not page["entries"] or page["entries"][-1]["index"] >= page["commit_index"]:
                return entries
            start = page["entries"][-1]["index"] + 1


def etcd_flags(name, directory, client_url, peer_url):
    """Returns the flags that give a member its name, its directory and its URLs."""
    return {"name": name, "data-dir": directory, "listen-client-urls": client_url, "advertise-client-urls": client_url,
            "listen-peer-urls": peer_url, "initial-advertise-peer-urls": peer_url}


def initial_cluster(peer_urls, existing=False):
    """Returns the flags that list the members, given their peer URLs by name. With `existing`, the member joins a running cluster."""
    flags = {"initial-cluster": ",".join(f"{name}={url}" for name, url in peer_urls.items())}
    return {**flags, "initial-cluster-state": "existing"} if existing else flags


def format_flags(flags):
    """Returns the flags as arguments, except those with the value None."""
    return [f"--{name}={value}" for name, value in flags.items() if value is not None]


def to_milliseconds(duration):
    """Converts "50ms" or "1s" for etcd's flags. None stays None."""
    return duration and (int(duration.removesuffix("ms")) if duration.endswith("ms") else 1000 * int(duration.removesuffix("s")))


class Member(Node):
    """A node with etcd's options: `flags`, then `arguments`. Change them before `start`. `program` is a raftd, or is named etcd."""

    def __init__(self, number, name, directory, ports=None, host="127.0.0.1", scheme="http"):
        port, self.peer_port = ports or free_ports(2)
        super().__init__(number, port, directory, [], host=host)
        self.name = name
        self.client_url, self.peer_url = f"{scheme}://{host}:{port}", f"{scheme}://{host}:{self.peer_port}"
        self.flags = etcd_flags(name, directory, self.client_url, self.peer_url)
        self.list_members([self])

    def list_members(self, members, existing=False):
        self.flags.update(initial_cluster({member.name: member.peer_url for member in members}, existing))

    def is_etcd(self):
        return os.path.basename(self.program) == "etcd"

    def command_line(self):
        return [self.program, *([] if self.is_etcd() else ["etcd"]), *format_flags(self.flags), *self.arguments]

    def use_tls(self, certificate, key, authority):
        self.flags.update({"cert-file": certificate, "key-file": key,
                           "peer-cert-file": certificate, "peer-key-file": key, "peer-trusted-ca-file": authority})

    def use_tokens(self, path):
        self.environment["RAFTD_TOKEN_FILE"] = path

    def ready(self):
        return self.ask("GET", "/health", timeout=2.0).status == 200 if self.is_etcd() else super().ready()


class Cluster:
    """Nodes that list each other, in one temporary directory below `parent`. With a shorter election timeout, a busy host changes the leader.

    `heartbeat` and `election` may be None for the program's defaults. `extra` has further arguments for each node. With `etcd`, the nodes
    are Members. With `tls`, the first `count` have certificates in the folder `certificates`. `tokens` is the text of their token file, and
    `token` the one that their requests carry. A cluster with `count` 0 gets its nodes from `add_node` and `add_member`."""

    def __init__(self, count=3, heartbeat="50ms", election="1s", extra=(), environment=None, urls=None, *,
                 etcd=False, tls=False, tokens=None, token=None, program=RAFTD, parent=None):
        self.directory = tempfile.mkdtemp(prefix="raftd-test-", dir=parent)
        self.heartbeat, self.election, self.extra, self.environment, self.program = heartbeat, election, extra, environment or {}, program
        self.scheme = "https" if tls else "http"
        self.certificates = os.path.join(self.directory, "certs") if tls else None
        self.token_file, self.token = None, token
        if tokens is not None:
            self.token_file = os.path.join(self.directory, "tokens")
            put_tokens(self.token_file, tokens)
            os.chmod(self.token_file, 0o600)
        self.nodes = []
        if tls:
            make_certs(self.certificates, count)
        if etcd:
            members = [self.add_member(number) for number in range(1, count + 1)]
            for member in members:
                member.list_members(members)
        else:
            self.add_voters(free_ports(count), urls)

    def add_voters(self, ports, make_urls):
        direct = [f"{self.scheme}://127.0.0.1:{port}" for port in ports]
        urls = make_urls(ports) if make_urls else direct
        self.list = ",".join(f"{i + 1}={url}" for i, url in enumerate(urls))
        for i, port in enumerate(ports):
            node = self.add_node(i + 1, "--cluster", self.list, port=port)
            if urls[i] != direct[i]:
                node.arguments += ["--client-url", direct[i]]

    def add_node(self, number, *arguments, port=None, folder=None):
        """Returns a new node with raftd's options, which has not started. `arguments` has its --cluster or --join."""
        port, data = port or free_ports(1)[0], os.path.join(self.directory, folder or f"data{number}")
        heartbeat = ["--heartbeat", self.heartbeat] if self.heartbeat else []
        election = ["--election-timeout", self.election] if self.election else []
        return self.add(Node(number, port, data, ["--id", str(number), "--listen", f"127.0.0.1:{port}", "--data-dir", data,
                                                  *arguments, *heartbeat, *election]))

    def add_member(self, number, name=None, ports=None):
        """Returns a new member, which has not started and lists only itself. `ports` are those for clients and for peers."""
        member = Member(number, name or f"m{number}", os.path.join(self.directory, f"data{number}"), ports, scheme=self.scheme)
        member.flags.update({"heartbeat-interval": to_milliseconds(self.heartbeat), "election-timeout": to_milliseconds(self.election)})
        return self.add(member)

    def add(self, node):
        """Gives a node the cluster's program, arguments, environment and credentials. It then ends with the cluster."""
        node.program = self.program
        node.arguments += self.extra
        node.environment.update(self.environment)
        if self.certificates:
            node.use_tls(*(os.path.join(self.certificates, name) for name in (f"node{node.number}.pem", f"node{node.number}.key", "ca.pem")))
            context = context_with(self.certificates)
            node.make_client = lambda port, timeout=20.0, host="127.0.0.1": SecureClient(port, context, timeout, host)
        if self.token_file:
            node.use_tokens(self.token_file)
        if self.token:
            node.headers = bearer(self.token)
        self.nodes.append(node)
        return node

    def start(self):
        with node_logs.printed_on_error():
            for node in self.nodes:
                node.start()
            self.wait_ready()
        return self

    def wait_ready(self, nodes=None):
        for node in nodes or self.nodes:
            node.wait_ready()

    def leader(self):
        """The running node that a majority follows. Once a leader has been killed, this waits for its successor."""
        def find():
            votes, by_id = {}, dict(enumerate(self.nodes, 1))
            for node in self.nodes:
                if node.process is None:
                    continue
                try:
                    status = node.status()
                except (OSError, http.client.HTTPException):
                    continue
                if isinstance(node, Member):  # Its ID is derived from its URLs.
                    by_id[status["id"]] = node
                if leader := status["leader"]:
                    votes[leader["id"]] = votes.get(leader["id"], 0) + 1
            for number, count in votes.items():
                if count > len(self.nodes) // 2 and number in by_id and by_id[number].process is not None:
                    return by_id[number]
            return None
        return wait_for(find, "a leader that a majority follows")

    def followers(self):
        leader = self.leader()
        return [node for node in self.nodes if node is not leader]

    def wait_equal(self):
        """All nodes have applied the same index; answers it."""
        def equal():
            applied = {node.status()["applied_index"] for node in self.nodes}
            last = {node.status()["last_index"] for node in self.nodes}
            return applied == last and len(applied) == 1 and applied.pop()
        return wait_for(equal, "all nodes have applied all there is")

    def destroy(self):
        for node in self.nodes:
            if node.process is not None:
                node.thaw()
                node.kill()
        shutil.rmtree(self.directory, ignore_errors=True)


def findings(node):
    """Returns the codes of the doctor's findings."""
    return {found["code"] for found in node.ask("GET", "/v1/doctor").json()["findings"]}


class Writer(threading.Thread):
    """Proposes unique commands through one node, each sent once, and remembers what was said of each."""

    timeout_seconds = 4

    def __init__(self, node, name):
        super().__init__(daemon=True)
        self.node = node
        self.label = name
        self.stopping = threading.Event()
        self.acknowledged, self.rejected, self.unknown = {}, set(), set()
        self.timed_out = 0  # Number of responses with the code `timeout`.

    def run(self):
        client, number = Client(self.node.port, timeout=self.timeout_seconds + 6.0), 0
        while not self.stopping.is_set():
            number += 1
            key = f"{self.label}-{number}"
            try:
                answer = client.ask("POST", f"/v1/propose?timeout={self.timeout_seconds}s", json.dumps(self.command(key, number)), self.node.headers)
            except ConnectionRefusedError:
                self.rejected.add(key)
                time.sleep(0.05)
                continue
            except (OSError, http.client.HTTPException):
                self.unknown.add(key)
                continue
            self.note(key, answer)
        client.close()

    def command(self, key, number):
        return {"op": "put", "key": key, "value": number}

    def note(self, key, answer):
        self.timed_out += answer.status != 200 and answer.json().get("code") == "timeout"
        if answer.status == 200:
            self.acknowledged[key] = answer.json()["index"]
        elif answer.json().get("outcome") == "rejected":
            self.rejected.add(key)
        else:
            self.unknown.add(key)

    def stop(self):
        self.stopping.set()
        self.join(timeout=DEADLINE)
        assert not self.is_alive()


class ClusterTest(node_logs.LoggedTest):
    """A test whose clusters end with it. It fails if a response of theirs differs from api/openapi.json."""

    def run(self, result=None):
        RECORDER.begin()
        self.addCleanup(RECORDER.check)
        return super().run(result)

    def cluster(self, *arguments, **options):
        cluster = Cluster(*arguments, **options)
        self.addCleanup(self.end, cluster)
        return cluster

    def end(self, cluster):
        cluster.destroy()

    def check_history(self, cluster, writers):
        """Nothing acknowledged is missing, nothing is there twice, nothing rejected is there; the same on every node."""
        cluster.wait_equal()
        for node in cluster.nodes:
            seen = {}
            for entry in node.committed():
                if entry["type"] == "command":
                    seen.setdefault(entry["command"]["key"], []).append(entry["index"])
            for writer in writers:
                for key, index in writer.acknowledged.items():
                    self.assertEqual(seen.get(key), [index], f"{key} on node {node.number}")
                for key in writer.rejected:
                    self.assertNotIn(key, seen, f"rejected, but in the log of node {node.number}")
                for key in writer.unknown:
                    self.assertLessEqual(len(seen.get(key, [])), 1, f"{key} twice on node {node.number}")
