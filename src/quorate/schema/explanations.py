"""API responses that explain why groups, nodes and resources are in their current state."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.resources.workload import DisplayResourceState, GroupState
from quorate.schema.objects import ClonedGroupView, Freshness, NodeState, ReasonView, ReplicationView


class CandidateNodeView(Value, frozen=True, kw_only=True):
    """Whether a node can own a group, the node's rank among the candidates, and the reason."""

    node: str
    owner: bool
    rank: int
    why: str
    reason_data: tuple[ReasonView, ...] = ()
    """The rule that decides the rank of the node, or excludes the node, as data."""


class GroupExplanation(Value, frozen=True, kw_only=True):
    """Explains a group's placement and any reason why the group is not running, and suggests fixes."""

    as_of: Freshness
    group: str
    headline: str
    """A one-line summary, which no other field repeats: `web runs on n1, because n2 failed at 22:07.`"""
    state: GroupState
    owner: str
    running: bool
    why_here: tuple[str, ...]
    why_not_running: tuple[str, ...] = ()
    embedded_failures: tuple[str, ...] = ()
    """What has failed inside resources that keep running, such as a request to a cloud."""
    due_now: tuple[str, ...] = ()
    """What the coordinator will decide about the group in its next step."""
    waits_for: tuple[str, ...] = ()
    """What prevents the coordinator or the owner from bringing the group into its desired state."""
    what_would_help: tuple[str, ...] = ()
    nodes: tuple[CandidateNodeView, ...] = ()
    replication: ReplicationView | None = None
    """The replicas of the replicated resource, if the group has one."""
    instances: ClonedGroupView | None = None


class HostedGroupView(Value, frozen=True, kw_only=True):
    """A group that a node owns: why the group is on that node, and what will happen to the group next."""

    group: str
    state: GroupState
    why: tuple[str, ...] = ()
    next: tuple[str, ...] = ()
    """What will happen to the group next, or what the group waits for."""


class NonHostedGroupView(Value, frozen=True, kw_only=True):
    """Whether a node could run a group that it does not own now.

    `rank` is the node's rank among the group's possible owners, or 0 if the node cannot own the group.
    """

    group: str
    rank: int
    why: str


class NodeExplanation(Value, frozen=True, kw_only=True):
    """Explains a node's state, which groups the node owns or could own, and the progress of a drain."""

    as_of: Freshness
    node: str
    headline: str
    """A one-line summary, which no other field repeats: `n2 is down, because it failed at 22:07.`"""
    state: NodeState
    why_so: tuple[str, ...]
    what_would_help: tuple[str, ...] = ()
    leaving: tuple[str, ...] = ()
    """The groups that must still leave the node, each with the reason for its delay."""
    hosts: tuple[HostedGroupView, ...] = ()
    elsewhere: tuple[NonHostedGroupView, ...] = ()


class ResourceExplanation(Value, frozen=True, kw_only=True):
    """Explains why a resource is in its state, what the resource waits for, and what happens if it fails again."""

    as_of: Freshness
    resource: str
    group: str
    headline: str
    """A one-line summary, which no other field repeats: `site runs on n1, in group web.`"""
    state: DisplayResourceState
    why_so: tuple[str, ...]
    waits_for: tuple[str, ...] = ()
    if_it_fails: tuple[str, ...] = ()
    failures: tuple[str, ...] = ()
    what_would_help: tuple[str, ...] = ()
