"""Pass requests of programs on to the service, and wait if the service is restarting.

A program must not fail because the service restarts. So a request without an answer is sent again when the next service
connects.
"""

from __future__ import annotations

import asyncio
import contextlib
import uuid
from collections.abc import Callable
from typing import Final

from quorate.model.problems import error
from quorate.resource_host.lifecycle.instance import Instance
from quorate.wire.host_channel import RequestAnswer, RequestToCluster
from quorate.wire.program_requests import DONE, ProgramAnswer, ProgramRequest, refusal

ANSWER_LIMIT_S: Final = 10.0
"""The longest wait for an answer. A service restarts in some two seconds."""
REPEAT_S: Final = 0.1
"""The pause before a request is repeated because the service does not know enough yet."""
LOCKS: Final = "/v1/locks"


class ServiceRequests:
    """The requests of all programs of a resource host that wait for the service.

    `send` sends a request to the newest service, and does nothing if no service is connected.
    """

    def __init__(self, send: Callable[[RequestToCluster], None]) -> None:
        self._send = send
        self._waiting: dict[str, tuple[RequestToCluster, asyncio.Future[ProgramAnswer | None]]] = {}

    async def ask(self, instance: Instance, request: ProgramRequest) -> ProgramAnswer:
        """Return the answer of the service, or a refusal if no service answers in time."""
        if instance.is_search:  # the resource does not run here, so the service would never answer
            return refusal(503, error("program_service_silent"))
        reports, request_id = instance.reports, uuid.uuid4().hex
        takes_lock = request.path.startswith(LOCKS)
        reports.uses_locks |= takes_lock
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(ANSWER_LIMIT_S):
                while instance.reports is reports:
                    answer = await self._ask_once(
                        RequestToCluster(request_id, instance.resource_id, instance.token, request)
                    )
                    if answer is not None:
                        if takes_lock and answer.status == DONE.status:
                            reports.note_lock(request.method, request.path.removeprefix(LOCKS).removeprefix("/"))
                        return answer
                    await asyncio.sleep(REPEAT_S)
        return refusal(503, error("program_service_silent"))

    async def _ask_once(self, message: RequestToCluster) -> ProgramAnswer | None:
        answer: asyncio.Future[ProgramAnswer | None] = asyncio.get_running_loop().create_future()
        self._waiting[message.request_id] = message, answer
        try:
            self._send(message)
            return await answer
        finally:
            del self._waiting[message.request_id]

    def release_locks(self, instance: Instance) -> None:
        """Release all locks of a resource whose programs have ended.

        Nobody waits for the answer. If no service is connected, the next one learns the present locks anyway.
        """
        request = ProgramRequest(method="DELETE", path=LOCKS)
        self._send(RequestToCluster(uuid.uuid4().hex, instance.resource_id, instance.token, request))

    def answered(self, message: RequestAnswer) -> None:
        """Give an answer of the service to the request that waits for it."""
        _, answer = self._waiting.get(message.request_id, (None, None))
        if answer is not None and not answer.done():
            answer.set_result(message.answer)

    def service_connected(self) -> None:
        """Send all waiting requests to the service that has just connected."""
        for message, _ in list(self._waiting.values()):
            self._send(message)
