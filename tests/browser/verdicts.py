"""Tests of the verdict's two halves, of the advice by cause, and of the charts' current values, against the mock server."""

from unittest import mock

import stand_in
from accessible import find_axe, violations
from page_case import PageCase
from stand_in import PICTURES, make_clients, make_cure, make_step
from webdriver import PATIENCE, wait_for

FULL = (507, "storage_full", "storage full")
OVERLOADED = (429, "overloaded", "overloaded")
# Judges one update a second. Returns the tone, the two lines and the rate of failures of each.
JUDGE = """
const [pictures, causes, done] = arguments;
import(`${location.origin}/verdict.js`).then(({ judge, conclude }) => {
    let before = null;
    done(pictures.map((picture, at) => conclude((before = judge(picture, 1, 0, before, 1000 * at)), causes))
        .map(({ tone, headline, sentence, clients }) => [tone, headline, sentence, clients?.failed]));
}).catch((error) => done(String(error)));
"""
NOTES = """
const [picture, done] = arguments;
import(`${location.origin}/verdict.js`).then(({ judge }) => judge(picture, 1, 0, null, 0).notes.join()).catch(String).then(done);
"""
# Takes one update a second, in which each node has a sample or null. Returns a field's steps, and the current values.
TAKE_SAMPLES = """
const [updates, field, span, done] = arguments;
import(`${location.origin}/charts/series.js`).then(({ Series }) => {
    const series = new Series();
    for (const [at, samples] of updates.entries()) {
        performance.now = () => 1e9 + 1000 * at;
        const clock = { elapsed_us: 1e6 * at };
        series.take(samples.map((sample, id) => ({ id, status: sample && { clock, sample: { age_ms: 0, commit_index: 9, ...sample } } })));
    }
    done([series.steps(span).map((step) => step[field]).slice(-updates.length), series.readNow()]);
}).catch((error) => done(String(error)));
"""
# Returns for each chart of the strip the ends of its caption, and the top of its drawing.
CAPTIONS = """
return [...document.querySelectorAll("#glance-charts .chart:not([hidden])")].map((chart) => {
    const box = (selector) => chart.querySelector(selector).getBoundingClientRect();
    return { left: box(".title").left, right: box(".values").right, top: box("svg").top };
});
"""


def make_picture(clients, name="fine", **more):
    """Returns a picture in which each node that responds reports these clients."""
    picture = PICTURES[name](1_284_017)
    for node in picture["nodes"]:
        if node["status"]:
            node["status"].update(clients=clients, **more)
    return picture


def make_finding(code, node, problem, severity="warning", command="df -h /"):
    return {"severity": severity, "code": code, "node": node, "problem": problem, "evidence": "12 hits", **make_cure(make_step(command))}


def list_changes(values):
    return [value for at, value in enumerate(values) if at == 0 or value != values[at - 1]]


