"""Create the adapter for the configured quorum storage."""

from __future__ import annotations

from pathlib import Path
from typing import Literal

from quorate.adapters.quorum_storage.block_device import BlockDeviceStorage
from quorate.adapters.quorum_storage.directory import DirectoryStorage
from quorate.adapters.quorum_storage.disk_file_system import DiskFileSystem
from quorate.adapters.scsi.disks import open_disk
from quorate.ports.quorum_storage import QuorumStorage


def open_storage(kind: Literal["directory", "block_device"], path: Path, *, timeout_s: float) -> QuorumStorage:
    """Return the adapter for the quorum storage at `path`. Operations raise StorageLost after `timeout_s`."""
    match kind:
        case "directory":
            return DirectoryStorage(path, timeout_s=timeout_s)
        case "block_device":
            return BlockDeviceStorage(
                lambda: open_disk(str(path), timeout_s=timeout_s), DiskFileSystem(path), timeout_s=timeout_s
            )
