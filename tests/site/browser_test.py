"""Tests the manual's site in Chromium. Run `make site` first; SITE= names another folder than build/site."""

import functools
import http.server
import json
import os
import pathlib
import re
import sys
import threading
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SITE = pathlib.Path(os.environ.get("SITE", ROOT / "build/site")).resolve()
sys.path.append(str(ROOT / "tests/browser"))

from webdriver import PATIENCE, Browser, wait_for  # noqa: E402

RESULTS = "return [...document.querySelectorAll('.md-search-result__item > a:first-child')].map((link) => link.pathname.split('/').pop())"
PASTE = "const input = document.querySelector('.md-search__input'); input.value = arguments[0]; input.dispatchEvent(new Event('keyup'))"
BRIGHTNESS = "return Number(getComputedStyle(document.body).backgroundColor.match(/[0-9]+/)[0])"
COPY_BUTTON = "article .highlight button"
# Each search has its page in the first or second place, and the test accepts the third.
SEARCHES = {
    "rotating certificates": "tls.html",
    "max value size": "limits.html",
    "migrate from etcd": "etcd.html",
    "lost quorum": "troubleshooting.html",
    "no leader elected": "troubleshooting.html",
    "no space left on device": "troubleshooting.html",
    "address already in use": "troubleshooting.html",
    "too many open files": "troubleshooting.html",
    "data directory is in use by another process": "troubleshooting.html",
    "cannot allocate memory": "troubleshooting.html",
    "could not resolve host": "troubleshooting.html",
    "PKIX path building failed": "troubleshooting.html",
    "wrong version number": "troubleshooting.html",
    "read-only file system": "troubleshooting.html",
    "rolling upgrade": "upgrade.html",
    "health check endpoint": "http-api.html",
    "compare-and-swap": "keys.html",
    "distributed lock": "recipes.html",
    "idempotency key": "clients.html",
    "python client": "python.html",
    "asyncio": "python.html",
    "typescript": "javascript.html",
    "npm install": "javascript.html",
    "golang": "go.html",
    "maven": "java.html",
    "hardware requirements": "capacity.html",
    "is data encrypted at rest?": "faq.html",
}


class QuietHandler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


class BrowserTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        # The site is served below a path, as on GitHub Pages.
        handler = functools.partial(QuietHandler, directory=SITE.parent)
        server = cls.enterClassContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cls.addClassCleanup(server.shutdown)
        cls.origin = f"http://127.0.0.1:{server.server_port}"
        cls.url = f"{cls.origin}/{SITE.name}/"
        cls.browser = cls.enterClassContext(Browser("--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))

    def open_page(self, path, width=1400, dark=False):
        self.browser.go("about:blank")
        self.browser.take_log("performance")
        self.browser.devtools("Storage.clearDataForOrigin", origin=self.origin, storageTypes="local_storage")
        self.browser.set_view(width, 900, dark)
        self.browser.go(self.url + path)

    def tearDown(self):
        """No test may load anything from another host, or cause an error in the page."""
        events = [json.loads(entry["message"])["message"] for entry in self.browser.take_log("performance")]
        urls = [event["params"]["request"]["url"] for event in events if event["method"] == "Network.requestWillBeSent"]
        self.assertTrue(any(url.endswith(".css") for url in urls))
        self.assertEqual([], [url for url in urls if url.startswith("http") and not url.startswith(self.url)])
        self.assertEqual([], [entry["message"] for entry in self.browser.take_log("browser") if entry["level"] == "SEVERE"])

    def search(self, words, page, rank=3):
        """Waits until the page is among the first `rank` results. Pastes the words, so that no result for a part of them counts."""
        self.browser.run(PASTE, "")
        wait_for(lambda: not self.browser.run(RESULTS), PATIENCE, "no results")
        self.browser.run(PASTE, words)
        wait_for(lambda: page in self.browser.run(RESULTS)[:rank], PATIENCE, lambda: f"{page} for {words}, not {self.browser.run(RESULTS)}")

    def open_search(self):
        self.open_page("docs/start.html")
        self.browser.click(".md-search__input")

    def wait_for_scheme(self, dark):
        wait_for(lambda: (self.browser.run(BRIGHTNESS) < 128) == dark, PATIENCE, "a dark page" if dark else "a light page")

    def test_search_answers_in_the_words_of_users(self):
        self.open_search()
        for words, page in SEARCHES.items():
            self.search(words, page)

    def test_search_finds_each_task_of_the_index(self):
        guides = (ROOT / "docs/README.md").read_text().partition("## Guides")[2].partition("## Reference")[0]
        tasks = re.findall(r"\[([^]]+)\]\(([\w-]+)\.md", guides)
        self.assertGreater(len(tasks), 40)
        self.open_search()
        for words, page in tasks:
            self.search(words, f"{page}.html")

    def test_search_finds_options_paths_and_error_codes(self):
        self.open_search()
        self.search("--max-query-bytes", "options.html")
        self.search("max query bytes", "options.html")
        self.search("--initial-cluster-state", "etcd-options.html")
        self.search("unsupported_encoding", "errors.html")
        self.search("/v1/query/watch", "watch.html")
        self.search("RAFTD_BACKUP_KEEP", "options.html")

    def test_search_finds_a_half_typed_word(self):
        self.open_search()
        self.search("certifica", "tls.html")
        self.search("authenticati", "tokens.html")

    def test_search_requires_the_words_in_quotes(self):
        self.open_search()
        self.search('"use cases"', "faq.html")  # The stem of "use" differs from that of "+use".
        self.search('"firewalld" backup', "running.html")
        self.assertEqual(["running.html"], self.browser.run(RESULTS))

    def test_search_distinguishes_c_sharp_from_c(self):
        self.open_search()
        self.search("C#", "clients.html", rank=1)

    def test_search_ranks_a_guide_above_the_reference(self):
        self.open_search()
        self.search("disk space", "capacity.html")
        pages = self.browser.run(RESULTS)
        self.assertNotIn("limits.html", pages[:pages.index("capacity.html")])  # Its heading is the closer match.

    def test_search_ranks_the_changelog_low(self):
        self.open_search()
        self.search("upgrading", "upgrade.html")
        self.assertNotIn("CHANGELOG.html", self.browser.run(RESULTS)[:3])  # It has a heading "Upgrading", too.

    def test_result_leads_to_its_page(self):
        self.open_search()
        self.search("restore backup", "backup.html")
        self.browser.click(".md-search-result__item > a[href*='/backup.html']")
        wait_for(lambda: self.browser.run("return location.pathname.endsWith('/docs/backup.html')"), PATIENCE, "the result's page")

    def test_button_copies_its_code(self):
        self.open_page("docs/start.html")
        self.browser.devtools("Browser.grantPermissions", origin=self.origin, permissions=["clipboardReadWrite", "clipboardSanitizedWrite"])
        wait_for(lambda: self.browser.find(COPY_BUTTON), PATIENCE, "a copy button")
        self.browser.run("document.querySelector(arguments[0]).scrollIntoView({ block: 'center' })", COPY_BUTTON)
        self.browser.call("POST", f"/element/{self.browser.find(COPY_BUTTON)}/click", {})
        code = self.browser.text("article .highlight code").strip()
        self.assertIn(code, (ROOT / "docs/start.md").read_text())
        wait_for(lambda: self.browser.run_async("navigator.clipboard.readText().then(arguments[0])").strip() == code, PATIENCE, "the copy")

    def test_colours_follow_the_system_and_the_switch(self):
        for dark in (False, True):
            self.open_page("index.html", dark=dark)
            self.wait_for_scheme(dark)
            switch = "[data-md-component=palette] label:not([hidden])"
            wait_for(lambda: self.browser.find(switch), PATIENCE, "the switch")
            self.browser.run("document.querySelector(arguments[0]).click()", switch)
            self.wait_for_scheme(not dark)

    def test_wide_tables_and_code_fit_a_phone(self):
        for path in ("docs/options.html", "docs/tls.html"):
            self.open_page(path, width=360)
            self.assertEqual(360, self.browser.run("return document.documentElement.scrollWidth"), path)

    def test_no_page_names_a_resource_on_another_host(self):
        self.open_page("index.html")
        for page in SITE.rglob("*.html"):
            self.assertNotRegex(page.read_text(), r'<(?!a )\w+ [^>]*\b(src|href)="(https?:)?//', page)


if __name__ == "__main__":
    unittest.main()
