"""Find out if another user than root can change a file, or can decide where its path leads.

Root gives some paths to programs, which follow every link. That is safe only if root alone can change every folder on
the way. Then the answer also stays true after the check, because only root can make it false.

Each function returns the problem as words for people, or an empty text. A path that does not exist has no problem if
only root can create it. A process that does not run as root has no rights to lose, so it finds no problems.

The process helper loads this module, so this module uses only Python's standard library.
"""

from __future__ import annotations

import contextlib
import errno
import os
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from quorate.files.paths import UnsafePath, locate_file, other_writers, read_start

INTERPRETER: Final = re.compile(r"(ba|da|k|z)?sh|(python|pypy|perl|php|ruby|lua|tclsh)[0-9.]*|node(js)?|java")
"""The names of programs that execute the file in their first argument."""
RUN_REMEDY: Final = "let only root change it, or run the program as another user"
FIRST_LINE_BYTES: Final = 256
"""The kernel reads no more of the first line of a script."""


def link_problem(path: str) -> str:
    """Return why `files.paths` refuses to open a path."""
    try:
        with locate_file(path):
            return ""
    except OSError as problem:
        return str(problem) if isinstance(problem, UnsafePath) else ""


def replace_problem(path: str) -> str:
    """Return who else can put another file or folder at a path. The file or folder itself may belong to anybody."""
    return _problem(path, with_content=False)


def change_problem(path: str) -> str:
    """Return who else can change or replace a file."""
    return _problem(path, with_content=True)


def command_problem(arguments: Sequence[str], working_folder: str = "/") -> str:
    """Return who else can change the code that a command runs. The first argument is the path of the program.

    The code is the program, the interpreter in its first line, and the script that an interpreter gets as argument.
    Nobody can know which other files a program loads.
    """
    return next(filter(None, map(change_problem, _code_of(arguments, Path(working_folder)))), "")


def _code_of(arguments: Sequence[str], folder: Path) -> Iterator[str]:
    program = folder / arguments[0]
    yield str(program)
    with contextlib.suppress(OSError):
        line = os.fsdecode(read_start(str(program), FIRST_LINE_BYTES).partition(b"\n")[0])
        if line.startswith("#!"):
            yield from (str(folder / word) for word in line[2:].split()[:1])
    if INTERPRETER.fullmatch(program.name):
        script = next((word for word in arguments[1:] if not word.startswith("-")), "")
        # Commands have blanks. A file that is missing now can be there when the interpreter opens it.
        if re.fullmatch(r"\S*[./]\S*", script) or (script and os.path.lexists(folder / script)):
            yield str(folder / script)


def _problem(path: str, *, with_content: bool) -> str:
    if os.geteuid() != 0 or not path.strip("/"):
        return ""
    try:
        with locate_file(path, only_guarded=True) as location:
            writers = other_writers(location.folder, location.name) if with_content else ""
            return writers and f"{writers} can change {location.path}"
    except UnsafePath as problem:
        return str(problem)
    except OSError as problem:
        # Only root could change the path up to such an error, and the program will get the same error.
        is_missing = problem.errno in {errno.ENOENT, errno.ENOTDIR, errno.EACCES, errno.ENAMETOOLONG}
        return "" if is_missing else f"the folders of {path} cannot be checked: {problem.strerror}"
