"""Formats the replicas of a group."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Final

from quorate.model.resources.replication import BackupTimes
from quorate.model.text.formatting import format_time_span, humanize_identifier, join_names
from quorate.output.page import Section, Table
from quorate.schema.objects import GroupView, ReplicationView, ReplicaView

_LABELS: Final = {"complete": "in sync", "answered": "responding", "silent": "unreachable"}


def replica_state_label(role: str) -> str:
    """Return the label to display for a replica state from the API, such as `in sync` for `complete`."""
    return _LABELS.get(role) or humanize_identifier(role)


def replicas_section(found: ReplicationView | None) -> tuple[Section, ...]:
    """Return the output section that lists a group's replicas, or () if the group has none."""
    if found is None:
        return ()
    rows = tuple(
        (one.node, replica_state_label(one.role), lag_text(one), replica_notes_text(one)) for one in found.replicas
    )
    heads = ("node", "replica", "behind", "note")
    shown = [column for column in range(len(heads)) if any(row[column] for row in rows)]
    table = Table(tuple(heads[at] for at in shown), tuple(tuple(row[at] for at in shown) for row in rows))
    sentences = (found.acknowledged, *([f"backups: {backups_text(found.backups)}"] if found.backups else []))
    return (Section(f"Replicas of resource {found.resource}", sentences=sentences, table=table),)


def replicas_summary(groups: tuple[GroupView, ...], title: str) -> tuple[Section, ...]:
    """Return a section with one row per replicated group, or nothing if there are none."""
    rows = tuple(
        (group.name, ", ".join(map(_in_short, group.replication.replicas)), backups_text(group.replication.backups))
        for group in groups
        if group.replication is not None
    )
    heads = ("group", "replicas", "backups")[: 3 if any(row[2] for row in rows) else 2]
    return (Section(title, table=Table(heads, tuple(row[: len(heads)] for row in rows))),) if rows else ()


def backups_text(times: BackupTimes | None) -> str:
    """Return text that says how long ago the last backup was taken, and how long ago one was verified."""
    if times is None:
        return ""
    now_s = datetime.now(UTC).timestamp()
    verified = f"verified {format_time_span(now_s - times.verified_s)} ago" if times.verified_s else "never verified"
    return f"last {format_time_span(now_s - times.backup_s)} ago, {verified}" if times.backup_s else "none"


def _in_short(replica: ReplicaView) -> str:
    behind = f" ({lag_text(replica)} behind)" if replica.lag is not None and replica.lag.size_bytes else ""
    return f"{replica.node} {'down' if replica.role == 'node_down' else replica_state_label(replica.role)}{behind}"


def lag_text(replica: ReplicaView) -> str:
    """Return a replica's lag, such as `12 MiB, 3 s`, or "" if it is unknown."""
    return replica.lag.text if replica.lag is not None else ""


def replica_notes_text(replica: ReplicaView) -> str:
    """Return the notes on a replica: why it is stalled, its resync progress, and pending restarts."""
    pending = f"needs a restart for {join_names(replica.pending)}" if replica.pending else ""
    return "; ".join(filter(None, (replica.detail, pending)))
