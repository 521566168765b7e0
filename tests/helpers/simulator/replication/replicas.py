"""The replicas of the simulated database: what is on their disks, and what they do."""

from __future__ import annotations

from dataclasses import dataclass, field

from quorate.core.replication.durability import ActiveSyncSetting
from quorate.model.resources.replication import CommitQuorum, ReplicationPosition
from simulator.replication.cluster_records import Records


@dataclass(frozen=True, slots=True)
class Change:
    """One entry of a log. `generation` is that of the primary that has written it."""

    generation: int
    id: int


@dataclass
class Disk:
    """What a replica has on its disk."""

    log: tuple[Change, ...] = ()
    data: str = ""
    number: int = 0
    complete: bool = False


@dataclass
class Primary:
    """A running primary. It may run on although another node is the owner now."""

    node: int
    number: int
    generation: int
    in_force: ActiveSyncSetting
    began_with: tuple[Change, ...] = ()
    """The log at the time of the promotion. The disk may be rolled back later."""
    has: dict[int, int] = field(default_factory=dict)
    """How many changes each replica has, as far as the primary knows."""
    acknowledged: int = 0
    shown: int = 0
    """How many changes clients could read immediately, because the primary started without waiting for replicas."""
    ordered: CommitQuorum | None = None
    """The setting that the daemon has ordered last, if it is not in force yet."""


@dataclass
class Node:
    """One node with its replica, and with what it has read of the cluster database."""

    number: int
    view: Records
    disk: Disk = field(default_factory=Disk)
    up: bool = True
    hangs: bool = False
    """True if the daemon of this node does nothing, while its replica keeps working."""
    primary: Primary | None = None
    follows: tuple[int, int] | None = None
    fits: bool = True
    """False if this replica has changes that the primary lacks."""
    old_disk: Disk | None = None
    ended: int = 0
    """The number of the assignment under which this node lost power. It needs a new one after that."""
    answered: int = 0
    """The revision of this node's last write that got a response. The node decides nothing before it has read that."""

    def changes_at_promotion(self) -> set[int]:
        """Return the IDs of the changes that this replica would have if it were promoted.

        A replica is never promoted with a rolled-back disk, so use the disk with the higher log position.
        """
        logs = [disk.log for disk in (self.disk, self.old_disk) if disk is not None]
        return {change.id for change in max(logs, key=position_of)}


def position_of(log: tuple[Change, ...]) -> ReplicationPosition:
    """Return the position of the newest change in a log."""
    return (log[-1].generation, len(log)) if log else ()