class Verdicts(PageCase):
    def judge(self, *pictures, causes=()):
        self.browser.go(f"{self.url}/format.js")
        return self.browser.run_async(JUDGE, pictures, causes)

    def test_full_disk_names_its_cause(self) -> None:
        for lacks_inodes, words in (False, "free)"), (True, "too few free inodes)"):
            picture = make_picture(None, disk={"full": True, "free_bytes": 10**9, "lacks_inodes": lacks_inodes})
            self.browser.go(f"{self.url}/format.js")
            self.assertIn(words, self.browser.run_async(NOTES, picture))

    def test_the_verdict_has_both_halves(self):
        mixed = make_picture(make_clients(100))
        del mixed["nodes"][2]["status"]["clients"]
        one_fails = make_picture(make_clients(100))
        one_fails["nodes"][1]["status"]["clients"] = make_clients(70, 30, 0, OVERLOADED)
        no_leader = make_clients(0, 9, 25_000, (503, "no_leader", "no leader"))
        fine = "All 3 nodes are up\nThe cluster survives the loss of 1 voter."
        one_more = "2 of 3 voters are reachable, so one more failure stops writes."
        lost = "The cluster has lost its majority, as seen from here\n1 of 3 voters is reachable, so writes are stopped. Only stale reads work."
        for picture, tone, words in (
            (make_picture(make_clients(100)), "fine", fine),
            (make_picture(make_clients(100, 0.1)), "fine", fine),
            (make_picture(None), "fine", fine),
            (mixed, "fine", fine),
            (PICTURES["failing"](9), "bad",
             "The nodes are up, but all requests fail\nRequests have been failing for 40 s with status 401 (unknown token)."),
            (make_picture(make_clients(50, 50, 3000)), "bad",
             "The nodes are up, but most requests fail\n50% of the requests have been failing for 3 s with status 401 (unknown token)."),
            (one_fails, "warn",
             "The nodes are up, but some requests fail\n10% of the requests have been failing for 0 s with status 429 (overloaded)."),
            (PICTURES["unreachable"](9), "warn", f"Node 3 is unreachable\n{one_more}"),
            (make_picture(make_clients(0, 9, 3000), "unreachable"), "bad",
             f"Node 3 is unreachable, and all requests fail\n{one_more} Requests have been failing for 3 s with status 401 (unknown token)."),
            (make_picture(make_clients(0, 0.5), "majority-lost"), "bad", lost),
            (make_picture(no_leader, "majority-lost"), "bad", lost),
        ):
            with self.subTest(words):
                (found, headline, sentence, _), = self.judge(picture)
                self.assertEqual((tone, words), (found, f"{headline}\n{sentence}"))

    def test_operations_with_a_recent_error_are_named_although_no_request_fails_now(self):
        def make_service(**ages_ms):
            return make_picture(make_clients(100), operations=[{"op": op, "errors": {"ago_ms": age}} for op, age in ages_ms.items()])

        verdicts = self.judge(make_service(pay=299_000, old=300_000), make_service(e=0, d=0, c=0, b=0, a=0), make_service(pay=300_000))
        self.assertEqual([["warn", "The nodes are up, but the operation “pay” has failed"],
                          ["warn", "The nodes are up, but the operations “a”, “b”, “c” and 2 more have failed"],
                          ["fine", "All 3 nodes are up"]], [verdict[:2] for verdict in verdicts])
        for severity in "warning", "problem":
            headline = self.judge(make_service(pay=0), causes=[{"id": "any", "severity": severity}])[0][1]
            self.assertEqual(f"All 3 nodes are up, with 1 {severity}", headline)
        with_dead_node = make_picture(make_clients(100), "unreachable", operations=[{"op": "pay", "errors": {"ago_ms": 0}}])
        self.assertEqual("Node 3 is unreachable", self.judge(with_dead_node)[0][1])

    def test_only_ready_voters_count_whatever_the_reason(self):
        fine, one, none = make_picture(None), make_picture(None), make_picture(None, not_ready="any reason")
        one["nodes"][1]["status"]["not_ready"] = "any `reason`"
        verdicts = self.judge(none, one, fine, make_picture(None, "unreachable", not_ready="any reason"))
        self.assertEqual([["bad", "No node is ready"], ["warn", "Node 2 is not ready"], ["fine", "All 3 nodes are up"], ["bad", "No node is ready"]],
                         [verdict[:2] for verdict in verdicts])
        for node in one["nodes"]:
            node["status"]["clients"] = make_clients(100)
        self.enterContext(mock.patch.dict(PICTURES, fine=lambda _: one))
        self.open_page(place="#/")
        self.wait_until_equal("2 of 3 voters are ready, and node 2 reports: “any reason”.", lambda: self.browser.text("#sentence"))

    def test_the_failure_rate_of_an_outage_covers_the_pauses_between_timeouts(self):
        rates = [2, 2, 2, 0, 0] * 2 + [0] * 12
        verdicts = self.judge(*(make_picture(make_clients(0, rate), "majority-lost") for rate in rates))
        shown = [round(failed, 1) for *_, failed in verdicts]
        self.assertEqual(([2, 2, 2, 1.6, 1.3] * 2, 0), (shown[:10], shown[-1]))
        recovered = self.judge(make_picture(make_clients(0, 2), "majority-lost"), make_picture(make_clients(0)))
        self.assertEqual(0, recovered[1][3])

    def test_all_charts_have_the_same_figures_in_each_drawing(self):
        clients = make_clients(100, 1)
        self.enterContext(mock.patch.dict(PICTURES, load=lambda _: make_picture(clients)))
        self.stand_in.state = "load"
        self.open_page()
        parts = "#glance-rate b, #chart-rate b"
        self.browser.run("const read = () => [...document.querySelectorAll(arguments[0])].map((one) => one.textContent);"
                         "new MutationObserver(() => (window.figures = read()))"
                         ".observe(document.querySelector('#glance-rate b'), { childList: true })", parts)
        for served, failed in ((200, 2), (7, 1), (150, 3)):
            clients.update(make_clients(served, failed))
            rates = [f"{3 * served}/s", f"{3 * failed}.0/s"]
            self.wait_for_words("#glance-rate b", rates[0])
            self.assertEqual([*rates, *rates], self.browser.run("return window.figures"))

    def test_an_outage_from_before_the_page_was_opened_has_a_duration(self):
        silent = {"age_ms": 200_000, "kind": "silent", "term": 3, "subject": 3}
        make_events = stand_in.make_events
        self.stand_in.state = "majority-lost"
        for name, change, since, third in (
            ("the last leader missed node 3", lambda events: [*events[:-1], silent, events[-1]], "9 s", "3 min"),
            ("an earlier leader did", lambda events: [{**silent, "term": 2}, *events], "9 s", "9 s"),
            ("this node started in the outage", lambda events: [{**events[0], "age_ms": 9000}], "at least 9 s", "9 s"),
        ):
            with self.subTest(name), mock.patch("stand_in.make_events", lambda node: change(make_events(node))):
                self.open_page(place="#/", still=True)
                self.wait_for_words("#sentence", f"This node has had no majority for {since}:")
                self.assertEqual(["unreachablefor at least 9 s", f"unreachablefor at least {third}"], [row["Role"] for row in self.rows()[1:]])

    def test_the_banner_says_that_full_disks_stop_writes(self) -> None:
        picture = make_picture(make_clients(100))
        for node in picture["nodes"][1:]:
            node["status"]["disk"] = {"full": True, "free_bytes": 1000}
        self.enterContext(mock.patch.dict(PICTURES, full=lambda _: picture))
        self.stand_in.state = "full"
        self.open_page(place="#/")
        self.wait_for_words('#banner[data-tone="bad"] #headline', "Writes are stopped")

    def test_the_time_without_a_ready_node_includes_the_election(self) -> None:
        electing = make_picture(make_clients(100), "no-leader", not_ready="any reason")
        unready = make_picture(make_clients(100), not_ready="any reason")
        self.enterContext(mock.patch.dict(PICTURES, electing=lambda _: electing, unready=lambda _: unready))
        self.stand_in.state = "electing"
        self.open_page(place="#/", still=True)
        self.wait_for_state("no-leader")
        self.pass_time(3000)
        self.stand_in.state = "unready"
        self.wait_for_words("#sentence", "This began at least 3 s ago: 0 of 3 voters are ready")

    def test_silent_nodes_keep_their_durations_when_the_leader_is_lost(self):
        self.stand_in.state = "unheard"
        self.open_page(place="#/", still=True)
        self.wait_for_words('#nodes [data-key="3"]', "unreachable\nfor at least 48 s")
        self.stand_in.state = "majority-lost"
        self.wait_for_state("majority-lost")
        self.pass_time(3000)
        self.wait_for_words("#sentence", "This node has had no majority for 3 s:")
        self.assertEqual(["3 s", "at least 51 s"], [row["Role"].partition("for ")[2] for row in self.rows()[1:]])

    def test_a_node_that_only_the_leader_reaches_has_a_growing_silence(self):
        def make_cut(last):
            picture = PICTURES["fine"](last)
            picture["nodes"][2] = PICTURES["unreachable"](last)["nodes"][2]
            return picture

        self.enterContext(mock.patch.dict(PICTURES, cut=make_cut))
        self.open_page(place="#/", still=True)
        self.stand_in.state = "cut"
        self.wait_for_state("unreachable")
        self.pass_time(3000)
        self.wait_for_words('#nodes [data-key="3"]', "unreachable\nfor 3 s")

    def test_a_node_that_died_while_the_tab_was_hidden_is_marked_in_the_chart(self):
        self.open_page(place="#/", still=True)
        self.set_hidden(True)
        self.pass_time(120_000)
        self.stand_in.state = "unreachable"
        self.set_hidden(False)
        self.wait_for_words("#glance-gaps", "The charts omit the requests to node 3.")
        self.assertEqual(1, self.browser.text("#glance").count("omit"))

    def test_the_charts_fill_the_window_and_have_clock_times_and_the_changes_of_leader(self):
        self.stand_in.samples = 300
        self.open_page(place="#/", height=800)
        self.wait_for_words("#glance-rate", "node 1 elected")
        self.assertRegex(self.browser.text("#glance-rate svg"), r"(\d\d:\d\d:\d\d){2}now")
        bottom = "return document.querySelector('footer').getBoundingClientRect().bottom"
        wait_for(lambda: 750 < self.browser.run(bottom) <= 800, PATIENCE, "the page ends with the window")

    def test_sql_text_differs_from_a_number_and_from_null(self):
        self.open_page()
        cells = self.browser.run_async(
            "const [rows, done] = arguments; import(`${location.origin}/data/sql.js`).then(({ showRows }) =>"
            " done([...showRows({ columns: '[]', rows })[0].querySelectorAll('td')].map((one) => one.textContent)))", '[[5,"5",null,"NULL","5a"]]')
        self.assertEqual(["5", "'5'", "NULL", "'NULL'", "5a"], cells)

    def test_the_prompt_for_a_token_stands_alone(self):
        self.stand_in.state = "token"
        self.open_page()
        shown = "return [...document.querySelectorAll('main section')].filter((one) => one.checkVisibility()).map((one) => one.id)"
        self.assertEqual(["banner"], self.browser.run(shown))

    def test_most_is_not_shown_with_a_share_below_half(self):
        *_, (_, _, sentence, _) = self.judge(*(make_picture(make_clients(100 - failed, failed, 9000)) for failed in (80, 10)))
        self.assertEqual("Requests have been failing for 9 s with status 401 (unknown token).", sentence)

    def test_a_share_or_a_quota_that_wavers_changes_the_headline_once(self):
        def share(*percents):
            return [make_picture(make_clients(100 - percent, percent, 9000)) for percent in percents]

        def quota(is_full, clients):
            return make_picture(clients, state={"bytes": 1 << 20, "max_bytes": 1 << 20, "full": is_full})

        rejected, served = make_clients(18, 82, 9000, FULL), make_clients(100)
        for pictures, headlines in (
            (share(49, 51, 49, 52, 48, 51, 49), ["The nodes are up, but some requests fail", "The nodes are up, but most requests fail"]),
            (share(100, 97, 100, 96, 100, 100), ["The nodes are up, but all requests fail", "The nodes are up, but most requests fail"]),
            (share(80, *[10] * 5), ["The nodes are up, but most requests fail", "The nodes are up, but some requests fail"]),
            ([quota(at % 3 == 0, served) for at in range(9)], ["The storage is full"]),
            ([quota(at % 8 == 0, rejected) for at in range(12)], ["The storage is full, and most requests fail"]),
            ([quota(at == 0, served) for at in range(6)], ["The storage is full", "All 3 nodes are up"]),
        ):
            with self.subTest(headlines):
                self.assertEqual(headlines, list_changes([headline for _, headline, *_ in self.judge(*pictures)]))

    def test_figures_change_outside_the_live_region_and_the_banner_keeps_two_lines(self):
        clients = make_clients(18, 82, 9000, FULL)
        state = {"bytes": 1 << 20, "max_bytes": 1 << 20, "full": True}
        with mock.patch.dict(PICTURES, full=lambda _: make_picture(clients, state=state)):
            self.stand_in.state = "full"
            self.open_page(place="#/", height=720)
            self.record_headlines()
            state["bytes"] = 2 << 20
            self.wait_for_words("#sentence", "2.0 MiB of the 1.0 MiB quota are used")
            self.assertEqual(1, len(self.browser.run("return window.headlines")))
            self.assertIsNone(self.browser.run("return document.getElementById('sentence').closest('[aria-live]')"))
            for name, state_name in (("full", "full"), ("failing", "failing"), ("unreachable", "unreachable"), ("partition", "majority-lost")):
                self.stand_in.state = name
                self.wait_for_state(state_name)
                self.assertLessEqual(self.browser.run("return document.getElementById('banner').offsetHeight"), 68, name)

    def test_the_captions_of_the_strip_keep_apart_and_its_charts_line_up(self):
        state = {"bytes": 1023 << 10, "max_bytes": 9 << 30, "full": False}
        self.enterContext(mock.patch.dict(PICTURES, busy=lambda _: make_picture(make_clients(12_345, 4_567, 9000), state=state)))
        sample = self.stand_in.make_sample
        self.stand_in.make_sample = lambda status: {**sample(status), "state_bytes": state["bytes"], "read_latency_p99_ms": 14.1}
        self.stand_in.state = "busy"
        self.open_page(place="#/")
        self.wait_for_words("#glance-state", "< 0.1% of 9.0 GiB quota")
        self.wait_for_words("#glance-rate b", ",")
        for width in (1440, 1280, 1024, 900):
            self.change_view(width, 900, False)
            captions = self.browser.run(CAPTIONS)
            self.assertEqual(1, len({one["top"] for one in captions}), width)
            self.assertGreater(min(right["left"] - left["right"] for left, right in zip(captions, captions[1:])), 24, width)
            self.keep_picture(f"captions-{width}")

    def test_failures_are_listed_by_code_on_a_click(self):
        self.stand_in.state = "failing"
        self.open_page(place="#/", width=390)
        self.wait_for_words("#glance-rate button", "300/s")
        self.browser.click("#glance-rate button")
        self.assertEqual([["401, unknown token", "300/s", "12,000"]],
                         [[row[label] for label in ("Response", "Now", "Total")] for row in self.rows("failures")])
        self.assert_no_sideways_scroll()
        axe = find_axe()
        self.assertEqual([], violations(self.browser, axe) if axe else [])
        self.stand_in.state = "fine"
        self.wait_for_words("#failures", "No request has failed.")


