"""The browser keeps the files of a real node's page."""

import re

from page_case import PageCase

# The bytes transferred for each script and stylesheet, by URL.
TRANSFERS = """
const files = performance.getEntriesByType("resource").filter(({ name }) => name.endsWith(".js") || name.endsWith(".css"));
return Object.fromEntries(files.map(({ name, transferSize }) => [name, transferSize]));
"""


class Caching(PageCase):
    def test_second_visit_requests_no_script_or_stylesheet(self) -> None:
        self.browser.devtools("Network.clearBrowserCache")
        self.open_page()
        first = self.browser.run(TRANSFERS)
        self.assertTrue(first and all(first.values()), first)
        self.assertEqual([], [url for url in first if not re.search("/page-[0-9a-f]{16}/", url)])
        self.open_page()
        self.assertEqual(dict.fromkeys(first, 0), self.browser.run(TRANSFERS))
