"""Find and stop OCF resources that were left running on this node.

This code runs in a resource host, the process that runs resources. It acts on the daemon's request, or after the
resource host has crashed. After a crash, leftover resources are reported as stopping until they have stopped, so that
their groups cannot start on another node.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable
from typing import Final

from quorate.resource_host.facilities.handles import HandlesClient
from quorate.resource_host.facilities.start_markers import AgentAction, StartMarker, StartMarkerStore
from quorate.resource_host.type_code import sanitize_report_text
from quorate.runtime.clock import boot_time_s
from quorate.runtime.tasks import start_task
from quorate.runtime.threads import in_thread
from quorate.wire import host_channel as channel
from quorate.wire.handles import OtherHandle

STOP_RETRY_INTERVAL_S: Final = 2.0
MAX_CONCURRENT_STOPS: Final = 16

AgentRunner = Callable[[channel.Open, AgentAction], Awaitable[str]]
"""Runs an OCF agent action. Returns a description of the resource if it is active, else "". May raise anything."""


class StrayResourceCleaner:
    """Finds and stops OCF resources that were left running on this node, for example by a crash.

    The callback `report` sends a message to the daemon.
    """

    def __init__(
        self,
        markers: StartMarkerStore,
        handles: HandlesClient,
        run_agent: AgentRunner,
        report: Callable[[channel.ResourceHostReport], None],
    ) -> None:
        self._markers = markers
        self._handles = handles
        self._run_agent = run_agent
        self._report = report
        self.stopping: dict[str, channel.StateReport] = {}
        """The state of each resource that a crashed resource host left running, until it has stopped."""

    async def search(self, command: channel.FindRunningResource) -> channel.ControlResponse:
        """Probe an OCF resource that should not run on this node, and return a description of what is running.

        If the cluster itself started the resource here and `command.may_stop` is set, stop the resource instead.
        """
        marker = await in_thread(self._markers.read, command.resource_id)
        spec = marker.spec if marker is not None else command.spec
        try:
            if marker is not None and command.may_stop:
                await self._stop(marker)
            elif spec is not None:
                return channel.ControlResponse(command.request_id, await self._run_agent(spec, "probe"))
        except Exception as problem:  # noqa: BLE001 - a type may raise anything
            if marker is not None:
                return channel.ControlResponse(command.request_id, problem=sanitize_report_text(problem))
        return channel.ControlResponse(command.request_id, "")

    async def _stop(self, marker: StartMarker) -> None:
        resource_id = marker.spec.resource_id
        if found := await self._run_agent(marker.spec, "stop if found"):
            message = f"it was left over on this node, and is stopped now: {found}"
            self._report(channel.LogRecord(resource_id, "warning", message, boot_time_s()))
        await self._handles.release(resource_id, OtherHandle(resource_id))
        self._markers.delete(resource_id)

    async def stop_all_found(self) -> list[str]:
        """Stop all orphaned OCF resources of this node, newest first. Return a message for each failure."""
        failures = list[str]()
        for marker in await in_thread(self._markers.read_all):
            try:
                await self._stop(marker)
            except Exception as problem:  # noqa: BLE001 - a type may raise anything
                failures.append(_stop_failure(marker.spec, problem))
        return failures

    async def stop_without_lease(self, resources: Iterable[str]) -> list[str]:
        """Stop these OCF resources after the node's lease has expired. Return a message for each failure.

        Different groups stop concurrently. Within a group, resources stop in the given order. The call is safe to
        repeat.
        """
        failures, groups, semaphore = (
            list[str](),
            defaultdict[str, list[channel.Open]](list),
            asyncio.Semaphore(MAX_CONCURRENT_STOPS),
        )
        for resource_id in resources:
            if (marker := self._markers.read(resource_id)) is None:
                failures.append(f"resource {resource_id} is no OCF agent; only a reboot undoes what it has changed")
            else:
                groups[marker.spec.group].append(marker.spec)

        async def stop(specs: list[channel.Open]) -> None:
            for spec in specs:
                try:
                    async with semaphore:
                        await self._run_agent(spec, "undo")
                except Exception as problem:  # noqa: BLE001 - a type may raise anything
                    failures.append(_stop_failure(spec, problem))
                    return  # its next stop may need the resources that were started before it

        async with asyncio.TaskGroup() as tasks:
            for group, specs in groups.items():
                tasks.create_task(stop(specs), name=f"stop {group}")
        return failures

    def stop_after_crash(self, marker: StartMarker) -> asyncio.Task[None]:
        """Start a task that stops a resource left running by a crashed resource host, retrying until it succeeds."""
        self._report_state(marker, channel.ReportedState.STOPPING, "ending: its resource host has exited")
        return start_task(self._stop_with_retry(marker), f"stop {marker.spec.resource_id}")

    async def _stop_with_retry(self, marker: StartMarker) -> None:
        while True:
            try:
                await self._stop(marker)
                break
            except Exception as problem:  # noqa: BLE001 - a type may raise anything
                self._report_state(marker, channel.ReportedState.UNABLE_TO_STOP, sanitize_report_text(problem))
            await asyncio.sleep(STOP_RETRY_INTERVAL_S)
        self._report_state(marker, channel.ReportedState.FAILED, "its resource host has exited")
        del self.stopping[marker.spec.resource_id]

    def _report_state(self, marker: StartMarker, state: channel.ReportedState, detail: str) -> None:
        resource_id = marker.spec.resource_id
        shown = self.stopping.get(resource_id)
        if shown is None or (shown.state, shown.detail) != (state, detail):
            self.stopping[resource_id] = channel.StateReport(resource_id, marker.token, state, detail, boot_time_s())
            self._report(self.stopping[resource_id])


def _stop_failure(spec: channel.Open, problem: Exception) -> str:
    return f"resource {spec.group}/{spec.name} does not stop: {sanitize_report_text(problem)}"
