"""Record the data that the resources of this node keep on its own disk, so that their groups stay here.

The daemon searches, and not the resource host: after an upgrade in place, a resource keeps its old host.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import math
import os
from collections.abc import Awaitable, Container, Iterable, Iterator
from pathlib import Path
from typing import Final

from quorate.adapters import systemd
from quorate.adapters.process.proc import list_descendants
from quorate.control.execution.group_state import resource_status
from quorate.core.placement.local_state import (
    has_disk,
    may_get_unknown_disk,
    may_have_local_state,
    moving_paths_of,
    paths_left_behind,
)
from quorate.files.cgroups import cgroup_directory, cgroup_pids
from quorate.files.mounts import Mount, all_mounts
from quorate.model import keys
from quorate.model.base import LocalValue, MutableState, encode
from quorate.model.records import Delete, Put, unchanged_guard
from quorate.model.resources.local_state import LocalState, StatePath
from quorate.model.resources.node_check import PREFLIGHT_TIMEOUT_S, PreflightRequest, PreflightResult
from quorate.model.resources.node_overrides import effective_values
from quorate.model.resources.units import unit_name_of_type
from quorate.model.resources.workload import ResourceSpec, should_be_online
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.reports import StoreChangeWaiter
from quorate.node.tasks.resources.declared_state import declared_state
from quorate.node.tasks.resources.state_search import StateSearch
from quorate.ports.store import StoreError
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.runtime.threads import in_thread
from quorate.wire.handles import CgroupHandle, Handle, ProcessHandle, UnitHandle, handle_from_json

SETTLE_S: Final = 0.5
"""The pause before each round. It keeps the search out of a failover, and is shorter than the wait of `add`."""
SEARCH_INTERVAL_S: Final = 60.0
"""After a start, the interval begins at `SETTLE_S`, and grows to this: programs open their files early."""
INTERVAL_FACTOR: Final = 3
DECLARATIONS_INTERVAL_S: Final = 600.0
SEARCH_TIMEOUT_S: Final = 5.0
MAX_STOP_DELAY_S: Final = 2.0
_SEARCH_ERRORS: Final = (OSError, DiskNotResponding, systemd.SystemdFailed)


class _Run(LocalValue):
    """What a search depends on, apart from the machine. A change starts a new series of searches."""

    revision: int
    group_revision: int
    is_online: bool
    since_s: float


class _Watch(MutableState):
    run: _Run
    disk: DiskExecutor
    due_s: float = 0.0
    interval_s: float = SETTLE_S
    declared: list[StatePath] = []
    declared_until_s: float = 0.0


class LocalStateTask:
    """Keeps the record `LocalState` of each resource that this node owns up to date."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        own_groups = keys.group_status_key(context.node, "")
        self.wake = StoreChangeWaiter((keys.SPEC_RESOURCE, keys.SPEC_GROUP, own_groups), DECLARATIONS_INTERVAL_S)
        self._watches = dict[str, _Watch]()

    async def run(self) -> None:
        """Search after each start and change, and then periodically."""
        while self._context.file_paths.owns_machine:  # nodes that share a machine also share its disk
            await asyncio.sleep(SETTLE_S)
            await self._context.defer_to_leases()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout_at(await self.run_round()):
                    await self.wake.wait()
        await asyncio.Event().wait()

    async def run_round(self) -> float:
        """Run the searches that are due. Return the time of the event loop at which the next one is."""
        now_s = asyncio.get_running_loop().time()
        self._watches = {own: self._watch(own, run) for own, run in self._runs()}
        # Searches that are nearly due share this round, so that an idle node wakes once.
        due = {own: one for own, one in self._watches.items() if one.due_s - one.interval_s / 2 <= now_s}
        handles, mounts = await in_thread(_read_machine, self._context.file_paths.handles, due) if due else ({}, [])
        for own, watch in due.items():
            watch.interval_s = min(watch.interval_s * INTERVAL_FACTOR, SEARCH_INTERVAL_S)
            watch.due_s = now_s + watch.interval_s
            try:
                if await self._update(own, watch, handles.get(own, []), mounts) and not watch.run.is_online:
                    watch.due_s = math.inf
            except (*_SEARCH_ERRORS, StoreError) as problem:
                log.retry("local state", detail=f"the search for data on this node's own disk waits: {problem}")
        return min([now_s + DECLARATIONS_INTERVAL_S, *(one.due_s - SETTLE_S for one in self._watches.values())])

    def search_before_stop(self, own: str) -> Awaitable[None] | None:
        """Return a last search of the open files of a resource, or None if it needs none.

        The last round can be a minute old, and after the stop nothing shows which files the service has used.
        """
        view = self._context.view
        spec, known = view.resources.get(own), view.local_state.get(own)
        if spec is None or not may_have_local_state(view, spec.record):
            return None
        return self._search_open_files(own) if known is None or not known.record.paths else None

    async def _search_open_files(self, own: str) -> None:
        # The declarations would need other programs, so they count only as far as a round has read them.
        earlier, disk = self._watches.get(own), DiskExecutor("a disk", SEARCH_TIMEOUT_S)
        run = (
            earlier.run
            if earlier is not None and earlier.run.is_online
            else _Run(0, 0, is_online=True, since_s=math.inf)
        )
        watch = _Watch(run, disk, declared=earlier.declared if earlier is not None else [], declared_until_s=math.inf)
        try:
            async with asyncio.timeout(MAX_STOP_DELAY_S):
                handles, mounts = await in_thread(_read_machine, self._context.file_paths.handles, {own})
                await self._update(own, watch, handles.get(own, []), mounts)
        except (*_SEARCH_ERRORS, StoreError) as problem:
            log.retry("local state", detail=f"a resource stops without a last search for its data: {problem!r}")

    def _watch(self, own: str, run: _Run) -> _Watch:
        if (watch := self._watches.get(own)) is not None and watch.run == run:
            return watch
        return _Watch(run, watch.disk if watch is not None else DiskExecutor("a disk", SEARCH_TIMEOUT_S))

    def _runs(self) -> Iterator[tuple[str, _Run]]:
        view = self._context.view
        for group, known in view.assignments.items():
            if known.record.owner != self._context.node or known.record.phase != "run":
                continue
            for own, spec in view.resources_of.get(group, {}).items() if view.owner_is_up(known.record) else ():
                status = resource_status(view, spec)
                is_online = status.state == "online"
                if may_have_local_state(view, spec) and (is_online or not should_be_online(spec, view.intent(group))):
                    revisions = view.resources[own].revision, view.groups[group].revision
                    yield own, _Run(*revisions, is_online, status.changed_at_s)

    async def _update(self, own: str, watch: _Watch, handles: list[Handle], mounts: list[Mount]) -> bool:
        """Search for the data of one resource, and store what has changed. Return False after a conflict."""
        view, node = self._context.view, self._context.node
        spec, known = view.resources.get(own), view.local_state.get(own)
        if spec is None or (assignment := view.assignments.get(spec.record.group)) is None:
            return False
        is_elsewhere = known is not None and known.record.node != node
        if assignment.record.owner != node or (is_elsewhere and not watch.run.is_online):
            return True  # only a resource that runs here shows that its data are no longer those of another node
        earlier = known.record.paths if known is not None and not is_elsewhere else ()
        # A program does not keep its files open, so a network mount counts for as long as the owner has it.
        written = known.record.network_mounts if known is not None else ()
        found = await self._search(
            spec.record, watch, LocalState(node=node, paths=earlier, network_mounts=written), handles, mounts
        )
        record = found if found.paths or found.network_mounts else None
        if record == (known.record if known is not None else None):
            return True
        key = keys.LOCAL_STATE + own
        guards = (
            unchanged_guard(key, known),
            unchanged_guard(keys.SPEC_RESOURCE + own, spec),
            unchanged_guard(keys.ASSIGNMENT + spec.record.group, assignment),
        )
        write = Delete(key) if record is None else Put(key, encode(record))
        return (await self._context.store.commit(guards, [write])).succeeded

    async def _search(
        self,
        spec: ResourceSpec,
        watch: _Watch,
        earlier: LocalState,
        handles: list[Handle],
        mounts: list[Mount],
    ) -> LocalState:
        view, node, now_s = self._context.view, self._context.node, asyncio.get_running_loop().time()
        moving, has_unknown_disk = moving_paths_of(view, spec, node), may_get_unknown_disk(view, spec)
        trusts_guesses = watch.run.is_online or not has_disk(view, spec)
        if now_s >= watch.declared_until_s:
            watch.declared = await declared_state(spec.type, effective_values(spec.properties, str(node)))
            watch.declared_until_s = now_s + DECLARATIONS_INTERVAL_S
        declared = [one for one in watch.declared if trusts_guesses or one.evidence != "guessed"]

        def search() -> tuple[tuple[StatePath, ...], set[str]]:
            ignored = (*moving, *spec.disposable_paths, *map(os.path.realpath, spec.disposable_paths))
            finder = StateSearch(ignored, mounts, has_unknown_disk=has_unknown_disk)
            named = (one.path for one in declared if one.evidence == "declared" and not one.in_container)
            finder.note_network_paths((*earlier.network_mounts, *named))
            if watch.run.is_online:
                paths = finder.while_online(declared, _pids(handles), watch.run.since_s, earlier.paths)
            else:
                paths = finder.while_offline(() if has_unknown_disk else declared, watch.run.since_s, earlier.paths)
            return paths, finder.network_mounts

        found, points = await watch.disk.run(search)
        paths = paths_left_behind(view, spec, node, found) if spec.group in view.groups else ()
        return LocalState(node=node, paths=paths, network_mounts=tuple(sorted(points)))


