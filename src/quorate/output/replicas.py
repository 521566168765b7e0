"""Turns the replicas of a group into a part of a page for people."""

from __future__ import annotations

from quorate.model.amounts import size_text
from quorate.model.shown_text import listed, readable
from quorate.output.page import Section, Table
from quorate.schema.objects import ReplicationView, ReplicaView


def replicas_section(found: ReplicationView | None) -> tuple[Section, ...]:
    """Return the section about the replicas; nothing if the group has none."""
    if found is None:
        return ()
    rows = tuple((one.node, readable(one.role), lag_text(one), notes_of(one)) for one in found.replicas)
    heads = ("node", "replica", "behind", "note")
    shown = [column for column in range(len(heads)) if any(row[column] for row in rows)]
    table = Table(tuple(heads[at] for at in shown), tuple(tuple(row[at] for at in shown) for row in rows))
    return (Section(f"Replicas of resource {found.resource}", sentences=(found.acknowledged,), table=table),)


def lag_text(replica: ReplicaView) -> str:
    """Return how far a replica is behind, such as `12 MiB, 3 s`. Return an empty text if that is not known."""
    if replica.lag is None:
        return ""
    return size_text(replica.lag.size_bytes) + (f", {replica.lag.age_s} s" if replica.lag.age_s else "")


def notes_of(replica: ReplicaView) -> str:
    """Return the reason of a stall, the progress of a copy, and what waits for a restart."""
    pending = f"needs a restart for {listed(replica.pending)}" if replica.pending else ""
    return "; ".join(filter(None, (replica.detail, pending)))
