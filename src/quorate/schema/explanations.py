"""API responses that explain why groups, nodes and resources are in their current state."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.resources.workload import DisplayResourceState, GroupState
from quorate.schema.objects import ClonedGroupView, Freshness, NodeState, ReasonView, ReplicationView


class CandidateNodeView(Value, frozen=True, kw_only=True):
    """Whether a node can own a group, the node's rank among the candidates, and the reason."""

    node: str
    """The name of the node."""
    owner: bool
    """True if the node owns the group now."""
    rank: int
    """The node's rank as an owner: 1 is the best. 0 if it cannot own the group."""
    why: str
    """What decides the rank, or excludes the node, as text."""
    reason_data: tuple[ReasonView, ...] = ()
    """The rule that decides the rank of the node, or excludes the node, as data."""


class GroupExplanation(Value, frozen=True, kw_only=True):
    """Explains a group's placement and any reason why the group is not running, and suggests fixes."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    group: str
    """The name of the explained group."""
    headline: str
    """A one-line summary, which no other field repeats: `web runs on n1, because n2 failed at 22:07.`"""
    state: GroupState
    """The state that follows from the group's resources. `on_hold`: it should be online, but no node can take it, or a
    setting forbids its start. `suspended`: its programs are frozen, because the owner has no lease."""
    owner: str
    """The name of the node that the group is assigned to, also while it is offline. Empty if it has none."""
    running: bool
    """True if all resources that should be online are online."""
    why_here: tuple[str, ...]
    """Why the group is on its owner, as sentences."""
    why_not_running: tuple[str, ...] = ()
    """Why the group does not run, the most important sentence first. Omits what `headline` and `waits_for` say."""
    embedded_failures: tuple[str, ...] = ()
    """What has failed inside resources that keep running, such as a request to a cloud."""
    due_now: tuple[str, ...] = ()
    """What the coordinator will decide about the group in its next step."""
    waits_for: tuple[str, ...] = ()
    """What prevents the coordinator or the owner from bringing the group into its desired state."""
    what_would_help: tuple[str, ...] = ()
    """The next steps for an administrator, often with a command. Empty if there is nothing to suggest."""
    nodes: tuple[CandidateNodeView, ...] = ()
    """Each node's rank as an owner of the group, with the reason."""
    replication: ReplicationView | None = None
    """The replicas of the replicated resource, if the group has one."""
    instances: ClonedGroupView | None = None
    """The instances, if the group is cloned. Otherwise None."""


class HostedGroupView(Value, frozen=True, kw_only=True):
    """A group that a node owns: why the group is on that node, and what will happen to the group next."""

    group: str
    """The name of the group."""
    state: GroupState
    """The current state of the group."""
    why: tuple[str, ...] = ()
    """Why the group is on this node, as sentences."""
    next: tuple[str, ...] = ()
    """What will happen to the group next, or what the group waits for."""


class NonHostedGroupView(Value, frozen=True, kw_only=True):
    """Whether a node could run a group that it does not own now."""

    group: str
    """The name of the group."""
    rank: int
    """The node's rank as an owner: 1 is the best. 0 if it cannot own the group."""
    why: str
    """What decides the rank, or excludes the node, as text."""


class NodeExplanation(Value, frozen=True, kw_only=True):
    """Explains a node's state, which groups the node owns or could own, and the progress of a drain."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    node: str
    """The name of the explained node."""
    headline: str
    """A one-line summary, which no other field repeats: `n2 is down, because it failed at 22:07.`"""
    state: NodeState
    """`paused`: the node takes no new groups. `draining`: its groups are leaving. `suspended`: it waits for a new
    lease. `joining`: it waits to be admitted. `in_quarantine`: it failed too often, and is not admitted for some
    time."""
    why_so: tuple[str, ...]
    """More about the cause of the state, as sentences."""
    what_would_help: tuple[str, ...] = ()
    """The next steps for an administrator, often with a command. Empty if there is nothing to suggest."""
    leaving: tuple[str, ...] = ()
    """The groups that must still leave the node, each with the reason for its delay."""
    awaits_fencing: bool = False
    """True if the node is unreachable, so that the states in `hosts` are the last reported ones."""
    hosts: tuple[HostedGroupView, ...] = ()
    """The groups that the node owns."""
    elsewhere: tuple[NonHostedGroupView, ...] = ()
    """The groups that the node does not own, and whether it could take them."""


class ResourceExplanation(Value, frozen=True, kw_only=True):
    """Explains why a resource is in its state, what the resource waits for, and what happens if it fails again."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    resource: str
    """The name of the explained resource."""
    group: str
    """The name of the group that contains the resource."""
    headline: str
    """A one-line summary, which no other field repeats: `site runs on n1, in group web.`"""
    state: DisplayResourceState
    """`suspended`: its programs are frozen, because the owner has no lease. `unable_to_stop`: it should be offline, but
    parts of it can still run."""
    why_so: tuple[str, ...]
    """Why the resource is in this state, as sentences. Omits what `headline` says."""
    waits_for: tuple[str, ...] = ()
    """What keeps the resource from its desired state, such as a dependency. Omits what `headline` says."""
    if_it_fails: tuple[str, ...] = ()
    """What the restart policy would do after the next failure, as sentences."""
    failures: tuple[str, ...] = ()
    """The recorded failures of the resource, as sentences."""
    what_would_help: tuple[str, ...] = ()
    """The next steps for an administrator, often with a command. Empty if there is nothing to suggest."""
