"""The web page in Chromium, 50 ms from its node."""

import contextlib
import pathlib
import subprocess
import sys
from collections.abc import Iterator

from delay_proxy import DelayProxies
from servers import Raftd
from wide_rows import Row, alternate

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "tests/browser"))

from webdriver import Browser  # noqa: E402

ROUND_TRIP_SECONDS = 0.05

# Records when the page first shows the status of the cluster.
RECORD_STATUS = """
window.shownMs = new Promise((resolve) => new MutationObserver((_, observer) => {
    if (document.getElementById("pulse")?.dataset.pulse !== "live") return;
    resolve(performance.now());
    observer.disconnect();
}).observe(document, { subtree: true, attributeFilter: ["data-pulse"] }));
"""
LOADED_MS = "return performance.getEntriesByType('navigation')[0].domComplete"
# The bytes of the page's files, as transferred and as decoded.
SIZES = """
const files = [...performance.getEntriesByType("navigation"), ...performance.getEntriesByType("resource")]
    .filter(({ name }) => !name.includes("/v1/"));
return ["encodedBodySize", "decodedBodySize"].map((size) => files.reduce((sum, file) => sum + file[size], 0));
"""


def open_url(browser: Browser, url: str) -> None:
    browser.go("about:blank")
    browser.go(url)


def time_visit(browser: Browser, url: str) -> float:
    open_url(browser, url)
    return browser.run_async("shownMs.then(arguments[0])") / 1000


def time_file(browser: Browser, url: str) -> float:
    open_url(browser, url)
    return browser.run(LOADED_MS) / 1000


def measure(rounds: int) -> Iterator[Row]:
    subprocess.run([ROOT / ".ci/setup", "browser"], check=False)
    with contextlib.ExitStack() as stack:
        servers = Raftd()
        stack.callback(servers.stop)
        servers.start()
        proxies = stack.enter_context(contextlib.closing(DelayProxies(ROUND_TRIP_SECONDS / 2)))
        url = f"http://127.0.0.1:{proxies.to(servers.ports()[servers.leader()])}/"
        browser = stack.enter_context(Browser(is_logged=False))
        browser.devtools("Page.addScriptToEvaluateOnNewDocument", source=RECORD_STATUS)

        time_visit(browser, url)
        transferred, decoded = browser.run(SIZES)
        yield Row("the page's first visit, size", "its files", None, [transferred / 1000], [decoded / 1000], "KB")
        costs = alternate(rounds, lambda: time_visit(browser, url), lambda: time_file(browser, url + "icon.svg"))
        yield Row("the page's second visit, 50 ms away", "one file", 5, *costs)
