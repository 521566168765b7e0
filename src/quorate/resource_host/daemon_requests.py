"""Forward API requests from a resource's programs to the Quorate daemon on the same node.

Unanswered requests are resent when the daemon reconnects, so that a daemon restart does not make a program fail.
"""

from __future__ import annotations

import asyncio
import contextlib
import uuid
from collections.abc import Callable
from typing import Final

from quorate.model.problems import error
from quorate.resource_host.lifecycle.instance import Instance
from quorate.wire.host_channel import ClusterResponse, RequestToCluster
from quorate.wire.program_requests import NO_CONTENT_RESPONSE, ProgramAnswer, ProgramRequest, error_response

DAEMON_RESPONSE_TIMEOUT_S: Final = 10.0
"""The response timeout. The daemon restarts in about two seconds."""
REQUEST_RESEND_DELAY_S: Final = 0.1
"""The delay before a request is retried because the daemon is not ready to handle it."""
LOCKS_URL_PATH: Final = "/v1/locks"


class DaemonRequestForwarder:
    """Forwards API requests from resources' programs to the daemon, and resends them after a daemon restart.

    The callback `send` transmits one request, or drops it if the daemon is not connected.
    """

    def __init__(self, send: Callable[[RequestToCluster], None]) -> None:
        self._send = send
        self._waiting: dict[str, tuple[RequestToCluster, asyncio.Future[ProgramAnswer | None]]] = {}

    async def request(self, instance: Instance, request: ProgramRequest) -> ProgramAnswer:
        """Send a request to the daemon and return its response, or a 503 error if it does not respond in time."""
        if instance.is_probe_only:  # the resource does not run here, so the daemon would never respond
            return error_response(503, error("program_service_silent"))
        reports, request_id = instance.reports, uuid.uuid4().hex
        takes_lock = request.path.startswith(LOCKS_URL_PATH)
        reports.uses_locks |= takes_lock
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(DAEMON_RESPONSE_TIMEOUT_S):
                while instance.reports is reports:
                    response = await self._request_once(
                        RequestToCluster(request_id, instance.resource_id, instance.token, request)
                    )
                    if response is not None:
                        if takes_lock and response.status == NO_CONTENT_RESPONSE.status:
                            reports.record_lock(
                                request.method, request.path.removeprefix(LOCKS_URL_PATH).removeprefix("/")
                            )
                        return response
                    await asyncio.sleep(REQUEST_RESEND_DELAY_S)
        return error_response(503, error("program_service_silent"))

    async def _request_once(self, message: RequestToCluster) -> ProgramAnswer | None:
        response: asyncio.Future[ProgramAnswer | None] = asyncio.get_running_loop().create_future()
        self._waiting[message.request_id] = message, response
        try:
            self._send(message)
            return await response
        finally:
            del self._waiting[message.request_id]

    def release_locks(self, instance: Instance) -> None:
        """Ask the daemon to release the cluster locks of a resource whose programs have exited.

        No response is awaited. A daemon that misses the request is sent the list of held locks when it reconnects.
        """
        request = ProgramRequest(method="DELETE", path=LOCKS_URL_PATH)
        self._send(RequestToCluster(uuid.uuid4().hex, instance.resource_id, instance.token, request))

    def on_response(self, message: ClusterResponse) -> None:
        """Deliver a response from the daemon to the request that is waiting for it."""
        _, response = self._waiting.get(message.request_id, (None, None))
        if response is not None and not response.done():
            response.set_result(message.response)

    def on_connected(self) -> None:
        """Resend all pending requests to the daemon that has just connected."""
        for message, _ in list(self._waiting.values()):
            self._send(message)
