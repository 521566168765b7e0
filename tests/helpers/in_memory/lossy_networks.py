"""Two networks of a cluster in memory, with a path of every quality."""

from __future__ import annotations

from in_memory.node_in_memory import NodeInMemory
from in_memory.small_views import paths_report

from quorate.core.network.paths import PathState
from quorate.model import keys
from quorate.model.cluster.topology import AdapterStatus, NetworkSpec, NodeAdaptersStatus


async def add_networks(world: NodeInMemory) -> None:
    """Add the networks a and b. Over b, node 1 loses heartbeats of node 2, and does not hear node 3.

    Only node 1 has measurements. The other nodes hear everybody, according to the store.
    """
    for number, name in enumerate("ab", 1):
        network = NetworkSpec(id=name, name=name, prefixes=(f"127.0.{number}.0/24",))
        await world.put((keys.SPEC_NETWORK + name, network))
    for node in (1, 2, 3):
        others = tuple(other for other in (1, 2, 3) if other != node)
        heard = {"a": others, "b": (2,) if node == 1 else others}
        cards = tuple(AdapterStatus(name=f"eth{n - 1}", addresses=(f"127.0.{n}.{node}/24",)) for n in (1, 2))
        await world.put(
            (keys.node_status_key(node, "paths"), paths_report(node, heard, 3)),
            (
                keys.node_status_key(node, "adapters"),
                NodeAdaptersStatus(node=node, incarnation=f"{node}.a", adapters=cards),
            ),
        )
    world.path_states = (
        *(PathState(node, "a", True, 10, 250, expected=50, missing=0) for node in (2, 3)),
        PathState(2, "b", True, 10, 400, expected=50, missing=5),
        PathState(3, "b", False, 4200, -1, expected=50, missing=50, history=((17, 600),)),
    )
