"""What the page costs: the browser's main thread while seven nodes are written to as fast as they take it, and the node that serves it.

This is a benchmark for an otherwise idle host: `make bench-page`.

Time on a wall says little on a machine that is shared and, here, saturated on purpose: what is judged is processor time, of each task of the
page's main thread, by Chromium's own trace, and of the node's process for each update. What the wall said is printed beside it. Processor time, too,
grows by half where neighbours use the same caches. So each is compared with other work of the same process in the same seconds: a task with a small
document that is laid out, an update with a request that is answered. And the page is opened again when a task took too long: what others do to the
machine only ever adds to what the page needs itself.
"""

import collections
import http.client
import json
import os
import pathlib
import threading
import time
import unittest

from cluster import Cluster
from page_case import PageCase
from webdriver import PATIENCE, Browser, wait_for

WRITERS = 3
BATCH = 300
WATCHED_SECONDS = 6
FEWEST_DRAWINGS = 8
TURN_SECONDS = 2
TURNS = 3
LONG_TASK_MS = 50
LAYOUTS = 20
LAYOUTS_PER_TASK = 8  # The first picture of the whole page costs 4 to 7 on a machine that is saturated, later ones half of that.
LOADS = 3
REQUESTS = 500
REQUESTS_PER_UPDATE = 30  # A request costs some 40 µs: none looks at the disk.

# Pictures that came and drawings that were made, from the first line of the page on.
COUNTING = """
window.updates = 0; window.drawings = 0;
const parse = JSON.parse;
JSON.parse = (...given) => { const value = parse(...given); if (value && value.nodes) window.updates += 1; return value; };
addEventListener('DOMContentLoaded', () => new MutationObserver(() => { window.drawings += 1; })
    .observe(document.getElementById('lanes-slider'), { attributeFilter: ['aria-valuemax'] }));
"""

# What a processor's time is worth at the moment: a document of some hundred lines is made, laid out and removed.
LAYOUT = """
const box = document.createElement('div');
for (let line = 0; line < 400; line += 1) {
    const [row, word] = [document.createElement('div'), document.createElement('span')];
    word.textContent = `line ${line}`; row.append(word); box.append(row);
}
document.body.append(box);
const height = box.offsetHeight;
box.remove();
return height;
"""


