"""Generates the tables of docs/metrics.md. It reads the source, because no single node serves all metrics."""

import pathlib
import re
import sys
from typing import Iterator

from c_source import STRING, decode_string, list_sources, read_rows
from markup import format_table

ALERTS = pathlib.Path("api/prometheus/alerts.yml")
# A call that begins a family: the function, the family's name, its type unless the function implies it, and its help text.
FAMILY = rf'^ +(\w+)\(\s*text,\s+"((?:raftd|process|etcd|grpc)_\w+)",\s+(?:"(\w+)",\s+)?({STRING})'
# A family goes into the first table whose pattern matches the start of its name.
GROUPS = {
    "etcd": r"etcd_|grpc_",
    "process": r"process_|raftd_(build|uptime|audit|tls|token)_",
    "peers": r"raftd_(peer|member|tokens)_",
    "storage": r"raftd_(disk|storage|snapshots?|backups?)_",
    "state": r"raftd_(state_|divergence_|apply_|work_|sessions|idempotency_)",
    "raft": r"raftd_(node_info|role|ready|term|leader|elections|level|members|voters|\w+_index)",
    "operations": r"raftd_(operation|timer)_",
    "clients": r"raftd_",
}


def read_families() -> Iterator[tuple[str, str, str, str]]:
    """Yields the name, type, labels and description of each family."""
    for path in (path for path in list_sources() if path.parts[0] == "api"):
        for call, comment in read_rows(path, FAMILY, needs_comment=False):
            function, name, kind, help_text = call.groups()
            labels, note = re.findall(r"^(?:Labels: (.*?)\.)?(.*)", comment)[0]
            kind = kind or ("gauge" if function.endswith("gauge") else "counter")
            description = re.sub(r"(--[a-z-]+|\braftd_\w+|(?<!\w)/[\w/]+)", r"`\1`", decode_string(help_text))
            yield name, kind, re.sub(r"\w+", r"`\g<0>`", labels), description + " " + note


def read_alerts() -> Iterator[list[str]]:
    rule = r"(?:# Fires if (.*)\.\n +)?- alert: (\w+)(?s:.*?)severity: (\w+)"
    for condition, name, severity in re.findall(rule, ALERTS.read_text(encoding="utf-8")):
        if not condition:
            sys.exit(f"{ALERTS}: error: {name} needs a line '# Fires if CONDITION.' above it")
        yield [f"`{name}`", severity, condition]


def tables(build: pathlib.Path) -> dict[str, str]:
    rows: dict[str, list[list[str]]] = {group: [] for group in GROUPS}
    for name, *cells in sorted(read_families()):
        group = next(group for group, pattern in GROUPS.items() if re.match(pattern, name))
        rows[group].append([f"`{name}`", *cells])
    metrics = {f"metrics of {group}": format_table(["metric", "type", "labels", "meaning"], rows[group]) for group in GROUPS}
    return metrics | {"alerts": format_table(["alert", "severity", "fires if"], read_alerts())}
