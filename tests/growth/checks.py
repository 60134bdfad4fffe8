"""The checks for each kind of row, with each state machine."""

import contextlib
import functools
import itertools
import os
import re
import sys

from growth.subject import PEAK_HEAP, TURN_NS, TURN_WORK, WORK, Subject, encode, start
from growth.table import IS_LONG, LARGE_BYTES, LIMITS, METHODS, SHORT, TENFOLD, USUAL, Burst, Held, Point, Scan, Wipe, list_routes
from growth.wire import Client
from permissions.calls import list_calls
from permissions.machines import Etcd, Hashmap, Register, Service

ONLY = re.compile(os.environ.get("GROWTH_ROWS", ""))
LEVELS = [USUAL, TENFOLD, *LIMITS * IS_LONG]
CALLS = [USUAL.calls, TENFOLD.calls, *[10 * TENFOLD.calls, LIMITS[0].calls] * IS_LONG]  # A stream has ten times as many messages.
MACHINES = {"etcd": Etcd("key"), "hashmap": Hashmap("key"), "register": Register("key"), "service": Service("key")}
MIB = 1 << 20
MEMORY_BYTES, SMALL_MEMORY_BYTES, QUOTA_BYTES = 1024 * MIB, (192 if IS_LONG else 64) * MIB, 2 * MIB
TURN_WORK_MAX = 200_000_000 if IS_LONG else 50_000_000  # About 100 ms. The short form counts no basic blocks.
COUNTED_WORK_MAX = 3_000_000  # In the units of server/base/work.h: one request and a few slices.
ROUNDS = 7 if IS_LONG else 3  # With basic blocks, even an idle turn counts.
COST_FACTOR_MAX = 2  # Leaves space for the depth of a tree.
SPARE_FACTOR = 2  # A buffer grows by doubling, and the account counts only its contents.
SLACK_BYTES = MIB  # Buffers of the node that belong to no client.
CONNECTION_BYTES = 32 << 10  # --max-connections bounds these, not the account.
ENTRY_BYTES = 32  # A call may append an entry to the log, which has an index in memory.
HELD_RUNS = 100  # The node polls a new HTTP request in fewer turns than this, and then suspends it. That is not a cost of later calls.
SERIALS = itertools.count()


@functools.lru_cache(maxsize=None)
def list_rows(machine, *kinds, short=""):
    """Returns the name, the call and the row for each row of these kinds, by each transport. The short form has only those
    that match `short`, and etcd's methods only by gRPC."""
    table = {**list_routes(machine), **METHODS}
    rows = [(" ".join(f"{machine}: {call.name} {row.name}".split()), call, row) for call in list_calls(MACHINES[machine])
            for row in table.get(call.key, []) if isinstance(row, kinds)]
    return [(name, call, row) for name, call, row in rows if ONLY.search(name) and (IS_LONG or re.search(short, name) and "/v3/" not in name)]


def raise_each_size(row, planted, levels):
    """Yields the planted sizes, and then a copy for each size of each level that changes the request."""
    yield "", planted
    tiny = {"key_bytes": 20, "value_bytes": 1, "operations": 2, "lines": 1}
    for name in tiny if levels else []:
        if row.request(planted._replace(**tiny)) != row.request(planted._replace(**{**tiny, name: 2 * tiny[name]})):
            for size in sorted({getattr(level, name) for level in levels} - {getattr(planted, name)}):
                yield f"{name}={size}", planted._replace(**{name: size})


class Items:
    """The open calls of one client, or its messages on one stream."""

    def __init__(self, client, call, row, sizes):
        self.client, self.call, self.row, self.sizes = client, call, row, sizes
        self.calls, self.serials, self.next_serial = {}, [], 0

    def add(self, count):
        serials = range(self.next_serial, self.next_serial + count)
        self.next_serial += count
        self.serials += serials
        requests = {serial: encode(self.call, self.row.request(self.sizes._replace(serial=serial))) for serial in serials}
        for serial in serials[:1 - len(self.calls)] if self.call.client_streams else serials:
            self.calls[serial] = start(self.client, self.call, requests.pop(serial))
        if requests:
            self.calls[0].connection.send(self.calls[0], [message for _, message, _ in requests.values()])

    def remove(self, place):
        """Removes an item: the oldest for the place 0, the newest for 1."""
        serial = self.serials.pop(int(place * (len(self.serials) - 1)))
        if not self.call.client_streams:
            self.calls[serial].connection.cancel(self.calls.pop(serial))
        elif self.row.remove:
            self.calls[0].connection.send(self.calls[0], [encode(self.call, self.row.remove(self.sizes._replace(serial=serial)))[1]])

    def find_failure(self):
        return next((call for call in self.calls.values() if call.has_failed()), None)