class Advice(PageCase):
    def setUp(self):
        super().setUp()
        self.findings = []
        make_findings = stand_in.make_findings
        self.enterContext(mock.patch("stand_in.make_findings",
                                     lambda picture: {**picture, "findings": make_findings(picture)["findings"] + self.findings}))

    def wait_for_causes(self, *titles):
        script = "return [...document.querySelectorAll('.cause summary > :last-child')].map((one) => one.textContent)"
        self.wait_until_equal(list(titles), lambda: self.browser.run(script))

    def test_each_cause_is_one_closed_line(self):
        self.stand_in.state = "majority-lost"
        self.open_page(place="#/")
        self.wait_for_causes("Start the stopped nodes with their data directories")
        limits = [("queue", "warning", "df -h /"), ("ttl", "hint", "check the unit"), ("key_bytes", "hint", "use shorter keys")]
        self.findings += [make_finding("limit_hit", node, f"node {node} has hit the limit {name}", *more)
                          for name, *more in limits for node in (1, 2, 3)]
        self.open_page(place="#/")
        self.wait_for_causes("Start the stopped nodes with their data directories")
        with mock.patch.dict(PICTURES, overload=lambda _: make_picture(make_clients(5, 95, 9000, OVERLOADED))):
            self.stand_in.state = "overload"
            self.wait_for_causes("Correct the client")
            self.browser.click("#hints")
            self.wait_for_causes("Correct the client",
                                 *(f"Node 1 has hit the limit {name} (also nodes 2 and 3)" for name in ("ttl", "key_bytes")))
            for width in (1280, 390):
                self.change_view(width, 800, False)
                heights = self.browser.run("return [...document.querySelectorAll('.cause')].map((one) => one.offsetHeight)")
                self.assertLessEqual(max(heights), 36, width)
            self.assertEqual(3, self.browser.text(".cause").count("has hit the limit queue"))
            self.assertEqual(1, self.browser.text(".cause").count("df -h /"), "equal steps are shown once")

    def test_the_header_has_the_last_backup_and_a_failure_is_a_warning(self):
        status = {"clock": {"wall_ms": 1_800_000_000_000}}
        with mock.patch.dict(PICTURES, backups=lambda _: make_picture(make_clients(100), **status)):
            self.stand_in.state = "backups"
            self.open_page(place="#/")
            self.wait_for_words("#backup", "not set up")
            self.wait_for_words('#banner[data-tone="fine"]', "nodes are up")
            status["backup"] = {"index": 0, "time": 0}
            self.wait_for_words("#backup", "none known")
            status["backup"] = {"index": 7, "time": 1_800_000_000 - 13 * 3600 - 70}
            self.wait_for_words("#backup", "13 h ago")
            self.findings.append(make_finding("backup_failed", 1, "node 1 has failed to write backups"))
            status["troubles"] = {"backup_failed": {"detail": "13 since the node started"}}
            self.wait_for_words('#banner[data-tone="warn"]', "1 warning")

    def test_a_problem_stays_red_when_some_requests_begin_to_fail(self):
        self.findings.append(make_finding("files_deleted", 2, "the files of node 2 were deleted", "problem"))
        with mock.patch.dict(PICTURES, some=lambda _: make_picture(make_clients(90, 10, 9000))):
            self.stand_in.state = "some"
            self.open_page(place="#/")
            self.wait_for_words('#banner[data-tone="bad"]', "some requests fail")

    def test_an_open_cause_keeps_focus_and_selection_while_the_findings_change(self):
        self.findings.append(make_finding("disk_slow", 2, "the disk of node 2 is slow"))
        self.open_page(place="#/", still=True)
        self.wait_for_causes("The disk of node 2 is slow")
        self.browser.click(".cause summary")
        self.browser.click(".evidence summary")
        self.browser.run("window.button = document.querySelector('.cause .copy'); button.focus();"
                         "getSelection().selectAllChildren(document.querySelector('.finding .hint'))")
        self.findings[:] = [make_finding("disk_slow", 1, "the disk of node 1 is slow"), {**self.findings[0], "evidence": "13 hits"}]
        self.findings[0].update(make_cure(make_step("iostat")))
        self.stand_in.state = "failing"
        self.wait_for_state("failing")
        self.pass_time(3000)
        self.wait_for_causes("Correct the client", "The disk of node 1 is slow (also node 2)")
        self.assertEqual([True, "12 hits"], self.browser.run("return [document.activeElement === button, String(getSelection())]"))
        self.browser.run("getSelection().removeAllRanges()")
        self.wait_for_words("#findings", "13 hits")
        self.stand_in.state = "unreachable"  # This discards the findings.
        self.wait_for_state("unreachable")
        self.pass_time(1000)
        self.wait_for_causes("Start node 3 if stopped. To check, run on its machine: systemctl status raftd",
                             "The disk of node 1 is slow (also node 2)")
        self.assertEqual([False, True], self.browser.run("return [...document.querySelectorAll('.cause')].map((one) => one.open)"))

    def test_a_limit_that_is_hit_below_the_alarm_does_not_wait_for_the_next_minute(self):
        self.open_page(place="#/", still=True)
        self.wait_for_state("fine")
        self.findings.append(make_finding("limit_hit", 1, "node 1 has hit the limit queue"))
        limits = [{"name": "queue", "hits": 1, "last_hit_ms": 3}]
        with mock.patch.dict(PICTURES, hit=lambda _: make_picture(make_clients(100), limits=limits)):
            self.stand_in.state = "hit"
            self.pass_time(3000)
            wait_for(lambda: self.browser.text("#headline") == "All 3 nodes are up, with 1 warning", PATIENCE, "the warning")


