"""The interface to the quorum storage: a shared disk or directory with the data of a tie-breaking etcd member.

At most one node, the *holder*, runs that member (design §3). The holder writes a *claim* record to the storage, and
increments a counter in the claim at least once per lease period. If a write fails, the holder must stop the member.

Another node may take over once the counter has not changed for longer than a lease period. Some storage has a lock that
is released when the holder dies. There, another node may take over as soon as the lock is free.

The claim also contains the member's Raft position, to detect outdated storage such as a restored snapshot.
"""

from __future__ import annotations

from typing import Protocol

from quorate.model.base import LocalValue
from quorate.model.problems import Problem


class RaftPosition(LocalValue, order=True):
    """The Raft log position of the etcd member on the quorum storage. A later position compares as greater."""

    term: int = 0
    index: int = 0

    @property
    def description(self) -> str:
        """Return the log position as text, for messages."""
        return f"term {self.term}, entry {self.index}"


class StorageClaim(LocalValue):
    """The record on the quorum storage that says which node controls it.

    `renewal` is a heartbeat counter, which increases with every renewal.
    """

    cluster: str
    node: int
    start: str
    """A nonce, new for every claim, so that two claims of one node differ."""
    renewal: int
    progress: RaftPosition


class ClaimState(LocalValue):
    """A read-only view of which node holds the quorum storage, and whether the storage is locked."""

    claim: StorageClaim | None
    """The latest claim on the storage, or None if no node has claimed it yet.

    The fields `cluster` and `progress` are empty if the storage cannot show them. So a node only compares claims
    that it has read, never a read claim with one that it has written."""
    yielded: bool
    """True if the node that wrote the claim has released the storage voluntarily."""
    locked: bool
    """True if a running process holds the storage's lock. No other node gets control until this process exits."""


class StorageLost(Exception):
    """Raised if the quorum storage is unreachable or held by another node. Stop the storage's etcd member then."""


class ClaimRefused(Exception):
    """Raised if this node cannot currently take control of the quorum storage. `problem` says why."""

    def __init__(self, problem: Problem) -> None:
        super().__init__(problem.what)
        self.problem = problem


class QuorumStorageHandle(Protocol):
    """The handle through which a node holds the quorum storage, until it releases or loses it."""

    @property
    def data_dir(self) -> str:
        """The absolute path of the directory for the etcd member's data.

        It may be used only while this node controls the storage, and only by processes that hold `descriptors`.
        """
        ...

    @property
    def descriptors(self) -> tuple[int, ...]:
        """The file descriptors that a process must inherit in order to write to the quorum storage.

        While any process has them open, a shared directory stays locked, and a shared disk stays mounted.
        """
        ...

    @property
    def claim(self) -> StorageClaim:
        """This node's ownership record, as last written to the quorum storage."""
        ...

    async def renew(self, progress: RaftPosition) -> None:
        """Increment the heartbeat counter on the quorum storage, to keep control of it. May raise StorageLost."""
        ...

    async def has_member(self, name: str) -> bool:
        """Return True if the data directory of the etcd member `name` exists below `data_dir`.

        Raises StorageLost if the storage is unreachable, or if this node no longer holds it. So False always means that
        the data is really missing.
        """
        ...

    async def give_up(self, *, permanently: bool = False) -> None:
        """Release the quorum storage after its etcd member has exited. Call this even after StorageLost.

        If the storage does not respond, the cleanup finishes in the background. Set `permanently` if the cluster no
        longer uses this storage, so that the storage need not stay reserved.
        """
        ...


class QuorumStorage(Protocol):
    """A shared disk or directory that holds an etcd member's data, and that one node at a time controls."""

    @property
    def lock_ends_with_holder(self) -> bool:
        """True if the storage's lock is released automatically when the processes that hold the lock die.

        If False, another node may take over only after the holder has sent no heartbeat for a whole lease period.
        """
        ...

    async def check(self) -> tuple[Problem, ...]:
        """Test whether the storage is suitable, without disturbing the node that uses it. Return any problems."""
        ...

    async def evidence(self) -> ClaimState:
        """Read which node holds the quorum storage, and whether it is locked. May raise StorageLost."""
        ...

    async def claim(
        self,
        cluster: str,
        node: int,
        *,
        unchanged_claim: StorageClaim | None,
        newest: RaftPosition,
        known: bool = False,
    ) -> QuorumStorageHandle:
        """Take control of the quorum storage for `node`, by writing a claim (an ownership record) to it.

        Set `known` if the cluster has used this storage before. A missing claim is then an error, because the storage
        may not be mounted. `newest` is the latest Raft position that the caller knows.

        `unchanged_claim` is the previous holder's claim, which the caller has seen unchanged for longer than a lease
        period. Pass None if there is no claim, or if a free lock shows that the holder has died.

        May raise StorageLost. Raises ClaimRefused if another node holds the storage or has changed the claim. Also
        raises ClaimRefused if the storage belongs to another cluster, or its Raft position is behind `newest`.
        """
        ...
