"""Run the first process of a lab machine, which makes the namespaces of the machine.

The namespaces are those for network, mounts, process ids, host name and inter-process communication. When the
namespaces exist, the first process only reads the exit status of processes that have ended. If the first process is
killed, the kernel kills all other processes of the machine, so this is like a loss of power. Commands on the machine
enter its namespaces by themselves. With `--systemd`, the first process becomes a real systemd as soon as the networks
are connected (`lab.systemd_machine`).

This program forks. The parent writes the child into the ledger before the child may act, and then ends. The child is
the first process, with process id 1 in its namespace. The child gives the machine its own /proc and /run, and its own
/etc/quorate, /var/lib/quorate and /var/log/quorate. The three folders with the name `quorate` need not exist on the
real computer. Therefore /etc, /var/lib and /var/log get a writable layer that disappears with the machine, and the
machine's folders are mounted there. The first two are on the machine's disk (`lab.machine_disk`). Then the child prints
`ready`.

    python -m quorate.lab.first_process <machine> <folder of the machine> <ledger> [--systemd [option of systemd]]
"""

from __future__ import annotations

import os
import signal
import socket
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NoReturn

from quorate.adapters.process import kernel
from quorate.lab import machine_disk, systemd_machine
from quorate.lab.ledger import Ledger, Process
from quorate.lab.plan import SHARED_FOLDER, SHARED_POINT

CLONE_NEWUTS: Final = 0x0400_0000
CLONE_NEWIPC: Final = 0x0800_0000
CLONE_NEWNET: Final = 0x4000_0000
CLONE_NEWCGROUP: Final = 0x0200_0000
ALL: Final = kernel.CLONE_NEWNS | kernel.CLONE_NEWPID | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWNET
READY: Final = "ready"

NETWORKS_CONNECTED: Final = signal.SIGUSR1
"""The signal after which a machine with systemd boots. A real machine has its network cards when it boots, too."""

LOG_FOLDER: Final = "log"
"""The name of /var/log/quorate in the machine's folder. It is not on the disk, so it has the last lines before a power
loss, and people can read it while the machine is off."""


def main(machine: str, folder: Path, ledger: Ledger, options: Sequence[str]) -> None:
    """Make the namespaces of a machine, fork its first process, and write this process into the ledger."""
    kernel.unshare(ALL | CLONE_NEWCGROUP if options else ALL)
    parent_done, release_child = os.pipe()
    child = os.fork()
    if child == 0:
        os.close(release_child)
        if os.read(parent_done, 1) == b"":
            os._exit(1)  # the parent ended before it could write this process into the ledger
        os.close(parent_done)
        _run_first_process(machine, folder, options)
    ledger.record_process(machine, Process.of(child))
    os.write(release_child, b"g")


def _run_first_process(machine: str, folder: Path, options: Sequence[str]) -> NoReturn:
    code = 1
    try:
        if options:
            _boot_systemd(machine, folder, options[1:])
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGCHLD})
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
        socket.sethostname(machine)
        _mount_all(folder)
        print(READY, flush=True)
        _close_outputs()
        while True:
            signal.sigwait({signal.SIGCHLD})
            _reap()
    except OSError as problem:
        print(problem, file=sys.stderr, flush=True)
    finally:
        os._exit(code)


def _boot_systemd(machine: str, folder: Path, options: Sequence[str]) -> NoReturn:
    signal.pthread_sigmask(signal.SIG_BLOCK, {NETWORKS_CONNECTED})
    socket.sethostname(machine)
    _mount("--make-rprivate", "/")
    _mount("-t", "tmpfs", "-o", "mode=755", "run", "/run")
    root = systemd_machine.make_root(machine, folder)
    print(READY, flush=True)
    _close_outputs()
    signal.sigwait({NETWORKS_CONNECTED})
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {NETWORKS_CONNECTED})
    systemd_machine.start(root, tuple(options))


def _close_outputs() -> None:
    nothing = os.open("/dev/null", os.O_RDWR)
    for descriptor in (0, 1, 2):
        os.dup2(nothing, descriptor)


def _mount_all(folder: Path) -> None:
    _mount("--make-rprivate", "/")  # later mounts must not appear on the real computer
    _mount("--make-rshared", "/")  # systemd also does this first on every machine
    _mount("-t", "proc", "proc", "/proc")
    _mount("-t", "tmpfs", "-o", "mode=755", "run", "/run")
    machine_disk.mount(folder)
    disk = machine_disk.POINT
    for below, own in {"/etc": disk / "etc", "/var/lib": disk / "state", "/var/log": folder / LOG_FOLDER}.items():
        upper, work = Path(f"/run/lab/{own.name}/upper"), Path(f"/run/lab/{own.name}/work")
        for made in (upper, work, own):
            made.mkdir(parents=True, exist_ok=True)
        _mount("-t", "overlay", "-o", f"lowerdir={below},upperdir={upper},workdir={work}", "overlay", below)
        place = Path(below) / "quorate"
        place.mkdir(exist_ok=True)
        _mount("--bind", str(own), str(place))
    Path("/run/quorate").mkdir()
    shared = Path(SHARED_POINT)
    shared.mkdir(parents=True)
    _mount("--bind", str(folder.parent / SHARED_FOLDER), str(shared))


def _mount(*words: str) -> None:
    machine_disk.run("mount", *words)


def _reap() -> None:
    try:
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    except ChildProcessError:
        pass


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), Ledger(Path(sys.argv[3])), sys.argv[4:])
