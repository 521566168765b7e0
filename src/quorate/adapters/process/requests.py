"""Requests to the fork server, a helper process that starts the programs of resources.

A request is one JSON packet with attached file descriptors. Results come back only through attached pipes, so the
sender can abandon a request at any time. If a pipe closes without a result, the fork server has exited, and the request
can be retried.
"""

from __future__ import annotations

import json
import os
from dataclasses import dataclass
from typing import Final

from quorate import _compat

MAX_REQUEST_BYTES: Final = 150_000
"""Maximum request size. It must fit in one packet, and a Unix socket's default send buffer is about 200 KB."""
MAX_FDS_PER_REQUEST: Final = 3
"""Maximum number of file descriptors per request."""

HELPER_CGROUP_ENV_VAR: Final = "QUORATE_HELPER_GROUP"
"""The environment variable with the `cgroup.procs` file that a helper joins, if the host itself has limits."""


@dataclass(frozen=True, slots=True)
class OpenSandbox:
    """A request to fork the init process of a new sandbox. Attached descriptors: its stdin and stdout."""

    control_group: str = ""
    """The cgroup directory of a machine sandbox. The new process is then its guard."""


@dataclass(frozen=True, slots=True)
class AdoptSandbox:
    """A request that the fork server manage an existing sandbox. The pidfd of its init process is attached."""

    sandbox: int
    control_group: str = ""
    """The cgroup directory of a machine sandbox."""


@dataclass(frozen=True, slots=True)
class StartProgram:
    """A request that the fork server start a program in a sandbox.

    Attached pipes: one to monitor the program's exit, one for its PID or start error, and one for its output.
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
    """Path of the socket to chown to the program's user, or ""."""
    oom_score_adj: int = 0


@dataclass(frozen=True, slots=True)
class SendSignals:
    """A request to signal processes in a sandbox. `target` is the `pid` argument of kill(2) inside the sandbox."""

    sandbox: int
    target: int
    signals: list[int]


@dataclass(frozen=True, slots=True)
class ReadOutput:
    """A request to copy a program's output to a log file or to Quorate's own log, until EOF.

    Attached descriptors: the program's output, the log pipe, and optionally a memfd with secrets to mask.
    """

    log_path: str
    log_limit_bytes: int
    user: str


Request = OpenSandbox | AdoptSandbox | StartProgram | SendSignals | ReadOutput
_KINDS: Final = {kind.__name__: kind for kind in (OpenSandbox, AdoptSandbox, StartProgram, SendSignals, ReadOutput)}


def encode(request: Request) -> bytes:
    """Serialize a request to the fork server as one JSON packet."""
    content = {name: getattr(request, name) for name in request.__slots__}  # `asdict` takes ten times as long
    return json.dumps([type(request).__name__, content]).encode()


def decode(packet: bytes) -> Request:
    """Parse a JSON packet into a request to the fork server."""
    kind, fields = json.loads(packet)
    return _KINDS[kind](**fields)


def create_secrets_memfd(secrets: tuple[str, ...]) -> int:
    """Return a memfd with the secrets to mask in a program's output. A memfd avoids the size limit of a packet."""
    descriptor = _compat.memfd_create("secrets")
    os.write(descriptor, json.dumps(secrets).encode())
    return descriptor


def read_secrets_memfd(descriptor: int) -> list[str]:
    """Read the secrets from a memfd that `create_secrets_memfd` created, and close the memfd."""
    secrets: list[str] = json.loads(os.pread(descriptor, os.fstat(descriptor).st_size, 0))
    os.close(descriptor)
    return secrets
