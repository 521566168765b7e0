"""Requests from a resource's programs to the cluster, and their responses.

Programs send HTTP requests to their resource's socket (`resource_host.facilities.program_socket`). The process that
manages the resource answers some requests, and forwards the rest to the daemon (`wire.host_channel`).
"""

from __future__ import annotations

from typing import Literal

import msgspec

from quorate.model.base import encode
from quorate.model.problems import Problem


class ProgramRequest(msgspec.Struct, frozen=True, kw_only=True):
    """An HTTP request from a resource's program to the cluster. `path` is versioned, such as `/v1/state`."""

    method: str
    path: str
    query: dict[str, str] = {}
    condition: str = ""
    """The version that a key must have, from the header If-Match. `0` means that the key must not exist."""
    body: bytes = b""
    from_root: bool = False
    """True if the program runs as root."""
    sender: Literal["program", "type", "unknown"] = "unknown"
    """Who sent the request: a program, or the resource type's code. `unknown` in the host's own requests."""

    @property
    def text(self) -> str:
        """The request body as a single line of text."""
        return " ".join(self.body.decode(errors="replace").split())


class ProgramAnswer(msgspec.Struct, frozen=True, kw_only=True):
    """The HTTP response to a resource's program. For a key-value request, `version` is the key's version."""

    status: int = 200
    body: bytes = b""
    is_json: bool = False
    version: str = ""


DISK_CLAIM_PATH = "/v1/disks"
"""The path with which a resource host claims disks, sending their UUIDs as JSON. Programs cannot use it.

Status 423 means that another resource or the quorum has one of them."""

NO_CONTENT_RESPONSE = ProgramAnswer(status=204)
"""The empty success response."""


def json_response(value: object) -> ProgramAnswer:
    """Return a response with the value as its JSON body."""
    return ProgramAnswer(body=encode(value) + b"\n", is_json=True)


def error_response(status: int, *problems: Problem) -> ProgramAnswer:
    """Return an error response with these problems, in the format of the REST API."""
    return ProgramAnswer(status=status, body=encode({"problems": problems}) + b"\n", is_json=True)
