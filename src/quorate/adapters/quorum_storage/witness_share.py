"""A tie-breaker record (light witness) on a mounted SMB or NFS share. File-sync services are not supported.

Version N of the record is the directory `generation-N`, and the highest version is the current one. To write a version,
a node writes a file into a temporary directory and renames the directory. Renaming onto a non-empty directory fails, so
exactly one of several concurrent writers wins, without locks.

If the share's directory is missing, the witness counts as unreachable, not as empty.
"""

from __future__ import annotations

import os
import re
import secrets
import shutil
from pathlib import Path
from typing import Final

from quorate.adapters.quorum_storage.io_thread import StorageIoThread
from quorate.files.paths import locate_file, open_regular_file, read_head, try_fsync_directory
from quorate.model.base import decode, encode
from quorate.model.problems import Problem, error
from quorate.model.quorum.light_witness import MAX_WITNESS_RECORD_BYTES, LightWitnessRecord
from quorate.ports.light_witness import WitnessLost
from quorate.ports.quorum_storage import StorageLost
from quorate.runtime import file_status

GENERATION_DIR_PREFIX: Final = "generation-"
_GENERATION: Final = re.compile(f"{GENERATION_DIR_PREFIX}([0-9]{{1,18}})")
RETAINED_RECORD_VERSIONS: Final = 8
"""Number of generations to keep. It exceeds the number of swaps possible while a listing is stale."""


class FileShareWitness:
    """A two-node tie-breaker record on an SMB or NFS share. Implements `LightWitness`."""

    def __init__(self, share: Path, cluster: str, *, timeout_s: float) -> None:
        """Keep the witness record in the directory `share`. Operations raise WitnessLost after `timeout_s`."""
        self._share = share
        self._path = share / f"quorate-{cluster}"
        self._worker = StorageIoThread(str(share), timeout_s)

    async def check(self) -> tuple[Problem, ...]:
        """Return problems if the share is missing, is read-only, or lets a rename replace a non-empty directory."""
        try:
            return await self._worker.run(self._check)
        except StorageLost as lost:
            return (error("witness_share_unusable", where="share", problem=lost),)

    async def read(self) -> LightWitnessRecord | None:
        """Return the newest version of the witness record, or None if there is none. May raise WitnessLost."""
        try:
            return await self._worker.run(self._read)
        except StorageLost as lost:
            raise WitnessLost(str(lost)) from lost

    async def swap(self, expected: LightWitnessRecord | None, wanted: LightWitnessRecord) -> bool:
        """Compare-and-swap the witness record. Return False if another node changed it. May raise WitnessLost."""
        try:
            return await self._worker.run(lambda: self._swap(expected, wanted))
        except StorageLost as lost:
            raise WitnessLost(str(lost)) from lost

    # The methods below run in the thread of the worker.

    def _check(self) -> tuple[Problem, ...]:
        if not file_status.is_dir(self._share):
            return (error("witness_share_missing", where="share", share=self._share),)
        trial = self._share / f".trial-{secrets.token_hex(4)}"
        try:
            first, second = trial / "first", trial / "second"
            for directory in (first, second):
                directory.mkdir(parents=True)
                _write_through(directory / "record", b"trial")
            first.rename(trial / "one")
            try:
                second.rename(trial / "one")
            except OSError:
                return ()
            return (error("witness_share_unfit", where="share", share=self._share),)
        finally:
            shutil.rmtree(trial, ignore_errors=True)

    def _generations(self) -> list[int]:
        try:
            names = [entry.name for entry in os.scandir(self._path) if entry.name.startswith(GENERATION_DIR_PREFIX)]
        except FileNotFoundError:
            self._share.stat()  # raises an error if the share itself is missing
            return []
        return sorted(int(found[1]) for name in names if (found := _GENERATION.fullmatch(name)))

    def _read(self) -> LightWitnessRecord | None:
        found = self._generations()
        if not found:
            return None
        path = self._directory(found[-1]) / "record"
        return decode(read_head(str(path), MAX_WITNESS_RECORD_BYTES), LightWitnessRecord, str(path))

    def _swap(self, expected: LightWitnessRecord | None, wanted: LightWitnessRecord) -> bool:
        if self._read() != expected:
            return False
        if not file_status.is_dir(self._path):
            self._path.mkdir(exist_ok=True)
            try_fsync_directory(self._share)
        staging = self._path / f".new-{secrets.token_hex(8)}"
        staging.mkdir()
        try:
            _write_through(staging / "record", encode(wanted))
            try:
                staging.rename(self._directory(wanted.generation))
            except OSError:
                if file_status.is_dir(self._directory(wanted.generation)):
                    return self._read() == wanted  # a retransmitted rename fails although the first one succeeded
                raise
        finally:
            shutil.rmtree(staging, ignore_errors=True)
        try_fsync_directory(self._path)
        for generation in self._generations()[:-RETAINED_RECORD_VERSIONS]:
            shutil.rmtree(self._directory(generation), ignore_errors=True)
        return True

    def _directory(self, generation: int) -> Path:
        return self._path / f"{GENERATION_DIR_PREFIX}{generation}"


def _write_through(path: Path, content: bytes) -> None:
    with locate_file(str(path), follow=False) as location:
        descriptor = open_regular_file(location.directory, location.name, os.O_WRONLY | os.O_CREAT | os.O_EXCL)
    try:
        os.write(descriptor, content)
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
    try_fsync_directory(path.parent)
