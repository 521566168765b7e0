"""Find servers of one resource type that run outside the cluster. Each type has a thread, as a search can hang."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from quorate.files.processes import Process, is_managed, processes_of, read_process
from quorate.node.log import log
from quorate.resources.server_processes import SERVER_FINDERS, RunningServer, ServerKey, user_ids
from quorate.runtime.clock import boot_time_s
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding

USER_CACHE_TTL_S: Final = 60.0
"""How long user IDs are cached, because each lookup can query an LDAP server."""


class UnmanagedServerFinder:
    """Finds servers of one resource type that the cluster did not start. `sentinel` is the local sentinel's PID."""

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

    async def run(self, servers: Mapping[str, ServerKey]) -> dict[str, RunningServer]:
        """Return the unmanaged running server of each resource in `servers` that has this finder's type."""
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

    def _find(self, servers: Mapping[str, ServerKey]) -> dict[str, RunningServer]:
        names = {key.users for key in servers.values()}
        if names != set(self._users) or boot_time_s() >= self._users_until_s:
            self._users = {users: user_ids(users) for users in names}
            self._users_until_s = boot_time_s() + USER_CACHE_TTL_S
        current = set(processes_of({user for ids in self._users.values() for user in ids}))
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
