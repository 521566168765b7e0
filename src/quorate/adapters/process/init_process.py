"""The init process (PID 1) of a sandbox, which is the PID namespace of one resource's programs.

Init reaps all processes in the sandbox, and reports their exit statuses to the resource's manager process. If the
manager process exits, a parent-death signal kills init.

When init exits, the kernel kills all other processes in the namespace. So init's exit proves that the sandbox is empty.

Init is a short Perl script, because Perl is on every Debian system and needs a tenth of Python's memory.
"""

from __future__ import annotations

import errno
import os
import signal
from pathlib import Path
from typing import Final, NoReturn

from quorate.adapters.process import guard_process, syscalls

PERL_PATH: Final = "/usr/bin/perl"
READY_MESSAGE: Final = "ready"
SANDBOX_EMPTY_MESSAGE: Final = "empty"
_CODE: Final = f"""
$0 = "quorate-sandbox";
syswrite(STDOUT, "{READY_MESSAGE}\\n");
while (sysread(STDIN, $_, 1)) {{
    syswrite(STDOUT, "$_ $?\\n") while ($_ = wait) > 0;
    syswrite(STDOUT, "{SANDBOX_EMPTY_MESSAGE}\\n");
}}
"""
"""Init's loop: wait for a byte that announces a started program, then reap and report each process until none is
left. Exit on EOF, which means that the resource host has exited."""


def sandbox_clone_flags() -> int:
    """Return the clone flags for a sandbox's PID namespace: CLONE_NEWPID, plus CLONE_NEWUSER if not root."""
    return syscalls.CLONE_NEWPID | (0 if os.geteuid() == 0 else syscalls.CLONE_NEWUSER)


def fork_init_process(flags: int, cgroup: str, wake: int, status: int) -> None:
    """Fork the init process (PID 1) of a new sandbox, with the CLONE_NEW* `flags`.

    If `cgroup` is set, the child instead kills that cgroup when the caller dies. `wake` and `status` become the child's
    stdin and stdout. `status` gets two lines: the child's PID or 0, and then `ready` or an error message.
    """
    user, group = os.geteuid(), os.getegid()
    try:
        if syscalls.fork_sibling(flags) == 0:
            _become_init_process(flags, cgroup, wake, status, user, group)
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


def _become_init_process(flags: int, cgroup: str, wake: int, status: int, user: int, group: int) -> NoReturn:
    try:
        # /proc is still the resource host's, so this is the PID as the host sees it.
        os.write(status, f"{os.readlink('/proc/self')}\n".encode())  # noqa: PTH115 - fewer steps in this process
        if not cgroup:  # a guard must outlive the host
            syscalls.set_parent_death_signal(signal.SIGKILL)
        if flags & syscalls.CLONE_NEWUSER:
            Path("/proc/self/setgroups").write_text("deny")
            Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
            Path("/proc/self/gid_map").write_text(f"{group} {group} 1")
        if flags & syscalls.CLONE_NEWNS and cgroup:
            guard_process.hide_logind()
        elif flags & syscalls.CLONE_NEWNS:
            syscalls.mount("none", "/proc", "none", syscalls.MS_PRIVATE)  # all other mounts still propagate to the node
            syscalls.mount("proc", "/proc", "proc", syscalls.MS_NOSUID | syscalls.MS_NODEV | syscalls.MS_NOEXEC)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        os.setsid()
        os.chdir("/")
        os.dup2(wake, 0)
        status = os.dup2(status, 1)
        os.closerange(3, os.sysconf("SC_OPEN_MAX"))
        arguments = [guard_process.GUARD_PERL_SCRIPT, cgroup] if cgroup else [_CODE]
        os.execve(PERL_PATH, [PERL_PATH, "-f", "-e", *arguments], {})  # noqa: S606 - no shell is needed
    except OSError as problem:
        os.write(status, f"{_explain(problem, user)}\n".encode())
    finally:
        os._exit(1)
