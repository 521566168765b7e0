"""Directories of root and of an ordinary user that both can reach. Only root can enter those of pytest."""

from __future__ import annotations

import os
import pwd
import shutil
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

USER = "nobody"


@dataclass(frozen=True)
class Directories:
    """`roots` belongs to root and everybody can read it. `users` belongs to an ordinary user."""

    roots: Path
    users: Path

    def give(self, path: Path) -> None:
        """Give the file to the user. If it is a symlink, give the symlink itself."""
        account = pwd.getpwnam(USER)
        os.chown(path, account.pw_uid, account.pw_gid, follow_symlinks=False)

    def link_of_user(self, path: Path, target: Path) -> Path:
        """Create a symlink that belongs to the user."""
        path.symlink_to(target)
        self.give(path)
        return path


@pytest.fixture
def directories() -> Iterator[Directories]:
    """Create both directories."""
    top = Path(tempfile.mkdtemp(prefix="quorate-"))
    top.chmod(0o755)
    made = Directories(top / "roots", top / "users")
    made.roots.mkdir()
    made.users.mkdir()
    made.give(made.users)
    yield made
    shutil.rmtree(top)


def files_below(directory: Path) -> dict[str, bytes]:
    """Return the content of every file in a directory and its subdirectories."""
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}
