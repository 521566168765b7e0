"""The durability that the administrator of the simulated database chooses, and the promises that follow from it."""

from __future__ import annotations

import random
from collections.abc import Collection, Mapping

from quorate.core.replication.durability import DurabilityPolicy, pre_promotion_record
from quorate.model.base import replace
from quorate.model.resources.replication import DurabilityRecord, ReplicationRecord
from simulator.replication.replicas import Node, Primary
from simulator.replication.rules import Broke, Broken


def draw_policy(chance: random.Random, nodes: Collection[int]) -> DurabilityPolicy:
    """Return a policy that the cluster would accept. The first node can always be the primary."""
    kinds = {node: chance.choice(["usual"] * 4 + ["asynchronous", "never primary"]) for node in nodes if node != 1}
    usual = sum(kind == "usual" for kind in kinds.values())
    synchronous = chance.choice([1, 1, 2, 3])
    return DurabilityPolicy(
        synchronous=synchronous,
        required=min(chance.choice([0, 1, 1, 2]), synchronous, usual),
        asynchronous=frozenset(node for node, kind in kinds.items() if kind == "asynchronous"),
        never_primary=frozenset(node for node, kind in kinds.items() if kind == "never primary"),
    )


class Policies:
    """The policy of one run. It can change once, and each node learns of that at its own time."""

    def __init__(self, first: DurabilityPolicy, second: DurabilityPolicy, broken: Broken | None) -> None:
        self.first, self._second, self._broken = first, second, broken
        self.has_changed = False
        self._informed: set[int] = set()

    @property
    def current(self) -> DurabilityPolicy:
        """Return the policy that is in the cluster database."""
        return self._second if self.has_changed else self.first

    def inform(self, node: int) -> None:
        """Let a node read the present policy."""
        if self.has_changed:
            self._informed.add(node)

    def of(self, node: int, *, at_start: bool = False) -> DurabilityPolicy:
        """Return the policy by which a node acts, without the rule that is broken in this run."""
        policy = self._second if node in self._informed else self.first
        match self._broken:
            case Broken.ALONE_ALTHOUGH_STRICT if not at_start:
                return replace(policy, required=0)
            case Broken.STARTS_ALONE_ALTHOUGH_STRICT if at_start:
                return replace(policy, required=0)
            case Broken.KEEPS_WAITING:
                return replace(policy, required=max(policy.required, self.first.required))
            case Broken.ONE_COPY_IS_ENOUGH:
                return replace(policy, synchronous=1)
            case Broken.ASYNCHRONOUS_COUNTS:
                return replace(policy, asynchronous=frozenset())
            case Broken.NEVER_PRIMARY_COUNTS:
                return replace(policy, never_primary=frozenset())
            case _:
                return policy

    def record_for_start(self, node: int, record: ReplicationRecord, available: Collection[int]) -> ReplicationRecord:
        """Return the record with which the primary on this node can start."""
        wanted = pre_promotion_record(record, self.of(node, at_start=True), available)
        if self._broken is Broken.STARTS_WITHOUT_RECORD and wanted.durability[-1].setting.copies:
            alone = DurabilityRecord(primary=node)
            kept = (one for one in wanted.durability if one != alone or one in record.durability)
            return replace(wanted, durability=tuple(kept))
        return wanted

    def _so_far(self) -> tuple[DurabilityPolicy, ...]:
        return (self.first, self._second) if self.has_changed else (self.first,)

    def check_copies(self, primary: Primary, until: int) -> None:
        """Raise Broke if the primary acknowledges its log up to `until`, although too few replicas have it."""
        policies = self._so_far()
        never = frozenset.intersection(*(one.asynchronous | one.never_primary for one in policies))
        if waited_for := never & set(primary.in_force.setting.members):
            raise Broke(f"a change has waited for the nodes {sorted(waited_for)}, which are never synchronous")
        copies = sum(has >= until for node, has in primary.has.items() if node not in never)
        if copies < min(one.required for one in policies):
            raise Broke(f"node {primary.node} acknowledged a change that only {copies} replicas have")

    def check_primary(self, node: int) -> None:
        """Raise Broke if every policy so far has forbidden this node to become primary."""
        if all(node in one.never_primary for one in self._so_far()):
            raise Broke(f"node {node} became primary, although it never should")

    def check_release(self, before: ReplicationRecord, after: ReplicationRecord, *, is_needed: bool) -> None:
        """Raise Broke if a running primary in strict mode becomes the only one that can take over, without a need."""
        alone = DurabilityRecord(primary=after.durability[-1].primary)
        is_strict = all(one.required for one in self._so_far())
        if is_strict and not is_needed and alone in after.durability and alone not in before.durability:
            raise Broke("only the primary can take over, although a replica has every acknowledged change")

    def check_end(self, primary: Primary, nodes: Mapping[int, Node]) -> None:
        """Raise Broke if a primary with healthy replicas does not wait for as many of them as the policy says."""
        policy = self.current
        usual = nodes.keys() - policy.asynchronous - policy.never_primary - {primary.node}
        following = [node for node in usual if nodes[node].follows == (primary.node, primary.number)]
        if primary.in_force.setting.copies != max(policy.required, min(policy.synchronous, len(following))):
            raise Broke(f"the primary works by {primary.in_force.setting}, although the policy is {policy}")
