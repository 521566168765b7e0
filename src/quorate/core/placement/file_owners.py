"""Keep a Samba Share off the nodes on which its files would belong to other users.

Samba maps a client's name to the node's UID, so with other UIDs one user gets the files of another. For all other
types, a different UID only makes a node unready: NFS clients send their own UIDs, and a stray file of an administrator
must not prevent the failover of a service.
"""

from __future__ import annotations

from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.readiness import USER_ID_CHECK_CODE
from quorate.model.resources.workload import Reason


def user_id_obstacles(view: ClusterView, group: str) -> frozendict[int, Reason]:
    """Return the nodes that must not get the group. The last report of a node counts, also after its restart."""
    members, assignment = view.resources_of.get(group, {}), view.assignments.get(group)
    if not view.failed_readiness or not any(spec.type == "samba_share" for spec in members.values()):
        return frozendict()
    owner = assignment.record.owner if assignment is not None else 0
    return frozendict(
        (node, Reason(code="user_ids_differ", node=node, detail=finding.what))
        for resource in members
        for node in view.failed_readiness.get(resource, ())
        for finding in view.readiness[node].record.resources[resource].findings
        if node != owner and finding.code == USER_ID_CHECK_CODE and finding.is_checked
    )
