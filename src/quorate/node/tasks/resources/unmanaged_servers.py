"""Stop or report database servers and VMs that belong to a resource but were started outside the cluster.

This task must also work without a lease or quorum, so it runs in the daemon, which survives a lease expiry. The task
caches the list of servers to look for, so that a search never waits for the disk or for etcd.
"""

from __future__ import annotations

import asyncio
import contextlib
import signal
from collections.abc import Mapping
from typing import Final

from quorate.core.failover.orphaned_resources import is_in_maintenance
from quorate.core.group_run.unmanaged import (
    LeaseValidity,
    VmAction,
    decide_vm_action,
    unmanaged_report_problems,
    unmanaged_servers_status,
)
from quorate.files.processes import Process, is_managed, processes_of_users, read_process, send_signal
from quorate.model import keys
from quorate.model.base import CorruptData, Value, decode, encode, replace
from quorate.model.problems import Problem
from quorate.model.resources.unmanaged import VIRTUAL_MACHINE_TYPE, UnmanagedServer, UnmanagedServersStatus
from quorate.model.resources.workload import ResourceSpec, should_be_online
from quorate.node.config.identity import write_file_atomically
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.reports import StoreChangeWaiter, write_status
from quorate.ports.store import StoreError
from quorate.resources.postgresql.config.manifest import MANIFEST as POSTGRESQL
from quorate.resources.redis.manifest import MANIFEST as REDIS
from quorate.resources.server_processes import SERVER_FINDERS, RunningServer, ServerSearchKey, user_ids
from quorate.runtime.clock import boot_time_s
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.runtime.threads import in_thread
from quorate.wire.lease_page import LeaseReader

CHECK_INTERVAL_S: Final = 1.0
IDLE_POLL_INTERVAL_S: Final = 60.0
MIN_SEARCH_INTERVAL_S: Final = 0.1
"""The minimum interval between searches. Only a server found twice in a row counts, unlike a brief `postgres -V`."""
SERVER_STOP_GRACE_PERIOD_S: Final = 3.0
"""Seconds before SIGKILL. Shorter than a resource's start waits for the server to exit before the group fails over."""
POST_MAINTENANCE_GRACE_S: Final = 10.0
"""Seconds after maintenance in which a group's owner can report that its virtual machine was migrated manually."""
STOPPED_SERVER_REPORT_TTL_S: Final = 600.0
SEARCH_TIMEOUT_S: Final = 5.0
"""The timeout of a search. A hung search delays those for other types once, by this time."""
CLUSTER_JOIN_GRACE_PERIOD_S: Final = 20.0
"""Seconds after startup in which the daemon stops no server based on its saved list or a missing first lease."""
_DEFAULTS: Final = {kind.name: {one.name: one.default for one in kind.properties} for kind in (POSTGRESQL, REDIS)}
USER_CACHE_TTL_S: Final = 60.0
"""How long user IDs are cached, because each lookup can query an LDAP server."""


class WatchedServer(Value, frozen=True, kw_only=True):
    """The saved details of a resource whose server (a database or VM) must not run outside the cluster's control."""

    name: str
    key: ServerSearchKey
    is_wanted: bool
    may_stop: bool
    data: str = ""
    """The identity of the database. Empty before the cluster has adopted or created one."""

    def matches_database(self, found: RunningServer) -> bool:
        """Return True if the running server `found` holds this resource's database, or an unidentified one."""
        return found.data is None or found.data == self.data != ""


