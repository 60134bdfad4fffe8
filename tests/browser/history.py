"""Tests of the tab Timeline: the charts of the last day's samples at several widths, and the values under the pointer."""

import re
from unittest import mock

import stand_in
from accessible import find_axe, violations
from page_case import PageCase
from webdriver import PATIENCE, wait_for

# Draws the rates of the last seconds. Returns the chart's number of dots.
DRAW_RATES = """
const [rates, done] = arguments;
import(`${location.origin}/charts/chart.js`).then(({ Chart, units }) => {
    const chart = new Chart("rates", { title: "Rates", unit: units.rate, lines: [{ name: "Reads", field: "rate" }] }, true);
    const steps = rates.map((rate, at) => ({ rate, atMs: performance.now() - 1000 * (rates.length - at) }));
    chart.update({ steps, span: 60000, height: 64, outages: [], leaders: [] }, 0, false);
    done(chart.svg.querySelector(".dots").getAttribute("d").split("M").length - 1);
}).catch((error) => done(String(error)));
"""
# Returns the share of a chart's width that lies before its line.
EMPTY_SHARE = """
const [base, line] = [".base", ".line-0"].map((part) => document.querySelector(`#${arguments[0]} ${part}`).getBBox());
return line.width > 0 ? (line.x - base.x) / base.width : 1;
"""


