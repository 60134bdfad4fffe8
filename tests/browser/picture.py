#!/usr/bin/env python3
"""Takes the README's picture: the first screen of three real nodes after a minute of load.

    tests/browser/picture.py build/raftd    # writes tests/browser/screenshot.png
"""

import argparse
import concurrent.futures
import contextlib
import http.client
import math
import pathlib
import random
import sys
import threading
import time

sys.dont_write_bytecode = True

from cluster import Cluster  # noqa: E402
from webdriver import PATIENCE, Browser, wait_for  # noqa: E402

QUOTA = "32MiB"  # Small enough for the load to fill a visible part of it.


def send_requests(port: int, method: str, rate: float, stop: threading.Event) -> None:
    """Sends about `rate` requests a second, in slow waves, until `stop` is set."""
    choices = random.Random(f"{port} {method}")
    begun = due = time.monotonic()
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)) as connection:
        while not stop.wait(due - time.monotonic()):
            body = b"x" * 900 if method == "PUT" else None
            connection.request(method, f"/v1/kv/sessions/{choices.randrange(15_000)}", body)
            connection.getresponse().read()
            due += 1 / (rate * (1 + 0.3 * math.sin((due - begun) / (4 if body else 7))))


def take_picture(browser: Browser, url: str, path: pathlib.Path) -> None:
    browser.set_view(1280, 600, scale=1.5)
    browser.go(url)
    wait_for(lambda: browser.run("return document.getElementById('banner').dataset.state") == "fine", PATIENCE, "a healthy cluster")
    browser.run("document.querySelector('#glance-span button').click()")
    browser.save_screenshot(path, whole_page=False)


def main() -> None:
    parser = argparse.ArgumentParser(description="Take the README's picture of the overview.")
    parser.add_argument("raftd", help="the program")
    parser.add_argument("--output", type=pathlib.Path, default=pathlib.Path(__file__).with_name("screenshot.png"))
    parser.add_argument("--seconds", type=int, default=60, help="of load; the default fills the charts")
    options = parser.parse_args()
    stop = threading.Event()
    with (Browser() as browser, Cluster(options.raftd, 3, "--max-state-bytes", QUOTA) as cluster,
          concurrent.futures.ThreadPoolExecutor(6) as pool):
        clients = [pool.submit(send_requests, port, method, rate, stop)
                   for port in cluster.ports.values() for method, rate in (("PUT", 60), ("GET", 150))]
        try:
            time.sleep(options.seconds)
            take_picture(browser, cluster.url(1), options.output)
        finally:
            stop.set()
        for client in clients:
            client.result()


if __name__ == "__main__":
    main()
