"""Check from outside whether a simulated cluster keeps its promises, independently of its nodes (design §10).

The checkers record what really happens: which node runs a group, which node acts as coordinator, and which node is
declared down.
"""

from __future__ import annotations

from quorate.model.base import MutableState
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.cluster.versions import PROTOCOL_RELEASE

SHIPPED = ClusterSpec(name="sim", id="sim", functional_level=PROTOCOL_RELEASE)
"""A cluster with the defaults that users get."""


class Violation(AssertionError):
    """Error: the simulated cluster broke a promise. The message names the promise, the time and the nodes."""


class Checker(MutableState):
    """Check promises 1, 2 and 3 of design §1 whenever something happens in the simulated cluster."""

    active: dict[str, dict[int, int]] = {}
    """For each group and node: how many processes of the group can run there."""
    acting: dict[int, int] = {}
    """The epoch of each node that acts as coordinator now."""
    expulsion_limit: int = 0
    """How many nodes may be declared down before a person has looked at the cluster; 0 means no limit."""
    expelled: list[tuple[int, float]] = []
    """Nodes that were declared down since a person last looked at the cluster, each with the wall time."""
    leftovers: dict[str, int] = {}
    """For each group whose stop fails: the node that has its changes, until that node loses power."""
    rivals: frozenset[str] = frozenset()
    """Groups of which no two may run on the same node."""
    max_copies: int = 1
    """The maximum number of instances that a group ever has."""
    needless: list[str] = []
    """Descriptions of the outages that had no reason (promise 3)."""
    just_resumed: set[int] = set()
    """The nodes that may not have noticed their pause yet. Promise 1 makes an exception for this short time."""

    def activated(self, group: str, node: int, now: float) -> None:
        """Record that a process of the group can run on `node` from now on."""
        nodes = self.active.setdefault(group, {})
        nodes[node] = nodes.get(node, 0) + 1
        self.check_one_owner(group, now)
        if self.leftovers.get(group, node) != node:
            raise Violation(f"one owner: group {group} starts at {now:.3f} s, and has not stopped on its last node")
        stored = group.partition("@")[0]
        running = sorted(own for own, on in self.active.items() if on and own.partition("@")[0] == stored)
        if len(running) > (1 if stored in running else self.max_copies) or group not in {stored, f"{stored}@{node}"}:
            raise Violation(f"copies: {running} are active at {now:.3f} s, the last one on node {node}")
        beside = sorted(other for other in self.rivals if other != group and node in self.active.get(other, {}))
        if group in self.rivals and beside:
            raise Violation(f"kept apart: group {group} is active together with {beside} on node {node} at {now:.3f} s")

    def check_one_owner(self, group: str, now: float) -> None:
        """Check that the group is active on at most one node."""
        if len(nodes := self.active[group].keys() - self.just_resumed) > 1:
            raise Violation(f"one owner: group {group} is active on nodes {sorted(nodes)} at {now:.3f} s")

    def deactivated(self, group: str, node: int) -> None:
        """Record that one process of the group has ended on `node`."""
        nodes = self.active.get(group, {})
        if node in nodes:
            nodes[node] -= 1
            if nodes[node] <= 0:
                del nodes[node]

    def all_off(self, node: int) -> None:
        """Record that the node lost power, or that every process on it has ended."""
        for nodes in self.active.values():
            nodes.pop(node, None)

    def led_by(self, newest: int, acknowledged: int, voters: list[int], now: float) -> None:
        """Check that a new etcd leader, whose log ends at `newest`, has every acknowledged write."""
        if newest < acknowledged:
            lost = acknowledged - newest
            raise Violation(
                f"lost writes: nodes {voters} elect a leader at {now:.3f} s without {lost} acknowledged writes"
            )

    def acts(self, node: int, epoch: int, now: float) -> None:
        """Record that `node` acts as coordinator with `epoch`, and check that no other node does."""
        self.acting[node] = epoch
        if len(self.acting.keys() - self.just_resumed) > 1:
            raise Violation(
                f"one coordinator: several nodes act at {now:.3f} s: {dict(sorted(self.acting.items()))} (node: epoch)"
            )

    def acts_no_more(self, node: int) -> None:
        """Record that `node` does not act as coordinator any more."""
        self.acting.pop(node, None)

    def intent_changed(self, group: str, before: object, after: object, now: float) -> None:
        """Check that no node changed the desired state of a group, which only people may change."""
        if before != after:
            raise Violation(
                f"desired state: a node changed it for group {group} from {before} to {after} at {now:.3f} s"
            )

    def put_out(self, node: int, now: float) -> None:
        """Record that a silent node was declared down, and check the expulsion limit.

        Nodes that left, are heard, ask to return, or were confirmed to be off by a person do not count for the limit.
        """
        self.expelled = [*(one for one in self.expelled if now - one[1] < SHIPPED.expulsion_period_s), (node, now)]
        if 0 < self.expulsion_limit < len(self.expelled):
            raise Violation(
                f"expulsion limit {self.expulsion_limit}: nodes {self.expelled} are declared down at {now:.3f} s"
            )

    def declared_down(self, node: int, now: float, *, same_life: bool, holds_lease: bool) -> None:
        """Check that nothing runs on a node that was declared down.

        The check is needed only if the record is about the node's present incarnation.
        """
        if not same_life or node in self.just_resumed:
            return
        running = sorted(group for group, nodes in self.active.items() if node in nodes)
        if running:
            raise Violation(f"declared down too early: node {node} still runs {running} at {now:.3f} s")
        if holds_lease:
            raise Violation(f"declared down too early: node {node} still has a lease at {now:.3f} s")
