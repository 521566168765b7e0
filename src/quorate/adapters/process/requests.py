"""The requests of a resource host to its process helper.

A request is one packet: an object as JSON, and open files that the helper gets with it. The helper never answers a
request. All results come through the pipes that belong to a request. So a request can be given up at any time, and it
can be repeated if its pipe ends without a result, because then the helper had ended.
"""

from __future__ import annotations

import json
import os
from dataclasses import dataclass
from typing import Final

SIZE_LIMIT_BYTES: Final = 150_000
"""The largest size of a request in bytes. One request is one packet, and the default send buffer of a Unix socket is
about 200 KB."""
FILES_LIMIT: Final = 3
"""The largest number of open files that belong to a request."""

GROUP_VARIABLE: Final = "QUORATE_HELPER_GROUP"
"""The environment variable with the `cgroup.procs` file that a helper joins, if the host itself has limits."""


@dataclass(frozen=True, slots=True)
class OpenSandbox:
    """Make the first process of a new sandbox. Files: its standard input and its standard output."""

    control_group: str = ""
    """The folder of the control group of a machine sandbox. The new process is then its guard."""


@dataclass(frozen=True, slots=True)
class AdoptSandbox:
    """Watch a sandbox from now on, and accept requests for it. File: the pid handle of its first process."""

    sandbox: int
    control_group: str = ""
    """The folder of the control group of a machine sandbox."""


@dataclass(frozen=True, slots=True)
class StartProgram:
    """Start a program in a sandbox.

    Files: the standard input of the first process, the pipe for the report about the start, and the output of the
    program. In a machine sandbox, the first file is the pipe for the exit status of the program.
    """

    sandbox: int
    arguments: list[str]
    working_folder: str
    environment: dict[str, str]
    user: str
    open_files: int
    has_network: bool
    allow_new_privileges: bool
    groups: list[str]
    socket: str
    """The socket that the user of the program gets, or an empty text."""
    oom_score_adj: int = 0


@dataclass(frozen=True, slots=True)
class SendSignals:
    """Send signals to processes in a sandbox. `target` is the first argument of kill(2), as seen in the sandbox."""

    sandbox: int
    target: int
    signals: list[int]


@dataclass(frozen=True, slots=True)
class ReadOutput:
    """Read the output of a program until its end, and write it to a log file or to the cluster log.

    Files: the output, the pipe for lines of the cluster log, and the `secrets_file` if the resource has secrets.
    """

    log_path: str
    log_limit_bytes: int
    user: str


Request = OpenSandbox | AdoptSandbox | StartProgram | SendSignals | ReadOutput
_KINDS: Final = {kind.__name__: kind for kind in (OpenSandbox, AdoptSandbox, StartProgram, SendSignals, ReadOutput)}


def encode(request: Request) -> bytes:
    """Return a request as a packet."""
    content = {name: getattr(request, name) for name in request.__slots__}  # `asdict` takes ten times as long
    return json.dumps([type(request).__name__, content]).encode()


def decode(packet: bytes) -> Request:
    """Return the request in a packet."""
    kind, fields = json.loads(packet)
    return _KINDS[kind](**fields)


def secrets_file(secrets: tuple[str, ...]) -> int:
    """Return an open file in memory with the texts that a helper must hide. They may be too large for a packet."""
    descriptor = os.memfd_create("secrets")
    os.write(descriptor, json.dumps(secrets).encode())
    return descriptor


def read_secrets_file(descriptor: int) -> list[str]:
    """Return the texts in a file of `secrets_file`, and close the file."""
    secrets: list[str] = json.loads(os.pread(descriptor, os.fstat(descriptor).st_size, 0))
    os.close(descriptor)
    return secrets
