"""Finds a resource's program that was started outside the cluster, using the PID file that the program writes.

The file can be stale, so a process matches only if its whole command line is the expected one. If the process runs the
same program with other arguments, the resource refuses to start until an administrator has checked.

This module opens a pidfd before reading the command line, so a signal cannot hit a later process with the same PID.
"""

from __future__ import annotations

import contextlib
import os
import pwd
import shlex
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from quorate.files.executed_files import INTERPRETER_PATTERN
from quorate.model.text.formatting import printable_text
from quorate.sdk.outside_process import OutsideProcess
from quorate.sdk.resource_type import CannotComeOnlineHere

MAX_SHOWN_COMMAND_LENGTH: Final = 200
QUORATE_MODULE_PREFIX: Final = "quorate."


def find_unmanaged_process(
    pid_file: str, content: bytes, arguments: Sequence[str], working_directory: str, user: str
) -> OutsideProcess | None:
    """Return the process that a PID file names, if its command line is `arguments`.

    Return None if the process is gone or runs another program. Raise CannotComeOnlineHere if the process may be the
    same program, started differently.

    The file's `content` is untrusted, so the process must belong to `user`. If `user` is root, any owner is accepted,
    because a root program can switch users.
    """
    try:
        pid = int(content.split()[0])
        found = OutsideProcess(pid, _name(arguments[0]))
    except OSError, ValueError, IndexError, OverflowError:
        return None
    with contextlib.ExitStack() as unless_returned:
        unless_returned.callback(found.close)
        argv = _command_line(pid)
        runs = _has_command_line(pid, argv, arguments)
        own = user in {"", "root"} or _belongs_to(pid, user)
        if runs and own and _in_host_namespace(pid) and _names_same_files(pid, arguments, working_directory):
            unless_returned.pop_all()
            return found
        if runs or _may_be_same_program(pid, argv, arguments[0]):
            command = shlex.join(argv)  # truncating it could leave part of a secret unmasked
            shown = printable_text(command if len(command) <= MAX_SHOWN_COMMAND_LENGTH else f"{argv[0]} …")
            raise CannotComeOnlineHere(
                f"{pid_file} names process {pid} ({shown}). It may be this program, but the cluster did not "
                f"start it. If it is this program, stop it: kill {pid}. If not, remove the file: rm "
                f"{shlex.quote(pid_file)}"
            )
    return None


def _belongs_to(pid: int, user: str) -> bool:
    try:
        return Path(f"/proc/{pid}").stat().st_uid == pwd.getpwnam(user).pw_uid
    except OSError, KeyError:
        return False


def _command_line(pid: int) -> list[str]:
    try:
        return [
            os.fsdecode(word) for word in Path(f"/proc/{pid}/cmdline").read_bytes().removesuffix(b"\0").split(b"\0")
        ]
    except OSError:  # the process has just exited
        return [""]


def _has_command_line(pid: int, argv: list[str], arguments: Sequence[str]) -> bool:
    """Return True if `argv`, the command line of process `pid`, matches the expected `arguments`.

    If the expected program is a script, `argv` may start with the script's interpreter and one option.
    """
    program, *rest = arguments
    program_path = shutil.which(program) or program
    if argv[1:] == rest and _name(argv[0]) == _name(program):
        return argv[0] == program or _is_same_file(f"/proc/{pid}/exe", program_path)
    if not any(argv[at] in {program, program_path} and argv[at + 1 :] == rest for at in (1, 2) if at < len(argv)):
        return False
    return bool(INTERPRETER_PATTERN.fullmatch(_name(argv[0]))) or _was_started_as(pid, _name(program))


def _was_started_as(pid: int, name: str) -> bool:
    """Return True if the kernel's name for the process (/proc/<pid>/comm) is `name`, truncated to 15 bytes."""
    try:
        return Path(f"/proc/{pid}/comm").read_bytes() == os.fsencode(name)[:15] + b"\n"
    except OSError:
        return False


def _names_same_files(pid: int, arguments: Sequence[str], working_directory: str) -> bool:
    """Return True if process `pid` runs in `working_directory`, or no argument is a relative path to a file."""
    directory = f"/proc/{pid}/cwd"
    if _is_same_file(directory, working_directory):
        return True
    return not any(os.path.exists(f"{directory}/{word}") for word in arguments if word[:1] not in {"/", "-", ""})  # noqa: PTH110


def _may_be_same_program(pid: int, argv: list[str], program: str) -> bool:
    """Return True if process `pid` may be running `program`, even with other arguments or a changed process title.

    Always False for Quorate's own processes and for processes in containers. These often have the low PIDs that a
    program in a private PID namespace writes to its PID file.
    """
    if any(QUORATE_MODULE_PREFIX in word for word in argv) or not _in_host_namespace(pid):
        return False
    return _name(program) in map(_name, argv[:3]) or _is_same_file(f"/proc/{pid}/exe", shutil.which(program) or program)


def _in_host_namespace(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/ns/pid").readlink() == Path("/proc/self/ns/pid").readlink()
    except OSError:
        return True


def _is_same_file(one: str, other: str) -> bool:
    try:
        return os.path.samefile(one, other)  # noqa: PTH121 - a path would do the same
    except OSError:
        return False


def _name(word: str) -> str:
    return os.path.basename(word)  # noqa: PTH119 - a word of a command line, no path of ours
