"""Chromium through chromedriver, spoken to in plain WebDriver over HTTP: nothing to install beyond the two packages."""

import base64
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))

import harness  # noqa: E402

PATIENCE = 30  # Seconds until what must come counts as failed. No test proves speed by a shorter wait.
UNSAFE_PORT = 10080  # Chromium does not connect to it.
FLAGS = [
    "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
    "--disable-component-update", "--disable-sync", "--disable-default-apps", "--hide-scrollbars", "--lang=en",
    "--disable-back-forward-cache",  # Each test leaves a page, and keeping it costs half a second.
    "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup",  # The address bar's menus would have a renderer of their own.
]
ELEMENT = "element-6066-11e4-a52e-4f735466cecf"
CLICK_ATTEMPTS = 5

# Cancels the events of the next click that land outside the element, and records that miss.
START_CLICK_GUARD = """
const [target] = arguments; const guard = (window.clickGuard = new AbortController());
const check = (event) => {
    guard.missed ||= !target.contains(event.target);
    if (guard.missed) { event.preventDefault(); event.stopImmediatePropagation(); }
    if (event.type === "click") guard.abort();
};
for (const type of ["mousedown", "mouseup", "click"]) addEventListener(type, check, { capture: true, signal: guard.signal });
"""
# Returns whether the click missed. A click that loaded another page did not.
STOP_CLICK_GUARD = "window.clickGuard?.abort(); return window.clickGuard?.missed"


class BrowserError(Exception):
    pass


class PageError(BrowserError):
    """The page could not do what it was asked to."""


def free_ports(count):
    """Ports that neither another test nor the kernel gives to anybody else."""
    ports = harness.free_ports(count)
    return free_ports(count) if UNSAFE_PORT in ports else ports