class CurrentValues(PageCase):
    def take(self, updates, field, span=60_000):
        self.browser.go(f"{self.url}/format.js")
        return self.browser.run_async(TAKE_SAMPLES, updates, field, span)

    def test_a_node_that_returns_with_deleted_keys_does_not_raise_the_chart(self):
        current = {"commit_index": 900, "keys": 0, "state_bytes": 10}
        old = {"keys": 5000, "state_bytes": 10**6}
        returning = [None, None, {**old, "commit_index": 0}, {**old, "commit_index": 400}, {**old, "commit_index": 900}, current]
        for field in ("keys", "state_bytes"):
            for name, others in (("beside the others", [current] * 6), ("alone", [current] * 2 + [None] * 4)):
                with self.subTest(name, field=field):
                    values, now = self.take(list(zip(others, returning)), field)
                    self.assertEqual({current[field]}, {*values, now[field]} - {None})

    def test_figures_are_current_in_every_range(self):
        def serve(total, latency=None):
            return [{"served": total, "failed": 0, "latency_p99_ms": latency, "waiting": 7}]

        load = [serve(200 * at, 0.9) for at in range(30)]
        for name, updates, wanted in (
            ("under load", load, (200, 0.9, 7)),
            ("nothing succeeds any more", load + [serve(5800)] * 2, (0, None, 7)),
            ("the node has died", load + [[None]] * 4, (None, None, None)),
            ("its counters have restarted", [*load, serve(3, 0.9), serve(8, 0.9)], (5, 0.9, 7)),
        ):
            with self.subTest(name):
                _, now = self.take(updates, "servedRate", 86_400_000)
                self.assertEqual(wanted, (now["servedRate"], now["latency_p99_ms"], now["waiting"]))

    def test_the_last_sample_of_a_dead_node_is_not_repeated(self):
        updates = [[{"served": 100 * at}, {"served": 100 * at} if at < 3 else None] for at in range(5)]
        self.assertEqual([None, 200, 200, 100, 100], self.take(updates, "servedRate")[0])
