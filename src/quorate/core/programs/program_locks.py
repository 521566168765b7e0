"""Track the named locks that the resources of a group share.

A lock is released when its holder stops, and all resources of a group run on one node. So locks are kept in memory
only. A restarted daemon learns them again from the processes that run the resources.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

MAX_LOCKS_PER_RESOURCE = 100


class ResourceLockTable:
    """The named locks that the resources on this node hold, grouped by the process that runs each resource."""

    def __init__(self) -> None:
        self._held: dict[str, dict[str, set[str]]] = {}

    def restore(self, host: str, locks: Mapping[str, Iterable[str]]) -> None:
        """Replace the recorded locks of the process `host` with the `locks` that it reported on connecting."""
        self._held[host] = {resource: set(names) for resource, names in locks.items()}

    def acquire(self, host: str, resource: str, name: str, group: Iterable[str]) -> str:
        """Try to acquire the lock `name` for `resource`. Return the lock's holder, which is `resource` on success.

        `group` lists the resources that share the lock. `host` is the process that runs `resource`.
        """
        others = set(group) - {resource}
        for held in self._held.values():
            for holder in others & held.keys():
                if name in held[holder]:
                    return holder
        self._held.setdefault(host, {}).setdefault(resource, set()).add(name)
        return resource

    def is_full(self, host: str, resource: str, name: str) -> bool:
        """Return True if acquiring the lock `name` would exceed the resource's lock limit."""
        return len(self._held.get(host, {}).get(resource, set()) - {name}) >= MAX_LOCKS_PER_RESOURCE

    def release(self, host: str, resource: str, name: str = "") -> None:
        """Release a lock of a resource. Without a name, release all its locks."""
        held = self._held.get(host, {})
        if name:
            held.get(resource, set()).discard(name)
        else:
            held.pop(resource, None)
