"""Run handwritten scenarios about clusters with a quorum storage or a witness host (design §3 and §10).

A scenario with `uncounted` must fail if the records omit the quorum resource's vote. A missing vote breaks rules 4
and 13 of design §4. The cluster stays safe, because both rules count the same votes. If rule 4 wrongly keeps a
coordinator's authority, rule 13 lets no other cluster form. But the side that has the majority cannot form the cluster.
"""

from __future__ import annotations

from collections.abc import Callable

from quorate.core.authority.single_node_lease import SINGLE_NODE_LEASE_S
from quorate.core.authority.timings import FAST_TIMINGS
from quorate.model.base import LocalValue, replace
from simulator.options import Options, recovery_bound_s
from simulator.run import Result, run_scenario
from simulator.scenarios.scripts import cut, leave
from simulator.world import World

EXTRA_S = 1.0
"""Additional seconds after the takeover bound, in which a node claims the storage, starts the member and starts
resources."""


class StorageScenario(LocalValue):
    """Describes one scenario: the simulated cluster, and the script that injects the faults."""

    name: str
    options: Options
    script: Callable[[World], None]
    uncounted: bool = False

    def run(self, *, counted: bool = True, trace: bool = False) -> Result:
        """Run the scenario. If `counted` is False, the records do not count the quorum resource's vote."""
        return run_scenario(replace(self.options, storage_counted=counted), self.script, trace=trace)


def holder(world: World) -> int:
    """Return the node that controls the quorum storage now; 0 if no node does."""
    return next((n for n, node in world.nodes.items() if node.storage_process.holds), 0)


def _online(world: World, when: str) -> None:
    offline = world.offline_groups()
    assert not offline, f"{when}: {offline}"


def holder_dies(world: World) -> None:
    """Switch off the node that controls the storage, and check that the other node runs every group in time."""

    def begin() -> None:
        victim = world.nodes[holder(world)]
        world.troubles.affect(list(world.nodes))
        victim.power_off()
        timings = world.options.timings
        timeout_s = timings.takeover_bound_s + EXTRA_S
        if world.options.storage == "claim":  # the survivor's lease ends while it watches the claim
            timeout_s += timings.declaration_wait_s + timings.suspicion_s
        world.at(
            world.now + timeout_s,
            lambda: _online(world, "the holder of the storage lost power"),
        )
        world.at(world.now + 6.0, victim.power_on)

    world.at(8.0, begin)


def older_data_starts_first(world: World) -> None:
    """Switch off one node and later the other node, and start the first node alone, with older data."""

    def first() -> None:
        older = world.nodes[2]
        world.troubles.affect(list(world.nodes))
        older.power_off()
        world.at(world.now + 4.0, world.nodes[1].power_off)
        world.at(world.now + 5.0, older.power_on)
        timeout_s = world.options.service_start_s * 2 + recovery_bound_s(world.options.timings) + EXTRA_S
        timeout_s += SINGLE_NODE_LEASE_S - world.options.timings.lease_s  # node 1 was alone, with a longer lease
        world.at(world.now + 5.0 + timeout_s, lambda: _online(world, "the node with older data is alone"))
        world.at(world.now + 5.0 + timeout_s, world.nodes[1].power_on)

    world.at(8.0, first)


def storage_away(world: World) -> None:
    """Cut all nodes off from the quorum storage for a while.

    Two votes of three are left, so no resource may end.
    """

    def away() -> None:
        assert world.storage is not None
        world.storage.cut_off |= set(world.nodes)
        world.at(world.now + 5.0, world.storage.cut_off.clear)
        world.at(world.now + 5.0, lambda: _online(world, "the storage was away"))

    world.at(8.0, away)


def split(world: World) -> None:
    """Cut the connection between two nodes that both reach the quorum storage.

    The node that controls the storage goes on, and the other node ends all its resources.
    """

    def begin() -> None:
        keeps = holder(world)
        for network in world.options.networks:
            cut(world, 1, 2, network)

        def look() -> None:
            assert holder(world) == keeps, "the storage is now controlled by the other side of the cut"
            _online(world, "the network is split")

        world.at(world.now + world.options.timings.takeover_bound_s + EXTRA_S, look)
        world.at(world.now + 6.0, world.media.heal)

    world.at(8.0, begin)


def sentinel_is_paused(world: World) -> None:
    """Stop the sentinel of the coordinator, but not its daemon, and check that the other node takes over in time.

    The takeover once failed, because the daemon cleared every suspicion although its sentinel had no valid lease.
    """

    def begin() -> None:
        leads = next(iter(world.checker.acting))
        world.troubles.affect(list(world.nodes), 8.0)
        world.nodes[leads].pause("sentinel", 8.0)
        timeout_s = world.options.timings.takeover_bound_s + EXTRA_S
        world.at(world.now + timeout_s, lambda: _online(world, "the sentinel of the coordinator is paused"))

    world.at(8.0, begin)


