"""The base class of resource types that replicate their data across nodes, such as databases.

As always, one node owns the group. The resource is online there, and its replica is the *primary*, which clients use.
The replicas on the group's other possible owners are *standbys*: they run and follow the primary.

The cluster decides which replica is promoted, and when a replica may be rebuilt. A type only executes
these decisions and reports its state accurately. The cluster relies on these guarantees:

- A position is never higher than what the replica would still have if its node lost power now.
- After `seal`, the replica accepts no change from any primary, until `stand_by` or `rebuild` names one.
- After `acknowledge_by`, the primary acknowledges a change only once enough members have flushed it to disk.

The methods are called in these sequences. `terminate` can be called at any time.

    first start         has_data on every node, then create and online on one of them
    a standby           stand_by or rebuild, then position and fits every second, stand_by again for another primary
    a new primary       seal, position (on every replica), then online on the chosen one, and stand_by on the others
    the primary         position and followers every second, and acknowledge_by when replicas join or leave
    a switchover        offline, position, then stand_by on the previous primary
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Mapping
from pathlib import Path

import msgspec

from quorate.model.resources.replication import EMPTY_REPLICA_DETAILS, ReplicaDetails
from quorate.sdk.resource_type import ResourceFailed, ResourceType


class Replica(msgspec.Struct, frozen=True):
    """The replica of the resource on another node."""

    node: str
    """The name of the node."""
    address: str
    """The address at which this node reaches the other one."""
    public_key: str | None = None
    """What `public_key` has last returned on that node. None if that is unknown, or if no replica has a key. It is set
    only in `ReplicatedType.replicas`."""


class Promotion(msgspec.Struct, frozen=True):
    """The parameters with which a replica is promoted to primary."""

    generation: int
    """A number higher than that of every earlier primary. It is the first element of all later positions."""
    members: tuple[str, ...]
    """The nodes of the synchronous standbys. `copies` of them must have a change before the primary acknowledges it."""
    copies: int
    """How many members must have each change. If 0, replication is asynchronous.

    If it exceeds the number of members, `online` waits for none of them, and the primary acknowledges nothing."""
    reached: tuple[int, ...] = ()
    """The highest position that this replica has reported. If it is now behind that, its data was replaced by an
    older copy. A type that never loses acknowledged changes must then raise `CannotComeOnlineHere` in `online`."""


class ReplicaPosition(msgspec.Struct, frozen=True):
    """The identity of a replica's data set, and its replication position, such as a WAL location."""

    data: str
    """The identity of the data set. All its replicas share it, and a newly created data set gets a new one."""
    order: tuple[int, ...]
    """The position of the latest change. It starts with the generation, and later changes compare higher."""
    has_crashed: bool = False
    """True if a crash may have cost the replica acknowledged changes, although `order` does not show that. The cluster
    then prefers another replica, and promotes this one only after all others have reported their positions."""


class Adoption(msgspec.Struct, frozen=True):
    """An administrator's decision to overwrite all other replicas with the data on this node."""

    number: int
    """A sequence number that increases with each adoption."""
    folder: str = ""
    """The directory that holds the data. Empty if it is already in the replica's data directory."""
    given_up: tuple[str, ...] = ()
    """The identities of the data sets that this and earlier adoptions have discarded."""
    generation: int = 0
    """The highest generation before this adoption."""


class MembersDoNotFollow(ResourceFailed):
    """Raised by `online` if the new primary works, but too few synchronous standbys replicate from it.

    The cluster then marks the standbys as out of sync, which allows it to rebuild them. It also calls `online` again,
    this time without synchronous standbys.
    """


