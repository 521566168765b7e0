"""Handle the HTTP requests that resources' programs send to the cluster. Some are forwarded to the daemon."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Final

from quorate.model.problems import error
from quorate.resource_host.lifecycle import phases
from quorate.resource_host.lifecycle.instance import Instance
from quorate.wire.host_channel import FailureKind
from quorate.wire.program_requests import (
    NO_CONTENT_RESPONSE,
    ProgramAnswer,
    ProgramRequest,
    error_response,
    json_response,
)

FORWARDED_PATH_PREFIXES: Final = ("/v1/keys", "/v1/locks", "/v1/node-attributes/", "/v1/pacemaker-status")


class ProgramApi:
    """Handles the HTTP requests that one resource's programs send. `forward` passes a request on to the daemon."""

    def __init__(
        self,
        instance: Instance,
        lease_is_valid: Callable[[], bool],
        forward: Callable[[Instance, ProgramRequest], Awaitable[ProgramAnswer]],
    ) -> None:
        self._instance = instance
        self._lease_is_valid = lease_is_valid
        self._forward = forward

    async def handle_request(self, request: ProgramRequest) -> ProgramAnswer:
        """Return the response to a request. `GET /v1/stopping` blocks until the resource is about to stop."""
        instance = self._instance
        reports = instance.reports
        match request.method, request.path:
            case "GET", "/v1/state":
                return json_response(self._state())
            case "PUT", "/v1/ready":
                if request.text:
                    instance.log(f"a program is ready: {request.text}")
                reports.set_ready()
            case "PUT", "/v1/progress":
                instance.handle_event(phases.ProgressReported(request.text))
            case "PUT", "/v1/failed":
                reason = f"a program has reported a failure: {request.text or 'no reason given'}"
                reports.set_failed(reason)
                instance.handle_event(phases.FailureReported(FailureKind.GENERAL, reason))
            case "GET", "/v1/stopping":
                await reports.wait_for_stop()
            case "PUT", "/v1/finished":
                reports.set_finished()
            case _, path if path.startswith(FORWARDED_PATH_PREFIXES):
                return await self._forward(instance, request)
            case method, path:
                return error_response(404, error("program_path_unknown", method=method, path=path))
        return NO_CONTENT_RESPONSE

    def _state(self) -> dict[str, object]:
        instance = self._instance
        return {
            "cluster": instance.spec.cluster,
            "node": instance.spec.node,
            "group": instance.spec.group,
            "resource": instance.spec.name,
            "assignment": instance.token,
            "lease_valid": self._lease_is_valid(),
            "stopping": instance.reports.stopping,
            "properties": dict(instance.properties),
        }
