"""Define what the database stores about a replicated resource: one primary, and replicas that stand by on other nodes.

The rules that use these records are in `core.replication`.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.amounts import size_text
from quorate.model.base import Value

Position = tuple[int, ...]
"""The place of the newest change that a replica has on its disk. A later place has more changes.

The first number is the generation: every new primary gets a higher one, and writes it with its changes. A former
primary can have written more than its successor, but nobody may rely on that. The other numbers are those of the type,
for example (3, 67199776). Without changes: ().
"""


AGENT_TYPES: Final = "ocf-replicated:"
"""The beginning of the names of types whose replicas an OCF agent runs. Nobody knows which changes these replicas have.
"""


ReplicaRole = Literal[
    "primary", "complete", "asynchronous", "catching_up", "stalled", "incomplete", "answered", "silent", "node_down"
]
"""The role of a replica:

- *primary*: clients use it.
- *complete*: it follows the primary, which relies on it.
- *asynchronous*: it follows the primary, but the administrator has chosen that no commit waits for it.
- *catching_up*: it has a whole copy, but the primary does not rely on it yet.
- *stalled*: it has a whole copy, but makes no progress, although the primary runs.
- *incomplete*: it has no whole copy. It gets one as soon as there is a primary.
- *answered* and *silent*: the cluster is choosing a primary, and asks the replicas what they have.
- *node_down*: its node is not up.
"""


AcceptableLoss = Literal["none", "any"]
"""What may be lost without the decision of a person, if replicas are missing.

- *none*: no acknowledged change.
- *any*: the changes that only missing replicas have.
"""


class Setting(Value, frozen=True, kw_only=True):
    """Which replicas must have a change before the primary acknowledges it: at least `copies` of `members`.

    Without copies, the primary acknowledges changes that only it has. With too few members, it acknowledges none.
    """

    members: tuple[int, ...] = ()
    copies: int = 0


ALONE = Setting()


class DurabilityRecord(Value, frozen=True, kw_only=True):
    """Every acknowledged change is on the primary, and on at least `setting.copies` of `setting.members`."""

    primary: int
    setting: Setting = ALONE


class Adoption(Value, frozen=True, kw_only=True):
    """The decision of a person that the data on one node replace all others, for example after a restore."""

    node: int
    folder: str = ""
    """Where these data are. Empty if they are in the place of the replica already."""


class ReplicationRecord(Value, frozen=True, kw_only=True):
    """What the cluster knows for certain about the copies of one replicated resource."""

    data: str = ""
    """The identity of the data. Empty: no data were created yet."""
    durability: tuple[DurabilityRecord, ...] = ()
    """All records that still hold, the newest last. The setting in force is always that of one of them."""
    generation: int = 0
    """The highest generation that a primary has got."""
    incomplete: tuple[int, ...] = ()
    """The nodes whose replicas may not have a whole copy, because they get a new one. No durability record names them.
    """
    adoption: Adoption | None = None
    """The decision that its node has not carried out yet (`core.replication.adoption`)."""
    given_up: tuple[str, ...] = ()
    """The identities that the data had before such decisions, the newest first. New copies may replace these data."""

    def relies_on(self, node: int) -> bool:
        """Return True if a durability record names the replica of this node."""
        return any(node == one.primary or node in one.setting.members for one in self.durability)


class AcceptedLoss(Value, frozen=True, kw_only=True):
    """The decision of a person to go on without missing replicas, although acknowledged changes may be lost."""

    number: int
    """The decision holds only for the assignment with this number."""
    author: str = ""
    reason: str = ""


class ReplicaRequest(Value, frozen=True, kw_only=True):
    """The request of a person to restart one replica, or to give it a new copy."""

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
        """Return the lag for people, such as `12 MiB, 3 s`."""
        return size_text(self.size_bytes) + (f", {self.age_s} s" if self.age_s else "")


class BackupTimes(Value, frozen=True, kw_only=True):
    """The wall times of the backups of a database, in seconds. 0 means never."""

    backup_s: float = 0.0
    """When the newest backup has ended."""
    verified_s: float = 0.0
    """The moment to which the last successful verification has restored the database."""


class ReplicaDetails(Value, frozen=True, kw_only=True):
    """What people want to know about a replica. The safety of the data does not depend on it."""

    stall: str = ""
    """Why the replica has made no progress for some time, although it should follow a primary. Empty if it has."""
    pending: tuple[str, ...] = ()
    """The names of the changed settings that the replica uses only after a restart."""
    start_fault: str = ""
    """Why the last start has used former settings. Empty if it has used the present ones."""
    progress: str = ""
    """How far a new copy is, such as `42 % of 12 GiB`. Empty if none is being made."""
    lags: dict[str, Lag] = {}
    """The lag of each replica that has followed this primary, by the name of its node."""
    backups: BackupTimes | None = None
    """None if the resource makes no backups."""
    backup_problem: str = ""
    """What is wrong with the backups, as this node sees them."""


NO_DETAILS: Final = ReplicaDetails()
DETAIL_TEXTS: Final = ("stall", "progress", "start_fault", "backup_problem")
"""The details that can quote a program."""


class ReplicaFact(Value, frozen=True, kw_only=True):
    """What a node reports about its replica."""

    incarnation: str
    number: int = 0
    """The replica accepts no change from a primary with a smaller assignment number. That is stored on its disk."""
    data: str = ""
    """The identity of the data that the replica has."""
    position: Position = ()
    highest: Position = ()
    """The highest position that this replica has ever reported. If it has less now, its disk was put back."""
    complete: bool = False
    """True if the replica has a whole copy. False while it is being rebuilt."""
    has_data: bool = False
    """True if the node has any data in the place of the replica, also such that the cluster did not create."""
    is_exact: bool = True
    """False while the replica does not know its position, for example after a start."""
    problem: str = ""
    """What has been wrong with the replica for some seconds, such as a step that fails. Empty if nothing is."""
    details: ReplicaDetails = NO_DETAILS
    request: str = ""
    """The id of the last `ReplicaRequest` for which the replica has restarted, fails to, or has begun a new copy."""
    fits: bool = True
    """False if the primary cannot continue the data of this replica."""
    followers: tuple[int, ...] = ()
    """The nodes whose replicas follow this primary without a backlog."""

    def needs_copy(self, data: str) -> bool:
        """Return True if the replica can follow a primary with these data only after it has got a new copy."""
        return not (self.complete and self.data == data and self.fits)

    @property
    def counts(self) -> bool:
        """Return True if the choice of a primary can use the position of this replica."""
        return self.complete and self.is_exact and self.position >= self.highest

    def is_intact(self, data: str) -> bool:
        """Return True if the replica has a whole copy of these data, and is not known to have lost changes."""
        return self.complete and self.data == data and (not self.is_exact or self.position >= self.highest)
