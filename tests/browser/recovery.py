"""Tests of a page that loses one of its own files while it loads."""

from collections.abc import Callable

from page_case import PageCase
from webdriver import PATIENCE, wait_for

RECORD_TIMERS = "window.timers = []; window.setTimeout = (callback) => timers.push(callback.name)"


class LostFiles(PageCase):
    def open_with_losses(self, is_lost: Callable[[str, int], bool]) -> None:
        """`is_lost` gets a path, and the number of requests for the page itself so far."""
        self.browser.go("about:blank")
        self.stand_in.requests.clear()
        self.stand_in.is_lost = lambda path: is_lost(path, self.stand_in.requests.count("/"))
        self.browser.go(f"{self.url}/#/timeline")

    def wait_for_reload(self) -> None:
        self.wait_until_equal("reload", lambda: self.browser.run("return performance.getEntriesByType('navigation')[0].type"))
        self.wait_for_state("fine")

    def test_page_recovers_from_one_lost_file_and_keeps_its_address(self) -> None:
        for lost in "/app.js", "/data/diff.js", "/style.css":
            with self.subTest(lost):
                self.open_with_losses(lambda path, loads: path == lost and loads == 1)
                self.wait_for_reload()
                self.assertEqual(f"{self.url}/#/timeline", self.href())
                self.assertNotIn("did not load", self.browser.run("return document.body.innerText"))

    def test_reload_waits_until_the_node_responds(self) -> None:
        self.open_with_losses(lambda path, loads: (path, loads) in (("/app.js", 1), ("/", 2), ("/", 3)))
        self.wait_for_reload()

    def test_file_that_never_loads_ends_in_advice_and_not_in_a_loop(self) -> None:
        script = self.browser.devtools("Page.addScriptToEvaluateOnNewDocument", source=RECORD_TIMERS)
        self.addCleanup(self.browser.devtools, "Page.removeScriptToEvaluateOnNewDocument", **script)
        self.open_with_losses(lambda path, _: path == "/format.js")
        wait_for(lambda: "reloadOnceReachable" in self.browser.run("return timers"), PATIENCE, "the planned reload")
        self.browser.call("POST", "/refresh", {})
        self.wait_for_words("main", "Reload the page")
        self.assertNotIn("reloadOnceReachable", self.browser.run("return timers"))
        self.assertNotIn("Connecting", self.browser.run("return document.body.innerText"))
        self.keep_picture("lost-file")

    def test_page_without_any_script_advises_a_reload(self) -> None:
        self.open_with_losses(lambda path, _: path.endswith(".js"))
        self.wait_for_words("#banner", "reload the page")
