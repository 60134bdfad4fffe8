"""Finds the conditions in the changed lines of C sources, and makes each switchable (switch.h)."""

import dataclasses
import pathlib
import re
import subprocess
from collections.abc import Iterator

from clang.cindex import Cursor, CursorKind, Index, StorageClass

PRODUCT = ("server/*.c", "storage/*.c", "api/*.c")
INVARIANTS = b"/* -- Invariants -- */"  # The rest of a file only checks, and decides nothing.
SWITCH = pathlib.Path(__file__).with_name("switch.h")


@dataclasses.dataclass(frozen=True, order=True)
class Condition:
    path: str
    line: int
    start: int  # The offset of the first byte.
    end: int  # The offset after the last byte.
    text: str
    forced: bool  # The value that has the same effect as removing the condition.

    def __str__(self) -> str:
        return f"{self.path}:{self.line}: {self.text} is always {str(self.forced).lower()}"


def list_changed_lines(since: str) -> dict[str, set[int]]:
    """Returns the numbers of the lines that the working tree has added or changed, by file."""
    diff = subprocess.check_output(["git", "diff", "--unified=0", "--find-renames", "--no-prefix", since, "--", *PRODUCT], text=True)
    lines: dict[str, set[int]] = {}
    for path, start, count in re.findall(r"^(?:\+\+\+ (\S+)|@@ \S+ \+(\d+)(?:,(\d+))? @@)", diff, re.MULTILINE):
        if path:
            changed = lines.setdefault(path, set())
        else:
            changed.update(range(int(start), int(start) + int(count or 1)))
    return {path: changed for path, changed in lines.items() if changed}


def get_logical_operator(node: Cursor, source: bytes) -> bytes | None:
    """Returns && or || if the node is that operation. One that a macro contains, such as assert, does not count."""
    if node.kind != CursorKind.BINARY_OPERATOR:
        return None
    left, right = node.get_children()
    between = re.sub(rb"(?s)/\*.*?\*/", b"", source[left.extent.end.offset:right.extent.start.offset]).strip()
    return between if between in (b"&&", b"||") else None


def is_compound(node: Cursor, source: bytes) -> bool:
    while node.kind in (CursorKind.PAREN_EXPR, CursorKind.UNEXPOSED_EXPR) and len(children := list(node.get_children())) == 1:
        node = children[0]
    return get_logical_operator(node, source) is not None


def find_removable(node: Cursor, source: bytes) -> Iterator[tuple[Cursor, bool]]:
    """Yields each operand of && and ||, and each other condition of an if or a ?:, with the value that removes it."""
    if node.kind == CursorKind.VAR_DECL and node.storage_class == StorageClass.STATIC:
        return  # Its initializer must stay constant.
    children = list(node.get_children())
    if operator := get_logical_operator(node, source):
        yield from ((child, operator == b"&&") for child in children if not is_compound(child, source))
    elif node.kind in (CursorKind.IF_STMT, CursorKind.CONDITIONAL_OPERATOR):
        is_written_out = children[0].extent.end.offset < children[1].extent.start.offset  # The parts of a macro share its extent.
        if is_written_out and not is_compound(children[0], source):
            yield children[0], False
    for child in children:
        yield from find_removable(child, source)


def list_conditions(since: str) -> list[Condition]:
    """Returns the conditions that begin in a changed line."""
    headers = subprocess.check_output(["cc", "-print-file-name=include"], text=True).strip()
    flags = ["-std=c11", "-D_GNU_SOURCE", '-DRAFTD_VERSION=""', "-I.", "-Ibuild/include", "-idirafter", headers]
    conditions = set()
    for path, lines in list_changed_lines(since).items():
        source = pathlib.Path(path).read_bytes()
        product_size = len(source.partition(INVARIANTS)[0])
        for function in Index.create().parse(path, flags).cursor.get_children():
            if function.kind != CursorKind.FUNCTION_DECL or function.location.file.name != path or function.location.offset > product_size:
                continue
            for node, forced in find_removable(function, source):
                start, end = node.extent.start, node.extent.end
                if start.line in lines:
                    text = " ".join(source[start.offset:end.offset].decode().split())
                    conditions.add(Condition(path, start.line, start.offset, end.offset, text, forced))
    return sorted(conditions)


def insert_switches(tree: pathlib.Path, conditions: list[Condition]) -> None:
    """Rewrites the tree's sources, so that MUTANT=N removes the condition with that index."""
    for path in {condition.path for condition in conditions}:
        insertions = []
        for number, condition in enumerate(conditions):
            if condition.path == path:  # Of two conditions that begin together, the longer one is outside.
                insertions.append((condition.start, -condition.end, f"mutant_switch({number}, {condition.forced:d}, !!("))
                insertions.append((condition.end, 0, "))"))
        source = (tree / path).read_bytes()
        for offset, _, text in sorted(insertions, reverse=True):
            source = source[:offset] + text.encode() + source[offset:]
        (tree / path).write_bytes(SWITCH.read_bytes() + b"#line 1\n" + source)
