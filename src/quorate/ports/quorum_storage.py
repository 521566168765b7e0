"""The port for the quorum storage, which holds the data of the quorum resource's etcd member (design §3).

At most one node controls the quorum storage. This node writes a record to the storage, the *claim*. The claim has a
counter, the *beat*, which the node must increment at least once per lease L. A node that cannot do so stops the member
and releases the storage.

Another node that wants control polls the claim. If the storage's lock is released when its holder dies, that node may
claim the storage as soon as the lock is free. Otherwise it must first see the same beat for longer than L.

The claim also contains the member's progress, which distinguishes the newest copy of the storage from an older one,
such as a restored snapshot. The adapters of this port are in `adapters.quorum_storage`, and its in-memory fake is in
`quorum_storage_memory`.
"""

from __future__ import annotations

from typing import Protocol

from quorate.model.base import LocalValue
from quorate.model.problems import Problem


class Progress(LocalValue, order=True):
    """The Raft log position of the etcd member on the quorum storage. A later position compares as greater."""

    term: int = 0
    index: int = 0

    @property
    def description(self) -> str:
        """Return the log position as text, for messages."""
        return f"term {self.term}, entry {self.index}"


class Claim(LocalValue):
    """The record that the controlling node writes to the quorum storage.

    `renewal` is the beat: a number that increases with every renewal of the claim and is never reused.
    """

    cluster: str
    node: int
    start: str
    """A nonce, new for every claim, so that two claims of one node differ."""
    renewal: int
    progress: Progress


class ClaimEvidence(LocalValue):
    """The claim and lock state of the quorum storage, as a node can read them without changing anything."""

    claim: Claim | None
    """The latest claim on the storage, or None if no node has claimed it yet.

    The fields `cluster` and `progress` are empty if the storage cannot show them. So a node only compares claims
    that it has read, never a read claim with one that it has written."""
    yielded: bool
    """True if the node that wrote the claim has released the storage voluntarily."""
    locked: bool
    """True if a running process holds the storage's lock. No other node gets control until this process exits."""


class StorageLost(Exception):
    """Raised if the quorum storage does not respond, or if another node controls it.

    The etcd member whose data are on the storage must stop immediately.
    """


class ClaimRefused(Exception):
    """Raised if the quorum storage cannot be claimed now. `problem` contains the reason and the remedy."""

    def __init__(self, problem: Problem) -> None:
        super().__init__(problem.what)
        self.problem = problem


class Control(Protocol):
    """A node's control of the quorum storage, from a successful claim until it is released or lost."""

    @property
    def data_dir(self) -> str:
        """The absolute path of the directory for the etcd member's data.

        It may be used only while this node controls the storage, and only by processes that hold `descriptors`.
        """
        ...

    @property
    def descriptors(self) -> tuple[int, ...]:
        """The file descriptors that every process that writes to the quorum storage must inherit.

        The lock on a directory, or the mount of a disk, is released when all duplicates of them are closed.
        """
        ...

    @property
    def claim(self) -> Claim:
        """The claim of this node, as it was last written to the storage."""
        ...

    async def renew(self, progress: Progress) -> None:
        """Increment the beat in the claim, to keep control of the storage. Raises StorageLost."""
        ...

    async def has_member(self, name: str) -> bool:
        """Return True if the data of the etcd member `name` are in the directory `name` below `data_dir`.

        Return False only if the storage is reachable and still has this node's claim: an unreachable storage has not
        lost its data. Raises StorageLost.
        """
        ...

    async def give_up(self, *, permanently: bool = False) -> None:
        """Release the storage. Call this even after control was lost.

        The etcd member whose data are on the storage must have exited. If the storage does not respond, the function
        returns, and the cleanup is finished when it responds again. `permanently` is True if the cluster no longer uses
        this storage, so that it need not be protected.
        """
        ...


class QuorumStorage(Protocol):
    """Gives one node access to a quorum storage."""

    @property
    def lock_ends_with_holder(self) -> bool:
        """True if the storage's lock is released immediately when the last process that holds it dies.

        Otherwise a node may claim the storage only when its claim has not changed for a whole lease.
        """
        ...

    async def check(self) -> tuple[Problem, ...]:
        """Return all reasons why this storage cannot be used as quorum storage.

        The check does not disturb a node that controls the storage.
        """
        ...

    async def evidence(self) -> ClaimEvidence:
        """Read the current claim and lock state. Raises StorageLost if the storage does not respond."""
        ...

    async def claim(
        self, cluster: str, node: int, *, unchanged_claim: Claim | None, newest: Progress, known: bool = False
    ) -> Control:
        """Take control of the quorum storage for one node.

        `known` is True if the cluster has used this storage before. Then storage without a claim of the cluster is
        refused: it is a different one, or an empty directory on which nothing is mounted.

        `unchanged_claim` is the claim that the caller has seen unchanged for longer than a lease. It is None if the
        caller relies on a free lock, or if there is no claim. `newest` is the latest progress that the caller knows.

        Raises StorageLost. Raises ClaimRefused if another node has control, if the claim has changed, if the storage
        belongs to another cluster, if it is `known` but empty, or if its progress is older than `newest`.
        """
        ...
