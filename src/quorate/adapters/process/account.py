"""The user account that a program runs as, or that this process temporarily impersonates.

Impersonation changes only the effective UID, so the user can neither ptrace nor signal this process.
"""

from __future__ import annotations

import contextlib
import os
import pwd
from collections.abc import Iterator
from dataclasses import dataclass

from quorate.adapters.process import syscalls


@dataclass(frozen=True, slots=True)
class Account:
    """A local user account."""

    name: str
    home: str
    uid: int
    gid: int

    @classmethod
    def lookup(cls, name: str) -> Account:
        """Return the account with this user name. May raise KeyError."""
        found = pwd.getpwnam(name)
        return cls(name, found.pw_dir, found.pw_uid, found.pw_gid)

    def become(self) -> None:
        """Drop privileges to this user permanently. May raise OSError."""
        if os.geteuid() == 0:
            os.initgroups(self.name, self.gid)
            os.setgid(self.gid)
            os.setuid(self.uid)
        elif os.geteuid() != self.uid:
            raise PermissionError("only root can start a program as another user")

    @contextlib.contextmanager
    def impersonate(self) -> Iterator[None]:
        """Switch this root process's effective user and groups to this account for the `with` block."""
        uid, gid, groups = os.geteuid(), os.getegid(), os.getgroups()
        death_signal = syscalls.get_parent_death_signal()  # changing the UID clears the parent-death signal
        os.initgroups(self.name, self.gid)
        os.setegid(self.gid)
        os.seteuid(self.uid)
        try:
            yield
        finally:
            os.seteuid(uid)
            os.setegid(gid)
            os.setgroups(groups)
            if death_signal:
                syscalls.set_parent_death_signal(death_signal)
