"""Finds the mutants of a C source, and gives each one a switch (switch.h)."""

import collections
import dataclasses
import pathlib
import re
from collections.abc import Iterator

from clang.cindex import Cursor, CursorKind, Diagnostic, Index, StorageClass, TypeKind

# Debian's libclang does not find its own headers, such as stddef.h.
FLAGS = ["-std=c23", "-D_GNU_SOURCE", '-DRAFTD_VERSION=""', "-I.", "-Ibuild/include",
         "-idirafter/usr/lib/clang/22/include"]
INVARIANTS = b"/* -- Invariants -- */"  # The rest of a file only checks, and decides nothing.
SWITCH = pathlib.Path(__file__).with_name("switch.h")
SPACE_OF_A_WRAP = re.compile(r"(?<=[(\[{]) | (?=[)\]}]|->)|(?<!,) (?=\.)|(?<=\)) (?=\w)")  # In brackets, before a member, after a cast.
MOVED_BOUNDS = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}
SWAPPED_LOGIC = {"&&": "||", "||": "&&"}
ADDITIONS = ("+", "-", "+=", "-=")
JUMPS = (CursorKind.RETURN_STMT, CursorKind.BREAK_STMT, CursorKind.CONTINUE_STMT)
LABELS = (CursorKind.CASE_STMT, CursorKind.DEFAULT_STMT, CursorKind.LABEL_STMT)
CONSTANTS = (CursorKind.ENUM_DECL, CursorKind.STRUCT_DECL, CursorKind.TYPEDEF_DECL, CursorKind.STATIC_ASSERT, CursorKind.CXX_UNARY_EXPR)


class SourceError(Exception):
    """The source does not compile."""


@dataclasses.dataclass(frozen=True)
class Mutation:
    """A change of the code, and the text around that code which makes the change switchable."""

    description: str
    line: int
    start: int  # The offset of the first byte.
    end: int  # The offset after the last byte.
    before: str  # Has {} for the mutant's number.
    after: str
    operator: range | None = None  # The offsets between two operands that become separate arguments of the macro.


@dataclasses.dataclass(frozen=True)
class Mutant:
    path: str
    name: str  # Unique in the file, and independent of line numbers.
    mutation: Mutation

    def __str__(self) -> str:
        return f"{self.path}:{self.mutation.line}: {self.name}"


def read_code(source: bytes, start: int, end: int) -> str:
    """Returns the code on one line, without comments, and the same wherever its lines are wrapped."""
    code = re.sub(r'(?s)("(?:\\.|[^"\\])*")|/\*.*?\*/', lambda match: match[1] or " ", source[start:end].decode())
    return SPACE_OF_A_WRAP.sub("", " ".join(code.split()))


def get_text(node: Cursor, source: bytes) -> str:
    return read_code(source, node.extent.start.offset, node.extent.end.offset)


def get_operator(node: Cursor, source: bytes) -> str:
    """Returns the node's binary operator. Returns "" if it has none, or if the operator is part of a macro such as assert."""
    if node.kind not in (CursorKind.BINARY_OPERATOR, CursorKind.COMPOUND_ASSIGNMENT_OPERATOR):
        return ""
    left, right = node.get_children()
    return read_code(source, left.extent.end.offset, right.extent.start.offset)


def is_logical(node: Cursor, source: bytes) -> bool:
    while node.kind in (CursorKind.PAREN_EXPR, CursorKind.UNEXPOSED_EXPR) and len(children := list(node.get_children())) == 1:
        node = children[0]
    return get_operator(node, source) in SWAPPED_LOGIC


def wrap(node: Cursor, description: str, before: str, after: str, operator: range | None = None) -> Mutation:
    return Mutation(description, node.extent.start.line, node.extent.start.offset, node.extent.end.offset, before, after, operator)


def force_condition(node: Cursor, source: bytes, value: bool) -> Iterator[Mutation]:
    if not is_logical(node, source):
        yield wrap(node, f"condition: {get_text(node, source)} is always {str(value).lower()}", f"mutant_condition({{}}, {value:d}, !!(", "))")


def mutate_operation(node: Cursor, source: bytes, operator: str) -> Iterator[Mutation]:
    left, right = node.get_children()
    between = range(left.extent.end.offset, right.extent.start.offset)
    text = get_text(node, source)
    if node.type.get_canonical().kind == TypeKind.VECTOR:
        return
    if other := MOVED_BOUNDS.get(operator):
        yield wrap(node, f"bound: {text} has {other} for {operator}", f"MUTANT_BOUND({{}}, {operator}, {other}, (", "))", between)
    elif other := SWAPPED_LOGIC.get(operator):
        last = "the last " if get_operator(left, source) == operator else ""
        yield wrap(node, f"logic: {text} has {other} for {last}{operator}", f"MUTANT_LOGIC({{}}, {operator == '||':d}, (", "))", between)
        for operand in left, right:
            yield from force_condition(operand, source, operator == "&&")
    elif operator in ADDITIONS and right.type.get_canonical().kind not in (TypeKind.POINTER, TypeKind.FLOAT, TypeKind.DOUBLE):
        error, amount = (-1, "less") if get_text(right, source) == "1" else (1, "more")
        yield wrap(right, f"operand: {text} {'adds' if '+' in operator else 'subtracts'} one {amount}", f"MUTANT_OPERAND({{}}, {error}, (", "))")


