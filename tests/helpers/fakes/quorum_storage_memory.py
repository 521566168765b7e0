"""The fake of the quorum storage in memory: one storage, and the access of each node to this storage.

`MemoryStorage` is the storage, and `access_for(node)` returns the `QuorumStorage` of a node. A test or the simulator
can cut off nodes (`cut_off`), and can save and restore older copies. If `lock_ends_with_holder` is False, the lock of a
lost node stays until `drop`. No method of this module waits.
"""

from __future__ import annotations

import itertools

from quorate.model.base import MutableState, field, replace
from quorate.model.problems import Problem, error
from quorate.ports.quorum_storage import ClaimRefused, ClaimState, RaftPosition, StorageClaim, StorageLost


class MemoryStorage(MutableState):
    """A quorum storage in memory, and the nodes that cannot reach it."""

    lock_ends_with_holder: bool = True
    claim: StorageClaim | None = None
    yielded: bool = False
    holder: str = ""
    """The `start` of the claim whose lock is still held. Processes that hold this lock can still write to the
    storage."""
    cut_off: set[int] = set()
    """Nodes that cannot reach the storage."""
    members: set[str] = set()
    """Names of the members whose data are on the storage."""
    starts: itertools.count[int] = field(default_factory=lambda: itertools.count(1))

    def access_for(self, node: int) -> MemoryStorageAccess:
        """Return the object with which this node uses the storage."""
        return MemoryStorageAccess(self, node)

    def drop(self, node: int) -> None:
        """Release the lock of that node's processes, because they are dead or the server has released it."""
        if self.claim is not None and self.claim.node == node:
            self.holder = ""

    def copy(self) -> tuple[StorageClaim | None, bool]:
        """Return a copy of the claim on the storage, which `put_back` can restore later."""
        return self.claim, self.yielded

    def put_back(self, snapshot: tuple[StorageClaim | None, bool]) -> None:
        """Restore an older copy of the claim, as if somebody had restored a snapshot of the storage."""
        self.claim, self.yielded = snapshot


class MemoryStorageAccess:
    """Implements `QuorumStorage` for one node."""

    def __init__(self, storage: MemoryStorage, node: int) -> None:
        self.storage = storage
        self.node = node

    @property
    def lock_ends_with_holder(self) -> bool:
        """The setting `lock_ends_with_holder` of the storage in memory."""
        return self.storage.lock_ends_with_holder

    def answer(self) -> None:
        """Raise StorageLost if this node is cut off."""
        if self.node in self.storage.cut_off:
            raise StorageLost("the storage does not respond")

    async def check(self) -> tuple[Problem, ...]:
        """Return no problems. Raises StorageLost if this node is cut off."""
        self.answer()
        return ()

    async def evidence(self) -> ClaimState:
        """See `QuorumStorage.evidence`."""
        self.answer()
        storage = self.storage
        return ClaimState(storage.claim, storage.claim is not None and storage.yielded, locked=bool(storage.holder))

    async def claim(
        self,
        cluster: str,
        node: int,
        *,
        unchanged_claim: StorageClaim | None,
        newest: RaftPosition,
        known: bool = False,
    ) -> MemoryControl:
        """See `QuorumStorage.claim`."""
        self.answer()
        storage, previous = self.storage, self.storage.claim
        if storage.holder:
            raise ClaimRefused(error("quorum_storage_held", holder="another node"))
        if previous is not None and previous.cluster != cluster:
            raise ClaimRefused(error("quorum_storage_foreign", cluster=previous.cluster))
        if previous is None and known:
            raise ClaimRefused(error("quorum_storage_empty"))
        progress = previous.progress if previous is not None else RaftPosition()
        if progress < newest:
            raise ClaimRefused(error("quorum_storage_older", found=progress.description, seen=newest.description))
        if (
            previous is not None
            and not storage.yielded
            and not storage.lock_ends_with_holder
            and previous != unchanged_claim
        ):
            raise ClaimRefused(error("quorum_storage_claim_moves", node=previous.node))
        storage.claim = StorageClaim(cluster, node, f"start-{next(storage.starts)}", 0, progress)
        storage.yielded, storage.holder = False, storage.claim.start
        return MemoryControl(self, storage.claim)


class MemoryControl:
    """Implements `QuorumStorageHandle` for a node that has claimed the storage in memory."""

    def __init__(self, way: MemoryStorageAccess, claim: StorageClaim) -> None:
        self._way = way
        self._lost = False
        self.claim = claim
        self.data_dir = "/nowhere/member"
        self.descriptors: tuple[int, ...] = ()

    async def renew(self, progress: RaftPosition) -> None:
        """Raise the beat in the claim, to keep control of the storage. Raises StorageLost."""
        if not self._owns():
            self._lost = True
            raise StorageLost("control is lost")
        self.claim = replace(self.claim, renewal=self.claim.renewal + 1, progress=max(progress, self.claim.progress))
        self._way.storage.claim = self.claim

    async def has_member(self, name: str) -> bool:
        """See `QuorumStorageHandle.has_member`."""
        if not self._owns():
            raise StorageLost("control is lost")
        return name in self._way.storage.members

    async def give_up(self, *, permanently: bool = False) -> None:
        """Give up control of the storage, and release its lock."""
        storage = self._way.storage
        if self._owns():
            storage.yielded = True
        self._lost = True
        if storage.holder == self.claim.start:
            storage.holder = ""

    def _owns(self) -> bool:
        storage = self._way.storage
        mine = storage.claim is not None and storage.claim.start == self.claim.start and not storage.yielded
        return mine and not self._lost and self._way.node not in storage.cut_off
