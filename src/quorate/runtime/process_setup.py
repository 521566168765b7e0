"""Choose the environment, identity, priority and cgroup of child processes (decision 0277).

A child gets only the variables that are listed here. The service and etcd have priority over resources, and the
programs that the service starts give it up.

The module uses the standard library alone, because the sentinel loads it.

A nice value only sets a share of the processors. So even a busy service leaves processor time to the programs of
resources. Linux compares nice values only among the processes of one control group, such as a systemd unit. Outside of
control groups, Linux first divides the processors between sessions (autogroup). Each process of a node has its own
session, so the session gets the same nice value as the process.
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

NICE: Final = -10
"""The nice value of the service and the database: they get about nine times the share of an ordinary process."""
OUT_OF_MEMORY_SCORE: Final = -900
"""The score of the service and the database: when memory is short, the kernel ends resources before them."""

SYSTEM_PATH: Final = "/usr/sbin:/usr/bin:/sbin:/bin"
LOCAL_PATH: Final = f"/usr/local/sbin:/usr/local/bin:{SYSTEM_PATH}"
TOOLS_CGROUP: Final = "QUORATE_TOOLS_CGROUP"
"""The variable in which the sentinel tells the service the cgroup for programs that are not urgent."""

_NODE_MARKS: Final = ("QUORATE_ROOT", "QUORATE_LAB*")
"""They show to which node a process belongs, if a machine has several."""
_FOR_QUORATE: Final = (
    *("PATH", "HOME", "TMPDIR", "TZ", "LANG", "LC_*", "LD_LIBRARY_PATH", "PYTHON*", "SSL_CERT_*", "QUORATE_*"),
    "ETCD_UNSUPPORTED_ARCH",
)
_FOR_OBJECT_STORES: Final = ("AWS_*", "AZURE_*", "IDENTITY_*", "MSI_*")
_LEAVE_NODE: Final = read_script(__file__, "leave-node")


def _passed_on(*patterns: str) -> dict[str, str]:
    names = os.environ.keys() - {TOOLS_CGROUP, proxy.URL_VARIABLE, proxy.BYPASS_VARIABLE}
    return {name: os.environ[name] for name in sorted(names) if any(fnmatchcase(name, one) for one in patterns)}


def fixed_environment(account: pwd.struct_passwd | None = None) -> dict[str, str]:
    """Return the environment of a fence agent, or of an administrator's command that runs as this user."""
    own = {"PATH": LOCAL_PATH, "HOME": account.pw_dir, "USER": account.pw_name} if account is not None else {}
    return {"PATH": SYSTEM_PATH, "LC_ALL": "C.UTF-8", **own}


def tool_environment() -> dict[str, str]:
    """Return the environment of a program of the system, such as `mount`."""
    return fixed_environment() | _passed_on("PATH", "TZ", *_NODE_MARKS)


def etcd_environment() -> dict[str, str]:
    """Return the environment of etcd. It obeys `https_proxy` and all `ETCD_*`, even one that turns fsync off."""
    return tool_environment() | _passed_on("ETCD_UNSUPPORTED_ARCH")  # etcd 3.4 needs it on arm64


def resource_environment() -> dict[str, str]:
    """Return the environment to which a resource adds its own variables."""
    return {"PATH": LOCAL_PATH, "LANG": "C.UTF-8", **_passed_on("PATH", "LANG")}


def quorate_environment() -> dict[str, str]:
    """Return the environment of a process that runs a module of this package."""
    return _passed_on(*_FOR_QUORATE)


def service_environment(chosen: proxy.Proxy) -> dict[str, str]:
    """Return the environment of the service. Only the library for object stores reads the standard proxy variables."""
    standard = chosen.for_programs() or _passed_on(*proxy.STANDARD_VARIABLES)
    return _passed_on(*_FOR_QUORATE, *_FOR_OBJECT_STORES) | chosen.for_quorate() | standard


def use_for_object_stores(chosen: proxy.Proxy) -> None:
    """Let a command that runs without the service reach object stores as the service does."""
    os.environ.update(chosen.for_programs())


def callers_environment() -> dict[str, str]:
    """Return the whole environment, for a program that the command line runs on behalf of a person, such as `ssh`."""
    return dict(os.environ)


def launch_prefix(account: pwd.struct_passwd | None, *, is_urgent: bool) -> tuple[str, ...]:
    """Return the words before a command that give it its cgroup, priority and identity. Each step execs the next.

    Python code between fork and exec can deadlock in a process with threads. A move by the parent comes too late for
    the program's first children.
    """
    words: tuple[str, ...] = ()
    nice = 0 if is_urgent else max(0, -os.getpriority(os.PRIO_PROCESS, 0))
    cgroup = "" if is_urgent else os.environ.get(TOOLS_CGROUP, "")
    if nice or cgroup:
        words += shell_command(_LEAVE_NODE, cgroup)
    if account is not None and os.geteuid() == 0:
        words += ("setpriv", f"--reuid={account.pw_uid}", f"--regid={account.pw_gid}", "--clear-groups", "--")
    # nice comes last: setpriv has root's capabilities until its exec, so it could run a file that the user may not.
    return (*words, "nice", "-n", str(nice), "--") if words else ()


def raise_priority(process: int | None = None) -> None:
    """Give priority to a process and to all processes that it starts. The default is this process.

    If this process has no permission to raise priorities, nothing changes.
    """
    _take(NICE, OUT_OF_MEMORY_SCORE, process)


def reset_priority() -> None:
    """Give this process the priority of an ordinary program, whatever priority its parent process has."""
    _take(0, 0)


def lower_priority(nice: int) -> None:
    """Give this process and its session a positive nice value, and make it the first victim of the OOM killer."""
    _take(nice, 1000)


def can_raise_priority() -> bool:
    """Return True if this process may raise priorities. The check itself raises the priority of this process."""
    try:
        os.setpriority(os.PRIO_PROCESS, 0, NICE)
    except PermissionError:
        return False
    return True


def _take(nice: int, out_of_memory_score: int, process: int | None = None) -> None:
    folder = Path("/proc", "self" if process is None else str(process))
    with contextlib.suppress(OSError):  # no permission, or the process has ended
        for thread in (folder / "task").iterdir():  # each thread has a nice value of its own
            os.setpriority(os.PRIO_PROCESS, int(thread.name), nice)
    for name, value in (("autogroup", nice), ("oom_score_adj", out_of_memory_score)):
        with contextlib.suppress(OSError):  # no permission, or a kernel without shares for sessions
            (folder / name).write_text(str(value))