class Measuring:
    @contextlib.contextmanager
    def checking(self, name, *details):
        """Reports a failure with the row's name, and checks the longest turn of the event loop."""
        name = ", ".join(filter(None, (name, *details)))
        subject = self.subject
        if subject.node.process.poll() is not None:
            self.fail(f"the node has ended before {name}")
        with self.subTest(name):
            subject.reset_maximums()
            try:
                yield
                subject.settle()
                self.assertLessEqual(subject.figures[TURN_WORK], TURN_WORK_MAX, "the work of one turn")
            finally:
                if os.environ.get("GROWTH_TRACE"):
                    work, ms = subject.figures[TURN_WORK], subject.figures[TURN_NS] // 10 ** 6
                    print(f"{work:14,} {ms:5} ms  {name}  {sys.exc_info()[1] or ''}", flush=True)

    def count_work(self, *actions):
        """Returns the work of each action, at the best of several rounds. A round may include a timer, or the doubling of a table."""
        def count(action):
            before = self.subject.figures[WORK]
            action()
            return self.subject.figures[WORK] - before
        self.subject.settle()
        return [min(costs) for costs in zip(*([count(action) for action in actions] for _ in range(ROUNDS)))]


class Checks(Measuring):
    machine = None

    def start(self, memory_bytes, *options, clock_percent=100):
        self.subject = Subject(self, self.machine, memory_bytes, options, clock_percent)
        return self.subject

    def send(self, call, row, sizes, must_succeed=True):
        """Sends one request and waits for its response. Only a request beyond the usual sizes may be rejected."""
        sent = start(self.subject.client, call, encode(call, row.request(sizes._replace(serial=next(SERIALS)))))
        self.subject.client.wait(lambda: sent.ended)
        self.subject.settle()
        is_rejected = sent.headers.get("grpc-status") in ("3", "8") or sent.headers.get(":status", "").startswith("4")
        self.assertTrue(not sent.has_failed() or (is_rejected and not must_succeed), sent)
        return sent

    def check_covered(self, before, items):
        after = self.subject.measure()
        heap, account = after.heap - before.heap, after.account - before.account
        connections = sum(connection.is_open for connection in items.client.connections)
        slack = SLACK_BYTES + CONNECTION_BYTES * connections + ENTRY_BYTES * items.next_serial
        self.assertLessEqual(heap, SPARE_FACTOR * account + slack, f"the heap has grown by {heap:,} bytes, the account by {account:,}")
        self.assertLessEqual(after.account, after.account_max, "the account is overdrawn")

    def test_work_of_requests(self):
        subject, usual_costs = self.start(MEMORY_BYTES), {}
        for keys in sorted({level.keys for level in LEVELS}) if self.machine != "register" else [TENFOLD.keys]:
            with self.checking(f"{self.machine}: an import of {keys} keys"):
                planted = subject.plant(USUAL._replace(keys=keys))
            for name, call, row in list_rows(self.machine, Point):
                with self.checking(name, f"keys={keys}"):
                    cost, = self.count_work(lambda: self.send(call, row, planted))
                    self.assertLessEqual(cost, COST_FACTOR_MAX * usual_costs.setdefault(name, cost), "the cost grows with the keys")
            for name, call, row in list_rows(self.machine, Held) * (keys > USUAL.keys):
                with self.checking(name, f"keys={keys}"), Client(subject.node.port) as client:
                    Items(client, call, row, planted).add(USUAL.calls)
                    subject.settle(client)
            self.check_turns(planted)
            work, = subject.read_metrics("work_turn_max")
            self.assertLessEqual(work, COUNTED_WORK_MAX + 5 * keys, "the node's own count of one turn, which may delete all keys")

    def check_turns(self, planted):
        is_usual, is_wiped = planted.keys == USUAL.keys, False
        wipes = list_rows(self.machine, Wipe) if is_usual or IS_LONG else []  # The short form has no time to plant more keys again.
        for name, call, row in list_rows(self.machine, Point, Scan) + wipes:
            for raised, sizes in raise_each_size(row, planted, [] if is_usual else LEVELS):
                planted = self.subject.plant(planted) if is_wiped else planted
                sizes = sizes._replace(first_revision=planted.first_revision, revision=planted.revision)
                with self.checking(name, f"keys={planted.keys}", raised):
                    self.send(call, row, sizes, must_succeed=is_usual)
                is_wiped = isinstance(row, Wipe)

    def test_cost_of_open_calls(self):
        """The node's clock nearly stands still, so that the timers of thousands of calls add no work. Its account has space
        for all connections: a full one visits each of them once in a turn, to find the largest."""
        for name, call, row in list_rows(self.machine, Held, short=SHORT):
            subject = self.start(2 * MEMORY_BYTES, "--max-connections", "10000", clock_percent=1)
            planted = subject.plant(USUAL._replace(keys=10))
            subject.write_large_values(1)
            before = subject.measure()
            with self.checking(name, "many calls"):
                with Client(subject.node.port) as client:
                    self.check_costs(Items(client, call, row, planted), before)
                if call.kind == "grpc":  # A closed HTTP request may wait for a second of the slow clock. The next test checks its release.
                    subject.wait_for_account(before)
            subject.node.kill()

    def check_costs(self, items, before):
        subject, usual_costs = self.subject, None
        actions = {"removing an item": lambda: [(items.remove(place), subject.settle(items.client)) for place in (0, 0.5, 1)],
                   "adding an item": lambda: [(items.add(1), subject.settle(items.client)) for _ in range(3)]}
        for count in [calls * (10 if items.call.client_streams else 1) for calls in CALLS]:
            while len(items.serials) < count and not items.find_failure():
                items.add(min(count - len(items.serials), 1000))
                subject.settle(items.client)
            self.assertTrue(usual_costs or not items.find_failure(), items.find_failure())
            for _ in range(HELD_RUNS if items.call.kind != "grpc" and IS_LONG else 0):
                subject.request("GET", "/healthz")
            costs = self.count_work(*actions.values())
            usual_costs = usual_costs or costs
            for what, cost, usual in zip(actions, costs, usual_costs):
                self.assertLessEqual(cost, COST_FACTOR_MAX * usual, f"{what} costs more with {len(items.serials)} of them")
            subject.write_large_values(1)
            subject.settle(items.client)
            self.check_covered(before, items)

    def test_memory_of_unread_responses(self):
        subject = self.start(SMALL_MEMORY_BYTES)
        planted = subject.plant(USUAL)
        rows = list_rows(self.machine, Point, Scan, Held, short=SHORT)
        response_bytes = {name: 0 if isinstance(row, Held) else len(self.send(call, row, planted).body) for name, call, row in rows}
        subject.fill_history_tail()
        for name, call, row in rows:
            is_held = isinstance(row, Held)
            for raised, sizes in raise_each_size(row, planted, LIMITS * is_held * IS_LONG) if is_held or response_bytes[name] > LARGE_BYTES else []:
                before = subject.measure()
                with self.checking(name, "unread", raised):
                    with Client(subject.node.port, reads=False) as client:
                        self.check_unread(Items(client, call, row, sizes), before, max(response_bytes[name], sizes.key_bytes, sizes.value_bytes))
                    subject.wait_for_account(before)

    def check_unread(self, items, before, item_bytes):
        """Sends up to twice what the account holds. The large values change meanwhile, so that each call may keep an old state."""
        subject = self.subject
        calls_max = 60 if not IS_LONG else LIMITS[0].calls if items.call.kind == "grpc" else 200  # HTTP/1 needs a connection for each.
        rounds, count = 10 if IS_LONG else 4, min(2 * before.account_max // item_bytes, calls_max)
        items.add(1)
        subject.settle(items.client)
        if items.find_failure():
            return  # The key is too long for this call.
        for _ in range(rounds):
            items.add(count // rounds)
            subject.settle(items.client)
            subject.write_large_values()
            subject.compact()
            subject.request("GET", "/healthz")
        subject.settle(items.client)
        self.check_covered(before, items)
        growth = subject.figures[PEAK_HEAP] - before.heap - before.state - CONNECTION_BYTES * len(items.client.connections)
        self.assertLessEqual(growth, SPARE_FACTOR * before.account_max + SLACK_BYTES, "the peak of the heap")

    def test_quota(self):
        for name, call, row in list_rows(self.machine, Burst, short=SHORT):
            subject = self.start(MEMORY_BYTES, "--max-state-bytes", str(QUOTA_BYTES))
            planted = subject.plant(USUAL._replace(keys=10, value_bytes=LARGE_BYTES))
            subject.fill_history_tail()
            with self.checking(name, "a burst"), Client(subject.node.port) as client:
                before = subject.measure()
                self.send(call, row, planted)
                after = subject.measure()
                added = after.state + after.history - before.state - before.history
                items = Items(client, call, row, planted)
                subject.node.freeze()  # The node then finds all requests at once.
                items.add(30)
                subject.node.thaw()
                client.wait(lambda: all(sent.ended for sent in items.calls.values()))
                self.assertLessEqual(subject.measure().state, QUOTA_BYTES + added, "the state")
                growth = subject.figures[PEAK_HEAP] - before.heap
                request_bytes = 4 * 30 * len(str(row.request(planted)))  # As received, as a command, and in the log.
                self.assertLessEqual(growth, QUOTA_BYTES + added + request_bytes + SLACK_BYTES, "the peak of the heap")
            subject.node.kill()