class ReplicatedType(ResourceType):
    """The base class of resource types with one primary, and with standbys on other nodes.

    `online` promotes this node's replica, or restarts a crashed primary. It returns only when the settings in
    `promotion` are in effect. With synchronous replication, clients must not see an earlier primary's changes until
    `promotion.copies` standbys have a change from the new primary. Otherwise a change could be lost after a client has
    seen it. If the standbys do not follow within a few seconds, `online` raises `MembersDoNotFollow`.

    `offline` stops the primary cleanly, after its standbys have received everything. `terminate` kills all processes of
    the replica immediately, even if it is a standby.
    """

    promotion: Promotion | None = None
    """The parameters for promoting this node's replica. The host sets them before it calls `online`."""
    given_up: tuple[str, ...] = ()
    """The identities of data sets that an administrator has discarded since this replica was built. The host sets
    this before `rebuild`, which must replace such data by a full resync."""

    replicas: tuple[Replica, ...] = ()
    """The possible owners of the resource, this node included. The host keeps them up to date."""
    own_file: Path | None = None
    """A local file for state that the type cannot store in its data. The host sets it after `open`."""

    async def adopt_data(self, adoption: Adoption) -> tuple[str, int]:
        """Import existing data as this node's replica, and leave the replica disconnected from any primary.

        Return the data set's identity, and the highest `Promotion.generation` recorded in the data or its log archive.
        After a crash, the cluster calls this method again with the same `adoption.number`.
        """
        raise ResourceFailed(f"this type cannot adopt the data in {adoption.folder or 'its directory'}")

    @abstractmethod
    async def has_data(self) -> bool:
        """Return True if this node already has data that `create` would use. Change nothing.

        A new resource starts on the only node that has data. If several do, it waits for the administrator.
        """

    @abstractmethod
    async def create(self) -> None:
        """Initialize a new data set for the replicated resource, and leave nothing running.

        If this node already has data, use it. The host calls `create` only if the cluster knows of no data for this
        resource, and no other node has any.
        """

    @abstractmethod
    async def stand_by(self, primary: Replica | None) -> None:
        """Run the replica as a standby that follows `primary`, or no primary if that is None.

        Return when the replica runs. It need not have connected to the primary yet. If it is already running, repoint
        it to this primary. If it was the primary, demote it first.
        """

    @abstractmethod
    async def seal(self) -> None:
        """Stop the replica from accepting changes from any primary. The replica keeps running.

        Return when no more changes can arrive, including those in flight. If the replica is not running, start it
        without a primary.
        """

    @abstractmethod
    async def position(self) -> ReplicaPosition | None:
        """Return the position of the latest change that this replica has on disk.

        Return None while the position is unknown, for example while the replica replays its log after a start. Also
        return None if there is no usable data: `fits` then returns False. After `seal`, the position must be exact. At
        other times it may be lower than what is on disk, but never higher.
        """

    @abstractmethod
    async def fits(self) -> bool:
        """Return True if this replica can catch up with its primary, or False if it needs a rebuild.

        A rebuild is needed if the replica has diverged from the primary, needs changes that the primary has discarded,
        or has no usable data. If in doubt, return True.
        """

    @abstractmethod
    async def acknowledge_by(self, members: tuple[str, ...], copies: int) -> ReplicaPosition:
        """Make the primary acknowledge each change only after `copies` standbys among `members` have it.

        If `copies` is 0, replication is asynchronous. If `copies` exceeds the number of members, all changes wait.
        Return the primary's position as soon as the setting applies to all later acknowledgements. Do not wait for the
        members to catch up.
        """

    @abstractmethod
    async def followers(self) -> Mapping[str, tuple[int, ...]]:
        """Return the standbys that have caught up with this primary, as {node name: position on disk}.

        The positions have the form of `ReplicaPosition.order`. The cluster calls this only on the primary.
        """

    def must_start_alone(self) -> bool:
        """Return True if this replica has usable data, but every other replica needs a rebuild to follow it.

        The cluster then promotes this replica without synchronous standbys, instead of waiting for
        `MembersDoNotFollow`. Do no I/O: use only the results of earlier calls.
        """
        return False

    def public_key(self) -> str:
        """Return a key that the cluster passes to the other replicas, or "". It is not secret. Do no I/O."""
        return ""

    def problem(self) -> str:
        """Return a problem that the administrator should know about, or "". Use only cached results.

        Examples are an unreadable position, or a setting with which the primary can lose changes. The cluster calls
        this method every second, and shows a problem in its status if the problem lasts a few seconds.
        """
        return ""

    def details(self) -> ReplicaDetails:
        """Return this replica's lag, rebuild progress, and the settings that take effect only after a restart.

        Do no I/O: use only the results of earlier calls. This method is polled every second, also during `rebuild`.
        """
        return EMPTY_REPLICA_DETAILS

    async def stop_standby(self) -> None:
        """Stop a standby for a restart or rebuild that an administrator requested. Do not start it again."""
        await self.terminate()

    @abstractmethod
    async def rebuild(self, primary: Replica) -> None:
        """Replace this replica's data with a copy from `primary`, and run it as a standby.

        Resync incrementally if possible. A rebuild can take hours, so report progress periodically. If the primary
        changes, the host cancels `rebuild` and calls `terminate`. After an interruption, the replica has no usable
        data, even after a reboot. Never overwrite data with another identity, which may be the only copy of another
        database: raise `CannotComeOnlineHere`.
        """
