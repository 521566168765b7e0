"""Set the environment, user, priority and cgroup of child processes.

A child inherits only the environment variables listed here. The Quorate daemon and etcd run at a higher priority than
resources. The daemon's children run at normal priority, except those that a failover depends on.

Priorities are nice values, so even a busy daemon leaves CPU time for resources. The nice value is also set on the
process's autogroup, because Linux divides CPU time between autogroups first.
"""

from __future__ import annotations

import contextlib
import os
import pwd
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final

from quorate.runtime import proxy
from quorate.runtime.shell_scripts import read_script, shell_command

DAEMON_NICE: Final = -10
"""Nice value of the daemon and etcd: about nine times the CPU share of an ordinary process."""
DAEMON_OOM_SCORE_ADJ: Final = -900
"""oom_score_adj of the daemon and etcd, so that the OOM killer picks resources first."""

SYSTEM_PATH: Final = "/usr/sbin:/usr/bin:/sbin:/bin"
PATH_WITH_USR_LOCAL: Final = f"/usr/local/sbin:/usr/local/bin:{SYSTEM_PATH}"
TOOLS_CGROUP_ENV_VAR: Final = "QUORATE_TOOLS_CGROUP"
"""Environment variable in which the sentinel passes the daemon the cgroup for non-urgent programs."""

_NODE_MARKS: Final = ("QUORATE_ROOT", "QUORATE_LAB*")
"""Variables that identify a process's node, if a machine runs several."""
_FOR_QUORATE: Final = (
    *("PATH", "HOME", "TMPDIR", "TZ", "LANG", "LC_*", "LD_LIBRARY_PATH", "PYTHON*", "SSL_CERT_*", "QUORATE_*"),
    "ETCD_UNSUPPORTED_ARCH",
)
_FOR_OBJECT_STORES: Final = ("AWS_*", "AZURE_*", "IDENTITY_*", "MSI_*")
_MALLOC_SETTINGS: Final = {
    "MALLOC_ARENA_MAX": "1",
    "MALLOC_MMAP_THRESHOLD_": str(1 << 20),
    "MALLOC_TRIM_THRESHOLD_": str(2 << 20),
}
"""Settings that make glibc return large buffers to the kernel (mallopt(3)).

By default, it has up to eight arenas for each core, and each keeps up to twice the largest buffer that was ever freed.
So a process grows whenever a thread reads much in another arena. The thresholds are above asyncio's receive buffer."""
_LEAVE_NODE: Final = read_script(__file__, "leave-node")


def _inherited(*patterns: str) -> dict[str, str]:
    names = os.environ.keys() - {TOOLS_CGROUP_ENV_VAR, proxy.PROXY_URL_VARIABLE, proxy.NO_PROXY_VARIABLE}
    return {name: os.environ[name] for name in sorted(names) if any(fnmatchcase(name, one) for one in patterns)}


def minimal_environment(account: pwd.struct_passwd | None = None) -> dict[str, str]:
    """Return a minimal environment that inherits nothing, for a fence agent or a command run as `account`."""
    own = {"PATH": PATH_WITH_USR_LOCAL, "HOME": account.pw_dir, "USER": account.pw_name} if account is not None else {}
    return {"PATH": SYSTEM_PATH, "LC_ALL": "C.UTF-8", **own}


def tool_environment() -> dict[str, str]:
    """Return the environment of a system tool, such as `mount`."""
    return minimal_environment() | _inherited("PATH", "TZ", *_NODE_MARKS)


def etcd_environment() -> dict[str, str]:
    """Return a minimal environment for etcd. Inherited `ETCD_*` or proxy variables could reconfigure it."""
    return tool_environment() | _inherited("ETCD_UNSUPPORTED_ARCH")  # etcd 3.4 needs it on arm64


def resource_environment() -> dict[str, str]:
    """Return the base environment of a resource's programs: only PATH and LANG."""
    return {"PATH": PATH_WITH_USR_LOCAL, "LANG": "C.UTF-8", **_inherited("PATH", "LANG")}


def quorate_environment() -> dict[str, str]:
    """Return the environment of Quorate's own Python subprocesses."""
    return _inherited(*_FOR_QUORATE) | _MALLOC_SETTINGS


def daemon_environment(chosen: proxy.Proxy) -> dict[str, str]:
    """Return the environment of the Quorate daemon, including cloud credentials and the settings for a proxy."""
    standard = chosen.standard_variables() or _inherited(*proxy.STANDARD_PROXY_VARIABLES)
    return quorate_environment() | _inherited(*_FOR_OBJECT_STORES) | chosen.quorate_variables() | standard


def set_proxy_environment(chosen: proxy.Proxy) -> None:
    """Put the standard proxy variables into `os.environ`, so that a CLI command can reach object stores."""
    os.environ.update(chosen.standard_variables())


def full_environment() -> dict[str, str]:
    """Return the full environment, for a program such as `ssh` that the CLI runs on the user's behalf."""
    return dict(os.environ)


def wrapper_argv(account: pwd.struct_passwd | None, *, is_urgent: bool, login_group: str = "") -> tuple[str, ...]:
    """Return the wrapper commands to prepend to an argv, to set the program's cgroup, priority and user.

    The program gets only the user's primary group. With `login_group`, it gets that as its primary group, and also the
    user's supplementary groups.

    `preexec_fn` is not used, because it can deadlock in a threaded process. Moving the program to its cgroup after the
    start would be too late: it may already have forked.
    """
    prefix: tuple[str, ...] = ()
    nice = 0 if is_urgent else max(0, -os.getpriority(os.PRIO_PROCESS, 0))
    cgroup = "" if is_urgent else os.environ.get(TOOLS_CGROUP_ENV_VAR, "")
    if nice or cgroup:
        prefix += shell_command(_LEAVE_NODE, cgroup)
    if account is not None and os.geteuid() == 0:
        groups = (f"--regid={login_group or account.pw_gid}", "--init-groups" if login_group else "--clear-groups")
        prefix += ("setpriv", f"--reuid={account.pw_uid}", *groups, "--")
    # nice comes last: setpriv has root's capabilities until its exec, so it could run a file that the user may not.
    return (*prefix, "nice", "-n", str(nice), "--") if prefix else ()


def raise_priority(process: int | None = None) -> None:
    """Raise the priority of a process (by default this one) and its future children, if permitted."""
    _set_priority(DAEMON_NICE, DAEMON_OOM_SCORE_ADJ, process)


def reset_priority() -> None:
    """Give this process the priority of an ordinary program, whatever priority its parent process has."""
    _set_priority(0, 0)


def lower_priority(nice: int) -> None:
    """Give this process and its session the nice value `nice`, and make the OOM killer pick this process first."""
    _set_priority(nice, 1000)


def try_raise_priority() -> bool:
    """Try to raise this process's priority, and return True if that is permitted."""
    try:
        os.setpriority(os.PRIO_PROCESS, 0, DAEMON_NICE)
    except PermissionError:
        return False
    return True


def _set_priority(nice: int, out_of_memory_score: int, process: int | None = None) -> None:
    directory = Path("/proc", "self" if process is None else str(process))
    with contextlib.suppress(OSError):  # no permission, or the process has exited
        for thread in (directory / "task").iterdir():  # nice values are per thread
            os.setpriority(os.PRIO_PROCESS, int(thread.name), nice)
    for name, value in (("autogroup", nice), ("oom_score_adj", out_of_memory_score)):
        with contextlib.suppress(OSError):  # no permission, or a kernel without autogroup
            (directory / name).write_text(str(value))
