"""Reads a lab's daemon logs, and computes how long each phase of a failover took.

All nodes of a lab share the host's clock, so their timestamps are comparable, unlike in a real cluster. The downtime
that clients see is measured separately (`lab.outages`).
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

DAEMON_LOG = "var/log/quorate/service.log"


@dataclass(frozen=True, slots=True)
class LogEntry:
    """One line of a node's daemon log."""

    at_s: float
    machine: str
    event: str
    fields: dict[str, object]


def read_logs(directory: Path, since_s: float = 0.0) -> list[LogEntry]:
    """Return all nodes' log entries since `since_s` (CLOCK_BOOTTIME), in chronological order."""
    paths = (*directory.glob("node*/log/service.log"), *directory.glob(f"node*/root/{DAEMON_LOG}"))
    return read_log_files(((path.relative_to(directory).parts[0], path) for path in paths), since_s)


def read_log_files(files: Iterable[tuple[str, Path]], since_s: float) -> list[LogEntry]:
    """Like `read_logs`, for these pairs of a machine's name and its log."""
    found: list[LogEntry] = []
    for machine, path in files:
        for line in path.read_text(errors="replace").splitlines():
            try:
                fields = json.loads(line)
                at_s = float(fields["at_s"])
            except ValueError, KeyError, TypeError:
                continue
            if at_s >= since_s:
                found.append(LogEntry(at_s, machine, str(fields.get("event", "")), fields))
    return sorted(found, key=lambda entry: entry.at_s)


@dataclass(frozen=True, slots=True)
class FailoverPhases:
    """How long each phase of a failover or move took, in milliseconds. 0 means that the phase did not occur."""

    detect_ms: float
    decide_ms: float
    stop_ms: float
    start_ms: float
    cause: str
    owner: int

    def describe(self) -> str:
        """Format the phase durations as one line."""
        return (
            f"detect {self.detect_ms:.0f} ms, decide {self.decide_ms:.0f} ms, stop {self.stop_ms:.0f} ms, "
            f"start {self.start_ms:.0f} ms"
        )


def measure_phases(entries: list[LogEntry], group: str, began_s: float) -> FailoverPhases | None:
    """Measure the phases of the group's first failover or move in `entries`, or return None if none."""
    suspected = {"suspect", "suspect at a quicker pace"}
    detected = next((e.at_s for e in entries if e.event == "authority" and e.fields.get("branch") in suspected), None)
    assigned = [e for e in entries if e.event == "assignment" and e.fields.get("group_name") == group]
    run = next((e for e in assigned if e.fields.get("phase") == "run"), None)
    if run is None:
        return None
    stop = next((e for e in assigned if e.fields.get("phase") == "stop" and e.at_s <= run.at_s), None)
    online = next(
        (
            e.at_s
            for e in entries
            if e.event == "group online" and e.fields.get("group_name") == group and e.at_s > run.at_s
        ),
        None,
    )
    first = stop.at_s if stop is not None else run.at_s
    lost = str(run.fields.get("cause")) == "node_lost"
    seen = detected if lost and detected is not None and detected <= first else first
    owner = run.fields.get("owner")
    return FailoverPhases(
        detect_ms=(seen - began_s) * 1000,
        decide_ms=(first - seen) * 1000,
        stop_ms=(run.at_s - stop.at_s) * 1000 if stop is not None else 0.0,
        start_ms=(online - run.at_s) * 1000 if online is not None else 0.0,
        cause=str(run.fields.get("cause")),
        owner=int(owner) if isinstance(owner, int) else 0,
    )


def describe_restart(entries: list[LogEntry], began_s: float) -> str:
    """Describe a group's restart on the same node: the failure detection time and the start time."""
    seen = next((entry.at_s for entry in entries if entry.event == "group changing"), None)
    if seen is None:
        return "the group restarted on the same node, too quickly to measure the phases"
    online = next((entry.at_s for entry in entries if entry.event == "group online" and entry.at_s > seen), seen)
    return (
        f"detect {(seen - began_s) * 1000:.0f} ms, start {(online - seen) * 1000:.0f} ms;"
        " the group restarted on the same node"
    )
