"""The guard of a machine sandbox: the process that ends the sandbox if its resource host dies (decision 0206).

The processes of a machine sandbox are in a control group, and the guard is outside of it. The guard waits for the end
of its standard input, which only the resource host keeps open. Like the first process of other sandboxes, it is a few
lines of Perl.

The guard also has the mount namespace of the sandbox. There, systemd's login manager seems not to run. Otherwise `su`,
`runuser` and `sudo` would open a session, and systemd would move the service out of the control group (pam_systemd(8)).
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

from quorate.adapters.process import kernel

CODE: Final = """
$0 = "quorate-sandbox";
syswrite(STDOUT, "ready\\n");
1 while sysread(STDIN, $_, 1);
while (open(KILL, ">", "$ARGV[0]/cgroup.kill")) {
    syswrite(KILL, "1");
    rmdir($ARGV[0]) or select(undef, undef, undef, 0.01);
}
"""
"""Wait for the end of the input. Then kill the processes of the control group, until it is removed."""

_SYSTEMD: Final = Path("/run/systemd")
_LOGIN_MANAGER: Final = frozenset({"seats", "io.systemd.Login"})
"""What pam_systemd looks for in /run/systemd. Without the folder `seats`, it does nothing."""
_ORIGINAL: Final = ".machine"


def hide_login_manager() -> None:
    """Replace /run/systemd by a folder with links to everything in it, except the login manager. Raises OSError.

    Call this function in a new mount namespace. Afterwards, mounts below /run do not reach the machine. All others do.
    """
    if not (_SYSTEMD / "system").is_dir():
        return
    kernel.mount("none", "/run", "none", kernel.MS_REC | kernel.MS_SLAVE)
    names = {path.name for path in _SYSTEMD.iterdir()} - _LOGIN_MANAGER
    original = os.open(_SYSTEMD, os.O_PATH | os.O_CLOEXEC)
    kernel.mount("tmpfs", str(_SYSTEMD), "tmpfs", kernel.MS_NOSUID | kernel.MS_NODEV)
    _SYSTEMD.chmod(0o755)
    (_SYSTEMD / _ORIGINAL).mkdir()
    kernel.mount(f"/proc/self/fd/{original}", str(_SYSTEMD / _ORIGINAL), "none", kernel.MS_BIND)
    for name in names:  # links stay right if systemd replaces its sockets
        (_SYSTEMD / name).symlink_to(f"{_ORIGINAL}/{name}")
