"""Takes a snapshot of a machine: its processes, addresses, routes, mounts, packet filters and systemd units.

The difference between two snapshots shows what a resource has left behind.
"""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from quorate.files.mounts import all_mounts

HELPER_PROCESS_PATTERNS: Final = ("quorate.adapters.process.helper", "quorate-sandbox")
SNAPSHOT_COMMAND_TIMEOUT_S: Final = 10.0


@dataclass(frozen=True, slots=True, order=True)
class MachineItem:
    """Something that a resource could leave behind, such as a process, an address or a mount."""

    kind: str
    description: str
    pid: int = 0


def take_snapshot() -> frozenset[MachineItem]:
    """Return all items on this machine that a resource could have created."""
    return frozenset(
        (*_processes(), *_network(), *_mounts(), *_lines("packet filter", "nft", "list", "ruleset"), *_units())
    )


def _processes() -> Iterator[MachineItem]:
    for directory in Path("/proc").iterdir():
        if not directory.name.isdigit() or int(directory.name) == os.getpid():
            continue
        try:
            cmdline = (directory / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace").strip()
            state = (directory / "stat").read_text().rpartition(")")[2].split()[0]
        except OSError:
            continue  # the process has already exited
        if cmdline and state != "Z" and not any(own in cmdline for own in HELPER_PROCESS_PATTERNS):
            yield MachineItem("process", cmdline, int(directory.name))


def _network() -> Iterator[MachineItem]:
    for link in _json("ip", "-json", "address", "show"):
        yield MachineItem("interface", str(link["ifname"]))
        for address in link["addr_info"]:
            yield MachineItem("address", f"{address['local']}/{address['prefixlen']} on {link['ifname']}")
    for version in ("-4", "-6"):
        for route in _json("ip", version, "-json", "route", "show", "table", "all"):
            if route.get("protocol") != "kernel":  # the kernel creates routes for each address
                target = " ".join(str(route[key]) for key in ("gateway", "dev") if key in route)
                yield MachineItem("route", f"{route['dst']} by {target}")


def _mounts() -> Iterator[MachineItem]:
    return (MachineItem("mount", f"{mount.source} on {mount.point}") for mount in all_mounts())


def _units() -> Iterator[MachineItem]:
    if Path("/run/systemd/system").exists():
        for part in _lines("unit", "systemctl", "list-units", "--state=active,activating", "--plain", "--no-legend"):
            if (unit := part.description.split()[0]).endswith((".service", ".socket", ".timer")):
                yield MachineItem("unit", unit)


def _lines(kind: str, *argv: str) -> Iterator[MachineItem]:
    try:
        done = subprocess.run(argv, capture_output=True, text=True, check=False, timeout=SNAPSHOT_COMMAND_TIMEOUT_S)
    except OSError, subprocess.TimeoutExpired:
        return
    yield from (MachineItem(kind, line.strip()) for line in done.stdout.splitlines() if line.strip())


def _json(*argv: str) -> list[dict[str, Any]]:
    done = subprocess.run(argv, capture_output=True, text=True, check=False, timeout=SNAPSHOT_COMMAND_TIMEOUT_S)
    found: list[dict[str, Any]] = json.loads(done.stdout or "[]")
    return [one for one in found if one]
