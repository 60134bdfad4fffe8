"""Adapts the index of the theme's search. The theme ranks a match in an entry's title far above one in its text."""

import html
import json
import pathlib
import re
from typing import Any, Iterator

GUIDE_BOOST = 1.5
REFERENCE_BOOST = 1.0
ETCD_BOOST = 0.6  # The references for etcd's API repeat the subjects of the other pages, for fewer readers.
LAST_BOOST = 0.002  # The changelog and the pages for maintainers. Their titles then count about as much as the text of a guide.


def get_boost(path: str, part: str) -> float:
    """Returns the factor for a page's scores. `part` is the heading above the page in the manual's index."""
    if path == "CHANGELOG.md" or part == "For maintainers":
        return LAST_BOOST
    if part == "Reference":
        return ETCD_BOOST if path.startswith("docs/etcd") else REFERENCE_BOOST
    return GUIDE_BOOST


def add_option_anchors(content: str) -> str:
    """Returns the page's HTML with an anchor at each row that begins with an option."""
    seen = set()

    def add_anchor(row: re.Match[str]) -> str:
        is_first = row[1] not in seen
        seen.add(row[1])
        return f'<tr id="{row[1]}">' if is_first else row[0]

    return re.sub(r"<tr>(?=\s*<td><code>(--[\w-]+))", add_anchor, content)


def list_option_entries(site: pathlib.Path, url: str) -> Iterator[dict[str, Any]]:
    """Yields an entry for each option of the page, with its name as the title and its row as the text."""
    for name, row in re.findall(r'<tr id="(--[\w-]+)">(.*?)</tr>', (site / url).read_text(encoding="utf-8"), re.DOTALL):
        yield {"location": f"{url}#{name}", "title": name, "text": html.unescape(re.sub(r"<[^>]*>", " ", row))}


def rewrite(site: pathlib.Path, boosts: dict[str, float]) -> None:
    """Keeps the pages whose URLs are in `boosts`, adds their options, and gives each entry its page's boost."""
    file = site / "search/search_index.json"
    index = json.loads(file.read_text(encoding="utf-8"))
    entries = index["docs"] + [entry for url in boosts for entry in list_option_entries(site, url)]
    index["docs"] = [entry | {"boost": boosts[url]} for entry in entries if (url := entry["location"].partition("#")[0]) in boosts]
    file.write_text(json.dumps(index), encoding="utf-8")
