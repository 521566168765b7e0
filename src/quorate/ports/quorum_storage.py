"""The port for the quorum storage, on which the member of the quorum resource keeps its data (design §3).

At most one node controls the quorum storage. This node writes a record to the storage, the *claim*. The claim has a
counter, the *beat*, which the node must raise at least once per lease L. A node that cannot raise the beat ends the
member and gives up control of the storage.

Another node that wants control reads the claim again and again. If the lock of the storage ends with its holder, this
other node may claim the storage as soon as the lock is free. If the lock does not end with its holder, the other node
must first see the same beat for longer than L.

The claim also contains the progress of the member. The progress distinguishes the newest copy of the storage from an
older one, such as a restored snapshot. The adapters of this port are in `adapters.quorum_storage`, and its twin in
memory is in `quorum_storage_memory`.
"""

from __future__ import annotations

from typing import Protocol

from quorate.model.base import LocalValue
from quorate.model.problems import Problem


class Progress(LocalValue, order=True):
    """The position of the last log entry of the member on the quorum storage. A later position compares as greater."""

    term: int = 0
    index: int = 0

    @property
    def words(self) -> str:
        """Return the position of the log entry in words, for messages."""
        return f"term {self.term}, entry {self.index}"


class Claim(LocalValue):
    """The record that the node with control writes to the quorum storage.

    `renewal` is the beat: a number that rises with every renewal of the claim and is never used twice.
    """

    cluster: str
    node: int
    start: str
    """A random text, new for every claim, so that two claims of one node differ."""
    renewal: int
    progress: Progress


class Evidence(LocalValue):
    """What a node can read about the control of the quorum storage without changing anything."""

    claim: Claim | None
    """The latest claim on the storage, or None if no node has claimed it yet.

    The fields `cluster` and `progress` are empty if the storage cannot show them. Therefore a node compares only claims
    that it has read, never a claim that it has read with a claim that it has written.
    """
    yielded: bool
    """True if the node that wrote the claim has given up control of the storage by itself."""
    locked: bool
    """True if a running process holds the lock of the storage. No other node gets control until this process ends."""


class StorageLost(Exception):
    """Raised if the quorum storage does not answer, or if another node controls it.

    The member whose data are on the storage must end now.
    """


class ClaimRefused(Exception):
    """Raised if the quorum storage cannot be claimed now. `problem` contains the reason and the remedy."""

    def __init__(self, problem: Problem) -> None:
        super().__init__(problem.what)
        self.problem = problem


class Control(Protocol):
    """The control of a node over the quorum storage, from its successful claim until it gives up or loses control."""

    @property
    def data_dir(self) -> str:
        """Absolute path of the folder for the member's data.

        The folder may be used only while this node controls the storage, and only by processes that have `descriptors`.
        """
        ...

    @property
    def descriptors(self) -> tuple[int, ...]:
        """The file descriptors that every process that writes to the quorum storage must inherit.

        The lock of a folder, or the mount of a disk, ends when all copies of these descriptors are closed.
        """
        ...

    @property
    def claim(self) -> Claim:
        """The claim of this node, as it was last written to the storage."""
        ...

    async def renew(self, progress: Progress) -> None:
        """Raise the beat in the claim, to keep control of the storage. Raises StorageLost."""
        ...

    async def has_member(self, name: str) -> bool:
        """Return True if the data of the member `name` are in the folder `name` below `data_dir`.

        Returns False only if the storage itself is there and still has the claim of this node. A storage that cannot be
        reached has not lost its data. Raises StorageLost.
        """
        ...

    async def give_up(self, *, for_good: bool = False) -> None:
        """Give up control of the storage. Call this function also after control was lost.

        The member whose data are on the storage must have ended before. If the storage does not answer, the function
        returns, and the rest is done when it answers again. `for_good` is True if the cluster does not use this storage
        any more, so that it need not be protected.
        """
        ...


class QuorumStorage(Protocol):
    """Gives one node access to a quorum storage."""

    @property
    def lock_ends_with_holder(self) -> bool:
        """True if the lock of the storage ends at once when the last process that holds it dies.

        If the lock does not end at once, a node may claim the storage only when its claim has not changed for a lease.
        """
        ...

    async def check(self) -> tuple[Problem, ...]:
        """Return all reasons why this storage cannot be used as quorum storage.

        The check does not disturb a node that controls the storage.
        """
        ...

    async def evidence(self) -> Evidence:
        """Return what the storage shows now about its control. Raises StorageLost if the storage does not answer."""
        ...

    async def claim(
        self, cluster: str, node: int, *, unchanged_claim: Claim | None, newest: Progress, known: bool = False
    ) -> Control:
        """Take control of the quorum storage for one node.

        `known` is True if the cluster has used this storage before. If `known` is True, storage without a claim of the
        cluster is refused. Such storage is another one, or an empty folder on which nothing is mounted.

        `unchanged_claim` is the claim that the caller has seen without a change for longer than a lease.
        `unchanged_claim` is None if the caller relies on a free lock, or if there is no claim. `newest` is the latest
        progress that the caller knows.

        Raises StorageLost. Raises ClaimRefused if another node has control, if the claim has changed, or if the storage
        belongs to another cluster. ClaimRefused is also raised if the storage is `known` but empty, or if its progress
        is older than `newest`.
        """
        ...
