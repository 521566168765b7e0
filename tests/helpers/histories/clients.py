"""How clients write numbers to a service, and read them back. They run in the network of the lab's client machine.

Each method raises OSError unless the service has acknowledged the request.
"""

from __future__ import annotations

import http.client
import os
import re
import socket
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol

from promises import check_one_owner
from real_nodes.under_watch import until

from quorate.lab.plan import CLIENT_NETWORK, LAB_DIRECTORY_ENV_VAR, SHARED_DIRECTORY
from quorate.lab.probes.nfs_file import NfsFile

TIMEOUT_S: Final = 5.0


class Client(Protocol):
    def write(self, number: int) -> None: ...

    def read(self) -> set[int]: ...


def numbers_in(text: str) -> set[int]:
    return set(map(int, re.findall(r"\d+", text)))


def output(*words: str) -> str:
    try:
        done = subprocess.run(words, capture_output=True, text=True, check=False, input="", timeout=TIMEOUT_S)
    except subprocess.TimeoutExpired as problem:
        raise TimeoutError(words[0]) from problem
    if done.returncode:
        raise OSError(done.stdout + done.stderr)
    return done.stdout


def fetch(host: str, port: int, path: str) -> str:
    connection = http.client.HTTPConnection(host, port, timeout=TIMEOUT_S)
    try:
        connection.request("GET", path)
        response = connection.getresponse()
        if response.status != 200:
            raise OSError(f"HTTP status {response.status}")
        return response.read().decode()
    except http.client.HTTPException as problem:
        raise OSError(repr(problem)) from problem
    finally:
        connection.close()


@dataclass(frozen=True)
class Web:
    """A client of `ledger_program`. If `host` is a function, the client asks it before each request."""

    host: str | Callable[[], str]
    port: int
    path: str = "/"

    def _fetch(self, query: str) -> str:
        return fetch(self.host if isinstance(self.host, str) else self.host(), self.port, self.path + query)

    def write(self, number: int) -> None:
        self._fetch(f"?{number}")

    def read(self) -> set[int]:
        return numbers_in(self._fetch(""))


@dataclass(frozen=True)
class Published:
    """Writes to one server of a group, and reads from another one. A job may need `delay_s` to publish a number."""

    writer: Client
    reader: Client
    delay_s: float = 0.0

    def write(self, number: int) -> None:
        self.writer.write(number)

    def read(self) -> set[int]:
        written = self.writer.read()
        until("the numbers are published", lambda: written <= self.reader.read(), self.delay_s)
        return self.reader.read()


@dataclass(frozen=True)
class Program:
    """A client program, and the last argument for each of its two requests."""

    words: tuple[str, ...]
    writes: str
    reads: str

    def write(self, number: int) -> None:
        output(*self.words, self.writes.format(number))

    def read(self) -> set[int]:
        return numbers_in(output(*self.words, self.reads))


def sql(*words: str) -> Program:
    write = "CREATE TABLE IF NOT EXISTS written (number int); INSERT INTO written VALUES ({})"
    return Program(words, write, "SELECT number FROM written")


def smb(share: str, user: str) -> Program:
    """Each number is a file that contains it. The file must have all its bytes to count."""
    client = f"smbclient {share} --user {user} --option 'client min protocol=SMB3' --command"
    write = f'printf %8s {{0}} | {client} "put - n{{0}}"'
    return Program(("bash", "-o", "pipefail", "-c"), write, f"{client} ls | awk '$3 == 8 {{print $1}}'")


@dataclass
class Nfs:
    """Writes each number at its own offset of one file, which it keeps open."""

    host: str
    directory: str
    _file: NfsFile | None = None

    def write(self, number: int) -> None:
        file, self._file = self._file or self._open(), None
        try:
            file.write(8 * number, b"%7d\n" % number)
        except OSError:
            file.close()
            raise
        self._file = file

    def read(self) -> set[int]:
        with self._open() as file:
            return numbers_in(file.read(1 << 19).decode())

    def _open(self) -> NfsFile:
        return NfsFile(self.host, 2049, self.directory, "numbers", timeout_s=TIMEOUT_S)


GUEST: Final = (
    bytes.fromhex(
        "31c0 8ed8 8ec0 b82002 e83d00"  # read 32 sectors into the buffer
        "bf0080 b90040 30c0 f2ae 4f"  # find the end of its text
        "fb f4 bafd03 ec a801 74f6 b2f8 ec"  # sleep until the serial port has a byte
        "3c3f 740d aa 3c3b 75ec"  # unless it is "?", append it
        "b82003 e81600 eb0d"  # after ";", write the buffer to the disk
        "be0080 ac 84c0 7405 e81700 ebf6"  # after "?", send the text
        "b00a e81000 ebd0"  # acknowledge both with a line break
        "bb0080 b90200 ba8000 cd13 72fe c3"  # subroutine: call the BIOS for the disk, and hang if that fails
        "50 bafd03 ec a820 74fb 58 b2f8 ee c3"  # subroutine: send a byte
    ).ljust(510, b"\0")
    + b"\x55\xaa"
)
"""The boot sector of a virtual machine that keeps on its disk what it receives on its serial port."""


@dataclass(frozen=True)
class Guest:
    """A client of `GUEST`, whose serial port is a TCP port."""

    host: str
    port: int

    def _request(self, text: str) -> str:
        with socket.create_connection((self.host, self.port), TIMEOUT_S) as connection, connection.makefile() as lines:
            connection.sendall(text.encode())
            if not (line := lines.readline()).endswith("\n"):
                raise ConnectionError("the response is incomplete")
            return line

    def write(self, number: int) -> None:
        # A late acknowledgement of an earlier request could reach this connection. So the guest must show the number.
        self._request(f" {number};")
        if number not in self.read():
            raise OSError("the guest has not received the number")

    def read(self) -> set[int]:
        if not (found := numbers_in(self._request("?"))):
            raise OSError("that was an acknowledgement, or the guest has no numbers")
        return found


def by_name(name: str) -> str:
    """Return the address that the name server of the client has for a name."""
    if not (address := output("dig", "@127.0.0.1", "+short", name).strip()):
        raise OSError(f"{name} has no address")
    return address


def by_probe_port(port: int) -> str:
    """Return the address of the node whose probe port is open, as a load balancer finds it."""

    def is_open(address: str) -> bool:
        with socket.socket() as probe:
            probe.settimeout(0.3)
            return probe.connect_ex((address, port)) == 0

    if not (found := list(filter(is_open, map(CLIENT_NETWORK.address, (1, 2, 3))))):
        raise OSError("no probe port is open")
    check_one_owner(found[1:] if found[1:] and is_open(found[0]) else ())  # the group can move between two probes
    return found[-1]


def by_cloud(address: str) -> str:
    """Route an address to the node that has last claimed it in the file `cloud`, as a cloud does. Return it."""
    node = Path(os.environ[LAB_DIRECTORY_ENV_VAR], SHARED_DIRECTORY, "cloud").read_text().strip()
    output("ip", "route", "replace", address, "via", f"{CLIENT_NETWORK.prefix}.{node.removeprefix('node')}")
    return address