class UnmanagedServerTask:
    """Stops or reports database servers and VMs that were started outside the cluster.

    `sentinel` is the PID of the node's supervisor process.
    """

    def __init__(self, context: NodeContext, sentinel: int, search_timeout_s: float = SEARCH_TIMEOUT_S) -> None:
        self._context = context
        self.wake = StoreChangeWaiter((keys.SPEC_RESOURCE, keys.INTENT_GROUP, keys.MEMBER), IDLE_POLL_INTERVAL_S)
        self.report = UnmanagedServersStatus()
        self._watches: Mapping[str, WatchedServer] = {}
        self._must_save, self._must_report = asyncio.Event(), asyncio.Event()
        self._searches = {kind: _UnmanagedServerFinder(kind, sentinel, search_timeout_s) for kind in SERVER_FINDERS}
        self._disk = DiskExecutor("the disk of this node", search_timeout_s)
        self._joins_until_s: float | None = None
        self._seen = set[str]()
        self._guarded: dict[str, str] = {}
        self._allowed_until_s: dict[str, float] = {}
        self._stopping: dict[str, tuple[float, UnmanagedServer]] = {}
        self._stopped: dict[str, tuple[float, UnmanagedServer]] = {}

    async def load(self) -> None:
        """Load the saved list of servers to watch for. A missing or unreadable file is ignored."""
        file = self._context.file_paths.watched_servers
        with contextlib.suppress(OSError, CorruptData, DiskNotResponding):
            self._watches = self._watches or decode(
                await self._disk.run(file.read_bytes), dict[str, WatchedServer], str(file)
            )

    async def run(self) -> None:
        """Search for unmanaged servers and stop them. Never returns."""
        await self.load()
        while True:
            is_urgent = await self.step(boot_time_s())
            await asyncio.sleep(MIN_SEARCH_INTERVAL_S)
            if not is_urgent:
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(CHECK_INTERVAL_S - MIN_SEARCH_INTERVAL_S if self._watches else None):
                        await self.wake.wait()

    async def step(self, now_s: float) -> bool:
        """Search once for unmanaged servers, and stop or report them. Return True to search again immediately."""
        if (watches := self._current_watches()) != self._watches:
            self._watches = watches
            self._must_save.set()
        is_joining, found = self._is_joining(now_s), await self._find(watches)
        lease: LeaseValidity = "valid"
        if any(watches[resource].key.type == VIRTUAL_MACHINE_TYPE for resource in found) and not await in_thread(
            self._has_lease
        ):
            lease = "awaited" if is_joining else "missing"
        unchecked = tuple(kind for kind, search in self._searches.items() if search.has_failed)
        unknown = {resource for resource, watch in watches.items() if watch.key.type in unchecked}
        running = {resource: shown for resource, shown in self.report.running.items() if resource in unknown}
        current: Mapping[str, WatchedServer] = (
            {} if is_joining and self._context.view.cluster is None else self._current_watches()
        )
        new, self._seen = found.keys() - self._seen, set(found)
        self._guarded = {
            resource: watch.key.place
            for resource, watch in watches.items()
            if watch.key.type == VIRTUAL_MACHINE_TYPE and watch.is_wanted and resource not in unknown
            if resource not in found or self._guarded.get(resource) == watch.key.place
        }
        self._allowed_until_s = {
            resource: self._allowed_until_s.get(resource, now_s)
            if watches[resource].may_stop
            else now_s + POST_MAINTENANCE_GRACE_S
            for resource in found
        }
        for resource in found.keys() - new:
            watch = watches[resource]
            if current.get(resource) != watch:  # a maintenance may have started since the list was built
                watch = replace(watch, may_stop=False)
            if (shown := self._handle(resource, watch, found[resource], now_s, lease)) is not None:
                running[resource] = shown
        for resource in self._stopping.keys() - found.keys() - unknown:
            self._stopped[resource] = now_s, self._stopping.pop(resource)[1]
        self._stopped = {
            r: one for r, one in self._stopped.items() if r in watches and now_s < one[0] + STOPPED_SERVER_REPORT_TTL_S
        }
        stopped = {resource: shown for resource, (_, shown) in self._stopped.items()}
        self.report = UnmanagedServersStatus(
            running=running, stopped=stopped, guarded=dict(self._guarded), unchecked=unchecked
        )
        self._must_report.set()
        return bool(new) or any(
            now_s < since_s + 2 * SERVER_STOP_GRACE_PERIOD_S for since_s, _ in self._stopping.values()
        )

    def _handle(
        self, resource: str, watch: WatchedServer, found: RunningServer, now_s: float, lease: LeaseValidity
    ) -> UnmanagedServer | None:
        """Stop or report a server found running. Return its status entry, or None if it may be the cluster's own."""
        action: VmAction = "stop" if watch.may_stop and watch.matches_database(found) else "report"
        if watch.key.type == VIRTUAL_MACHINE_TYPE:
            view, node, is_guarded = self._context.view, self._context.node, resource in self._guarded
            may_stop = watch.may_stop and (lease == "missing" or now_s >= self._allowed_until_s[resource])
            action = decide_vm_action(view, resource, node, may_stop=may_stop, lease=lease, is_guarded=is_guarded)
        is_rival = watch.matches_database(found) and not found.is_standby
        shown = UnmanagedServer(
            resource=watch.name,
            what=found.description,
            command=found.stop_command,
            is_rival=is_rival,
            is_allowed=not watch.may_stop,
        )
        if action == "own" and watch.is_wanted:
            self._guarded[resource] = watch.key.place
        elif action == "report":
            self._guarded.pop(resource, None)
        elif action == "stop" and resource not in self._stopping:
            log.warning(
                "unmanaged server", detail=f"{watch.name}: {found.description} runs outside the cluster; stopping it"
            )
            self._stopping[resource] = now_s, shown
            send_signal(found.processes[0], found.stop_signal)
        elif action == "stop" and now_s >= self._stopping[resource][0] + SERVER_STOP_GRACE_PERIOD_S:
            for process in found.processes:
                send_signal(process, signal.SIGKILL)
        return shown if action in {"report", "stop"} else None

    def _current_watches(self) -> Mapping[str, WatchedServer]:
        view = self._context.view
        if view.cluster is None:
            return self._watches
        specs = (known.record for known in view.stored_resources.values())
        return {spec.id: self._watch_of(spec) for spec in specs if spec.type in SERVER_FINDERS}

    def _watch_of(self, spec: ResourceSpec) -> WatchedServer:
        context, view = self._context, self._context.view
        known, is_wanted = view.replication.get(spec.id), should_be_online(spec, view.intent(spec.group))
        # On a node that can never have a replica, a copy of the database is the administrator's own.
        is_ours = not spec.possible_owners or context.node in spec.possible_owners
        return WatchedServer(
            name=view.resource_name(spec),
            key=ServerSearchKey.of(spec.type, spec.id, _DEFAULTS.get(spec.type, {}) | dict(spec.properties)),
            is_wanted=is_wanted,
            may_stop=is_wanted and not is_in_maintenance(view, spec, context.node, context.wall_time_s()),
            data=known.record.data.partition("#")[0] if is_ours and known and not known.record.adoption else "",
        )

    async def _find(self, watches: Mapping[str, WatchedServer]) -> dict[str, RunningServer]:
        servers, found = {resource: watch.key for resource, watch in watches.items()}, dict[str, RunningServer]()
        for search in self._searches.values():
            found |= await search.run(servers)
        return found

    def _is_joining(self, now_s: float) -> bool:
        report = self._context.report
        if self._context.view.cluster is not None and report is not None and report.now < report.lease_until:
            self._joins_until_s = now_s
        elif self._joins_until_s is None:
            self._joins_until_s = now_s + CLUSTER_JOIN_GRACE_PERIOD_S
        return now_s < self._joins_until_s

    def _has_lease(self) -> bool:
        now_s = boot_time_s()  # before the lease, because this thread can stall in between
        with contextlib.closing(LeaseReader(self._context.file_paths.lease_page)) as page:
            return now_s < page.read().lease_until_s

    async def save(self) -> None:
        """Save the list of servers to disk whenever it changes. Never returns."""
        while True:
            await self._must_save.wait()
            await in_thread(
                write_file_atomically, self._context.file_paths.watched_servers, encode(saved := self._watches)
            )
            if saved == self._watches:
                self._must_save.clear()

    async def publish(self) -> None:
        """Keep this node's status record about unmanaged servers up to date in the store. Never returns."""
        context = self._context
        while True:
            await self._must_report.wait()
            self._must_report.clear()
            if (
                context.is_up()
                and replace(unmanaged_servers_status(context.view, context.node), incarnation="") != self.report
            ):
                status = replace(self.report, incarnation=context.membership.incarnation)
                with contextlib.suppress(StoreError):  # the next search retries
                    await write_status(context, "servers", context.view.servers.get(context.node), status)

    def problems(self) -> list[Problem]:
        """Return the problems with unmanaged servers on this node that are not yet published in the store."""
        context, name = self._context, self._context.local_spec().name
        is_up = context.node in context.view.authority.up()
        shown = unmanaged_report_problems(unmanaged_servers_status(context.view, context.node), name) if is_up else []
        return [one for one in unmanaged_report_problems(self.report, name) if one not in shown]