def _read_machine(registry: Path, resources: Container[str]) -> tuple[dict[str, list[Handle]], list[Mount]]:
    """Return the handles that the sentinel has for each of `resources`, and the mounts."""
    found = dict[str, list[Handle]]()
    with contextlib.suppress(FileNotFoundError):
        for entry in json.loads(registry.read_bytes())["held"]:
            if entry["resource_id"] in resources:  # a drain asks once for each of hundreds
                found.setdefault(entry["resource_id"], []).append(handle_from_json(entry["holding"]))
    return found, list(all_mounts())


def _pids(handles: Iterable[Handle]) -> Iterator[int]:
    for handle in handles:
        match handle:
            case ProcessHandle(pid=pid):
                yield from (pid, *list_descendants({pid}))
            case CgroupHandle(folder=directory):
                yield from cgroup_pids(Path(directory))
            case UnitHandle(control_group=cgroup) if cgroup:
                yield from cgroup_pids(cgroup_directory(cgroup))
            case _:
                pass


async def find_state_of_new_resource(request: PreflightRequest, disk: DiskExecutor) -> PreflightResult | None:
    """Return where on this node's own disk a new resource would keep data; None if the search fails."""
    try:
        async with asyncio.timeout(PREFLIGHT_TIMEOUT_S):
            declared, handles = await declared_state(request.type, request.properties), list[Handle]()
            if (unit := unit_name_of_type(request.type)) and systemd.is_booted_with_systemd():
                handles.append(UnitHandle(unit, (await systemd.unit_status(unit)).cgroup))
            paths = await disk.run(lambda: StateSearch(request.ignored_paths).before_creation(declared, _pids(handles)))
    except _SEARCH_ERRORS:
        return None
    return PreflightResult(local_state=paths)
