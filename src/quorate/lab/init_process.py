"""The init process (PID 1) of a lab machine, in new network, mount, PID, UTS and IPC namespaces.

    python -m quorate.lab.init_process <machine> <machine directory> <ledger> [--systemd [systemd option]]

The program creates the namespaces and forks. The parent records the child in `<ledger>`, the lab's cleanup list, and
exits. The child mounts the machine's own /proc, /run and Quorate directories, and prints `ready`. From then on, the
child only reaps zombies or, with `--systemd`, execs systemd (`lab.systemd_machine`).

Killing the child simulates a power loss, because the kernel then kills all other processes of the machine.
"""

from __future__ import annotations

import os
import signal
import socket
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NoReturn

from quorate.adapters.process import syscalls
from quorate.lab import machine_disk, systemd_machine
from quorate.lab.cleanup_ledger import CleanupLedger, ProcessIdentity
from quorate.lab.plan import SHARED_DIRECTORY, SHARED_MOUNT_POINT

CLONE_NEWUTS: Final = 0x0400_0000
CLONE_NEWIPC: Final = 0x0800_0000
CLONE_NEWNET: Final = 0x4000_0000
CLONE_NEWCGROUP: Final = 0x0200_0000
ALL_NAMESPACES: Final = syscalls.CLONE_NEWNS | syscalls.CLONE_NEWPID | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWNET
READY_MESSAGE: Final = "ready"

NETWORKS_CONNECTED_SIGNAL: Final = signal.SIGUSR1
"""The signal that lets a machine with systemd boot. A real machine also has its network cards at boot."""

LOG_DIRECTORY: Final = "log"
"""The name of /var/log/quorate in the machine's directory. It is not on the disk, so it keeps the last lines before
a power loss, and is readable while the machine is off."""


def main(machine: str, directory: Path, ledger: CleanupLedger, options: Sequence[str]) -> None:
    """Create a machine's namespaces, fork its init process, and record the PID for the lab's cleanup."""
    syscalls.unshare(ALL_NAMESPACES | CLONE_NEWCGROUP if options else ALL_NAMESPACES)
    parent_done, release_child = os.pipe()
    child = os.fork()
    if child == 0:
        os.close(release_child)
        if os.read(parent_done, 1) == b"":
            os._exit(1)  # the parent exited before it recorded this process in the ledger
        os.close(parent_done)
        _run_init_process(machine, directory, options)
    ledger.record_process(machine, ProcessIdentity.from_pid(child))
    os.write(release_child, b"g")


def _run_init_process(machine: str, directory: Path, options: Sequence[str]) -> NoReturn:
    code = 1
    try:
        if options:
            _boot_systemd(machine, directory, options[1:])
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGCHLD})
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
        socket.sethostname(machine)
        _mount_all(directory)
        print(READY_MESSAGE, flush=True)
        _close_outputs()
        while True:
            signal.sigwait({signal.SIGCHLD})
            _reap()
    except OSError as problem:
        print(problem, file=sys.stderr, flush=True)
    finally:
        os._exit(code)


def _boot_systemd(machine: str, directory: Path, options: Sequence[str]) -> NoReturn:
    signal.pthread_sigmask(signal.SIG_BLOCK, {NETWORKS_CONNECTED_SIGNAL})
    socket.sethostname(machine)
    _mount("--make-rprivate", "/")
    _mount("-t", "tmpfs", "-o", "mode=755", "run", "/run")
    root = systemd_machine.create_root(machine, directory)
    print(READY_MESSAGE, flush=True)
    _close_outputs()
    signal.sigwait({NETWORKS_CONNECTED_SIGNAL})
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {NETWORKS_CONNECTED_SIGNAL})
    systemd_machine.start(root, tuple(options))


def _close_outputs() -> None:
    nothing = os.open("/dev/null", os.O_RDWR)
    for descriptor in (0, 1, 2):
        os.dup2(nothing, descriptor)


def _mount_all(directory: Path) -> None:
    _mount("--make-rprivate", "/")  # later mounts must not propagate to the host
    _mount("--make-rshared", "/")  # systemd also does this first on every machine
    _mount("-t", "proc", "proc", "/proc")
    _mount("-t", "tmpfs", "-o", "mode=755", "run", "/run")
    machine_disk.mount(directory)
    disk = machine_disk.MOUNT_POINT
    for below, own in {"/etc": disk / "etc", "/var/lib": disk / "state", "/var/log": directory / LOG_DIRECTORY}.items():
        layers = disk / "var-lib" if below == "/var/lib" else Path("/run/lab", own.name)  # databases keep data there
        upper, work = layers / "upper", layers / "work"
        for made in (upper, work, own):
            made.mkdir(parents=True, exist_ok=True)
        _mount("-t", "overlay", "-o", f"lowerdir={below},upperdir={upper},workdir={work}", "overlay", below)
        place = Path(below) / "quorate"
        place.mkdir(exist_ok=True)
        _mount("--bind", str(own), str(place))
    Path("/run/quorate").mkdir()
    shared = Path(SHARED_MOUNT_POINT)
    shared.mkdir(parents=True)
    _mount("--bind", str(directory.parent / SHARED_DIRECTORY), str(shared))


def _mount(*argv: str) -> None:
    machine_disk.run("mount", *argv)


def _reap() -> None:
    try:
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    except ChildProcessError:
        pass


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), CleanupLedger(Path(sys.argv[3])), sys.argv[4:])
