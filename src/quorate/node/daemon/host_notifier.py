"""Notify resource hosts (the processes that run resources) of changed and deleted resources.

After a change, each host gets the current specs of the affected resources, and compares them with its own copies.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from quorate.core.failover.orphaned_resources import disk_resources, may_use_disk
from quorate.core.group_run import UpdateSpec
from quorate.core.placement.replicas import possible_owner_nodes
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.resources.agents import is_ocf_agent_type
from quorate.model.resources.clones import instance_id, instance_node, strip_instance_suffix
from quorate.model.resources.dependency import optional_dependencies, referenced_resources
from quorate.model.resources.workload import ResourceSpec
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from quorate.node.daemon.decisions.outputs import SHARED_HOST_NAME
from quorate.node.daemon.host_connection import HostConnection, ResourceContext


class HostNotifier:
    """Notifies this node's resource hosts of changed and deleted resources."""

    def __init__(
        self,
        decisions: DaemonStateMachine,
        connections: Callable[[], Iterable[HostConnection]],
        connection: Callable[[str], HostConnection],
        on_deleted: Callable[[str], object],
    ) -> None:
        self._decisions = decisions
        self._connections = connections
        self._connection = connection
        self._on_deleted = on_deleted
        self._known: dict[str, ResourceSpec] = {}

    def related_names(self, spec: ResourceSpec) -> ResourceContext:
        """Look up a resource's group, cluster, node, dependencies and replica peers for its resource host."""
        view = self._decisions.view
        group = view.groups.get(spec.group)
        names = {
            other: view.resources[other].record.name if other in view.resources else other
            for other in referenced_resources(spec.depends_on)
        }
        owners = [view.nodes[node].record for node in possible_owner_nodes(view, spec)] if spec.is_replicated else []
        return ResourceContext(
            group.record.name if group is not None else spec.group,
            names,
            view.cluster.record.name if view.cluster is not None else "",
            node_name(view, self._decisions.node),
            spec.id
            in optional_dependencies(
                {own: one.depends_on for own, one in view.resources_of.get(spec.group, {}).items()}
            ),
            node_number=self._decisions.node,
            replicas={owner.name: owner.fabric_address for owner in owners},
            public_keys=self._public_keys(spec.id),
            may_use_disk=not is_ocf_agent_type(spec.type) or may_use_disk(view, spec.group),
        )

    def _public_keys(self, resource: str) -> dict[str, str]:
        statuses = self._decisions.view.replicas.get(resource, {})
        if not any(known.record.public_key for known in statuses.values()):
            return {}
        return {self.node_name(node): known.record.public_key for node, known in statuses.items()}

    def node_name(self, node: int) -> str:
        """Return the name of the node with this number."""
        return node_name(self._decisions.view, node)

    def on_change(self, touched: Iterable[str] | None) -> None:
        """Notify the resource hosts of changed and deleted resources.

        `touched` are the changed etcd keys, or None after a full reload.
        """
        affected = [one for one in self._affected_resources(touched) if not instance_node(one)]
        for resource in [*affected, *(instance_id(one, self._decisions.node) for one in affected)]:
            known = self._decisions.view.resources.get(resource)
            if known is not None:
                self._known[resource] = known.record
                self._send_spec(known.record)
            elif strip_instance_suffix(resource) in self._decisions.view.resources:
                continue  # only the instance is gone, and may start again
            elif (previous := self._known.pop(resource, None)) is not None:
                self._notify_deletion(previous)
                self._on_deleted(resource)

    def send_missed_changes(self, connection: HostConnection) -> None:
        """Send a reconnected resource host the current specs of its resources, and unload the deleted ones."""
        for resource in connection.open_resources:
            known = self._decisions.view.resources.get(resource)
            if known is not None:
                connection.send(UpdateSpec(self._decisions.spec_for_host(known.record)))
            elif (
                resource not in connection.running
                and strip_instance_suffix(resource) not in self._decisions.view.resources
            ):  # `HostConnections` terminates deleted resources that still run
                connection.close(resource, deleted=True)

    def _affected_resources(self, touched: Iterable[str] | None) -> Iterator[str]:
        view = self._decisions.view
        own_names = (keys.SPEC_CLUSTER, f"{keys.SPEC_NODE}{self._decisions.node}")
        if touched is None or not set(own_names).isdisjoint(touched := tuple(touched)):
            yield from self._known.keys() | view.resources.keys()
            return
        specs = {key.removeprefix(keys.SPEC_RESOURCE) for key in touched if key.startswith(keys.SPEC_RESOURCE)}
        if any(key.endswith("/units") for key in touched) or (specs and specs & disk_resources(view)):
            yield from (own for own, known in view.stored_resources.items() if is_ocf_agent_type(known.record.type))
        for key in touched:
            if key.startswith(keys.SPEC_RESOURCE):
                yield key.removeprefix(keys.SPEC_RESOURCE)
            elif key.startswith(keys.SPEC_NODE):  # replicas know each other by name
                yield from (known.record.id for known in view.resources.values() if known.record.is_replicated)
            elif key.startswith(keys.STATUS) and self._public_keys(resource := key.partition("/replica/")[2]):
                yield resource
            elif key.startswith(keys.SPEC_GROUP):
                yield from view.resources_of.get(key.removeprefix(keys.SPEC_GROUP), {})
            elif key.startswith(keys.ASSIGNMENT) and instance_node(key) == self._decisions.node:
                yield from view.resources_of.get(strip_instance_suffix(key.removeprefix(keys.ASSIGNMENT)), {})

    def _send_spec(self, spec: ResourceSpec) -> None:
        for connection in self._connections():
            if spec.id in connection.open_resources:
                connection.send(UpdateSpec(self._decisions.spec_for_host(spec)))

    def _notify_deletion(self, spec: ResourceSpec) -> None:
        """Unload a deleted resource from its host process.

        The type's deletion hook runs on the group's owner, or on every node if `delete_requires_all_nodes` is set.
        """
        is_notified = spec.delete_requires_all_nodes or spec.group in self._decisions.runs
        connections = [connection for connection in self._connections() if spec.id in connection.open_resources]
        for connection in connections:
            connection.close(spec.id, deleted=True, notifies_type=is_notified)
        if not connections and spec.delete_requires_all_nodes:
            self._connection(SHARED_HOST_NAME).delete_unopened(spec)
