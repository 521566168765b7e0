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
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Final

from quorate.files.paths import UnsafePath, locate_file, other_writers, read_start

INTERPRETER: Final = re.compile(r"(ba|da|k|z)?sh|(python|pypy|perl|php|ruby|lua|tclsh)[0-9.]*|node(js)?|java")
"""The names of programs that execute the file in their first argument."""
RUN_REMEDY: Final = "let only root change it, or run the program as another user"
FIRST_LINE_BYTES: Final = 256
"""The kernel reads no more of the first line of a script."""
_BETWEEN_PATHS: Final = re.compile(r"""[\s=:,;&|<>()"'`]+""")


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


def named_file_problem(arguments: Sequence[str], environment: Iterable[str], working_folder: str = "/") -> str:
    """Return who else can change an existing file or folder that a command names. This is only a reason to warn.

    Wrappers such as `env` and `nice` have their own syntax, so every word counts: in the arguments, in the first line
    of the program, and in the values of `environment` (each NAME=value). The program may only write to such a file.
    """
    folder = Path(working_folder)
    texts = (*arguments[1:], *_first_line(folder / arguments[0]), *(one.partition("=")[2] for one in environment))
    for word in (word for text in texts for word in (text, *_BETWEEN_PATHS.split(text))):
        path = str(folder / word)
        # Unlike those of `Path`, these functions raise no error for a word that is too long for a name.
        is_named = os.path.isfile(path) or ("/" in word and os.path.isdir(path))  # noqa: PTH112, PTH113
        if is_named and (problem := change_problem(path)):
            return problem
    return ""


def _first_line(program: Path) -> list[str]:
    """Return the interpreter of a script and its arguments. Return nothing for other files."""
    with contextlib.suppress(OSError):
        line = os.fsdecode(read_start(str(program), FIRST_LINE_BYTES).partition(b"\n")[0])
        if line.startswith("#!"):
            return line[2:].split()
    return []


def _code_of(arguments: Sequence[str], folder: Path) -> Iterator[str]:
    program = folder / arguments[0]
    yield str(program)
    yield from (str(folder / word) for word in _first_line(program)[:1])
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
