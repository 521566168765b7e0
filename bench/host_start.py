"""Measure the memory of a resource host, and how long it takes to start an application or to bring an address online.

Run it as root: `python bench/host_start.py`. It also measures the renewal of the address guard. It makes its own
network namespace and removes it at the end. It prints one line per figure.
"""

from __future__ import annotations

import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median

from figures import exit_status, report, sized
from quorate.adapters.kernel.packet_filter import AddressGuard
from quorate.adapters.process import syscalls
from quorate.runtime.command_lines import python_module_argv
from quorate.wire.host_channel import (
    Offline,
    Online,
    Open,
    Prepare,
    ReportedState,
    ResourceHostCommand,
    ResourceHostReport,
    StateReport,
    encode,
    report_decoder,
)

ROUNDS = sized(30, 2)
CLONE_NEWNET = 0x4000_0000


class Service:
    """The daemon's end of the connection to one host."""

    def __init__(self, path: Path) -> None:
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        while self._socket.connect_ex(str(path)):
            time.sleep(0.002)
        self._decoder = report_decoder()
        self._pending: list[ResourceHostReport] = []

    def send(self, *commands: ResourceHostCommand) -> None:
        """Send commands to the host."""
        self._socket.sendall(b"".join(encode(command) for command in commands))

    def until(self, state: ReportedState) -> None:
        """Wait until the host reports this state."""
        while True:
            while self._pending:
                report = self._pending.pop(0)
                if isinstance(report, StateReport) and report.state is state:
                    return
                if isinstance(report, StateReport) and report.state is ReportedState.FAILED:
                    raise SystemExit(report.detail)
            data = self._socket.recv(65536)
            if not data:
                raise SystemExit("the resource host has ended")
            self._pending += self._decoder.feed(data)


def timed_ms(act: Callable[[], object]) -> float:
    start_s = time.perf_counter()
    act()
    return (time.perf_counter() - start_s) * 1000


def say(name: str, times_ms: list[float], target_ms: float | None = None) -> None:
    """Report the median of these times."""
    worst_ms = sorted(times_ms)[int(len(times_ms) * 0.95)]
    report(name, median(times_ms), "ms", target_ms, note=f"95 % are below {worst_ms:.3g} ms")


def memory_mb(pid: int) -> tuple[float, float]:
    """Return the resident and the proportional memory of a process, in MB."""
    text = Path(f"/proc/{pid}/smaps_rollup").read_text()
    found = {name: int(size) / 1024 for name, size in re.findall(r"^(Rss|Pss):\s+(\d+)", text, re.MULTILINE)}
    return found["Rss"], found["Pss"]


def private_mb(pid: int) -> float:
    """Return the memory that a process and its children share with no other process, in MB."""
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    texts = [Path(f"/proc/{one}/smaps_rollup").read_text() for one in (pid, *children)]
    return sum(int(size) for text in texts for size in re.findall(r"^Private_\w+:\s+(\d+)", text, re.MULTILINE)) / 1024


def another_host(directory: Path) -> None:
    """Print the memory that a resource of its own host needs: that of a host beside another one."""
    path = directory / "own.sock"
    words = python_module_argv("quorate.resource_host", "--name", "own", "--socket", str(path))
    host = subprocess.Popen([*words, "--lease", "-", "--holdings", "-"])
    try:
        service = Service(path)
        service.send(Open("o", "misbehaving_types:WellBehaved", "o", {}), Online("o", 1))
        service.until(ReportedState.ONLINE)
        report("memory of one more resource host, with its helper", private_mb(host.pid), "MB", 30)
    finally:
        host.kill()
        host.wait()


def cycle(service: Service, spec: Open, first_token: int = 1) -> tuple[list[float], list[float]]:
    """Return the times in milliseconds to come online and to go offline.

    If `first_token` is above 1, the resource is prepared before each start.
    """
    service.send(spec)
    service.until(ReportedState.OFFLINE)
    up_ms, down_ms = [], []
    for token in range(first_token, first_token + ROUNDS):
        if first_token > 1:
            service.send(Prepare(spec.resource_id))
            time.sleep(0.12)

        def up(token: int = token) -> None:
            service.send(Online(spec.resource_id, token))
            service.until(ReportedState.ONLINE)

        def down(token: int = token) -> None:
            service.send(Offline(spec.resource_id, token))
            service.until(ReportedState.OFFLINE)

        up_ms.append(timed_ms(up))
        down_ms.append(timed_ms(down))
    return up_ms, down_ms


def plain_start() -> None:
    """Start and end a program without a host, to show what the kernel and the C library need."""
    pid = os.posix_spawn("/bin/true", ["true"], {})
    os.waitpid(pid, 0)


def inside() -> None:
    """Run all measurements in the new namespace."""
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "link", "add", "veth0", "type", "veth", "peer", "veth1"], check=True)
    for name in ("veth0", "veth1"):
        subprocess.run(["ip", "link", "set", name, "up"], check=True)
    subprocess.run(["ip", "addr", "add", "192.0.2.1/24", "dev", "veth0"], check=True)
    guard = AddressGuard()
    guard.install()
    guard.renew(600_000)
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory) / "bench.sock"
        words = [*python_module_argv("quorate.resource_host", "--name", "bench", "--socket", str(path))]
        words += ["--lease", "-", "--holdings", "-", "--guard", "quorate"]
        start_s = time.perf_counter()
        host = subprocess.Popen(words)
        try:
            service = Service(path)
            say("resource host ready", [(time.perf_counter() - start_s) * 1000], 500)
            application = Open("a", "generic_application", "a", {"command_line": "sleep 86400", "user": "root"})
            up_ms, down_ms = cycle(service, application)
            say("application online", up_ms, 20)
            say("application offline", down_ms, 20)
            say("bare start and end of a program", [timed_ms(plain_start) for _ in range(ROUNDS)])
            address = Open("i", "ip_address", "i", {"address": "192.0.2.77", "prefix_length": 24})
            say("address online, with a probe of 100 ms", cycle(service, address)[0], 110)
            prepared, down_ms = cycle(service, address, 1 + ROUNDS)
            say("address online, prepared", prepared, 10)
            say("address offline", down_ms, 10)
            resident_mb, proportional_mb = memory_mb(host.pid)
            children = Path(f"/proc/{host.pid}/task/{host.pid}/children").read_text().split()
            helper_mb = sum(memory_mb(int(pid))[1] for pid in children)
            note = f"{resident_mb:.1f} MB resident"
            report("proportional memory of a resource host", proportional_mb, "MB", 30, note=note)
            report("proportional memory of its process helper", helper_mb, "MB", 10)
            another_host(Path(directory))
        finally:
            host.kill()
            host.wait()
    say("renewal of the address guard", [timed_ms(lambda: guard.renew(600_000)) for _ in range(1000)], 0.3)
    guard.remove()


def main() -> None:
    if os.geteuid() != 0:
        raise SystemExit("bench/host_start.py needs network namespaces; run it as root")
    syscalls.unshare(CLONE_NEWNET)  # the namespace ends with this process
    inside()
    sys.exit(exit_status())


if __name__ == "__main__":
    main()
