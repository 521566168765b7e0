"""Persist this node's state for the light witness (a tie-breaker file or object), for use after a crash.

The state includes the highest generation number read from the witness, and any etcd member removal in progress.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

from quorate.model.base import Value, decode, encode, replace
from quorate.node.config.identity import write_file_atomically
from quorate.runtime.disk_executor import DiskExecutor

DISK_IO_TIMEOUT_S: Final = 5.0


class LightWitnessState(Value, frozen=True, kw_only=True):
    """This node's persistent state for the light witness (a tie-breaker file or object).

    `kind` and `path` locate the witness. `seen` is the highest generation number read from the witness. `removing` is
    the ID of the etcd member that this node is removing, or 0.
    """

    kind: str = ""
    path: str = ""
    seen: int = 0
    removing: int = 0
    member: int = 0
    """The id of this node's member, as the member last reported it."""
    alone: bool = False
    """True if this node has swapped the light witness's record to continue alone.

    According to its own data, this node's member may then be the only voter."""


class LightWitnessStateFile:
    """Keeps this node's state for the light witness (a tie-breaker file or object) on disk.

    Save the state before any action that depends on it. If saving raises OSError or DiskNotResponding, do not act.
    """

    def __init__(self, path: Path) -> None:
        """Load the state from disk.

        Raises CorruptData if the file is corrupt, because a rollback of the light witness could then go undetected.
        """
        self._path = path
        self._disk = DiskExecutor(f"the disk of {path}", DISK_IO_TIMEOUT_S)
        try:
            self.state = decode(path.read_bytes(), LightWitnessState, str(path))
        except FileNotFoundError:
            self.state = LightWitnessState()

    async def select_witness(self, kind: str, path: str) -> None:
        """Select the light witness at `path`, and discard the state of any other witness."""
        if (self.state.kind, self.state.path) != (kind, path):
            await self._write(LightWitnessState(kind=kind, path=path))

    async def record_generation(self, generation: int) -> None:
        """Persist the highest generation number that this node has read from the tie-breaker witness."""
        if generation > self.state.seen:
            await self._write(replace(self.state, seen=generation))

    async def record_swap(self, *, alone: bool) -> None:
        """Persist whether the witness may currently allow this node to run without its peer.

        Save True before requesting that permission. Save False only after the witness no longer grants it.
        """
        if alone != self.state.alone:
            await self._write(replace(self.state, alone=alone))

    async def record_member(self, member: int) -> None:
        """Persist the ID of the local etcd member."""
        if member != self.state.member:
            await self._write(replace(self.state, member=member))

    async def record_removal(self, member: int) -> None:
        """Persist the ID of the etcd member that is about to be removed, or 0 once it has been removed."""
        if member != self.state.removing:
            await self._write(replace(self.state, removing=member))

    async def _write(self, state: LightWitnessState) -> None:
        await self._disk.run(lambda: write_file_atomically(self._path, encode(state)))
        self.state = state
