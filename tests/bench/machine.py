"""Describes the benchmark host for results.json: processor, memory, disk and kernel."""

import json
import os
import platform
import statistics
import subprocess
import tempfile
import time
from typing import Any

SYNCS = 100


def run_json(*command: str) -> Any:
    """Runs a command and returns its parsed JSON output, or None if the command is missing or fails."""
    try:
        return json.loads(subprocess.run(command, capture_output=True, check=True).stdout)
    except (OSError, subprocess.CalledProcessError, json.JSONDecodeError):
        return None


def flatten_fields(fields: list[dict[str, Any]]) -> dict[str, str]:
    """Flattens lscpu's nested fields, and omits the long lists of flags and vulnerabilities."""
    found: dict[str, str] = {}
    for field in fields:
        if not field["field"].startswith(("Flags", "Vulnerab")):
            found[field["field"].rstrip(":")] = field["data"]
        found |= flatten_fields(field.get("children", []))
    return found


def sync_ms(folder: str) -> float:
    """Returns the median time to write and sync 4 KiB."""
    times = []
    with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
        for _ in range(SYNCS):
            begin = time.perf_counter()
            file.write(bytes(4096))
            os.fdatasync(file.fileno())
            times.append(time.perf_counter() - begin)
    return round(statistics.median(times) * 1000, 3)


def describe(folder: str) -> dict[str, Any]:
    """Returns the description of the host. `folder` must be on the measured disk."""
    with open("/proc/meminfo", encoding="ascii") as file:
        memory_kib = int(next(line for line in file if line.startswith("MemTotal")).split()[1])
    mounts = run_json("findmnt", "--json", "--target", folder, "--output", "SOURCE,FSTYPE,OPTIONS") or {"filesystems": [{}]}
    disk = mounts["filesystems"][0]
    devices = run_json("lsblk", "--json", "--inverse", "--output", "NAME,MODEL,SIZE,ROTA", disk.get("source") or "none")
    return {
        "date": time.strftime("%Y-%m-%d"),
        "lscpu": flatten_fields((run_json("lscpu", "--json") or {"lscpu": []})["lscpu"]),
        "memory_mib": memory_kib // 1024,
        "disk": {**disk, "devices": devices["blockdevices"] if devices else [], "sync_ms": sync_ms(folder)},
        "kernel": platform.release(),
    }
