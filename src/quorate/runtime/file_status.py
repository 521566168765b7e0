"""Find files, and tell of which type they are, without hiding errors.

`Path.exists` and similar methods return False after any error, and `Path.glob` finds nothing. A marker on a failing
disk would then count as missing, and a node could form a new cluster or use a right that it has lost. These functions
raise OSError for errors such as EIO and ESTALE.
"""

from __future__ import annotations

import errno
import stat
from collections.abc import Iterator
from fnmatch import fnmatchcase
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


def glob(directory: Path, pattern: str) -> Iterator[Path]:
    """Yield the paths below `directory` that match a relative shell pattern, in any order. May raise OSError.

    Wildcards also match a leading dot. Directories that are missing, or that this user may not read, are skipped.
    """
    first, _, rest = pattern.partition("/")
    try:
        if any(wildcard in first for wildcard in "*?["):
            found = [path for path in directory.iterdir() if fnmatchcase(path.name, first)]
        else:
            found = [directory / first] if rest or exists(directory / first) else []
    except OSError as problem:
        if problem.errno in _NO_FILE or isinstance(problem, PermissionError):
            return
        raise
    for path in found:
        yield from glob(path, rest) if rest else (path,)