class HistoryOfNodes(PageCase):
    def chart_points(self, chart):
        """Returns the points of the chart's first line, in SVG coordinates."""
        path = self.browser.run("return document.querySelector(`#chart-${arguments[0]} .line-0`)?.getAttribute('d') ?? ''", chart)
        return [tuple(map(float, point.split())) for point in path.replace("h0", "").replace("M", "L").split("L") if point]

    def select_span(self, minutes):
        self.browser.run("const list = document.getElementById('time-span'); list.value = arguments[0];"
                         "list.dispatchEvent(new Event('change'))", minutes)

    def test_charts_begin_with_the_samples_that_the_nodes_recorded(self):
        self.stand_in.samples = 120
        self.open_page()
        self.select_span("5")
        wait_for(lambda: len(self.chart_points("log")) > 100, PATIENCE, "two minutes of points")
        before = [height for x, height in self.chart_points("log")[:100]]
        self.assertGreater(max(map(before.count, before)), 90, "forty a second, all the time")
        self.assertGreater(min(before), max(before, key=before.count) - 10, "no peak where node 3 came back")
        for chart in ("rate", "latency", "disk", "waiting", "size"):
            self.assertGreater(len(self.chart_points(chart)), 100, chart)
        self.assertIn(self.browser.text("#chart-waiting b"), ("2", "3"), "as on each node, not their sum")
        self.select_span("1440")
        wait_for(lambda: 0 < len(self.chart_points("disk")) < 5, PATIENCE, "the same two minutes of a day")
        self.assertEqual(1, self.browser.run_async(DRAW_RATES, [3, None, 0, 0]), "only a single sample is a dot")
        self.assert_quiet_console()

    def test_a_day_is_shown_with_its_outage_and_the_values_under_the_pointer(self):
        self.stand_in.night = True
        axe = find_axe()
        self.open_page(place="#/timeline")
        pointer_text = lambda: self.browser.run("return document.getElementById('time-at').innerText")  # noqa: E731
        wait_for(lambda: len(self.chart_points("disk")) > 250, PATIENCE, "a day of points")
        self.assertIn("Point at a moment", pointer_text())
        self.assertRegex(self.browser.run("return document.getElementById('time-list').innerText"),
                         r"[0-9]{2}:[0-9]{2}:[0-9]{2}, (6 h|5 h 59 min) ago\s*node 3 is reachable again after 1 h\n")
        self.browser.run("document.querySelector('#chart-disk svg').focus()")
        self.browser.press("\ue012")  # The left arrow.
        wait_for(lambda: self.browser.text("#chart-disk figcaption > .hint"), PATIENCE, "the time of the chosen moment")
        for width, dark in ((1440, True), (1024, False), (390, True)):
            with self.subTest(width=width, dark=dark):
                self.change_view(width, 900, dark)
                left, top, svg_width = self.browser.run(
                    "const svg = document.querySelector('#chart-disk svg'); svg.scrollIntoView({ block: 'center' });"
                    "const box = svg.getBoundingClientRect(); return [box.left, box.top, box.width]")
                gutter = 64
                for hours_ago, words, value in ((6.5, "node 1 leads; node 2 follows; node 3 is unreachable (for 1 h)", "–"),
                                                (12, "node 3 leads; nodes 1 and 2 follow", "2.40 ms")):
                    self.browser.devtools("Input.dispatchMouseEvent", type="mouseMoved", y=top + 20,
                                          x=left + gutter + (svg_width - gutter - 10) * (1 - hours_ago / 24))
                    self.wait_for_words("#time-at", words)
                    self.assertEqual(value, self.browser.text("#chart-disk b"))
                self.assert_no_sideways_scroll()
                self.assert_readable()
                self.assertEqual([], violations(self.browser, axe) if axe and width == 1024 else [])
                self.keep_picture(f"history-{width}-{'dark' if dark else 'light'}")
        self.assert_quiet_console()

    def list_events(self) -> list[str]:
        rows = self.browser.run("return [...document.querySelectorAll('#time-list li')].map((row) => row.textContent)")
        return [row.partition(" ago")[2] for row in rows]

    def test_the_loss_of_a_leader_precedes_the_election_although_it_is_found_later(self) -> None:
        def make(age_ms: int, kind: str, term: int, subject: int) -> dict[str, object]:
            return {"age_ms": age_ms, "kind": kind, "term": term, "subject": subject}

        # Node 2 learns of the loss from the request for its vote, and its ages are a little late.
        events = {1: [make(9200, "no_leader", 2, 3), make(9000, "leader", 3, 1), make(6000, "silent", 3, 3)],
                  2: [make(8950, "no_leader", 3, 3), make(8900, "follows", 3, 1)]}
        transfer = {1: [make(9200, "takes_over", 2, 3), *events[1]], 2: events[2][1:]}
        elected, lost = "node 1 leads in term 3, followed by node 2", "node 3 becomes unreachable"
        self.stand_in.state = "unreachable"
        for recorded, newest in (events, [elected, lost]), (transfer, ["node 3 is unreachable", elected]):
            with self.subTest(newest), mock.patch("stand_in.make_events", lambda node: recorded[node["id"]]):
                self.open_page(place="#/timeline")
                self.wait_until_equal(newest, lambda: self.list_events()[:2])

    def open_with_downtimes(self, stops: list[tuple[int, int]]) -> None:
        """Each node was down between two of the seconds that count from an hour ago. Its last event is much later."""
        self.stand_in.downtimes = {node_id: [{"age_ms": 1000 * (3600 - end), "duration_ms": 1000 * (end - begin), "voters": [1, 2, 3]}]
                                   for node_id, (begin, end) in enumerate(stops, 1)}
        self.open_page()
        self.wait_for_words("#time-list", "were down")

    def test_only_a_brief_stop_of_all_voters_is_no_outage(self) -> None:
        for state, stops, title in (("fine", [(0, 40), (5, 41), (20, 42)], "Downtime"), ("fine", [(0, 900), (0, 900), (0, 900)], "Outage"),
                                    ("fine", [(0, 40), (5, 41), (500, 501)], "Outage"),
                                    ("unreachable", [(0, 40), (5, 41)], "Outage")):  # Node 3 ran then, and is down now.
            with self.subTest(state=state, stops=stops):
                self.stand_in.state = state
                self.open_with_downtimes(stops)
                self.wait_until_equal([title], lambda: re.findall("Downtime|Outage", " ".join(self.list_events())))

    def test_a_node_that_alone_was_cut_off_causes_no_outage(self) -> None:
        self.stand_in.records = {3: {"without_majority": [{"age_ms": 60_000, "duration_ms": 30_000, "voters": [1, 2, 3]}]}}
        self.open_page()
        self.wait_until_equal(["node 3 regains a majority after 30 s", "node 3 loses its majority"], lambda: self.list_events()[:2])
        self.assertNotIn("Outage", self.browser.text("body"))
        self.assertEqual([0, 1], [self.browser.run("return document.querySelectorAll(arguments[0]).length", shape)
                                  for shape in ("#time .downtime", "#time .minority")])

    def test_a_short_restart_of_the_survivor_is_not_a_downtime_of_all_voters(self) -> None:
        def make(begin: int, end: int) -> dict[str, object]:
            return {"age_ms": 1000 * (100 - end), "duration_ms": 1000 * (end - begin), "voters": [1, 2, 3]}

        self.stand_in.downtimes = {1: [make(20, 21)], 2: [make(0, 25)], 3: [make(0, 25)]}
        self.stand_in.records = {1: {"without_majority": [make(0, 20), make(21, 25)]}}
        self.open_page()
        self.wait_for_words("#time-list", "writes were stopped for 25 s: node 1 had no majority and nodes 2 and 3 were down")
        self.assertNotIn("all 3 voters", self.browser.text("body"))

    def test_the_first_response_of_a_new_member_is_no_return(self) -> None:
        def make(kind: str, seconds: int, subject: int, **more: object) -> dict[str, object]:
            return {"age_ms": 1000 * seconds, "kind": kind, "term": 3, "subject": subject, **more}

        added = make("members", 90, 7, change="added", member=3)
        self.stand_in.records = {1: {"events": [added, make("answers", 89, 3), make("silent", 60, 3), make("answers", 30, 3)]}}
        self.open_page(place="#/timeline")
        self.wait_for_words("#time-list", "node 3 is reachable again after 30")
        self.assertEqual(1, self.browser.text("#time-list").count("reachable again"))

    def test_heartbeats_that_frozen_nodes_read_late_are_no_failover(self) -> None:
        def make(step: str, ago_ms: int) -> dict[str, object]:
            return {"step": step, "ago_ms": ago_ms, "term": 3, "node": 1}

        led = make("led", 2900)
        nodes = [{"id": 1, "steps": [led]}, {"id": 2, "steps": [make("last_contact", 3000), make("leads", 1500)]}]
        self.stand_in.failover = {"term": 4, "before": 1, "leader": 2, "nodes": nodes}
        self.open_page(place="#/timeline")
        self.wait_for_words("#failover", "Node 2 took over from node 1")
        led["ago_ms"] = 40_000
        self.browser.run("location.hash = '#/failover'")
        self.wait_until_equal(False, lambda: self.is_visible("#failover"))

    def test_routine_events_replace_a_brief_stop_on_the_overview_but_no_outage(self) -> None:
        for seconds, title in (900, "Outage"), (10, "Last event"):
            with self.subTest(title):
                self.open_with_downtimes([(0, seconds)] * 3)
                self.wait_for_words("#recent-title", title)

    def test_the_charts_of_a_young_cluster_fill_their_width(self) -> None:
        self.stand_in.samples = 20
        make_events = stand_in.make_events
        with mock.patch("stand_in.make_events", lambda node: [{**make_events(node)[0], "age_ms": 19_000}]):
            self.open_page()
            for chart, most in ("glance-size", 0.1), ("chart-size", 0.25):
                wait_for(lambda: self.browser.run(EMPTY_SHARE, chart) < most, PATIENCE, f"that {chart} begins at its left edge")  # noqa: B023

    def test_a_change_of_members_is_named_in_its_lane(self):
        event = {"age_ms": 900_000, "kind": "members", "term": 3, "subject": 9, "member": 3, "change": "promoted"}
        with mock.patch("stand_in.make_events", lambda node: [event]):
            self.open_page(place="#/timeline")
            self.wait_for_words("#time", "promoted")
            self.keep_picture("history-promoted")

    def test_time_labels_do_not_overlap_on_a_phone(self):
        self.open_page(place="#/timeline", width=360, height=740)
        rows = ("const rows = {}; for (const one of document.querySelectorAll('#time .when'))"
                " (rows[one.getAttribute('y')] ??= []).push(one.getBoundingClientRect());"
                "return Object.values(rows).map((row) => Math.min(...row.slice(1).map(({ left }, at) => left - row[at].right)))")
        for minutes in ("0", "1", "5", "15", "60", "360", "1440"):
            with self.subTest(minutes):
                self.select_span(minutes)
                self.let_draw()
                gaps = self.browser.run(rows)
                self.assertEqual(2, len(gaps), "ages and times of day")
                self.assertGreater(min(gaps), 2)

    def commit_rates(self, samples, size, span=60000, end=20000):
        """Returns the charted commits per second if node N reports samples[N - 1], a list of (time in ms, commit index)."""
        return self.browser.run_async(
            "const [told, size, span, end, done] = arguments; import(`${location.origin}/charts/series.js`).then(({ makeSteps }) => {"
            " const rows = told.map((all, at) => [at + 1, { samples: all.map(([atMs, index]) => ({ atMs, commit_index: index })) }]);"
            " done(makeSteps(new Map(rows), new Map(), size, end, span).map((step) => step.rate)); })", samples, size, span, end)

    def test_nodes_that_sample_at_different_moments_cause_no_dip_in_the_commit_rate(self):
        self.open_page()
        for end in range(20000, 21000, 100):
            samples = [[(at, at // 5) for at in range(first, end + 1, 1000)] for first in (1050, 1500, 1900)]
            self.assertEqual({None, 200}, set(self.commit_rates(samples, 3, end=end)), end)

    def test_returning_or_catching_up_node_causes_no_spike_in_the_commit_rate(self):
        self.open_page()
        steady = [(at, at // 5) for at in range(1000, 20001, 1000)]  # 200 commits per second.
        cases = {
            "the second got in one second what took the cluster an hour": ([steady, [(17000, 0), (18000, 0), (19000, 3800), (20000, 4000)]], 2),
            "the only one was paused for eight seconds": ([[row for row in steady if not 5000 < row[0] < 14000]], 1),
            "one of three was": ([steady, steady, [row for row in steady if not 5000 < row[0] < 14000]], 3),
            "a new node is alone with what it has so far, then with the others": ([[(18000, 10), (19000, 4000), (20000, 4200)], steady[-2:]], 3),
        }
        for name, (samples, size) in cases.items():
            with self.subTest(name):
                rates = self.commit_rates(samples, size)
                self.assertEqual({200}, {rate for rate in rates if rate is not None})
        rates = self.commit_rates(cases["the only one was paused for eight seconds"][0], 1)
        self.assertGreaterEqual(rates[-20:].count(None), 7, "a gap, no zero")
        with self.subTest("reads are summed over the nodes, and a restart of one is no negative rate"):
            rates = self.browser.run_async(
                "const done = arguments[0]; import(`${location.origin}/charts/series.js`).then(({ makeSteps }) => {"
                " const rows = (counts) => ({ samples: counts.map((reads, at) => ({ atMs: 1000 * at, reads })) });"
                " const told = new Map([[1, rows([0, 10, 20, 30])], [2, rows([500, 600, 0, 100])]]);"
                " done(makeSteps(told, new Map(), 2, 3000, 3000).map((step) => step.readRate)); })")
            self.assertEqual([None, 110, 10, 110], rates)

    def test_charts_backfill_samples_from_while_the_tab_was_hidden(self):
        self.open_page()
        wait_for(lambda: len(self.chart_points("disk")) > 0, PATIENCE, "a first look")
        self.select_span("5")
        self.set_hidden(True)
        self.stand_in.samples = 400
        self.set_hidden(False)
        wait_for(lambda: len(self.chart_points("disk")) > 290, PATIENCE, "five minutes of points")
        x_values = [x for x, _ in self.chart_points("disk")]
        self.assertEqual(sorted(x_values), x_values, "none twice, none out of order")
