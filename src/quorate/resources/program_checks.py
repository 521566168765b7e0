"""Preflight checks that a resource's executable and the user account that runs it exist on this node."""

from __future__ import annotations

import contextlib
import os
import pwd
import shutil
import stat
from pathlib import Path

from quorate.files.executed_files import read_shebang
from quorate.model.base import replace
from quorate.model.resources.node_check import NodeCheck
from quorate.resources.packages import install_hint
from quorate.runtime import file_status


def check_program(
    name: str, program: str, user: str, directory: str = "/", *, has_more_rights: bool = False
) -> tuple[NodeCheck, ...]:
    """Check that `user` can execute `program` on this node, and that `user` exists. Return both results.

    `name` is the resource property that holds `program`. A relative path is resolved against `directory`.
    `has_more_rights` is True if the program may get rights that the user lacks, as in a systemd unit.
    """
    path = Path(directory, program) if "/" in program else Path(shutil.which(program) or f"/nowhere/{program}")
    is_unusable = file_status.exists(path) and not (file_status.is_file(path) and os.access(path, os.X_OK))
    fault = "it is not an executable file" if is_unusable else _interpreter_fault(path)
    if "/" in program and not has_more_rights:  # for a bare name, the user may find another file than root
        fault = fault or _permission_fault(path, user)
    return (
        NodeCheck(
            code="program_installed",
            words=f"{program} is installed",
            passed=file_status.exists(path) and not fault,
            reason=fault,
            property=name,
            file=str(path) if file_status.exists(path) or "/" in program else "",
        ),
        NodeCheck(code="user_exists", words=f"the user {user} exists", passed=_has_user(user), property="user"),
    )


def check_tool(program: str, *packages: str) -> NodeCheck:
    """Check that a program is installed that a resource type calls. `packages` are the Debian names of its packages."""
    return replace(check_program("type", program, "root")[0], reason=install_hint(*packages))


def check_file(name: str, path: str, *, is_compared: bool = False) -> NodeCheck:
    """Check that the file or directory of the property `name` exists."""
    words, file = f"{path} exists", path if is_compared else ""
    return NodeCheck(code="path_exists", words=words, passed=file_status.exists(Path(path)), property=name, file=file)


def _interpreter_fault(program: Path) -> str:
    interpreter = next(iter(read_shebang(program)), "")
    return (
        f"its interpreter {interpreter} does not exist"
        if interpreter and not file_status.exists(Path(interpreter))
        else ""
    )


def _permission_fault(program: Path, user: str) -> str:
    """Return why the mode of a program, or of a directory above it, keeps `user` out. An ACL may allow anything."""
    with contextlib.suppress(KeyError, OSError):  # a missing user or file is reported as such
        account, real = (
            pwd.getpwuid(int(user)) if user.isdecimal() else pwd.getpwnam(user),
            program.resolve(strict=True),
        )
        groups = os.getgrouplist(account.pw_name, account.pw_gid)
        for path in (*reversed(real.parents), real) if account.pw_uid else ():
            found = path.stat()
            of_others = stat.S_IXGRP if found.st_gid in groups else stat.S_IXOTH
            is_allowed = found.st_mode & (stat.S_IXUSR if found.st_uid == account.pw_uid else of_others)
            if not is_allowed and not any("acl" in name for name in os.listxattr(path)):
                return f"the user {user} may not execute it: {path} has the mode {stat.S_IMODE(found.st_mode):o}"
    return ""


def _has_user(name: str) -> bool:
    if name.isdecimal():
        return True
    try:
        pwd.getpwnam(name)
    except KeyError:
        return False
    return True
