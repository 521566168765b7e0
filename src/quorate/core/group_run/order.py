"""Decide which resources may start or stop now, and which failures affect the group.

Dependencies have the form `(a or b) and c`. Each clause needs one resource that is online and may stay online.
A resource starts after its dependencies, and stops before them. All alternatives of a clause start in parallel, and the
loss of one stops no dependent while another is online.

`ResourceOrder` caches its results, so create a new instance for each reconciliation pass.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from quorate.core.group_run.resource_tracker import ResourceTracker
from quorate.model.resources.workload import FAILED_STATES, STOPPED_STATES, ResourceSpec


class ResourceOrder:
    """Evaluates a group's dependencies: which resources may start or stop, and which failures fail the group."""

    def __init__(
        self,
        members: Mapping[str, ResourceSpec],
        runs: Mapping[str, ResourceTracker],
        wanted: Mapping[str, bool],
        *,
        paused: bool,
    ) -> None:
        self._members = members
        self._runs = runs
        self._wanted = wanted
        self._paused = paused
        self._dependents: dict[str, list[tuple[ResourceSpec, tuple[str, ...]]]] = {}
        """For each resource: its dependents, each with the dependency clause that names the resource."""
        self._later: dict[str, list[ResourceSpec]] = {}
        for spec in members.values():
            for part in spec.depends_on:
                for provider in part:
                    self._dependents.setdefault(provider, []).append((spec, part))
            for earlier in spec.starts_after:
                self._later.setdefault(earlier, []).append(spec)
        self._will_start_known: dict[str, bool] = {}
        self._may_come_online_known: dict[str, bool] = {}
        self._affects_group_known: dict[str, bool] = {}
        self._has_substitute_known: dict[str, bool] = {}
        self._cannot_run_here_known: dict[str, bool] = {}
        self.staying_online = self._find_staying_online()
        """Online resources that may stay online, because they should be and their dependencies are met."""

    def _find_staying_online(self) -> frozenset[str]:
        members = self._members
        staying_online = {r for r in members if self._wanted[r] and self._runs[r].state == "online"}
        while lacking_dependencies := {
            r for r in staying_online if not all(staying_online & set(part) for part in members[r].depends_on)
        }:
            staying_online -= lacking_dependencies
        return frozenset(staying_online)

    # ---------------------------------------------------------------- start

    def dependencies_are_met(self, spec: ResourceSpec) -> bool:
        """Return True if each of the resource's dependencies is met by a resource that will stay online."""
        return all(any(p in self.staying_online for p in part) for part in spec.depends_on)

    def may_start(self, spec: ResourceSpec) -> bool:
        """Return True if the resource may start now.

        All its dependencies must be met. It also waits while a dependency or a resource in `starts_after` is starting,
        and while a resource that depends on it is stopping.
        """
        pending = any(self._pending(p) for part in spec.depends_on for p in part)
        if pending or not self.dependencies_are_met(spec) or any(self._will_start(r) for r in spec.starts_after):
            return False
        return not any(
            run.state not in STOPPED_STATES and run.state != "unable_to_stop" and needing.id not in self.staying_online
            for needing in self._needing(spec.id)
            if (run := self._runs[needing.id]).known
        )

    def _pending(self, resource: str) -> bool:
        run = self._runs.get(resource)
        return run is not None and (run.state == "starting" or run.requested_state == "online")

    def _will_start(self, resource: str) -> bool:
        """Return True if the resource is starting, or will start once its dependencies are online."""
        if resource not in self._will_start_known:
            self._will_start_known[resource] = False  # in case of a dependency cycle
            self._will_start_known[resource] = self._find_will_start(resource)
        return self._will_start_known[resource]

    def _find_will_start(self, resource: str) -> bool:
        run = self._runs.get(resource)
        if run is None or resource not in self._members or not self._wanted[resource]:
            return False
        if self._pending(resource):
            return True
        return run.state == "offline" and all(
            any(p in self.staying_online or self._will_start(p) for p in part)
            for part in self._members[resource].depends_on
        )

    # ---------------------------------------------------------------- stop

    def may_stop(self, resource: str) -> bool:
        """Return True if the resource may stop now, because all resources that depend on it have stopped.

        A stopping resource that lists `resource` in `starts_after` must also have stopped.
        """
        for other in self._needing(resource):
            if not self._is_stopped(other.id):
                return False
        return all(
            self._is_stopped(other.id)
            or other.id in self.staying_online
            or self._runs[other.id].state == "unable_to_stop"
            for other in self._later.get(resource, ())
        )

    def _needing(self, resource: str) -> Iterator[ResourceSpec]:
        for other, part in self._dependents.get(resource, ()):
            if not any(p != resource and p in self._runs and self._runs[p].state == "online" for p in part):
                yield other

    def _is_stopped(self, resource: str) -> bool:
        run = self._runs.get(resource)
        return run is None or (run.known and run.state in STOPPED_STATES)

    # ---------------------------------------------------------------- what matters

    def affects_group(self, resource: str) -> bool:
        """Return True if a failure of this resource counts as a failure of the group.

        The failure counts if the resource is critical, or if a critical resource depends on it. The exception is a
        resource in an OR dependency whose alternative is online or may still come online.
        """
        if resource not in self._affects_group_known:
            self._affects_group_known[resource] = False  # in case of a dependency cycle
            self._affects_group_known[resource] = self._find_affects_group(resource)
        return self._affects_group_known[resource]

    def _find_affects_group(self, resource: str) -> bool:
        dependents = [(other, part) for other, part in self._dependents.get(resource, ()) if self._wanted[other.id]]
        has_alternative = [any(self._may_come_online(p) for p in part if p != resource) for _, part in dependents]
        if self._members[resource].critical and not self._has_substitute(resource):
            return True
        return any(
            not has_other_provider and self.affects_group(other.id)
            for (other, _), has_other_provider in zip(dependents, has_alternative, strict=True)
        )

    def is_spare(self, resource: str) -> bool:
        """Return True if the resource cannot run on this node, but the group has an alternative to it.

        An example is an IP address for another subnet in an OR dependency. A failed resource is never a spare.
        """
        return self._cannot_run_here(resource) and self._has_substitute(resource)

    def _cannot_run_here(self, resource: str) -> bool:
        if resource not in self._cannot_run_here_known:
            self._cannot_run_here_known[resource] = False  # in case of a dependency cycle
            self._cannot_run_here_known[resource] = self._find_cannot_run_here(resource)
        return self._cannot_run_here_known[resource]

    def _find_cannot_run_here(self, resource: str) -> bool:
        run = self._runs.get(resource)
        if run is None or resource not in self._members or not self._wanted[resource] or run.failures:
            return False
        if run.state == "offline":
            return any(all(map(self._cannot_run_here, part)) for part in self._members[resource].depends_on)
        is_tried_again = run.state == "starting" and run.counts.no_restart_reason == "cannot"
        return run.state == "cannot_here" or is_tried_again

    def _has_substitute(self, resource: str) -> bool:
        """Return True if OR dependencies let the group work without this resource."""
        if resource not in self._has_substitute_known:
            self._has_substitute_known[resource] = False  # in case of a dependency cycle
            dependents = [(other, part) for other, part in self._dependents.get(resource, ()) if self._wanted[other.id]]
            self._has_substitute_known[resource] = bool(dependents) and all(
                any(self._may_come_online(p) for p in part if p != resource) or self._has_substitute(other.id)
                for other, part in dependents
            )
        return self._has_substitute_known[resource]

    def _may_come_online(self, resource: str) -> bool:
        if resource not in self._may_come_online_known:
            self._may_come_online_known[resource] = False  # in case of a dependency cycle
            self._may_come_online_known[resource] = self._find_may_come_online(resource)
        return self._may_come_online_known[resource]

    def _find_may_come_online(self, resource: str) -> bool:
        run = self._runs.get(resource)
        if run is None or resource not in self._members or not self._wanted[resource]:
            return False
        if not run.known or resource in self.staying_online or self._pending(resource):
            return True
        if self._paused or run.state == "unable_to_stop":
            return False
        if run.state in FAILED_STATES and (run.counts.no_restart_reason or run.state != "failed"):
            return False
        return all(any(self._may_come_online(p) for p in part) for part in self._members[resource].depends_on)
