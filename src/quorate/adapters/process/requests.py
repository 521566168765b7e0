"""Requests from a resource host to its process helper.

A request is one packet of JSON with attached file descriptors. The helper never replies: all results come through the
request's pipes. So a request can be abandoned at any time. It can be retried if its pipe closes without a result, which
means that the helper has exited.
"""

from __future__ import annotations

import json
import os
from dataclasses import dataclass
from typing import Final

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
    """A request that the process helper manage an existing sandbox. Attached: the pidfd of its init process."""

    sandbox: int
    control_group: str = ""
    """The cgroup directory of a machine sandbox."""


@dataclass(frozen=True, slots=True)
class StartProgram:
    """A request to start a program in a sandbox.

    Attached descriptors: init's stdin (in a cgroup-based sandbox, the pipe for the exit status), the pipe for the PID
    or start error, and the program's output.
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
    """Send signals to processes in a sandbox. `target` is the first argument of kill(2), as seen in the sandbox."""

    sandbox: int
    target: int
    signals: list[int]


@dataclass(frozen=True, slots=True)
class ReadOutput:
    """Copy a program's output to a log file or the cluster log, until EOF.

    Descriptors: the output, the pipe for the cluster log, and the `create_secrets_memfd` if the resource has secrets.
    """

    log_path: str
    log_limit_bytes: int
    user: str


Request = OpenSandbox | AdoptSandbox | StartProgram | SendSignals | ReadOutput
_KINDS: Final = {kind.__name__: kind for kind in (OpenSandbox, AdoptSandbox, StartProgram, SendSignals, ReadOutput)}


def encode(request: Request) -> bytes:
    """Serialize a request to the process helper as one JSON packet."""
    content = {name: getattr(request, name) for name in request.__slots__}  # `asdict` takes ten times as long
    return json.dumps([type(request).__name__, content]).encode()


def decode(packet: bytes) -> Request:
    """Parse a JSON packet into a request to the process helper."""
    kind, fields = json.loads(packet)
    return _KINDS[kind](**fields)


def create_secrets_memfd(secrets: tuple[str, ...]) -> int:
    """Return a memfd with the secrets that the helper must mask. They may be too large for a packet."""
    descriptor = os.memfd_create("secrets")
    os.write(descriptor, json.dumps(secrets).encode())
    return descriptor


def read_secrets_memfd(descriptor: int) -> list[str]:
    """Return the secrets in a `create_secrets_memfd`, and close it."""
    secrets: list[str] = json.loads(os.pread(descriptor, os.fstat(descriptor).st_size, 0))
    os.close(descriptor)
    return secrets