class BusyCluster(PageCase):
    """Seven nodes; a browser of its own, which counts what the page does."""

    def setUp(self):
        self.cluster = Cluster(os.environ["RAFTD"], 7).__enter__()
        self.addCleanup(self.cluster.__exit__)
        self.leader = wait_for(self.cluster.leader, PATIENCE, "a leader")
        self.own = next(node_id for node_id in self.cluster.ports if node_id != self.leader)
        self.url = self.cluster.url(self.own)
        self.open_browser()
        self.stop = threading.Event()
        self.addCleanup(self.stop.set)

    def open_browser(self):
        self.browser = Browser(traced="toplevel").__enter__()
        self.addCleanup(self.browser.__exit__, None, None, None)
        self.browser.devtools("Performance.enable", timeDomain="threadTicks")
        self.browser.devtools("Page.addScriptToEvaluateOnNewDocument", source=COUNTING)

    def write_on(self):
        while not self.stop.is_set():
            try:
                self.cluster.propose(self.leader, BATCH, 100)
            except (OSError, http.client.HTTPException):  # A leader that is starved may hand over: the next node takes the next batch.
                self.leader = self.leader % 7 + 1

    def counted(self):
        return self.browser.run("return [window.updates, window.drawings]")

    def metrics(self):
        """Milliseconds of the processor that the page's main thread has used so far, by Chromium's own count."""
        told = {one["name"]: one["value"] for one in self.browser.devtools("Performance.getMetrics")["metrics"]}
        return {name: 1000 * told[name] for name in ("TaskDuration", "ScriptDuration", "LayoutDuration", "RecalcStyleDuration")}

    def take_tasks(self):
        """(milliseconds of the processor, on the wall) of each task of the main thread. To be called once: the trace ends with it."""
        events = [json.loads(entry["message"])["message"] for entry in self.browser.take_log("performance")]
        traced = [event["params"] for event in events if event["method"] == "Tracing.dataCollected"]
        main = {(one["pid"], one["tid"]) for one in traced if one["name"] == "thread_name" and one["args"]["name"] == "CrRendererMain"}
        tasks = [one for one in traced if one["name"] == "ThreadControllerImpl::RunTask" and (one["pid"], one["tid"]) in main]
        # Pages that the browser opened for itself have other processes. They have a task now and then, but ours was the busiest of late.
        since, spent = max(one["ts"] for one in tasks) - WATCHED_SECONDS * 1e6, collections.Counter()
        for one in tasks:
            spent[one["pid"]] += one.get("tdur", 0) if one["ts"] > since else 0
        page = max(spent, key=spent.get)
        return [(one["tdur"] / 1000, one["dur"] / 1000) for one in tasks if one["pid"] == page and "tdur" in one]

    def layout_ms(self):
        """Processor time of the browser's main thread for one LAYOUT."""
        self.browser.go("about:blank")
        self.browser.run(LAYOUT)
        before = self.metrics()["TaskDuration"]
        for _ in range(LAYOUTS):
            self.assertGreater(self.browser.run(LAYOUT), 0)
        return (self.metrics()["TaskDuration"] - before) / LAYOUTS

    def longest_task(self):
        """Of the page's main thread, from the first line of the page on and for so many seconds of pictures; in layouts."""
        self.browser.set_view(1280, 900)
        self.browser.go(self.url + "/")
        wait_for(lambda: self.counted()[1] > 5, PATIENCE, "pictures of a log that grows")
        begun, drawn, before = time.monotonic(), self.counted()[1], self.metrics()
        time.sleep(WATCHED_SECONDS)  # Questions from outside would be tasks of the page as well.
        wait_for(lambda: self.counted()[1] - drawn > FEWEST_DRAWINGS, PATIENCE, "enough drawings to judge by")
        drawings = self.counted()[1] - drawn
        each = {name: (value - before[name]) / drawings for name, value in self.metrics().items()}
        seconds = time.monotonic() - begun
        tasks = self.take_tasks()
        layout = self.layout_ms()
        longest, on_wall = max(spent for spent, _ in tasks), [took for _, took in tasks if took > LONG_TASK_MS]
        print(f"\n  {drawings} drawings in {seconds:.1f} s; of the processor, each: "
              + ", ".join(f"{name.removesuffix('Duration')} {value:.1f} ms" for name, value in each.items())
              + f"; longest task from the first line on {longest:.1f} ms, as much as {longest / layout:.1f} layouts of {layout:.2f} ms"
              + f"; on the wall: {len(on_wall)} tasks above {LONG_TASK_MS} ms, longest {max(on_wall, default=0):.0f} ms")
        self.browser.take_log("browser")
        return longest / layout

    def test_a_load_that_saturates_the_machine_leaves_the_page_responsive(self):
        writers = [threading.Thread(target=self.write_on) for _ in range(WRITERS)]
        for writer in writers:
            writer.start()
        try:
            longest = [self.longest_task()]
            while longest[-1] >= LAYOUTS_PER_TASK and len(longest) < LOADS:
                self.open_browser()
                longest.append(self.longest_task())
        finally:
            self.stop.set()
            for writer in writers:
                writer.join()
        self.assertLess(min(longest), LAYOUTS_PER_TASK)

    def spent_ms(self):
        """Processor time of all threads of the node that serves the page."""
        threads = pathlib.Path(f"/proc/{self.cluster.nodes[self.own].pid}/task").iterdir()
        return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads) / 1e6

    def watch_for(self, seconds):
        begun, before = time.monotonic(), self.spent_ms()
        time.sleep(seconds)  # What is measured is a rate: it needs a span, not a condition.
        return (self.spent_ms() - before) / (time.monotonic() - begun)

    def request_ms(self):
        """Processor time of the node for one GET /v1/status."""
        connection = http.client.HTTPConnection("127.0.0.1", self.cluster.ports[self.own])
        before = self.spent_ms()
        for _ in range(REQUESTS):
            connection.request("GET", "/v1/status")
            self.assertGreater(len(connection.getresponse().read()), 0)
        connection.close()
        return (self.spent_ms() - before) / REQUESTS

    def test_an_open_page_costs_its_node_little_for_each_update(self):
        self.cluster.propose(self.leader, 1000)
        closed = opened = updates = request = 0.0
        for _ in range(TURNS):  # In turn, so that whatever else the machine does falls on both.
            self.browser.go("about:blank")
            closed += self.watch_for(TURN_SECONDS) / TURNS
            request += self.request_ms() / TURNS
            self.open_page(self.url)
            wait_for(lambda: self.counted()[0] > 3, PATIENCE, "updates")
            begun, before = time.monotonic(), self.counted()[0]
            opened += self.watch_for(TURN_SECONDS) / TURNS
            updates += (self.counted()[0] - before) / (time.monotonic() - begun) / TURNS
        each = (opened - closed) / updates
        print(f"\n  {updates:.1f} updates/s; the node's processor: {closed:.2f} ms/s without, {opened:.2f} ms/s with the page: "
              f"{each:.3f} ms for each update, as much as {each / request:.1f} requests of {request:.4f} ms")
        self.assertGreater(updates, 1)
        self.assertGreater(opened, 0)
        self.assertLess(each / request, REQUESTS_PER_UPDATE)
        self.browser.take_log("browser")


if __name__ == "__main__":
    unittest.main(verbosity=2)
