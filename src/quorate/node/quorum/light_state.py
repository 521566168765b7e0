"""Store on disk what this node must know about the light witness after a crash.

`core.quorum.light_witness` decides what follows from these notes.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

from quorate.model.base import Value, decode, encode, replace
from quorate.node.config.identity import write_file
from quorate.runtime.disk_work import DiskWork

LIMIT_S: Final = 5.0


class LightNote(Value, frozen=True, kw_only=True):
    """Contains what this node must know about the light witness after a crash.

    `kind` and `path` tell where the light witness lies. `seen` is the highest generation of its record that this node
    has seen. `removing` is the id of a member that this node asked etcd to remove.
    """

    kind: str = ""
    path: str = ""
    seen: int = 0
    removing: int = 0
    member: int = 0
    """The id of this node's member, as the member last reported it."""
    alone: bool = False
    """True if this node has replaced the record of the light witness to go on alone.

    This node's member may then be the only voter, according to its own data.
    """


class LightNoteFile:
    """Keeps this node's note about the light witness on disk.

    The note is written before any action that depends on it. If the note cannot be written, the methods raise OSError
    or DiskNotResponding, and the action must not be done.
    """

    def __init__(self, path: Path) -> None:
        """Read the note about the light witness from the disk.

        Raises Damaged if the file exists but cannot be read, because it is then unknown which records this node has
        seen.
        """
        self._path = path
        self._disk = DiskWork(f"the disk of {path}", LIMIT_S)
        try:
            self.note = decode(path.read_bytes(), LightNote, str(path))
        except FileNotFoundError:
            self.note = LightNote()

    async def at(self, kind: str, path: str) -> None:
        """Use the note for the light witness at the given path. Notes about another light witness are deleted."""
        if (self.note.kind, self.note.path) != (kind, path):
            await self._write(LightNote(kind=kind, path=path))

    async def note_generation(self, generation: int) -> None:
        """Note that this node has read or written a record of the given generation."""
        if generation > self.note.seen:
            await self._write(replace(self.note, seen=generation))

    async def note_swap(self, *, alone: bool) -> None:
        """Note if this node replaces the record of the light witness to go on alone.

        `alone` is noted as True before such a record is written. It becomes False only after a record has taken this
        right from the node.
        """
        if alone != self.note.alone:
            await self._write(replace(self.note, alone=alone))

    async def note_member(self, member: int) -> None:
        """Note the id that this node's member reports."""
        if member != self.note.member:
            await self._write(replace(self.note, member=member))

    async def note_removal(self, member: int) -> None:
        """Note which member is about to lose its vote. `member` is 0 when the vote is removed."""
        if member != self.note.removing:
            await self._write(replace(self.note, removing=member))

    async def _write(self, note: LightNote) -> None:
        await self._disk.run(lambda: write_file(self._path, encode(note)))
        self.note = note
