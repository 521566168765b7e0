"""The guard process: a Perl script that kills a resource's cgroup if the process that manages the resource dies.

The guard runs outside the cgroup, and waits for EOF on a pipe from the managing process.

The guard also holds a mount namespace for the resource, in which systemd-logind is hidden. Otherwise `su` and `sudo`
would open a login session, and systemd would move the resource's processes out of the cgroup (pam_systemd(8)).
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

from quorate.adapters.process import syscalls
from quorate.runtime import file_status

GUARD_PERL_SCRIPT: Final = """
$0 = "quorate-sandbox";
syswrite(STDOUT, "ready\\n");
1 while sysread(STDIN, $_, 1);
while (open(KILL, ">", "$ARGV[0]/cgroup.kill")) {
    syswrite(KILL, "1");
    rmdir($ARGV[0]) or select(undef, undef, undef, 0.01);
}
"""
"""Wait for EOF on stdin, then kill the cgroup's processes until it can be removed."""

_SYSTEMD: Final = Path("/run/systemd")
_LOGIN_MANAGER: Final = frozenset({"seats", "io.systemd.Login"})
"""What pam_systemd looks for in /run/systemd. Without `seats`, it does nothing."""
_ORIGINAL: Final = ".machine"


def hide_logind() -> None:
    """Hide systemd-logind from pam_systemd by mounting over /run/systemd. May raise OSError.

    Call this in a new mount namespace. New mounts below /run then no longer propagate to the parent namespace.
    """
    if not file_status.is_dir(_SYSTEMD / "system"):
        return
    syscalls.mount("none", "/run", "none", syscalls.MS_REC | syscalls.MS_SLAVE)
    names = {path.name for path in _SYSTEMD.iterdir()} - _LOGIN_MANAGER
    original = os.open(_SYSTEMD, os.O_PATH | os.O_CLOEXEC)
    syscalls.mount("tmpfs", str(_SYSTEMD), "tmpfs", syscalls.MS_NOSUID | syscalls.MS_NODEV)
    _SYSTEMD.chmod(0o755)
    (_SYSTEMD / _ORIGINAL).mkdir()
    syscalls.mount(f"/proc/self/fd/{original}", str(_SYSTEMD / _ORIGINAL), "none", syscalls.MS_BIND)
    for name in names:  # symlinks stay valid if systemd replaces its sockets
        (_SYSTEMD / name).symlink_to(f"{_ORIGINAL}/{name}")
