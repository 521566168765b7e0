"""Serve API requests from the programs of this node's resources: locks, key-value data and status.

The process that hosts a resource forwards each request, and retries if the handler returns None. That happens if the
daemon's state is still incomplete after a restart, or if the request refers to an outdated group assignment.
"""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Callable, Iterable
from typing import Final

from quorate.control.execution.resource_types import TypeCatalogue
from quorate.core.programs.group_data import validate_key_name
from quorate.core.programs.program_locks import MAX_LOCKS_PER_RESOURCE, ResourceLockTable
from quorate.model.base import CorruptData, decode
from quorate.model.problems import error
from quorate.model.resources.workload import ResourceSpec
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.resources.disk_claims import claim_disks
from quorate.node.tasks.resources.group_keys import KEYS_URL_PATH, NODE_ATTRIBUTES_URL_PREFIX, GroupKeyValueHandler
from quorate.ports.store import StoreError, StoreUnavailable
from quorate.runtime.threads import ThreadLimiter, in_thread, use_thread_limiter
from quorate.wire.host_channel import RequestToCluster
from quorate.wire.program_requests import DISK_CLAIM_PATH, NO_CONTENT_RESPONSE, ProgramAnswer, error_response

PACEMAKER_STATUS_PATH: Final = "/v1/pacemaker-status"
LOCKS_PATH: Final = "/v1/locks"
PROGRAM_REQUEST_TIMEOUT_S: Final = 8.0
"""The timeout of a request. The resource host waits a little longer."""
RETRY_INTERVAL_S: Final = 0.2
MAX_REQUEST_THREADS: Final = 8


class ProgramRequestHandler:
    """Serves API requests from the programs of this node's resources: locks, key-value data and status.

    The callback `locks_known` returns True once all resource host processes have reported the locks that they hold.
    """

    def __init__(
        self, context: NodeContext, types: TypeCatalogue, locks: ResourceLockTable, locks_known: Callable[[], bool]
    ) -> None:
        self._context = context
        self._types = types
        self._locks = locks
        self._locks_known = locks_known
        self._keys = GroupKeyValueHandler(context)
        self._threads = ThreadLimiter(MAX_REQUEST_THREADS)

    async def handle(self, host: str, message: RequestToCluster) -> ProgramAnswer | None:
        """Handle a request from a resource's program. Return the response, or None to make the sender retry."""
        try:
            with use_thread_limiter(self._threads):
                return await self._handle(host, message)
        except (StoreError, CorruptData, TimeoutError) as problem:
            return error_response(
                503, error("program_database_silent", problem=str(problem) or "it does not respond in time")
            )
        except Exception as fault:  # noqa: BLE001 - a request of a program must not end the service
            log.warning("program request", detail=f"{message.request.method} {message.request.path}: {fault!r}")
            return error_response(500, error("program_database_silent", problem=repr(fault)))

    async def _handle(self, host: str, message: RequestToCluster) -> ProgramAnswer | None:
        if message.request.method == "DELETE" and message.request.path.startswith(LOCKS_PATH):
            # A resource host also sends this after a resource has stopped, when its assignment is often over.
            self._locks.release(host, message.resource_id, _lock_name(message))
            return NO_CONTENT_RESPONSE
        known = self._context.view.resources.get(message.resource_id)
        assignment = self._context.view.assignments.get(known.record.group) if known is not None else None
        if known is None or assignment is None:
            return None
        # A standby has no assignment number of its own, or one from when it was primary.
        stands_by = known.record.is_replicated and message.token < assignment.record.number
        if message.token != assignment.record.number and not (stands_by and _is_open_to_standbys(message)):
            return None
        if message.request.path.startswith(LOCKS_PATH):
            return self._handle_lock(host, message) if self._locks_known() else None
        async with asyncio.timeout(PROGRAM_REQUEST_TIMEOUT_S):
            if message.request.path == PACEMAKER_STATUS_PATH:
                from quorate.node.daemon.pacemaker_status import pacemaker_status  # few nodes have OCF agents

                view = self._context.view
                group = view.resources[message.resource_id].record.group
                # Reading an OCF agent's type for the first time can be slow.
                primaries = await in_thread(self._promotable_resources, tuple(view.resources_of[group].values()))
                return ProgramAnswer(body=pacemaker_status(view, group, primaries))
            handler = self._keys.handle
            if message.request.path.startswith(NODE_ATTRIBUTES_URL_PREFIX):
                handler = functools.partial(self._keys.handle_attribute, is_standby=stands_by)
            while True:
                try:
                    if message.request.path == DISK_CLAIM_PATH:
                        disks = decode(message.request.body, dict[str, str], "disks")
                        return await claim_disks(self._context, message.resource_id, disks)
                    return await handler(message.resource_id, message.request, message.request_id)
                except StoreUnavailable:
                    await asyncio.sleep(RETRY_INTERVAL_S)

    def _promotable_resources(self, specs: Iterable[ResourceSpec]) -> frozenset[str]:
        found = set[str]()
        for spec in specs:
            manifest = self._types.find(spec.type) if spec.type.startswith("ocf:") else None
            definition = manifest.find("promote") if manifest is not None else None
            if definition is not None and spec.properties.get("promote", definition.default) is True:
                found.add(spec.id)
        return frozenset(found)

    def _handle_lock(self, host: str, message: RequestToCluster) -> ProgramAnswer:
        resource, method = message.resource_id, message.request.method
        name = _lock_name(message)
        if method != "PUT":
            return error_response(405, error("program_path_unknown", method=method, path=message.request.path))
        if problem := validate_key_name(name):
            return error_response(400, problem)
        if self._locks.is_full(host, resource, name):
            return error_response(507, error("locks_too_many", maximum=MAX_LOCKS_PER_RESOURCE))
        view = self._context.view
        holder = self._locks.acquire(host, resource, name, view.resources_of[view.resources[resource].record.group])
        if holder == resource:
            return NO_CONTENT_RESPONSE
        return error_response(
            409, error("lock_taken", lock=name, resource=view.resource_name(view.resources[holder].record))
        )


def _is_open_to_standbys(message: RequestToCluster) -> bool:
    path = message.request.path
    return path.startswith((PACEMAKER_STATUS_PATH, NODE_ATTRIBUTES_URL_PREFIX)) or (
        message.request.method == "GET" and path.startswith(KEYS_URL_PATH)
    )


def _lock_name(message: RequestToCluster) -> str:
    return message.request.path.removeprefix(LOCKS_PATH).removeprefix("/")
