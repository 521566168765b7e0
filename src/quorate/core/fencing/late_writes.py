"""Find the resources whose writes could reach shared storage after their group has started elsewhere."""

from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.agents import is_ocf_agent_type, may_manage_storage
from quorate.model.resources.dependency import referenced_resources, transitive_closure
from quorate.model.resources.local_state import is_within
from quorate.model.resources.replicated_disks import REPLICATED_DISK_TYPE
from quorate.model.resources.workload import ResourceSpec, ResourceStatus

_RESERVING_TYPES = frozenset({"file_system", "lvm_volume_group"})


def network_mounts(view: ClusterView, spec: ResourceSpec) -> tuple[str, ...]:
    """Return the network mounts outside of the cluster to which a resource writes. Dirty pages outlive a kill."""
    known = view.local_state.get(spec.id)
    points = known.record.network_mounts if known is not None else ()
    return tuple(point for point in points if not is_within(point, spec.disposable_paths))


def writes_without_reservation(view: ClusterView, spec: ResourceSpec, *, in_doubt: bool) -> bool:
    """Return True if nothing would reject the writes of a resource whose node resumes after a pause.

    Only a start shows whether a disk can be reserved. Until then, the result is `in_doubt`.
    """
    if is_clone_instance(spec.group) or view.groups[spec.group].record.is_cloned:
        return False  # its storage is meant for several writers
    if network_mounts(view, spec):
        return True
    if spec.required_proof == "lease":
        return False
    if is_ocf_agent_type(spec.type):
        return may_manage_storage(spec.type)
    if spec.type == "virtual_machine" or spec.properties.get("file_system") in {"nfs", "cifs", "sshfs"}:
        return True
    members = view.resources_of[spec.group]
    providers = transitive_closure(
        spec.id, lambda own: referenced_resources(members[own].depends_on) if own in members else ()
    )
    below = [members[own] for own in providers & members.keys() if spec.type in _RESERVING_TYPES]
    if any(one.type == REPLICATED_DISK_TYPE for one in below):
        return False  # each node writes to a disk of its own
    holders = (spec, *(one for one in below if one.type == "lvm_volume_group"))
    return all(_lacks_reservation(view, one, in_doubt=in_doubt) for one in holders)


def _lacks_reservation(view: ClusterView, spec: ResourceSpec, *, in_doubt: bool) -> bool:
    if spec.type in _RESERVING_TYPES and (mode := spec.properties.get("reservation")) in {"required", "off"}:
        return mode == "off"  # with `required`, the next owner reserves the disk, or does not start
    status = _last_status(view, spec)
    if status is not None and status.flags.is_reserved:
        return False
    return in_doubt or (status is not None and status.state == "online")


def _last_status(view: ClusterView, spec: ResourceSpec) -> ResourceStatus | None:
    """Return what the owner has last reported, also if it is lost, or has not yet seen its newest assignment."""
    assigned = view.assignments.get(spec.group)
    known = view.facts.get((assigned.record.owner, spec.group)) if assigned is not None else None
    if assigned is None or known is None or known.record.incarnation != assigned.record.incarnation:
        return None
    return known.record.resources.get(spec.id)
