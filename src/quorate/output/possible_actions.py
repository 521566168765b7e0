"""Which actions can succeed on an object in its present state. The console and `quorate top` offer only these.

The cluster still decides: a dialog shows a refusal that depends on other objects, such as a lack of quorum.
"""

from __future__ import annotations

import datetime as dt
from collections.abc import Iterable, Mapping
from typing import Final, assert_never

from quorate.model.resources.units import SYSTEMD_TYPE_PREFIX
from quorate.model.security.users import Role
from quorate.output.actions import ACTIONS, ObjectKind
from quorate.output.cluster_summary import ClusterSummary
from quorate.schema.objects import ClusterStatus, GroupView, NodeView, ResourceView

ObjectView = GroupView | NodeView | ResourceView
ABSENT_NODE_STATES: Final = frozenset({"down", "joining", "in_quarantine"})


def possible_actions(found: ObjectView, summary: ClusterSummary) -> dict[str, str]:
    """Return the menu label of each action that the user can run on an object, by verb."""
    (kind, possible), role = _kind_and_verbs(found), summary.me.role
    if not isinstance(found, NodeView) and _is_in_maintenance(found, summary):
        possible = {**possible, "restart": False, "restart-replicas": False, "fail": False, "move": False}
    if kind == "nodes" and (stranded := summary.stranded_action) and stranded[0] == found.name:
        possible = {**possible, stranded[1]: True}
    return {
        verb: action.menu_label
        for (own, verb), action in ACTIONS.items()
        if own == kind and action.is_in_menus and possible[verb] and Role[role.upper()] >= action.role
    }


def find_object(status: ClusterStatus, kind: ObjectKind, name: str) -> ObjectView | None:
    """Return an object of the status. The name of a resource includes its group."""
    if kind == "resources":
        return next((one for group in status.groups for one in group.resources if one.full_name == name), None)
    objects: tuple[GroupView | NodeView, ...] = status.groups if kind == "groups" else status.nodes
    return next((one for one in objects if one.name == name), None)


def replaced_maintenance(
    summary: ClusterSummary, verb: str, kind: ObjectKind = "groups", names: Iterable[str] = ()
) -> str:
    """Describe the maintenance that an action on these objects, or else on the cluster, would replace or end.

    The text is empty for other actions. A dialog that sees it change must not write without a new consent.
    """
    if verb not in {"maintenance", "end-maintenance"}:
        return ""
    whole = [one.what for one in summary.status.problems if one.code == "cluster_in_maintenance" and not names]
    found = filter(None, (find_object(summary.status, kind, name) for name in names))
    ends = [(one.name, end_s) for one in found if (end_s := one.maintenance_until_s) is not None]

    def until(end_s: float) -> str:
        return f"{dt.datetime.fromtimestamp(end_s, summary.clock.now.tzinfo):%Y-%m-%d %H:%M:%S}"

    texts = (f"{name}: until {until(end_s) if end_s else 'somebody ends it'}" for name, end_s in ends)
    return "; ".join((*whole, *texts)) or "none"


def _is_in_maintenance(found: GroupView | ResourceView, summary: ClusterSummary) -> bool:
    """Return True if the object's group, its node or the whole cluster is in maintenance."""
    status, now_s = summary.status, summary.clock.now.timestamp()
    group = found if isinstance(found, GroupView) else find_object(status, "groups", found.group)
    ends = (one.maintenance_until_s for one in (group, find_object(status, "nodes", found.owner)) if one)
    is_everywhere = any(one.code == "cluster_in_maintenance" for one in status.problems)
    return is_everywhere or any(end_s is not None and (end_s == 0 or end_s > now_s) for end_s in ends)


def _kind_and_verbs(found: ObjectView) -> tuple[ObjectKind, Mapping[str, bool]]:
    maintenance = {"maintenance": True, "end-maintenance": found.maintenance_until_s is not None}
    match found:
        case GroupView():
            return "groups", maintenance | _group_verbs(found)
        case NodeView():
            return "nodes", maintenance | _node_verbs(found)
        case ResourceView():
            return "resources", maintenance | _resource_verbs(found)
        case _ as unreachable:
            assert_never(unreachable)


def _group_verbs(group: GroupView) -> dict[str, bool]:
    is_single = group.instances is None
    roles = {one.role for one in group.replication.replicas} if group.replication else set()
    has_standby = {"primary", "complete"} <= roles and roles.isdisjoint({"incomplete", "diverged", "stalled"})
    return {
        "move": is_single and bool(group.owner) and not group.can_cancel_move,
        "start": group.desired_state == "offline" or group.state not in {"online", "starting"},
        "stop": group.desired_state == "online",
        "restart": is_single and any(one.state == "online" for one in group.resources),
        "restart-replicas": has_standby and group.state == "online" and not group.can_cancel_move,
        "cancel-move": group.can_cancel_move,
        "destroy": True,
    }


def _node_verbs(node: NodeView) -> dict[str, bool]:
    is_present = node.state not in ABSENT_NODE_STATES
    return {
        "drain": node.state == "up" or (node.state == "paused" and bool(node.groups)),
        "pause": node.state == "up",
        "resume": node.state in {"paused", "draining"},
        "stop": is_present,
        "restart": is_present,
        "clear-quarantine": bool(node.quarantined_until or node.failures),
        "confirm-off": node.suspected or node.blocks_failover,
        "fence": node.has_fence_device,
        "evict": True,
    }


def _resource_verbs(resource: ResourceView) -> dict[str, bool]:
    is_online = resource.state == "online" and bool(resource.owner)  # a resource of a cloned group has no owner
    return {
        "start": resource.desired_state == "offline" or resource.state == "failed",
        "stop": resource.desired_state == "online",
        "restart": is_online,
        "reload": is_online and resource.type.startswith(SYSTEMD_TYPE_PREFIX),
        "fail": is_online,
        "maintenance": is_online,
        "delete": resource.state in {"offline", "failed"},
    }
