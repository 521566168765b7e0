"""The first process of a sandbox.

The first process has a process-id namespace of its own, and the programs of the sandbox run in this namespace. When the
first process ends, the kernel kills all other processes of the namespace. So the end of the first process proves that
no process of the sandbox is left. The parent of the first process is the resource host. When the host ends, the kernel
kills the first process (parent-death signal).

The first process is the parent of every program in the sandbox, and of every orphan. It reads their exit statuses, and
reports them to the resource host. Nothing else in the sandbox has to wait for a program.

The first process is a few lines of Perl, because Perl is a part of every Debian system and needs a tenth of the memory
of Python. A shell cannot do this work. It does not report the exit status of a process that it has not started itself.
Between a program and its parent, a shell would also remove environment variables with names such as `discovery.type`.
"""

from __future__ import annotations

import errno
import os
import signal
from pathlib import Path
from typing import Final, NoReturn

from quorate.adapters.process import guard_process, kernel

PERL: Final = "/usr/bin/perl"
READY: Final = "ready"
EMPTY: Final = "empty"
_CODE: Final = f"""
$0 = "quorate-sandbox";
syswrite(STDOUT, "{READY}\\n");
while (sysread(STDIN, $_, 1)) {{
    syswrite(STDOUT, "$_ $?\\n") while ($_ = wait) > 0;
    syswrite(STDOUT, "{EMPTY}\\n");
}}
"""
"""Wait for a byte, which says that a program was started. Report the exit status of each process that ends, and report
when none is left. Then wait for the next byte. The input ends if the resource host has ended."""


def namespaces() -> int:
    """Return the kinds of namespaces that each sandbox of this process gets, as flags, without the mount namespace.

    Only root may make a process-id namespace. Other users may do it within a user namespace of their own.
    """
    return kernel.CLONE_NEWPID | (0 if os.geteuid() == 0 else kernel.CLONE_NEWUSER)


def make_first_process(kinds: int, control_group: str, wake: int, status: int) -> None:
    """Fork the first process of a new sandbox with namespaces of these kinds.

    With the folder of a `control_group`, the process is the guard of a machine sandbox (`guard_process`).

    `wake` becomes the standard input of the first process, and `status` its standard output. The first process writes
    these lines: its pid (0 if there is no such process), and then `ready`, or the reason why it could not start.
    """
    user, group = os.geteuid(), os.getegid()
    try:
        if kernel.fork_sibling(kinds) == 0:
            _become_first_process(kinds, control_group, wake, status, user, group)
    except OSError as problem:
        os.write(status, f"0\n{_explain(problem, user)}\n".encode())


def _explain(problem: OSError, user: int) -> str:
    if user == 0 or problem.errno not in (errno.EPERM, errno.EACCES, errno.ENOSPC):
        return str(problem)
    return (
        f"this machine does not let user {user} create namespaces ({problem}). Start the node as root, or allow user "
        "namespaces: see the kernel settings user.max_user_namespaces, kernel.unprivileged_userns_clone and "
        "kernel.apparmor_restrict_unprivileged_userns"
    )


def _become_first_process(kinds: int, control_group: str, wake: int, status: int, user: int, group: int) -> NoReturn:
    try:
        # /proc still belongs to the namespace of the host, and so names the process as the host sees it.
        os.write(status, f"{os.readlink('/proc/self')}\n".encode())  # noqa: PTH115 - fewer steps in this process
        if not control_group:  # a guard must outlive the host
            kernel.die_with_parent(signal.SIGKILL)
        if kinds & kernel.CLONE_NEWUSER:
            Path("/proc/self/setgroups").write_text("deny")
            Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
            Path("/proc/self/gid_map").write_text(f"{group} {group} 1")
        if kinds & kernel.CLONE_NEWNS and control_group:
            guard_process.hide_login_manager()
        elif kinds & kernel.CLONE_NEWNS:
            kernel.mount("none", "/proc", "none", kernel.MS_PRIVATE)  # all other mounts still reach the node
            kernel.mount("proc", "/proc", "proc", kernel.MS_NOSUID | kernel.MS_NODEV | kernel.MS_NOEXEC)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        os.setsid()
        os.chdir("/")
        os.dup2(wake, 0)
        status = os.dup2(status, 1)
        os.closerange(3, os.sysconf("SC_OPEN_MAX"))
        words = [guard_process.CODE, control_group] if control_group else [_CODE]
        os.execve(PERL, [PERL, "-f", "-e", *words], {})  # noqa: S606 - no shell is needed
    except OSError as problem:
        os.write(status, f"{_explain(problem, user)}\n".encode())
    finally:
        os._exit(1)
