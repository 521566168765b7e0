"""Preflight checks that a resource's executable and the user account that runs it exist on this node."""

from __future__ import annotations

import os
import pwd
import shutil
from pathlib import Path

from quorate.model.resources.node_check import NodeCheck


def check_program(name: str, program: str, user: str, directory: str = "/") -> tuple[NodeCheck, ...]:
    """Check that `program` is executable on this node and that `user` exists. Return both results.

    `name` is the resource property that holds `program`. A relative path is resolved against `directory`.
    """
    path = Path(directory, program) if "/" in program else Path(shutil.which(program) or f"/nowhere/{program}")
    is_unusable = path.exists() and not (path.is_file() and os.access(path, os.X_OK))
    return (
        NodeCheck(
            code="program_installed",
            words=f"{program} is installed",
            passed=path.exists() and not is_unusable,
            reason="it is not an executable file" if is_unusable else "",
            property=name,
        ),
        NodeCheck(code="user_exists", words=f"the user {user} exists", passed=_has_user(user), property="user"),
    )


def _has_user(name: str) -> bool:
    try:
        pwd.getpwnam(name)
    except KeyError:
        return False
    return True
