"""Hooks of MkDocs that make a site of the repository's Markdown.

The site has README.md and every file that its links reach, each at its path in the repository. A linked source file becomes a page
with one code block. The navigation follows the index, docs/README.md. Each warning fails the build.
"""

import logging
import pathlib
import posixpath
import re
import urllib.parse
from typing import Any, Iterator

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

import github_markdown
import search_index

TOP = pathlib.Path(__file__).resolve().parents[2]
HOME = "README.md"
INDEX = "docs/README.md"

log = logging.getLogger("mkdocs.hooks")


class SourceFile(File):
    """A text file that is not Markdown. Its page is PATH/index.html, because MkDocs does not rewrite a link such as ../LICENSE."""

    def __init__(self, path: str, site_dir: str) -> None:
        super().__init__(path, str(TOP), site_dir, use_directory_urls=False)
        self.dest_uri = self.url = f"{path}/index.html"
        self.abs_dest_path = posixpath.join(site_dir, self.dest_uri)

    def is_documentation_page(self) -> bool:
        return True


def read_file(path: str) -> str:
    return (TOP / path).read_text(encoding="utf-8")


def resolve_link(page: str, link: str) -> tuple[str, str]:
    """Returns the target's path from the top, and its anchor. The path is empty for a link to another site."""
    url = urllib.parse.urlsplit(urllib.parse.unquote(link))
    if url.scheme or url.netloc:
        return "", ""
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), url.path)) if url.path else page, url.fragment


def find_linked_files() -> list[str]:
    """Returns the home page, and the files of the repository that its links reach."""
    found = [HOME]
    for page in found:  # The list grows during the loop.
        for link in github_markdown.list_links(read_file(page)) if page.endswith(".md") else []:
            path, _ = resolve_link(page, link)
            if path not in found and (TOP / path).is_file() and (TOP / path).resolve().is_relative_to(TOP):
                found.append(path)
    return found


def read_index() -> Iterator[tuple[tuple[str, ...], str]]:
    """Yields the headings above each page of the index, and its path. A page stands at its first link without an anchor."""
    listed = {HOME, INDEX}
    for headings, link in github_markdown.list_links_by_section(read_file(INDEX)):
        path, anchor = resolve_link(INDEX, link)
        if path.endswith(".md") and not anchor and path not in listed:
            listed.add(path)
            yield headings, path


def list_navigation_pages() -> set[str]:
    return {HOME, INDEX, *(path for _, path in read_index())}


def on_config(config: MkDocsConfig) -> None:
    """Builds the navigation, and warns of each page of the manual that it lacks."""
    sections: dict[tuple[str, ...], list[Any]] = {(): [{"Overview": HOME}, INDEX]}
    for headings, path in read_index():
        for depth, heading in enumerate(headings):
            if headings[:depth + 1] not in sections:
                sections[headings[:depth]].append({heading: sections.setdefault(headings[:depth + 1], [])})
        sections[headings].append(path)
    config.nav = sections[()]
    for path in sorted({f"docs/{page.name}" for page in TOP.glob("docs/*.md")} - list_navigation_pages()):
        log.warning(f"{INDEX}: does not link to {path}")


def on_files(files: Files, config: MkDocsConfig) -> None:
    """Adds the files of the repository."""
    for path in dict.fromkeys([*find_linked_files(), config.theme["logo"]]):
        file = File(path, str(TOP), config.site_dir, use_directory_urls=False)
        files.append(file if path.endswith((".md", ".png", ".svg", ".jpg", ".gif")) else SourceFile(path, config.site_dir))


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """Returns the page in the dialect of MkDocs."""
    path = page.file.src_uri
    config.mdx_configs["toc"]["slugify"] = github_markdown.Anchors().add_heading
    if isinstance(page.file, SourceFile):
        page.title = path
        return f"# `{path}`\n\n``````{pathlib.Path(path).suffix[1:]}\n{read_file(path)}\n``````"
    return github_markdown.convert(markdown)


def on_env(env: object, config: MkDocsConfig, files: Files) -> None:
    """Warns of each link in the rendered pages that has no target. MkDocs 1.4 checks neither anchors nor links in HTML."""
    contents = {file.dest_uri: (file.page.content or "") if file.page else "" for file in files}
    for file in files.documentation_pages():
        for link in re.findall(r'<(?:a|img) [^>]*?\b(?:href|src)="([^"]*)"', contents[file.dest_uri]):
            path, anchor = resolve_link(file.dest_uri, link)
            target = contents.get(path, contents.get(f"{path}/index.html"))
            if path and target is None:
                log.warning(f"{file.src_uri}: {link} is not a file of the repository")
            elif target is not None and anchor and f' id="{anchor}"' not in target:
                log.warning(f"{file.src_uri}: {path} has no heading #{anchor}")


def on_page_content(content: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """Gives each option in a table an anchor."""
    return search_index.add_option_anchors(content)


def on_post_build(config: MkDocsConfig) -> None:
    """Limits the search to the pages of the navigation, and ranks them by their part of the index."""
    parts = {HOME: "", INDEX: "Reference"} | {path: headings[0] if headings else "" for headings, path in read_index()}
    boosts = {File(path, str(TOP), config.site_dir, use_directory_urls=False).url: search_index.get_boost(path, part) for path, part in parts.items()}
    search_index.rewrite(pathlib.Path(config.site_dir), boosts)