def drop_statement(node: Cursor, source: bytes) -> Iterator[Mutation]:
    text = get_text(node, source)
    is_check = re.match(r"assert\(|\(void\)|\w*invariants\w*\(", text)
    if not is_check and source[node.extent.end.offset:].startswith(b";"):
        yield wrap(node, f"statement: {text} is dropped", "if (!mutant_is_active({}, 1)) ", "")


def has_constant_initializer(variable: Cursor, source: bytes) -> bool:
    specifiers = source[variable.extent.start.offset:variable.location.offset].split()
    return variable.storage_class == StorageClass.STATIC or b"constexpr" in specifiers


def list_run_time_children(node: Cursor, source: bytes) -> list[Cursor]:
    """Returns the node's children, without those that must stay constant."""
    children = list(node.get_children())
    if node.kind in CONSTANTS or (node.kind == CursorKind.VAR_DECL and has_constant_initializer(node, source)):
        return []
    if node.kind in (CursorKind.VAR_DECL, CursorKind.PARM_DECL, CursorKind.COMPOUND_LITERAL_EXPR) and node.type.kind == TypeKind.CONSTANTARRAY:
        return [child for child in children if child.kind == CursorKind.INIT_LIST_EXPR]
    is_designated = node.kind == CursorKind.UNEXPOSED_EXPR and source.startswith((b"[", b"."), node.extent.start.offset)
    return children[-1:] if node.kind in LABELS or is_designated else children


def find_mutations(node: Cursor, source: bytes) -> Iterator[Mutation]:
    """Yields the mutations in the node, each before those that it encloses."""
    children = list_run_time_children(node, source)
    if operator := get_operator(node, source):
        yield from mutate_operation(node, source, operator)
    elif node.kind in (CursorKind.IF_STMT, CursorKind.CONDITIONAL_OPERATOR):
        if children[0].extent.end.offset < children[1].extent.start.offset:  # The parts of a macro share its extent.
            yield from force_condition(children[0], source, False)
        for branch in children[1:]:  # Dropping a jump that stands alone would repeat the removal of its condition.
            statements = list(branch.get_children()) if branch.kind == CursorKind.COMPOUND_STMT else []
            if len(statements) > 1 and statements[-1].kind in JUMPS and not list(statements[-1].get_children()):
                yield from drop_statement(statements[-1], source)
    elif node.kind in LABELS or (node.kind == CursorKind.COMPOUND_STMT and source.startswith(b"{", node.extent.start.offset)):
        for child in children:
            if child.kind.is_expression():
                yield from drop_statement(child, source)
    for child in children:
        yield from find_mutations(child, source)


def list_mutants(path: str) -> list[Mutant]:
    """Returns the mutants of the file, in the order of the code."""
    unit = Index.create().parse(path, FLAGS)
    for diagnostic in unit.diagnostics:
        if diagnostic.severity >= Diagnostic.Error:
            raise SourceError(diagnostic.format())
    source = pathlib.Path(path).read_bytes()
    product_size = len(source.partition(INVARIANTS)[0])
    mutants = []
    counts: collections.Counter[str] = collections.Counter()
    for function in unit.cursor.get_children():
        if function.kind != CursorKind.FUNCTION_DECL or function.location.file.name != path or function.location.offset > product_size:
            continue
        for mutation in sorted(dict.fromkeys(find_mutations(function, source)), key=lambda mutation: mutation.start):
            if re.match(rb"\w", source[mutation.end:]):
                continue  # It ends in the argument of a macro, and libclang then reports the start of that macro.
            name = f"{function.spelling}: {mutation.description}"
            counts[name] += 1
            mutants.append(Mutant(path, name if counts[name] == 1 else f"{name} #{counts[name]}", mutation))
    return mutants


def insert_switches(path: str, mutants: list[Mutant]) -> bytes:
    """Returns the file's source with switches, so that MUTANT=N activates the mutant with that index."""
    source = pathlib.Path(path).read_bytes()
    edits = []  # The start, the order among edits with the same start, the end, and the new text.
    for number, mutant in enumerate(mutants):
        if mutant.path == path:
            mutation = mutant.mutation
            edits.append((mutation.start, 1 + number, mutation.start, mutation.before.format(number)))
            edits.append((mutation.end, -1 - number, mutation.end, mutation.after))
            if between := mutation.operator:
                edits.append((between.start, 0, between.stop, "), (" + "\n" * source.count(b"\n", between.start, between.stop)))
    for start, _, end, text in sorted(edits, reverse=True):
        source = source[:start] + text.encode() + source[end:]
    return SWITCH.read_bytes() + b"#line 1\n" + source
