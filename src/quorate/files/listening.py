"""Find the process that listens on a local TCP port.

Any user can see that a port is in use, but seeing the process name requires access to that process.
"""

from __future__ import annotations

import contextlib
import functools
import ipaddress
import itertools
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

from quorate.files.cgroups import cgroup_of
from quorate.model.text.formatting import printable_text

Address = ipaddress.IPv4Address | ipaddress.IPv6Address

_TABLES: Final = ("tcp", "tcp6")
_LISTEN_STATE: Final = "0A"
_CONNECTED_STATES: Final = ("01", "08")
"""ESTABLISHED, and CLOSE_WAIT for a client that has given up."""
_WORD_BYTES: Final = 4


class Listener(NamedTuple):
    """A listening TCP socket. `backlog` counts the connections that wait to be accepted."""

    address: Address
    port: int
    backlog: int


def tcp_listeners() -> dict[str, Listener]:
    """Return all listening TCP sockets. Keys look like `socket:[INODE]`."""
    found = {}
    for table in _TABLES:
        # The kernel lists listening sockets first. A busy server has thousands of others.
        for fields in itertools.takewhile(lambda fields: fields[3] == _LISTEN_STATE, map(str.split, _rows(table))):
            (host, port), backlog = fields[1].split(":"), fields[4].partition(":")[2]
            found[f"socket:[{fields[9]}]"] = Listener(_address(host), int(port, 16), int(backlog, 16))
    return found


def listening_sockets(port: int) -> dict[str, Address]:
    """Map each socket that listens on a TCP port to its IP address. Keys look like `socket:[INODE]`."""
    return {name: one.address for name, one in tcp_listeners().items() if one.port == port}


def waiting_clients(port: int) -> set[str]:
    """Return an opaque name for each connection to a local port that no process has accepted yet."""
    ending = f":{port:04X}"
    rows = (line.split() for table in _TABLES for line in _rows(table) if ending in line)
    return {row[2] for row in rows if row[1].endswith(ending) and row[3] in _CONNECTED_STATES and row[9] == "0"}


def ephemeral_ports() -> range:
    """Return the ports from which the kernel chooses if a program asks for any free one."""
    first, last = Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()
    return range(int(first), int(last) + 1)


def _rows(table: str) -> Iterator[str]:
    with contextlib.suppress(FileNotFoundError), Path(f"/proc/net/{table}").open() as lines:  # no IPv6
        yield from itertools.islice(lines, 1, None)


@functools.lru_cache(maxsize=256)
def _address(host: str) -> Address:
    raw = bytes.fromhex(host)
    found = ipaddress.ip_address(b"".join(raw[at : at + _WORD_BYTES][::-1] for at in range(0, len(raw), _WORD_BYTES)))
    return getattr(found, "ipv4_mapped", None) or found


def listening_program(address: str, port: int) -> str:
    """Describe the process whose listening socket conflicts with this address and port, or return "" if none."""
    wanted = ipaddress.ip_address(address)
    for name, found in sorted(listening_sockets(port).items(), key=lambda entry: entry[1].version != wanted.version):
        if found.is_unspecified or wanted.is_unspecified or found == wanted:
            return _owner(name) or "another program"
    return ""


def _owner(socket: str) -> str:
    for pid in process_ids():
        if socket in open_files(pid):
            with contextlib.suppress(OSError):  # the process has just exited
                name = Path(f"/proc/{pid}/comm").read_bytes().decode(errors="replace").strip()
                group = cgroup_of(pid)
                is_unit = group.startswith("/system.slice/") and group.endswith(".service")
                unit = f" of {Path(group).name}" if is_unit and group != cgroup_of() else ""
                return printable_text(f"{name} (process {pid}{unit})")
    return ""


def process_ids() -> list[int]:
    """Return the PIDs of all processes."""
    return [int(name) for name in os.listdir("/proc") if name.isdigit()]  # noqa: PTH208 - Path is slow


def open_files(pid: int) -> Iterator[str]:
    """Yield the open files of a process, or nothing if it has exited or belongs to another user."""
    with contextlib.suppress(OSError):
        for name in os.listdir(f"/proc/{pid}/fd"):  # noqa: PTH208 - Path would take most of the time
            with contextlib.suppress(OSError):  # the file was closed a moment ago
                yield os.readlink(f"/proc/{pid}/fd/{name}")  # noqa: PTH115
