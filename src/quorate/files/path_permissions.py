"""Check whether a non-root user can change a file, or redirect its path.

Root may pass a path to another program only if no other user can change any directory in the path. The check is free of
races, because only root can make a safe path unsafe. A missing path is safe if only root can create it.

Each function returns a description of the problem, or "". If this process is not root, the permission checks always
pass. Use only the standard library here, because the launcher of resource processes imports this module.
"""

from __future__ import annotations

import errno
import os
import re
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final

from quorate.files.executed_files import ExecutedFileFinder, read_shebang
from quorate.files.paths import UnsafePath, describe_non_root_writers, locate_file

UNSAFE_PROGRAM_HINT: Final = "let only root change it, or run the program as another user"
_USUAL_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"
_BETWEEN_PATHS: Final = re.compile(r"""[\s=:,;&|<>()"'`]+""")


def unsafe_symlink_problem(path: str) -> str:
    """Return an error message if a non-root user controls a symlink in this path, or "" if it is safe."""
    try:
        with locate_file(path):
            return ""
    except OSError as problem:
        return str(problem) if isinstance(problem, UnsafePath) else ""


def replaceable_path_problem(path: str) -> str:
    """Return an error message if a non-root user can replace `path` by changing a parent directory, or else ""."""
    return _problem(path, with_content=False)


def writable_file_problem(path: str) -> str:
    """Return an error message if a non-root user can modify or replace the file, or else ""."""
    return _problem(path, with_content=True)


def writable_code_problem(arguments: Sequence[str], working_directory: str = "/", search_path: str = "") -> str:
    """Return an error message if a non-root user can modify the code that a command runs, or else "".

    `arguments[0]` is the program's path. Interpreters, scripts and wrapped programs count as code, too. `search_path`
    overrides the default PATH.
    """
    code = ExecutedFileFinder(Path(working_directory), search_path or _USUAL_PATH).follow_command(arguments)
    return next(filter(None, (writable_file_problem(str(path)) for path in code)), "")


def writable_argument_problem(
    arguments: Sequence[str], environment: Iterable[str], working_directory: str = "/"
) -> str:
    """Return a warning if a non-root user can modify a file or directory that a command mentions, or else "".

    Paths are searched for in the arguments, the shebang line and the NAME=value entries of `environment`. The result is
    only a warning, because the program may never load code from such a file.
    """
    directory = Path(working_directory)
    texts = (*arguments[1:], *read_shebang(directory / arguments[0]), *(one.partition("=")[2] for one in environment))
    for word in (word for text in texts for word in (text, *_BETWEEN_PATHS.split(text))):
        path = str(directory / word)
        # Unlike those of `Path`, these functions raise no error for a word that is too long for a name.
        is_named = os.path.isfile(path) or ("/" in word and os.path.isdir(path))  # noqa: PTH112, PTH113
        if is_named and (problem := writable_file_problem(path)):
            return problem
    return ""


def _problem(path: str, *, with_content: bool) -> str:
    if os.geteuid() != 0 or not path.strip("/"):
        return ""
    try:
        with locate_file(path, only_guarded=True) as location:
            writers = describe_non_root_writers(location.directory, location.name) if with_content else ""
            return writers and f"{writers} can change {location.path}"
    except UnsafePath as problem:
        return str(problem)
    except OSError as problem:
        # Only root could change the path up to such an error, and the program will get the same error.
        is_missing = problem.errno in {errno.ENOENT, errno.ENOTDIR, errno.EACCES, errno.ENAMETOOLONG}
        return "" if is_missing else f"the directories of {path} cannot be checked: {problem.strerror}"