def nodes_that_left_take_the_storage(world: World) -> None:
    """Let two of four nodes leave, return and take the quorum storage, while the other two are cut off from them.

    The nodes that are recorded as up then have two of five votes. The nodes that are recorded as down have three votes.
    """
    stay, away = (1, 2), (3, 4)

    def begin() -> None:
        for n in away:
            leave(world, n)
            world.at(world.now + 1.5, world.nodes[n].power_off)
        world.at(world.now + 4.0, swap)

    def formed() -> None:
        leads = set(world.checker.acting)
        assert leads & set(away), (
            f"nodes {leads} lead, but the side with the storage has the majority and should have formed the cluster"
        )
        _online(world, "the side with the storage formed the cluster")

    def swap() -> None:
        assert world.storage is not None
        world.storage.cut_off |= set(stay)
        world.troubles.affect(list(world.nodes))
        for one in stay:
            for other in away:
                for network in world.options.networks:
                    cut(world, one, other, network)
        for n in away:
            world.nodes[n].power_on()
        world.at(world.now + 7.9, formed)
        world.at(world.now + 8.0, world.media.heal)
        world.at(world.now + 8.0, world.storage.cut_off.clear)

    world.at(8.0, begin)


def witness_owner_dies(world: World) -> None:
    """Switch off one of two nodes, and check that the other node takes over in time with the witness host's vote."""

    def begin() -> None:
        victim = world.nodes[next(iter(world.checker.acting))]
        world.troubles.affect(list(world.nodes))
        victim.power_off()
        timeout_s = world.options.timings.takeover_bound_s + EXTRA_S
        world.at(world.now + timeout_s, lambda: _online(world, "a node lost power"))
        world.at(world.now + 6.0, victim.power_on)

    world.at(8.0, begin)


def witness_away(world: World) -> None:
    """Cut all nodes off from the witness host for a while, and check that no resource ends."""

    def away() -> None:
        world.media.witness_cut |= set(world.nodes)
        world.at(world.now + 5.0, world.media.witness_cut.clear)
        world.at(world.now + 5.0, lambda: _online(world, "the witness was away"))

    world.at(8.0, away)


def witness_split(world: World) -> None:
    """Cut the connection between two nodes that both reach the witness host.

    One node goes on, and the other node ends all its resources.
    """

    def begin() -> None:
        world.troubles.affect(list(world.nodes))
        for network in world.options.networks:
            cut(world, 1, 2, network)
        timeout_s = world.options.timings.takeover_bound_s + EXTRA_S
        world.at(world.now + timeout_s, lambda: _online(world, "the network is split"))
        world.at(world.now + 6.0, world.media.heal)

    world.at(8.0, begin)


BASE = Options(
    seed=0, nodes=2, groups=3, end_s=40.0, quiet_after_s=22.0, drift=0.01, timings=FAST_TIMINGS, storage="lock"
)

STORAGE_SCENARIOS: tuple[StorageScenario, ...] = (
    StorageScenario("the node that controls the storage loses power", replace(BASE, seed=31), holder_dies),
    StorageScenario(
        "the node that controls a storage without locks loses power",
        replace(BASE, seed=32, storage="claim"),
        holder_dies,
    ),
    StorageScenario(
        "both nodes lose power, and the one with older data starts first",
        replace(BASE, seed=33, group_wait_delay_s=0),  # the scenario is shorter than the wait for the other node
        older_data_starts_first,
    ),
    StorageScenario("the storage fails, and works again", replace(BASE, seed=34, nothing_ends=True), storage_away),
    StorageScenario("the sentinel of the coordinator is paused", replace(BASE, seed=37), sentinel_is_paused),
    StorageScenario("the connection between two nodes is cut", replace(BASE, seed=35), split),
    StorageScenario(
        "one of two nodes with a witness host loses power",
        replace(BASE, seed=38, storage="witness"),
        witness_owner_dies,
    ),
    StorageScenario(
        "the witness host fails", replace(BASE, seed=39, storage="witness", nothing_ends=True), witness_away
    ),
    StorageScenario(
        "the connection between two nodes with a witness host is cut",
        replace(BASE, seed=40, storage="witness"),
        witness_split,
    ),
    StorageScenario(
        "nodes that were down take the storage from those that are up",
        replace(
            BASE, seed=36, nodes=4, group_wait_delay_s=0
        ),  # the scenario is shorter than the wait for the other side
        nodes_that_left_take_the_storage,
        uncounted=True,
    ),
)
