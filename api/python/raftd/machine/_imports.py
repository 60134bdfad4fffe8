"""Finds the modules that a program may import later, without running them."""

import os
import re
import sys
from codecs import BOM_UTF8
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import resolve_name
from typing import Any

Module = tuple[str, str, Any]  # Its name, path and loader.
MAX_MODULES = 200  # A late import may lead to a large vendored package, which must not delay each start.
# A syntax tree would be exact, but takes seconds and hundreds of MB for a generated table.
STATEMENT = re.compile(rb"\n[ \t]*(?:from +([\w.]+) +)?import\b *(\([^()]*|[^\n;]*)")


def find_late_imports(loaded: Iterable[Module], is_own: Callable[[str, str], bool]) -> list[Module]:
    """Returns the program's own modules that are not yet loaded, but reachable by `import` statements. The nearest come first."""
    modules = list(loaded)
    loaded_count = len(modules)
    search_paths = {name: getattr(module, "__dict__", {}).get("__path__") for name, module in list(sys.modules.items())}
    for name in (name for module in modules for name in _list_imports(*module) if name not in search_paths):
        spec = _find_spec(name, search_paths)
        search_paths[name] = spec and spec.submodule_search_locations
        if spec and spec.origin and spec.origin.endswith(".py") and is_own(name, spec.origin):
            modules.append((name, spec.origin, spec.loader))
        if len(modules) == loaded_count + MAX_MODULES:
            break
    return modules[loaded_count:]


def _find_spec(name: str, search_paths: dict[str, Any]) -> ModuleSpec | None:
    package, _, last = name.rpartition(".")
    # With the full name, Python would need the parent of a namespace package to be loaded.
    return PathFinder.find_spec(last, list(search_paths[package] or ()) if package else None)


def _list_imports(name: str, path: str, loader: Any) -> Iterator[str]:
    """Yields each absolute name that the module's statements import, after those of its packages."""
    package = name if os.path.basename(path) == "__init__.py" else name.rpartition(".")[0]
    package = getattr(sys.modules.get(name), "__package__", package)  # `python -m` runs a package's module as __main__.
    for target in _scan_imports(loader.get_data(path)):
        with suppress(ImportError):  # A relative import outside of a package.
            parts = resolve_name(target, package).split(".")
            yield from (".".join(parts[:count + 1]) for count in range(len(parts)))


def _scan_imports(source: bytes) -> Iterator[str]:
    for parent, names in STATEMENT.findall(b"\n" + source.removeprefix(BOM_UTF8)):
        prefix = parent + b"." if parent.strip(b".") else parent
        for name in re.findall(rb"(?:^|[(,])\s*(\w[\w.]*|\*)", re.sub(rb"#.*", b"", names)):
            yield (prefix + name).decode()
