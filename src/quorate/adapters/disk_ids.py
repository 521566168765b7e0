"""Read the UUID of a file system or of a physical volume of LVM. It is the same under every name, and on every node."""

from __future__ import annotations

import subprocess
from typing import Final

from quorate.adapters.file_systems import drop_cache

BLKID: Final = "/sbin/blkid"
LIMIT_S: Final = 10.0
"""Seconds that a caller should wait for the disk."""


def read_tag(device: str, tag: str) -> str:
    """Return the `UUID` or the `TYPE` of what a block device contains now, or "" if it has none.

    Raises OSError. It waits for the disk without a limit, so call it in a thread.
    """
    drop_cache(device)
    words = (BLKID, "--probe", "--match-tag", tag, "--output", "value", device)
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode and done.stderr:
        raise OSError(done.stderr.strip())
    return done.stdout.strip()
