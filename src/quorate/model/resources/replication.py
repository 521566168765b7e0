"""The stored records of a replicated resource: one primary, and standby replicas on other nodes.

The rules that use them are in `core.replication`.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value
from quorate.model.text.amounts import format_size

Position = tuple[int, ...]
"""The position of the newest change on a replica's disk. A greater position has more changes.

The first number is the generation: every new primary gets a higher one, and writes it with its changes. A previous
primary can have written more than its successor, but nobody may rely on that. The other numbers are specific to the
type, as in (3, 67199776). Without changes: ()."""


AGENT_TYPES: Final = "ocf-replicated:"
"""Name prefix of types whose replicas an OCF agent runs. The positions of these replicas are unknown."""


ReplicaRole = Literal[
    "primary", "complete", "asynchronous", "catching_up", "stalled", "incomplete", "answered", "silent", "node_down"
]
"""The role of a replica:

- *primary*: clients use it.
- *complete*: it is in sync with the primary, which relies on it.
- *asynchronous*: it follows the primary, but by configuration no commit waits for it.
- *catching_up*: it has a full data set, but the primary does not rely on it yet.
- *stalled*: it has a full data set, but makes no progress although the primary runs.
- *incomplete*: it has no full data set, and is rebuilt as soon as there is a primary.
- *answered* and *silent*: the cluster is choosing a primary, and the replica has or has not reported its position.
- *node_down*: its node is not up."""


AcceptableLoss = Literal["none", "any"]
"""What may be lost without an administrator's decision, if replicas are missing.

- *none*: no acknowledged change.
- *any*: the changes that only missing replicas have."""


class CommitQuorum(Value, frozen=True, kw_only=True):
    """The commit quorum: the primary acknowledges a change once `copies` of `members` have it.

    With 0, it acknowledges changes that only it has. With too few members, it acknowledges none.
    """

    members: tuple[int, ...] = ()
    copies: int = 0


ALONE = CommitQuorum()


class DurabilityRecord(Value, frozen=True, kw_only=True):
    """Every acknowledged change is on the primary, and on at least `setting.copies` of `setting.members`."""

    primary: int
    setting: CommitQuorum = ALONE


class Adoption(Value, frozen=True, kw_only=True):
    """An administrator's decision that the data on one node replace all others, as after a restore."""

    node: int
    folder: str = ""
    """The directory of these data. Empty if they are already in the replica's location."""


class ReplicationRecord(Value, frozen=True, kw_only=True):
    """What the cluster knows for certain about the replicas of one replicated resource."""

    data: str = ""
    """The identity of the data. Empty: no data were created yet."""
    durability: tuple[DurabilityRecord, ...] = ()
    """All records that still hold, the newest last. The setting in force is always that of one of them."""
    generation: int = 0
    """The highest generation given to a primary."""
    incomplete: tuple[int, ...] = ()
    """Nodes whose replicas may be incomplete because they are being rebuilt. No durability record names them."""
    adoption: Adoption | None = None
    """The adoption that its node has not executed yet (`core.replication.adoption`)."""
    given_up: tuple[str, ...] = ()
    """The data identities from before adoptions, the newest first. A rebuild may overwrite such data."""

    def relies_on(self, node: int) -> bool:
        """Return True if a durability record names the replica of this node."""
        return any(node == one.primary or node in one.setting.members for one in self.durability)


class AcceptedLoss(Value, frozen=True, kw_only=True):
    """An administrator's decision to continue without missing replicas, at the risk of losing commits."""

    number: int
    """The decision holds only for the assignment with this number."""
    author: str = ""
    reason: str = ""


class ReplicaRequest(Value, frozen=True, kw_only=True):
    """An administrator's request to restart or rebuild one replica."""

    id: str
    number: int
    """The request holds only for the assignment with this number."""
    rebuilds: bool = False


class Lag(Value, frozen=True, kw_only=True):
    """How far a replica is behind the primary."""

    size_bytes: int = 0
    """The size of the changes that the replica has not applied yet."""
    age_s: int = 0
    """The age of the oldest of these changes, by the clock of the primary."""

    @property
    def is_large(self) -> bool:
        """Return True if clients would notice the time that the replica needs to catch up."""
        return self.size_bytes >= 128 << 20 or self.age_s >= 60

    @property
    def text(self) -> str:
        """Format the lag, such as `12 MiB, 3 s`."""
        return format_size(self.size_bytes) + (f", {self.age_s} s" if self.age_s else "")


class BackupTimes(Value, frozen=True, kw_only=True):
    """The wall times of the backups of a database, in seconds. 0 means never."""

    backup_s: float = 0.0
    """When the newest backup finished."""
    verified_s: float = 0.0
    """The moment to which the last successful verification has restored the database."""


class ReplicaDetails(Value, frozen=True, kw_only=True):
    """Informational details about a replica. Data safety does not depend on them."""

    stall: str = ""
    """Why the replica has made no progress for some time, although it should follow a primary. Empty if it has."""
    pending: tuple[str, ...] = ()
    """The names of the changed settings that the replica uses only after a restart."""
    start_fault: str = ""
    """Why the last start used the previous settings. Empty if it used the current ones."""
    progress: str = ""
    """Progress of a base backup or full resync, such as `42 % of 12 GiB`. Empty if none is running."""
    lags: dict[str, Lag] = {}
    """The lag of each replica that has followed this primary, by the name of its node."""
    backups: BackupTimes | None = None
    """None if the resource makes no backups."""
    backup_problem: str = ""
    """What is wrong with the backups, as this node sees them."""


NO_DETAILS: Final = ReplicaDetails()
DETAIL_TEXTS: Final = ("stall", "progress", "start_fault", "backup_problem")
"""The fields of `ReplicaDetails` that can contain program output."""


class ReplicaStatus(Value, frozen=True, kw_only=True):
    """What a node reports about its replica."""

    incarnation: str
    number: int = 0
    """The replica accepts no change from a primary with a smaller assignment number. That is stored on its disk."""
    data: str = ""
    """The identity of the data that the replica has."""
    position: Position = ()
    highest: Position = ()
    """The highest position that this replica has ever reported. If it is lower now, its disk was rolled back."""
    complete: bool = False
    """True if the replica has a full data set. False while it is being rebuilt."""
    has_data: bool = False
    """True if the replica's location has any data, even data that the cluster did not create."""
    is_exact: bool = True
    """False while the replica does not know its position, for example after a start."""
    problem: str = ""
    """A problem that has persisted for some seconds, such as a failing step. Empty if there is none."""
    details: ReplicaDetails = NO_DETAILS
    request: str = ""
    """ID of the last `ReplicaRequest` for which the replica has restarted, failed to restart, or begun a rebuild."""
    fits: bool = True
    """False if this replica's data have diverged, so that the primary cannot continue from them."""
    followers: tuple[int, ...] = ()
    """The nodes whose replicas follow this primary without a backlog."""

    def needs_rebuild(self, data: str) -> bool:
        """Return True if the replica must be rebuilt before it can follow a primary with these data."""
        return not (self.complete and self.data == data and self.fits)

    @property
    def has_reliable_position(self) -> bool:
        """Return True if this replica's position can be used in choosing a primary."""
        return self.complete and self.is_exact and self.position >= self.highest

    def is_intact(self, data: str) -> bool:
        """Return True if the replica has a full set of these data, and is not known to have lost changes."""
        return self.complete and self.data == data and (not self.is_exact or self.position >= self.highest)
