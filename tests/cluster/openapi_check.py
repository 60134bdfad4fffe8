"""Checks the statuses, media types and members of the nodes' responses against api/openapi.json.

A request only stores its response. The check runs when the test ends, so it neither delays nor ends the test's threads."""

import functools
import gzip
import importlib.util
import json
import pathlib
import re
from typing import Any, NamedTuple

PLACEHOLDERS = {"{token_id}": "[0-9a-f]{12}", "{id}": r"\d+", "{key}": ".+", "{file}": r"(?!v\d|raft/).+\.\w+"}
LIBRARY_STATUSES = (400, 413, 414, 431, 505)  # libmicrohttpd sends these by itself, without raftd's headers.
BODY_BYTES_MAX = 1 << 16  # A larger body is not validated.
SHAPES_MAX = 30  # For each kind of response in one test. Validating a status takes a millisecond.
HAS_JSONSCHEMA = importlib.util.find_spec("jsonschema") is not None


class Kind(NamedTuple):
    """The place of a response in the document."""

    method: str
    path: str
    status: int
    media_type: str


@functools.cache
def load_document() -> Any:
    return json.loads((pathlib.Path(__file__).resolve().parents[2] / "api/openapi.json").read_bytes())


def resolve(part: Any) -> Any:
    """Returns the target of a reference, or else the part itself."""
    if "$ref" not in part:
        return part
    section, name = part["$ref"].split("/")[-2:]
    return load_document()["components"][section][name]


@functools.cache
def compile_templates() -> dict[str, re.Pattern[str]]:
    return {path: re.compile(re.sub(r"{\w+}", lambda name: PLACEHOLDERS[name[0]], path)) for path in load_document()["paths"] if "{" in path}


def find_path(method: str, target: str) -> str | None:
    """Returns the document's path for a request, or None if the document has no such operation."""
    paths, path = load_document()["paths"], target.partition("?")[0]
    if path not in paths:
        path = next((template for template, pattern in compile_templates().items() if pattern.fullmatch(path)), "")
    return path if method.lower() in paths.get(path, ()) else None


def make_strict(schema: Any) -> Any:
    """Returns a copy without references that rejects undescribed members. The document allows them, since releases add some."""
    strict = dict(resolve(schema))
    for part in map(resolve, strict.pop("allOf", ())):
        strict |= {**part, "properties": strict.get("properties", {}) | part["properties"],
                   "required": strict.get("required", []) + part.get("required", [])}
    for keyword, value in strict.items():
        if keyword == "properties":
            strict[keyword] = {name: make_strict(member) for name, member in value.items()}
        elif keyword in ("anyOf", "oneOf"):
            strict[keyword] = [make_strict(choice) for choice in value]
        elif keyword in ("items", "additionalProperties") and isinstance(value, dict):
            strict[keyword] = make_strict(value)
    return {"additionalProperties": "properties" not in strict, **strict}


def validate(schema: Any, bodies: list[bytes]) -> set[str]:
    """Returns the errors of JSON bodies."""
    import jsonschema  # It takes 0.1 s, which most other users of the harness need not spend.
    validator = jsonschema.Draft202012Validator(make_strict(schema))
    errors = [error for body in bodies for error in validator.iter_errors(json.loads(body, parse_int=parse_integer))]
    return {f"{cause.json_path}: {cause.message[-200:]}" for error in errors for cause in error.context or [error]}


def parse_integer(digits: str) -> int | float:
    """A user's value may have more digits than `int` accepts."""
    return int(digits) if len(digits) < 100 else float(digits)


def find_errors(kind: Kind, bodies: list[bytes]) -> set[str]:
    responses = load_document()["paths"][kind.path][kind.method.lower()]["responses"]
    if str(kind.status) not in responses:
        return {f"the status is not described: {bodies[0][:300]!r}"}
    if kind.status in (204, 304):
        return set()
    content = resolve(responses[str(kind.status)])["content"]
    if kind.media_type not in content:
        return set() if "*/*" in content else {f"the media type {kind.media_type} is not described"}
    if HAS_JSONSCHEMA and kind.media_type in ("application/json", "application/problem+json"):
        return validate(content[kind.media_type]["schema"], [body for body in bodies if body])
    return set()


class Recorder:
    """Keeps one response of each shape while a test runs."""

    def __init__(self) -> None:
        self.nodes: dict[tuple[str, int], bool] = {}  # For the address of each running node: it runs the program under test.
        self.samples: dict[Kind, dict[bytes, bytes]] = {}
        self.is_recording = False

    def add_node(self, address: tuple[str, int], is_current: bool) -> None:
        """Another release ends the recording for this test, because the other nodes relay its responses."""
        self.nodes[address] = is_current
        self.is_recording &= is_current

    def remove_node(self, address: tuple[str, int]) -> None:
        self.nodes.pop(address, None)

    def begin(self) -> None:
        self.samples = {}
        self.is_recording = all(self.nodes.values())

    def record(self, address: tuple[str, int], method: str, target: str, response: Any) -> None:
        if not self.is_recording or address not in self.nodes:
            return
        if response.status in LIBRARY_STATUSES and "X-Content-Type-Options" not in response.headers:
            return
        if path := find_path(method, target):
            shapes = self.samples.setdefault(Kind(method, path, response.status, response.headers.get_content_type()), {})
            if len(shapes) < SHAPES_MAX:
                body = gzip.decompress(response.body) if response.headers["Content-Encoding"] == "gzip" else response.body
                body = body if len(body) <= BODY_BYTES_MAX else b""
                shapes.setdefault(body.translate(None, b"0123456789abcdef."), body)  # Without numbers and hashes.

    def check(self) -> None:
        """Ends the recording. Fails if a response differs from the document."""
        self.is_recording = False
        samples, self.samples = self.samples.copy(), {}
        errors = [f"{kind.method} {kind.path}, {kind.status}: {error}"
                  for kind, shapes in samples.items() for error in sorted(find_errors(kind, list(shapes.values()) or [b""]))]
        if errors:
            raise AssertionError("\n".join(["responses differ from api/openapi.json:", *errors]))


RECORDER = Recorder()