class Browser:
    """One headless window. A context manager: on leaving, browser, driver and profile are gone."""

    def __init__(self, *flags, traced=None, is_logged=True):
        """traced: categories of Chromium's trace, which the log `performance` then has as well. The logs slow each request down."""
        self.is_logged = is_logged
        self.flags = [*FLAGS, *flags]
        self.more = {"perfLoggingPrefs": {"traceCategories": traced}} if traced else {}

    def __enter__(self):
        self.profile = tempfile.mkdtemp(prefix="raftd-browser-")
        port = free_ports(1)[0]
        self.base = f"http://127.0.0.1:{port}"
        self.driver = subprocess.Popen(["chromedriver", f"--port={port}"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.session = None
        try:
            self.open_session()
        except BaseException:
            self.__exit__(None, None, None)
            raise
        return self

    def __exit__(self, *_):
        if self.session:
            try:
                self.call("DELETE", "")
            except (BrowserError, OSError):
                pass
        self.driver.terminate()
        self.driver.wait()
        shutil.rmtree(self.profile, ignore_errors=True)

    def open_session(self):
        wait_for(self.driver_is_ready, PATIENCE, "chromedriver answers")
        options = {"args": [*self.flags, f"--user-data-dir={self.profile}"], **self.more}
        logging = {"browser": "ALL", "performance": "ALL"} if self.is_logged else {}
        wanted = {"browserName": "chrome", "goog:chromeOptions": options, "goog:loggingPrefs": logging, "timeouts": {"script": 4000 * PATIENCE}}
        answer = self.request("POST", "/session", {"capabilities": {"alwaysMatch": wanted}})
        self.session = answer["sessionId"]

    def driver_is_ready(self):
        if self.driver.poll() is not None:
            raise BrowserError("chromedriver ended at once")
        try:
            return self.request("GET", "/status")["ready"]
        except OSError:
            return False

    def request(self, method, path, body=None):
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.base + path, data, {"Content-Type": "application/json"}, method=method)
        try:
            with urllib.request.urlopen(request, timeout=5 * PATIENCE) as answer:
                return json.load(answer)["value"]
        except urllib.error.HTTPError as error:
            told = json.load(error)["value"]
            raise PageError(f"{told['error']}: {told['message'].splitlines()[0]}") from None

    def call(self, method, path, body=None):
        return self.request(method, f"/session/{self.session}{path}", body)

    def go(self, url):
        self.call("POST", "/url", {"url": url})

    def run(self, script, *arguments):
        return self.call("POST", "/execute/sync", {"script": script, "args": list(arguments)})

    def run_async(self, script, *arguments):
        return self.call("POST", "/execute/async", {"script": script, "args": list(arguments)})

    def find(self, selector):
        return self.call("POST", "/element", {"using": "css selector", "value": selector})[ELEMENT]

    def click(self, selector):
        """The driver locates the element, then clicks at that position. A live page can move the element in between,
        so a click that misses is cancelled and repeated."""
        for _ in range(CLICK_ATTEMPTS):
            if not (miss := self.try_click(self.find(selector))):
                return
        raise PageError(f"{CLICK_ATTEMPTS} clicks missed {selector}: {miss}")

    def try_click(self, element):
        """Returns why the click missed, or None."""
        self.run(START_CLICK_GUARD, {ELEMENT: element})
        try:
            self.call("POST", f"/element/{element}/click", {})
        except PageError as error:
            if "click intercepted" not in str(error):
                raise
            return str(error)
        finally:
            missed = self.run(STOP_CLICK_GUARD)
        return "it moved" if missed else None

    def double_click(self, selector):
        """As a finger does it: at one place, whatever comes up there meanwhile. The second click counts as such however late it is."""
        x, y = self.run("const one = document.querySelector(arguments[0]); one.scrollIntoView({ block: 'center' });"
                        "const box = one.getBoundingClientRect(); return [box.x + box.width / 2, box.y + box.height / 2]", selector)
        for count in (1, 2):
            for kind in ("mousePressed", "mouseReleased"):
                self.devtools("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=count)

    def text(self, selector):
        return self.run("return document.querySelector(arguments[0]).textContent", selector)

    def type_into(self, selector, text):
        element = self.find(selector)
        self.call("POST", f"/element/{element}/clear", {})
        self.call("POST", f"/element/{element}/value", {"text": text})

    def press(self, *keys):
        """Holds the keys down one after the other, then lets go, as fingers do."""
        actions = [{"type": "keyDown", "value": key} for key in keys]
        actions += [{"type": "keyUp", "value": key} for key in reversed(keys)]
        self.call("POST", "/actions", {"actions": [{"type": "key", "id": "keyboard", "actions": actions}]})

    def devtools(self, command, **parameters):
        return self.call("POST", "/goog/cdp/execute", {"cmd": command, "params": parameters})

    def set_view(self, width, height, dark=False, scale=1):
        metrics = {"width": width, "height": height, "deviceScaleFactor": scale, "mobile": width < 600}
        self.devtools("Emulation.setDeviceMetricsOverride", **metrics)
        scheme = {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}
        self.devtools("Emulation.setEmulatedMedia", features=[scheme])

    def take_log(self, kind):
        """The entries since the last call; kind is `browser` or `performance`."""
        return self.call("POST", "/se/log", {"type": kind})

    def save_screenshot(self, path, whole_page=True):
        if whole_page:
            size = self.devtools("Page.getLayoutMetrics")["cssContentSize"]
            clip = {"x": 0, "y": 0, "width": size["width"], "height": size["height"], "scale": 1}
            data = self.devtools("Page.captureScreenshot", format="png", clip=clip, captureBeyondViewport=True)["data"]
        else:
            data = self.call("GET", "/screenshot")
        pathlib.Path(path).write_bytes(base64.b64decode(data))


def wait_for(condition, seconds, what):
    """Calls until the answer is true, and returns it. An element, a row or a node that is not there counts as not yet.
    `what` may be a function, to tell how things are at the end."""
    end = time.monotonic() + seconds
    while True:
        is_last, problem = time.monotonic() > end, ""  # The last look begins after the end, however long this process stood still.
        try:
            found = condition()
        except (PageError, LookupError, TypeError, OSError) as error:
            found, problem = None, f" ({error!r})"
        if found:
            return found
        if is_last:
            raise BrowserError(f"waited {seconds} s for: {what() if callable(what) else what}{problem}")
        time.sleep(0.05)
