"""Define the requests of programs to the cluster, and the answers.

The programs of a resource send these requests as HTTP over the socket of their resource
(`resource_host.facilities.program_socket`). The resource host answers some of them itself, and passes the others on to
the service (`wire.host_channel`).
"""

from __future__ import annotations

from typing import Literal

import msgspec

from quorate.model.base import encode
from quorate.model.problems import Problem


class ProgramRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A request of a program. `path` begins with the version of the interface, such as `/v1/state`."""

    method: str
    path: str
    query: dict[str, str] = {}
    condition: str = ""
    """The version that a key must have, from the header If-Match. `0` means that the key must not exist."""
    body: bytes = b""
    from_root: bool = False
    """True if the program runs as root."""
    sender: Literal["program", "type", "unknown"] = "unknown"
    """Who asks: a program, or the code of the resource type. A resource host of release 2 does not say it."""

    @property
    def text(self) -> str:
        """Return the body as text in one line."""
        return " ".join(self.body.decode(errors="replace").split())


class ProgramAnswer(msgspec.Struct, frozen=True, kw_only=True):
    """The answer to a request. `version` is the version of a key, and empty for everything else."""

    status: int = 200
    body: bytes = b""
    is_json: bool = False
    version: str = ""


DISKS = "/v1/disks"
"""The path with which a resource host claims disks, with the UUID of each device as JSON. Programs cannot use it.

The status 423 says that another resource or the quorum has a disk.
"""

DONE = ProgramAnswer(status=204)
"""The answer to a request that has succeeded and returns nothing."""


def json_answer(value: object) -> ProgramAnswer:
    """Return an answer that contains the value as JSON."""
    return ProgramAnswer(body=encode(value) + b"\n", is_json=True)


def refusal(status: int, *problems: Problem) -> ProgramAnswer:
    """Return an answer with these problems, in the same form as the REST API."""
    return ProgramAnswer(status=status, body=encode({"problems": problems}) + b"\n", is_json=True)
