"""The base class of resource types that keep a replica of their data on several nodes, such as databases.

One node owns the group, as always. The resource is online there, and its replica is the *primary*, which clients use.
The replicas on the group's other possible owners *stand by*: they run and follow the primary.

The cluster decides which replica becomes primary, and when a replica may be replaced (decision 0202). A type only does
what it is told, and reports the truth about its data. These are the promises on which the cluster relies:

- A position is never higher than what the replica would still have if its node lost power now.
- After `seal`, the replica gets no change from any primary, until `stand_by` or `rebuild` names one.
- After `acknowledge_by`, the primary acknowledges a change only if enough members have it on their disks.

The methods of a replicated type are called in these orders. `terminate` is possible at any time.

    first start         has_data on every node, then create and online on one of them
    a replica           stand_by or rebuild, then position and fits every second, stand_by again for another primary
    a new primary       seal, position (on every replica), then online on the chosen one, and stand_by on the others
    the primary         position and followers every second, and acknowledge_by when replicas come and go
    a planned move      offline, position, then stand_by on the former primary
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Mapping
from pathlib import Path

import msgspec

from quorate.model.resources.replication import NO_DETAILS, ReplicaDetails
from quorate.sdk.resource_type import ResourceFailed, ResourceType


class Replica(msgspec.Struct, frozen=True):
    """The replica of the resource on another node."""

    node: str
    """The name of the node."""
    address: str
    """The address at which this node reaches the other one."""


class Promotion(msgspec.Struct, frozen=True):
    """How a replica begins its work as primary."""

    generation: int
    """A number that is higher than that of every earlier primary. All positions of later changes begin with it."""
    members: tuple[str, ...]
    """The names of the nodes of which `copies` must have a change before the primary acknowledges it."""
    copies: int
    """How many of the members must have each change. If 0, the primary acknowledges changes that only it has.
    If it is more than there are members, `online` waits for nobody, and the primary acknowledges no change."""
    reached: tuple[int, ...] = ()
    """The highest position that this replica has reported. If it has less, somebody has put an older copy in its place.
    A type that loses no acknowledged change must then raise `CannotComeOnlineHere` in `online`."""


class ReplicaPosition(msgspec.Struct, frozen=True):
    """Which data a replica has, and up to which change."""

    data: str
    """The identity of the data. All replicas of the same data have the same one, and new data get a new one."""
    order: tuple[int, ...]
    """The place of the newest change. It begins with the generation, and later changes have a higher value."""


class Adoption(msgspec.Struct, frozen=True):
    """The decision of a person that the data on this node replace those of all replicas."""

    number: int
    """Each decision has a higher one."""
    folder: str = ""
    """Where the data are. Empty if they are in the place of the replica already."""
    given_up: tuple[str, ...] = ()
    """The identities of the data before this decision, and before earlier ones."""
    generation: int = 0
    """The highest generation before this decision."""


class MembersDoNotFollow(ResourceFailed):
    """Raised by `online` if the new primary works, but too few members of its promotion follow it.

    A member may need a new copy first, and it gets none while the primary relies on it. So the cluster records that
    only the primary has every change, and calls `online` again with a promotion without members.
    """


class ReplicatedType(ResourceType):
    """The base class of resource types with one primary, and with replicas that stand by on other nodes.

    `online` promotes the replica of this node. After a crash of the primary's processes, `online` starts them again as
    primary. It returns only when the primary works by the setting in `promotion`. If `promotion.copies` is not 0,
    clients must not see changes of earlier generations before enough members also have a change of the new generation.
    Otherwise such a change could still be lost after a client has seen it. If the members do not follow within some
    seconds, `online` raises `MembersDoNotFollow`.

    `offline` stops the primary cleanly, after the replicas that follow it have received everything. `terminate` ends
    all processes of the replica at once, also if it stands by.
    """

    promotion: Promotion | None = None
    """How the replica of this node becomes primary. The host sets it before it calls `online`."""
    given_up: tuple[str, ...] = ()
    """The identities of data that a person has given up since this copy was made. The host sets it before `rebuild`,
    which must then replace such data by a full copy."""

    replicas: tuple[Replica, ...] = ()
    """The possible owners of the resource, this node included. The host keeps them up to date."""
    own_file: Path | None = None
    """A file on the disk of this node, for what the type cannot note in its data. The host sets it after `open`."""

    async def adopt_data(self, adoption: Adoption) -> tuple[str, int]:
        """Let other data be this replica, sealed. Return their identity, and the highest generation that was used.

        Count the generations in an archive, too. After a crash, the host calls this method again with the same number.
        """
        raise ResourceFailed(f"this type cannot adopt the data in {adoption.folder or 'its directory'}")

    @abstractmethod
    async def has_data(self) -> bool:
        """Return True if this node has data already, which `create` would use. Change nothing.

        A new resource begins on the only node that has data. If several nodes have data, it waits for a person.
        """

    @abstractmethod
    async def create(self) -> None:
        """Create data from nothing. Nothing runs afterwards.

        If this node has data already, use them. The host calls `create` only if the cluster knows no data of this
        resource, and if no other node has data.
        """

    @abstractmethod
    async def stand_by(self, primary: Replica | None) -> None:
        """Run the replica so that it follows `primary`, or nobody if `primary` is None.

        Return when the replica runs. It does not have to reach the primary yet. If the replica already runs, let it
        follow this primary from now on. If the replica was primary before, it must first end its work as primary.
        """

    @abstractmethod
    async def seal(self) -> None:
        """Let the replica accept nothing more from any primary. The replica itself keeps running.

        Return when no change can arrive any more, also no change that was already on its way. If the replica does not
        run, start it so that it follows nobody.
        """

    @abstractmethod
    async def position(self) -> ReplicaPosition | None:
        """Return the position of the newest change that this replica has on its disk.

        Return None as long as the position is not known, for example while the replica still reads its log after a
        start. Return None also if there is no usable copy: then `fits` returns False. After `seal`, the position must
        be exact. At other times it may be lower than what the disk has, but never higher.
        """

    @abstractmethod
    async def fits(self) -> bool:
        """Return False if the replica needs a new copy, because the followed primary cannot continue its data.

        This is so if the replica has changes that the primary lacks, if the primary has deleted changes that the
        replica still needs, or if there is no usable copy. If that is not known, return True.
        """

    @abstractmethod
    async def acknowledge_by(self, members: tuple[str, ...], copies: int) -> ReplicaPosition:
        """Let the primary acknowledge a change only when at least `copies` of the nodes `members` have it.

        If `copies` is 0, the primary acknowledges changes that only it has. If it is more than there are members, all
        changes wait. Return when this setting is in force, which means that no later change is acknowledged by an
        earlier setting. Return the position at that moment. Do not wait until the members have everything.
        """

    @abstractmethod
    async def followers(self) -> Mapping[str, tuple[int, ...]]:
        """Return which nodes follow this primary without a backlog, each with the position that it has on its disk.

        The positions are like `ReplicaPosition.order`. The host asks only the primary.
        """

    def must_start_alone(self) -> bool:
        """Return True if this replica has its data, but every other replica needs a new copy to follow it.

        The cluster then starts it without members. Otherwise its first start would fail with `MembersDoNotFollow`.
        Use only what earlier calls have found.
        """
        return False

    def problem(self) -> str:
        """Return what people must know about this replica, or an empty text. Use only what earlier calls have found.

        Examples are why the replica does not know its position, or a setting that lets the primary lose changes. The
        host asks every second. If a problem lasts some seconds, the status of the cluster shows it.
        """
        return ""

    def details(self) -> ReplicaDetails:
        """Return the lag, the progress and the pending changes of this replica. Use only what earlier calls have found.

        The host asks every second, also during `rebuild`.
        """
        return NO_DETAILS

    async def stop_standby(self) -> None:
        """Stop a replica that stands by, because a person wants a restart or a new copy. It must stay stopped."""
        await self.terminate()

    @abstractmethod
    async def rebuild(self, primary: Replica) -> None:
        """Replace the data of this replica by those of `primary`, and stand by.

        Copy only the differences if that is possible. That can take hours: report new progress now and then. If the
        primary changes, the host cancels `rebuild`, and calls `terminate`. After an interruption, the replica has no
        usable copy, also after a restart of the node. Never replace data with another identity, which may be the only
        copy of another database: raise `CannotComeOnlineHere`.
        """
