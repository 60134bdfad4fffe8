"""Finds the modules that a program may import later, without running them."""

import ast
import os
import re
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import resolve_name
from typing import Any

Module = tuple[str, str, Any]  # Its name, path and loader.
NESTED_IMPORT = re.compile(rb"[\n:][ \t]+(from \S+ )?import ")


def find_late_imports(loaded: Iterable[Module], is_own: Callable[[str, str], bool]) -> Iterator[Module]:
    """Yields the program's own modules that are not yet loaded, but reachable by `import` statements."""
    # Parsing is slow, and the imports at the top level of a loaded module have already run.
    pending = [(name, path, loader) for name, path, loader in loaded if NESTED_IMPORT.search(loader.get_data(path))]
    search_paths = {name: getattr(module, "__dict__", {}).get("__path__") for name, module in list(sys.modules.items())}
    while pending:
        for name in _list_imports(*pending.pop()):
            if name in search_paths:
                continue
            spec = _find_spec(name, search_paths)
            search_paths[name] = spec and spec.submodule_search_locations
            if spec and spec.origin and hasattr(spec.loader, "get_data") and is_own(name, spec.origin):
                pending.append((name, spec.origin, spec.loader))
                yield pending[-1]


def _find_spec(name: str, search_paths: dict[str, Any]) -> ModuleSpec | None:
    package, _, last = name.rpartition(".")
    # With the full name, Python would need the parent of a namespace package to be loaded.
    return PathFinder.find_spec(last, list(search_paths[package] or ()) if package else None)


def _list_imports(name: str, path: str, loader: Any) -> Iterator[str]:
    """Yields each absolute name that the module's statements import, after those of its packages."""
    package = name if os.path.basename(path) == "__init__.py" else name.rpartition(".")[0]
    package = getattr(sys.modules.get(name), "__package__", package)  # `python -m` runs a package's module as __main__.
    for target in _parse_imports(loader.get_data(path), path):
        with suppress(ImportError):  # A relative import outside of a package.
            parts = resolve_name(target, package).split(".")
            yield from (".".join(parts[:count + 1]) for count in range(len(parts)))


def _parse_imports(source: bytes, path: str) -> Iterator[str]:
    with suppress(SyntaxError, ValueError):  # Such a module is binary, or fails when it is imported.
        for node in ast.walk(ast.parse(source, path)):
            if isinstance(node, ast.Import):
                yield from (alias.name for alias in node.names)
            elif isinstance(node, ast.ImportFrom):
                prefix = "." * node.level + (f"{node.module}." if node.module else "")
                yield from (prefix + alias.name for alias in node.names)
