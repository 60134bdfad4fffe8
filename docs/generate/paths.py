"""Generates the tables of paths in docs/http-api.md: one for each tag of api/openapi.json, except the paths between nodes."""

import json
import pathlib

from markup import format_table

SOURCE = pathlib.Path("api/openapi.json")
METHODS = ("get", "put", "post", "delete")


def tables(build: pathlib.Path) -> dict[str, str]:
    rows: dict[str, list[list[str]]] = {}
    for path, item in json.loads(SOURCE.read_text(encoding="utf-8"))["paths"].items():
        for method, operation in ((method, item[method]) for method in item if method in METHODS):
            page = operation.get("x-manual", "").removeprefix("docs/")
            link = f"[{page.removesuffix('.md')}]({page})" if page else ""
            needs_admin = any("admin" in roles for scheme in operation.get("security", []) for roles in scheme.values())
            rows.setdefault("cluster" if needs_admin else operation["tags"][0], []).append([f"`{method.upper()} {path}`", operation["summary"], link])
    return {f"paths for {tag}": format_table(["request", "purpose", "more"], rows[tag]) for tag in rows if tag != "peers"}
