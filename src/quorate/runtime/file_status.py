"""Tell whether a file exists, and of which type it is, without hiding errors.

Since Python 3.14, `Path.exists` and similar methods return False after any error. A marker on a failing disk would then
count as missing, and a node could form a new cluster or use a right that it has lost. These functions return False only
if the path does not exist. They raise OSError for all other errors, such as EIO, ESTALE and EACCES.
"""

from __future__ import annotations

import errno
import stat
from pathlib import Path
from typing import Final

_NO_FILE: Final = frozenset({errno.ENOENT, errno.ENOTDIR, errno.EBADF, errno.ELOOP})


def _mode(path: Path, *, follow: bool = True) -> int | None:
    try:
        return path.stat(follow_symlinks=follow).st_mode
    except ValueError:  # no file can have this name
        return None
    except OSError as problem:
        if problem.errno in _NO_FILE:
            return None
        raise


def exists(path: Path) -> bool:
    """Return True if the path exists, following symbolic links. May raise OSError."""
    return _mode(path) is not None


def is_dir(path: Path) -> bool:
    """Return True if the path is a directory. May raise OSError."""
    return stat.S_ISDIR(_mode(path) or 0)


def is_file(path: Path) -> bool:
    """Return True if the path is a regular file. May raise OSError."""
    return stat.S_ISREG(_mode(path) or 0)


def is_block_device(path: Path) -> bool:
    """Return True if the path is a block device. May raise OSError."""
    return stat.S_ISBLK(_mode(path) or 0)


def is_symlink(path: Path) -> bool:
    """Return True if the path itself is a symbolic link. May raise OSError."""
    return stat.S_ISLNK(_mode(path, follow=False) or 0)
