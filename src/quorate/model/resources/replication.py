"""The stored records of a replicated resource: one primary, and standby replicas on other nodes.

The rules that use them are in `core.replication`.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value, field
from quorate.model.formats import UnixTime
from quorate.model.text.amounts import format_size

ReplicationPosition = tuple[int, ...]
"""The position of the newest change on a replica's disk, such as (3, 67199776). Greater is newer; () is no change.

The first number is the generation, which increases with every new primary. So changes that a deposed primary wrote
never outrank those of its successor. The other numbers depend on the resource type."""


REPLICATED_OCF_TYPE_PREFIX: Final = "ocf-replicated:"
"""Name prefix of types whose replicas an OCF agent runs. The positions of these replicas are unknown."""


ReplicaRole = Literal[
    "primary",
    "complete",
    "asynchronous",
    "catching_up",
    "stalled",
    "incomplete",
    "diverged",
    "answered",
    "silent",
    "node_down",
]
"""The role of a replica:

- *primary*: clients use it.
- *complete*: it is in sync with the primary, which relies on it.
- *asynchronous*: it follows the primary, but by configuration no commit waits for it.
- *catching_up*: it has a full data set, but the primary does not rely on it yet.
- *stalled*: it has a full data set, but makes no progress although the primary runs.
- *incomplete*: it has no full data set, and is rebuilt as soon as there is a primary.
- *diverged*: it may have acknowledged changes that the primary lacks, and waits until an administrator rebuilds it.
- *answered* and *silent*: the cluster is choosing a primary, and the replica has or has not reported its position.
- *node_down*: its node is not up."""


AcceptableLoss = Literal["none", "any"]
"""What may be lost without an administrator's decision, if replicas are missing.

- *none*: no acknowledged change.
- *any*: the changes that only missing replicas have.

It has no effect for a type that acknowledges changes before a replica has them (`ResourceSpec.may_lose_anything`)."""


class CommitQuorum(Value, frozen=True, kw_only=True):
    """The synchronous replication setting: which and how many standbys must confirm each commit.

    A commit needs confirmation from `copies` of the nodes in `members`. With too few members, all commits block.
    """

    members: tuple[int, ...] = ()
    copies: int = 0


PRIMARY_ONLY_QUORUM = CommitQuorum()


class DurabilityRecord(Value, frozen=True, kw_only=True):
    """A guarantee that every acknowledged commit is on the node `primary` and its synchronous standbys."""

    primary: int
    setting: CommitQuorum = PRIMARY_ONLY_QUORUM


class AuthoritativeDataChoice(Value, frozen=True, kw_only=True):
    """An administrator's decision that one node's data replaces that of all other replicas, as after a restore."""

    node: int
    directory: str = field(default="", name="folder")
    """The directory that contains the data. Empty if it is already in the replica's location."""


class ReplicationRecord(Value, frozen=True, kw_only=True):
    """The authoritative replication state of a resource: its data set ID, and which nodes have all commits."""

    data: str = ""
    """The identifier of the data set; empty if none was created yet."""
    durability: tuple[DurabilityRecord, ...] = ()
    """The durability guarantees that may still apply, newest last. The primary always uses the setting of one."""
    generation: int = 0
    """The highest generation given to a primary."""
    incomplete: tuple[int, ...] = ()
    """Nodes whose replicas may be incomplete because they are being rebuilt. No durability record names them."""
    adoption: AuthoritativeDataChoice | None = None
    """The adoption that its node has not executed yet (`core.replication.adoption`)."""
    given_up: tuple[str, ...] = ()
    """The data identities from before adoptions, the newest first. A rebuild may overwrite such data."""
    diverged: dict[int, ReplicationPosition] = {}
    """The nodes whose replicas may have the only copy of changes that were given up (`core.replication.divergence`).
    Each has the position up to which the primary has its changes."""

    def relies_on(self, node: int) -> bool:
        """Return True if the cluster relies on this node, as primary or synchronous standby, to hold committed data."""
        return any(node == one.primary or node in one.setting.members for one in self.durability)


class DataLossApproval(Value, frozen=True, kw_only=True):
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
    """The age of the oldest of these changes in seconds, by the clock of the primary."""

    @property
    def is_large(self) -> bool:
        """True if clients would notice the catch-up time: the lag is at least 128 MiB or 60 s."""
        return self.size_bytes >= 128 << 20 or self.age_s >= 60

    @property
    def text(self) -> str:
        """Format the lag, such as `12 MiB, 3 s`."""
        return format_size(self.size_bytes) + (f", {self.age_s} s" if self.age_s else "")


class BackupTimes(Value, frozen=True, kw_only=True):
    """When a database was last backed up and verified, as Unix times. 0 means never."""

    backup_s: UnixTime = 0.0
    """The Unix time at which the newest backup finished. 0 means never."""
    verified_s: UnixTime = 0.0
    """The Unix time to which the last successful verification has restored the database. 0 means never."""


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
    local_slots: tuple[str, ...] = ()
    """The logical slots that only this primary has. A planned move, which would drop them, must be forced."""


EMPTY_REPLICA_DETAILS: Final = ReplicaDetails()
PROGRAM_OUTPUT_FIELDS: Final = ("stall", "progress", "start_fault", "backup_problem")
"""The fields of `ReplicaDetails` that can contain program output."""


class ReplicaStatus(Value, frozen=True, kw_only=True):
    """A node's status report about its replica of a resource: data set, replication position and health."""

    incarnation: str
    number: int = 0
    """The replica accepts no change from a primary with a smaller assignment number. That is stored on its disk."""
    data: str = ""
    """The identity of the data that the replica has."""
    position: ReplicationPosition = ()
    highest: ReplicationPosition = ()
    """The highest position that this replica has ever reported. If it is lower now, its disk was rolled back."""
    complete: bool = False
    """True if the replica has a full data set. False while it is being rebuilt."""
    has_data: bool = False
    """True if the replica's location has any data, even data that the cluster did not create."""
    is_exact: bool = True
    """False while the replica does not know its position, for example after a start."""
    has_crashed: bool = False
    """True if a crash may have cost the replica acknowledged changes, although its position does not show that."""
    public_key: str = ""
    """The key with which the other replicas encrypt their connections to this one. Empty if it has none."""
    problem: str = ""
    """A problem that has persisted for some seconds, such as a failing step. Empty if there is none."""
    details: ReplicaDetails = EMPTY_REPLICA_DETAILS
    request: str = ""
    """ID of the last `ReplicaRequest` for which the replica has restarted, failed to restart, or begun a rebuild."""
    fits: bool = True
    """False if this replica cannot catch up with the primary without a resync."""
    followers: tuple[int, ...] = ()
    """The nodes whose replicas follow this primary without a backlog."""

    def needs_rebuild(self, data: str) -> bool:
        """Return True if the replica needs a full resync before it can follow a primary of the data set `data`."""
        return not (self.complete and self.data == data and self.fits)

    @property
    def has_reliable_position(self) -> bool:
        """Return True if the replica is complete, knows its log position, and has not been rolled back."""
        return self.complete and self.is_exact and self.position >= self.highest

    def is_intact(self, data: str) -> bool:
        """Return True if the replica has a full copy of the data set `data`, and is not known to have lost changes."""
        return self.complete and self.data == data and (not self.is_exact or self.position >= self.highest)
