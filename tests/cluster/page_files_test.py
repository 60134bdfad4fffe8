"""The page's files are compressed, and lie in a folder that changes with them, so that a browser may keep them."""

import gzip
import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from harness import ROOT, ClusterTest

SOURCES = Path(ROOT, "admin-ui")
GZIP = {"Accept-Encoding": "gzip"}
FOLDER = r"page-[0-9a-f]{16}/"


class ServedFilesTest(ClusterTest):
    def setUp(self):
        super().setUp()
        self.node = self.cluster(1).start().nodes[0]
        self.page = self.node.ask("GET", "/").body.decode()
        self.folder = re.search(FOLDER, self.page)[0]

    def test_page_names_every_file_in_the_folder_by_a_relative_url(self):
        self.assertEqual(self.page.replace(self.folder, ""), (SOURCES / "index.html").read_text())
        urls = re.findall(r'<(?:link|script|img)\b[^>]* (?:src|href)="([^"]*)"', self.page)
        self.assertIn(self.folder + "app.js", urls)
        self.assertEqual([url for url in urls if not url.startswith(self.folder)], [])

    def test_both_codings_have_the_source_at_both_addresses(self):
        files = {"/": self.page.encode(), "/index.html": self.page.encode(), "/openapi.json": Path(ROOT, "api/openapi.json").read_bytes()}
        for source in (path for suffix in ("js", "css", "svg") for path in SOURCES.rglob(f"*.{suffix}")):
            files |= {f"/{folder}{source.relative_to(SOURCES)}": source.read_bytes() for folder in ("", self.folder)}
        for path, content in files.items():
            with self.subTest(path):
                self.assertEqual(self.node.ask("GET", path).body, content)
                compressed = self.node.ask("GET", path, headers=GZIP)
                self.assertEqual(compressed.headers["Content-Encoding"], "gzip")
                self.assertEqual(gzip.decompress(compressed.body), content)
                self.assertEqual("immutable" in compressed.headers["Cache-Control"], self.folder in path)

    def test_etag_validates_only_its_own_coding(self):
        etags = [self.node.ask("GET", "/", headers=coding).headers["ETag"] for coding in ({}, GZIP)]
        responses = [self.node.ask("GET", "/", headers={**coding, "If-None-Match": etag}) for coding in ({}, GZIP) for etag in etags]
        self.assertEqual([response.status for response in responses], [304, 200, 200, 304])
        self.assertEqual({response.headers["Vary"] for response in responses}, {"Accept-Encoding"})

    def test_folder_of_another_build_is_not_found_and_not_cached(self):
        for path in "/page-0123456789abcdef/app.js", f"/{self.folder}index.html", f"/{self.folder}":
            response = self.node.ask("GET", path, headers=GZIP)
            self.assertEqual((response.status, response.headers["Cache-Control"]), (404, "no-store"), path)


class BuildTest(unittest.TestCase):
    def pack(self, module, modified=1):
        """Returns the C file for a page with one module."""
        files = {"admin-ui/index.html": '<script src="app.js"></script>', "admin-ui/app.js": "", "admin-ui/module.js": module}
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "admin-ui").mkdir()
            for name, text in files.items():
                Path(folder, name).write_text(text)
                os.utime(Path(folder, name), (modified, modified))
            return subprocess.check_output([Path(ROOT, "api/assets.sh"), *files], cwd=folder, text=True)

    def test_no_module_is_imported_late(self):
        """After an upgrade, an open tab could not load it."""
        codes = {path.name: re.sub(r"/\*\*.*?\*/", "", path.read_text(), flags=re.DOTALL) for path in SOURCES.rglob("*.js")}
        self.assertIn("app.js", codes)
        self.assertEqual([name for name, code in codes.items() if re.search(r"\bimport\(", code)], [])

    def test_output_depends_only_on_the_contents(self):
        self.assertEqual(self.pack("1"), self.pack("1", modified=10 ** 9))

    def test_change_of_any_file_renames_the_folder_and_invalidates_the_page(self):
        outputs = self.pack("1"), self.pack("2")
        self.assertNotEqual(*(re.search(FOLDER, output)[0] for output in outputs))
        etags = [re.findall("[0-9a-f]{16}", re.search(r'\{"/",.*', output)[0]) for output in outputs]
        self.assertEqual(len({*etags[0], *etags[1]}), 4)


if __name__ == "__main__":
    unittest.main()
