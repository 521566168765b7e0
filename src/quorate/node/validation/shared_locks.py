"""Test whether a lock in a shared directory keeps other machines out.

One machine takes a file lock, and all others must fail to take it. Some mount options of network file systems make
locks local to each machine. Two nodes could then both claim the same quorum storage.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from quorate.adapters.quorum_storage.directory import try_lock
from quorate.runtime import file_status
from quorate.schema.validation import LockTestResult

LOCK_FILE_PREFIX: Final = ".quorate-validation-"


class LockTest:
    """Tests file locking in shared directories: one machine holds a lock, and the others must be refused."""

    def __init__(self, storage: Iterable[str], secret: str) -> None:
        """Derive the lock file's name from `secret`, which all machines of one validation share."""
        self._files = {path: Path(path) / f"{LOCK_FILE_PREFIX}{secret[:8]}" for path in storage}
        self._held: list[int] = []

    def hold(self) -> None:
        """Lock a test file in each shared directory. Skip directories that are not writable."""
        for file in self._files.values():
            with contextlib.suppress(OSError):
                descriptor = os.open(file, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
                self._held.append(descriptor)
                try_lock(descriptor)

    def try_acquire(self) -> dict[str, LockTestResult]:
        """Try to take the locks that another machine holds, and return the outcome for each."""
        return {path: _attempt(file) for path, file in self._files.items() if file_status.is_dir(file.parent)}

    def close(self) -> None:
        """Release the locks, and delete the files that this machine has created."""
        if self._held:
            for file in self._files.values():
                with contextlib.suppress(OSError):
                    file.unlink()
        for descriptor in self._held:
            os.close(descriptor)
        self._held.clear()


def _attempt(file: Path) -> LockTestResult:
    try:
        descriptor = os.open(file, os.O_RDWR | os.O_CLOEXEC)
    except FileNotFoundError:
        return "other_folder"
    except OSError:
        return "refused"  # another check reports that this machine cannot use the directory
    try:
        return "taken" if try_lock(descriptor) else "refused"
    finally:
        os.close(descriptor)
