"""Describe nodes and resources to OCF agents in the XML format of Pacemaker's `crm_mon`.

Agents grep this XML, so each element is on one line, with its attributes in Pacemaker's order.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Final
from xml.sax.saxutils import quoteattr

from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import LocalValue
from quorate.model.resources.agents import ocf_instance_name
from quorate.model.resources.workload import ResourceSpec

PACEMAKER_ROLE_BY_STATE: Final = {"online": "Started", "stopping": "Started"}


class ResourceInstance(LocalValue):
    """One instance of a resource, as Pacemaker shows it."""

    node: int
    """The node on which the instance runs, or 0 if it is stopped."""
    role: str
    failed: bool = False


def pacemaker_status(view: ClusterView, group: str, primaries: Collection[str]) -> bytes:
    """Return the cluster's nodes and a group's resources in the XML format of Pacemaker's `crm_mon`.

    Resources whose IDs are in `primaries` appear as Promoted while online. Each in-sync standby has its own entry.
    """
    up = view.authority.up()
    nodes = [
        f'<node name={quoteattr(known.record.name)} id="{node}" online="{_xml_bool(node in up)}" standby="false" '
        f'unclean="false" type="member"/>'
        for node, known in sorted(view.nodes.items())
    ]
    resources = list[str]()
    for spec in sorted(view.resources_of.get(group, {}).values(), key=lambda spec: spec.id):
        own = _owner_instance(view, spec, "Promoted" if spec.is_replicated or spec.id in primaries else "Started")
        for instance in (own, *_in_sync_standbys(view, spec)):
            resources += _resource_xml(view, spec, instance)
    lines = ("<pacemaker-result>", "<nodes>", *nodes, "</nodes>", "<resources>", *resources, "</resources>")
    return "\n".join((*lines, '<status code="0" message="OK"/>', "</pacemaker-result>", "")).encode()


def _owner_instance(view: ClusterView, spec: ResourceSpec, active_role: str) -> ResourceInstance:
    assignment = view.assignments.get(spec.group)
    owner = assignment.record.owner if assignment is not None else 0
    status = view.facts.get((owner, spec.group))
    if spec.is_replicated and (
        assignment is None or status is None or status.record.number != assignment.record.number
    ):
        return ResourceInstance(0, "Stopped")  # a previous primary may have written the status
    known = status.record.resources.get(spec.id) if status is not None else None
    state = known.state if known is not None else "offline"
    active = PACEMAKER_ROLE_BY_STATE.get(state, "Stopped") == "Started"
    return ResourceInstance(owner if active else 0, active_role if active else "Stopped", failed=state == "failed")


def _in_sync_standbys(view: ClusterView, spec: ResourceSpec) -> Iterator[ResourceInstance]:
    """Standbys still follow while the group stops. If the primary dropped them, it would be the only candidate."""
    assignment, up = view.assignments.get(spec.group), view.authority.up()
    if assignment is None or assignment.record.phase not in {"run", "stop"}:
        return
    replication = view.replication.get(spec.id) if assignment.record.phase == "stop" else None
    latest = replication.record.durability[-1:] if replication is not None else ()
    members = {node for one in latest for node in one.setting.members}
    for node, known in sorted(view.replicas.get(spec.id, {}).items()):
        status = known.record
        is_present = node in up and status.incarnation == up[node].record.incarnation
        follows = status.complete and status.is_exact and (status.number == assignment.record.number or node in members)
        if is_present and follows and node != assignment.record.owner:
            yield ResourceInstance(node, "Unpromoted")


def _resource_xml(view: ClusterView, spec: ResourceSpec, instance: ResourceInstance) -> Iterator[str]:
    active = instance.node != 0
    yield (
        f"<resource id={quoteattr(ocf_instance_name(spec.id))} resource_agent={quoteattr(spec.type)} "
        f'role="{instance.role}" '
        f'active="{_xml_bool(active)}" orphaned="false" blocked="false" managed="true" '
        f'failed="{_xml_bool(instance.failed)}" nodes_running_on="{int(active)}">'
    )
    if active:
        yield f'<node name={quoteattr(node_name(view, instance.node))} id="{instance.node}" cached="true"/>'
    yield "</resource>"


def _xml_bool(value: object) -> str:
    return "true" if value else "false"
