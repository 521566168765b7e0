"""The cluster API for a program that runs as a resource.

This module uses only the standard library, so a program can import it or vendor this file.
"""

from __future__ import annotations

import contextlib
import json
import os
import socket
import time
from collections.abc import Iterator
from http import HTTPStatus
from http.client import HTTPConnection  # noqa: TID251 - programs copy this file, and have only the standard library
from typing import Any
from urllib.parse import quote

ANSWER_LIMIT_S = 30.0
"""The response timeout. The cluster responds within it, even if part of the cluster is down."""
LOCK_RETRY_S = 0.5


class ClusterRefused(Exception):
    """Raised if the cluster rejects a request. `status` is the HTTP status, and `code` identifies the problem."""

    def __init__(self, status: int, code: str, text: str) -> None:
        super().__init__(text)
        self.status = status
        self.code = code

    def __reduce__(self) -> tuple[object, ...]:  # type: ignore[explicit-override]
        return type(self), (self.status, self.code, str(self))


class Cluster:
    """A client for the cluster API of one resource. Instances are thread-safe."""

    def __init__(self, path: str = "") -> None:
        """Use the socket at `path`, or in QUORATE_SOCKET. Raise KeyError if the cluster did not start this program."""
        self._path = path or os.environ.get("QUORATE_SOCKET", "")
        if not self._path:
            raise KeyError(
                "QUORATE_SOCKET is not set, so the cluster did not start this program. "
                "Run it as a resource: quorate add NAME --program COMMAND, or --unit UNIT"
            )

    def state(self) -> dict[str, Any]:
        """Return the names of the cluster, node, group and resource, the properties of the resource, and so on."""
        state: dict[str, Any] = json.loads(self._request("GET", "state")[0])
        return state

    def ready(self, text: str = "") -> None:
        """Report that the program is ready.

        If the property `wait_for_ready` is set, the resource counts as online only after this call. The same is true
        of a systemd unit with `Type=notify`.
        """
        self._request("PUT", "ready", text.encode())
        if systemd := os.environ.get("NOTIFY_SOCKET"):
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
                notify.sendto(b"READY=1", "\0" + systemd[1:] if systemd.startswith("@") else systemd)

    def progress(self, text: str) -> None:
        """Report progress, so that a long start or stop does not time out. `text` must differ from the last report."""
        self._request("PUT", "progress", text.encode())

    def failed(self, reason: str) -> None:
        """Report that the program cannot do its work. The cluster restarts the resource, or moves its group."""
        self._request("PUT", "failed", reason.encode())

    def wait_for_stop(self) -> None:
        """Wait until the resource is about to stop. Then finish your work, and call `finished`."""
        self._request("GET", "stopping", limit_s=None)

    def finished(self) -> None:
        """Report that the program has finished its work. The cluster then sends the stop signal."""
        self._request("PUT", "finished")

    def get(self, key: str) -> tuple[bytes, str]:
        """Return the value and version of a key in the group's key-value store. A missing key has the version `0`."""
        try:
            return self._request("GET", f"keys/{quote(key)}")
        except ClusterRefused as refused:
            if refused.status != HTTPStatus.NOT_FOUND:
                raise
            return b"", "0"

    def put(self, key: str, value: bytes, version: str = "") -> str:
        """Set the value of a key, and return its new version.

        With `version`, this is a compare-and-swap: if the key has another version, raise ClusterRefused (status 412).
        """
        return self._request("PUT", f"keys/{quote(key)}", value, version)[1]

    def delete(self, key: str, version: str = "") -> None:
        """Delete a key from the group's key-value store."""
        self._request("DELETE", f"keys/{quote(key)}", version=version)

    def keys(self, prefix: str = "") -> list[str]:
        """Return the names of the keys of the group that begin with `prefix`."""
        return list(json.loads(self._request("GET", f"keys?prefix={quote(prefix)}")[0]))

    @contextlib.contextmanager
    def lock(self, name: str) -> Iterator[None]:
        """Acquire a group-wide lock, waiting if necessary, and hold it for the `with` block.

        The lock excludes other resources of the group, but not other threads or processes of the same resource.
        """
        while True:
            try:
                self._request("PUT", f"locks/{quote(name)}")
                break
            except ClusterRefused as refused:
                if refused.status != HTTPStatus.CONFLICT:
                    raise
                time.sleep(LOCK_RETRY_S)
        try:
            yield
        finally:
            self._request("DELETE", f"locks/{quote(name)}")

    def _request(
        self, method: str, path: str, body: bytes = b"", version: str = "", limit_s: float | None = ANSWER_LIMIT_S
    ) -> tuple[bytes, str]:
        """Send a request. Return the response body and the key's version. May raise OSError or ClusterRefused."""
        connection = HTTPConnection("cluster")
        connection.sock = socket.socket(socket.AF_UNIX)
        with contextlib.closing(connection):
            connection.sock.settimeout(limit_s)
            try:
                connection.sock.connect(self._path)
            except OSError as fault:
                fault.filename = self._path if fault.errno else None
                raise
            connection.request(method, f"/v1/{path}", body, {"If-Match": version} if version else {})
            response = connection.getresponse()
            content = response.read()
        if response.status >= HTTPStatus.BAD_REQUEST:
            problem = json.loads(content)["problems"][0]
            raise ClusterRefused(response.status, problem["code"], f"{problem['what']}; {problem['remedy']}")
        return content, (response.headers["ETag"] or "").strip('"')