class _UnmanagedServerFinder:
    """Finds running servers of one resource type, such as PostgreSQL, that the cluster did not start."""

    def __init__(self, kind: str, sentinel: int, timeout_s: float) -> None:
        self.has_failed = False
        """True if the last search failed or timed out."""
        self._kind, self._sentinel = kind, sentinel
        self._thread = DiskExecutor("a disk or the user database", timeout_s)
        self._users: dict[tuple[str, ...], set[int]] = {}
        self._users_until_s = 0.0
        self._processes: dict[tuple[int, int, int], Process | None] = {}
        """The cache of inspected processes. The value is None for kernel threads and processes that the cluster
        manages."""

    async def run(self, servers: Mapping[str, ServerSearchKey]) -> dict[str, RunningServer]:
        """Search for the `servers` of this finder's type. Return those running outside the cluster, by resource ID."""
        own = {resource: key for resource, key in servers.items() if key.type == self._kind}
        try:
            found = await self._thread.run(lambda: self._find(own)) if own else {}
        except (DiskNotResponding, OSError) as problem:
            if not self.has_failed:
                log.warning("unmanaged server", detail=f"the search for type {self._kind} has failed: {problem}")
            self.has_failed = True
            return {}
        self.has_failed = False
        return found

    def _find(self, servers: Mapping[str, ServerSearchKey]) -> dict[str, RunningServer]:
        names = {key.users for key in servers.values()}
        if names != set(self._users) or boot_time_s() >= self._users_until_s:
            self._users = {users: user_ids(users) for users in names}
            self._users_until_s = boot_time_s() + USER_CACHE_TTL_S
        current = set(processes_of_users({user for ids in self._users.values() for user in ids}))
        known = {entry: one for entry, one in self._processes.items() if entry in current}
        for entry in current - known.keys():
            process = read_process(entry[0])
            if process is None or process.is_dying or process.user != entry[1]:
                continue
            if (managed := is_managed(process, self._sentinel)) is not None:
                known[entry] = None if managed or process.is_kernel_thread else process
        found = {}
        for resource, key in servers.items():
            candidates = [one for one in known.values() if one is not None and one.user in self._users[key.users]]
            if (server := SERVER_FINDERS[key.type](key, candidates)) is not None:
                found[resource] = server
        self._processes = {} if found else known  # never send a signal based on cached data
        return found
