"""The records of nodes that rely on fencing, and a fake of a pair without its cluster database."""

from __future__ import annotations

from dataclasses import dataclass, field

from in_memory.node_in_memory import NodeInMemory, node_spec

from quorate.control.execution.change import ChangeResult, Transaction
from quorate.core.fencing.targets import level_fingerprint
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, replace
from quorate.model.cluster.fencing import FenceDevice, FenceHistory
from quorate.model.cluster.membership import PowerOffAttestation
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.kinds import key_of
from quorate.model.problems import Problem, error
from quorate.model.quorum.configuration import QuorumSpec, QuorumStorageStatus

Records = list[tuple[str, Value]]


def devices(*nodes: int, proven: bool = True) -> Records:
    """Give each node a device `ipmi-NUMBER`, which has needed 5 s in its power-off test."""
    found: Records = []
    for node in nodes:
        device = FenceDevice(name=f"ipmi-{node}", agent="fence_ipmilan", plugs={str(node): "1"})
        history = FenceHistory(proven_ms={level_fingerprint((device,), node): 5000} if proven else {})
        found += [(key_of(device), device), (keys.fencing_history_key(node), history)]
    return found


def kept_running(view: ClusterView, *nodes: int) -> Records:
    """Let these nodes, or all, report that they keep running."""
    return [
        (
            keys.member_key(node),
            replace(view.authority.members[node].record, keeps_running=True, keeps_running_applied=True),
        )
        for node in nodes or view.nodes
    ]


def paired(view: ClusterView, node: int, fault: str = "") -> tuple[str, Value]:
    """Return the status of a paired node. `fault` is what is wrong with the other node's device."""
    incarnation = view.authority.members[node].record.incarnation
    status = QuorumStorageStatus(incarnation=incarnation, reached=not fault, may_continue=True, problem=fault)
    return keys.node_status_key(node, "quorum"), status


def fenced_pair(view: ClusterView) -> Records:
    """Make the nodes 1 and 2 a healthy fenced pair."""
    model = (keys.SPEC_QUORUM, QuorumSpec(model="fenced_pair", kind="fence_devices"))
    return [model, *devices(1, 2), *kept_running(view), paired(view, 1), paired(view, 2)]


async def remove_third_node(world: NodeInMemory) -> None:
    await world.delete(f"{keys.SPEC_NODE}3", keys.member_key(3))


@dataclass
class MemoryStrandedPair:
    """Implements `StrandedPair`."""

    peer: NodeSpec = field(default_factory=lambda: node_spec(2))
    refusals: tuple[Problem, ...] = ()
    failures: tuple[Problem, ...] = ()
    calls: list[str] = field(default_factory=list)

    def obstacles(self, *, needs_device: bool) -> list[Problem]:
        return list(self.refusals)

    async def continue_alone(
        self, confirmation: PowerOffAttestation | None, audit: Transaction[ChangeResult]
    ) -> tuple[Problem, ...]:
        self.calls.append("confirmed" if confirmation else "fenced")
        return self.failures


async def strand(world: NodeInMemory) -> MemoryStrandedPair:
    """Make a fenced pair in which node 1 has lost node 2, and cannot fence it."""
    await remove_third_node(world)
    await world.put(*fenced_pair(world.view))
    world.age_s = 60.0
    world.view.observed = replace(world.view.observed, kept_running_nodes=frozenset({1}), silent_nodes=frozenset({2}))
    world.store_complaints = (
        error(
            "pair_waits_for_fencing", where="quorum", node="node2", why="ipmi-2 does not respond", when="if this lasts"
        ),
    )
    world.stranded = pair = MemoryStrandedPair()
    return pair
