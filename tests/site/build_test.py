"""Tests docs/site on small manuals, and compares the pages in build/site (SITE=) with their Markdown. Run `make site` first."""

import html
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from markdown_it import MarkdownIt

ROOT = pathlib.Path(__file__).resolve().parents[2]
SITE = pathlib.Path(os.environ.get("SITE", ROOT / "build/site"))
STRUCTURE = "h[1-6]|ul|ol|li|pre|table|tr|td|th|blockquote|code|em|strong|a"

INDEX = """# Index

[Part of a page](last.md#part), and [the start](start.md).

## Guides

### Write

- [Zebra](zebra.md), [apple](apple.md) and [the start again](start.md).

## Reference

| pages |
| --- |
| [last](last.md), [releases](../CHANGELOG.md) |
"""

LISTS = """# Lists
A list follows at once:
- One
  - Nested by two spaces
    1. And by four
- Two

9. A step:

   ```sh
   if true; then
       echo
   fi
   ```
10. A wider marker.

    Its second paragraph.
    - Its list

| table |
| --- |
| `a \\| b` |
"""


def read_article(page):
    return re.search(r"<article.*</article>", page.read_text(), re.DOTALL)[0]


def list_words_and_tags(text):
    """Returns what a reader sees of the HTML: the words, and the tags of STRUCTURE."""
    text = re.sub(r'<a class="headerlink".*?</a>|<!--.*?-->', "", text, flags=re.DOTALL)
    text = re.sub(r"</?span[^>]*>", "", text)
    text = re.sub(r"<(/?(\w+))[^>]*>", lambda tag: f" <{tag[1]}> " if re.fullmatch(STRUCTURE, tag[2]) else " ", text)
    return html.unescape(text).split()


class SiteTest(unittest.TestCase):
    def assert_renders_as_on_github(self, source, page):
        expected = MarkdownIt("commonmark").enable("table").render(source.read_text())
        self.assertEqual(list_words_and_tags(expected), list_words_and_tags(read_article(page)))

    def build(self, files):
        """Builds a site of a small manual and these files, whose paths are relative to docs/. Returns the finished process."""
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.site = self.top / "site"
        shutil.copytree(ROOT / "docs/site", self.top / "docs/site")
        pages = {f"{name}.md": f"# {name}\n\n## Part\n" for name in ("start", "zebra", "apple", "last")}
        base = {"README.md": INDEX, "../README.md": "# Home\n\n[Index](docs/README.md)", "../CHANGELOG.md": "# Changes", "../admin-ui/icon.svg": ""}
        for path, text in (base | pages | files).items():
            (self.top / "docs" / path).parent.mkdir(parents=True, exist_ok=True)
            (self.top / "docs" / path).write_text(text)
        return subprocess.run(["mkdocs", "build", "--config-file", "docs/site/mkdocs.yml", "--site-dir", self.site], cwd=self.top,
                              env=os.environ | {"PYTHONPATH": "docs/site"}, capture_output=True, text=True, timeout=180)

    def test_each_page_of_the_manual_renders_as_on_github(self):
        for source in [ROOT / "README.md", ROOT / "CHANGELOG.md", ROOT / "SECURITY.md", *ROOT.glob("docs/*.md")]:
            with self.subTest(page=source):
                page = source.relative_to(ROOT).with_suffix(".html")
                self.assert_renders_as_on_github(source, SITE / str(page).replace("README", "index"))

    def test_small_manual(self):
        done = self.build({
            "start.md": "# start\n\n[Licence](../LICENSE), [example](../examples/a.py), [guide](../examples/README.md#run)",
            "zebra.md": "# zebra\n\n## etcd's `--a_b`, 1.0 & more\n\n## Added\n\n## Added\n\n#### Deep\n",
            "apple.md": LISTS, "../LICENSE": "Terms: <none>", "../examples/a.py": "bank", "../examples/README.md": "# Examples\n\n## Run",
        })
        self.assertEqual(0, done.returncode, done.stderr)
        with self.subTest("the navigation has the order of the index"):
            navigation = re.search(r'<nav class="md-nav md-nav--primary.*?<article', (self.site / "index.html").read_text(), re.DOTALL)[0]
            self.assertEqual(["docs/index", "docs/start", "docs/zebra", "docs/apple", "docs/last", "CHANGELOG"],
                             re.findall(r'href="(docs/\w+|CHANGELOG)\.html"', navigation))
            self.assertRegex(navigation, r"(?s)start\.html.*Guides.*Write.*zebra\.html.*apple\.html.*Reference.*last\.html")
        with self.subTest("anchors are those of GitHub"):
            self.assertEqual(["zebra", "etcds---a_b-10--more", "added", "added-1", "deep"],
                             re.findall(r'<h\d id="(.*?)"', read_article(self.site / "docs/zebra.html")))
        with self.subTest("lists and tables"):
            self.assert_renders_as_on_github(self.top / "docs" / "apple.md", self.site / "docs/apple.html")
        with self.subTest("linked files are pages"):
            self.assertIn("Terms: &lt;none&gt;", read_article(self.site / "LICENSE/index.html"))
            self.assertIn("bank", read_article(self.site / "examples/a.py/index.html"))
            self.assertIn('href="../examples/index.html#run"', read_article(self.site / "docs/start.html"))

    def test_a_missing_anchor_fails_the_build(self):
        done = self.build({"start.md": "[a](last.md#gone)"})
        self.assertNotEqual(0, done.returncode)
        self.assertIn("has no heading #gone", done.stderr)

    def test_each_kind_of_broken_link_is_reported(self):
        links = '[a](gone.md) ![a](gone.png) [a](../GONE) [a](../admin-ui) <img src="gone.svg"> [a](#gone) [a](../CHANGELOG.md#lost)'
        done = self.build({"start.md": links, "unlisted.md": "# Unlisted"})
        self.assertNotEqual(0, done.returncode)
        for target in ("gone.md", "gone.png", "../GONE", "../admin-ui", "gone.svg"):
            self.assertIn(f"docs/start.md: {target} is not a file", done.stderr)
        for message in ("has no heading #gone", "has no heading #lost", "does not link to .*unlisted.md"):
            self.assertRegex(done.stderr, message)


if __name__ == "__main__":
    unittest.main()
