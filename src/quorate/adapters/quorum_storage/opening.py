"""Create the adapter for the quorum storage that is configured."""

from __future__ import annotations

from pathlib import Path
from typing import Literal

from quorate.adapters.quorum_storage.block_device import BlockDevice
from quorate.adapters.quorum_storage.directory import Directory
from quorate.adapters.quorum_storage.disk_file_system import DiskFileSystem
from quorate.adapters.scsi.disks import open_disk
from quorate.ports.quorum_storage import QuorumStorage


def open_storage(kind: Literal["directory", "block_device"], path: Path, *, limit_s: float) -> QuorumStorage:
    """Return the quorum storage at `path`. It counts as lost if it does not respond within `limit_s`."""
    match kind:
        case "directory":
            return Directory(path, limit_s=limit_s)
        case "block_device":
            return BlockDevice(lambda: open_disk(str(path), limit_s=limit_s), DiskFileSystem(path), limit_s=limit_s)
