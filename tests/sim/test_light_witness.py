"""Two simulated voters and a light witness: no acknowledged write is lost, and every rule is needed for that."""

from __future__ import annotations

from collections import Counter

import pytest
from simulator.light_witness import Broke, Broken, TwoAndWitness

from quorate.model.quorum.light_witness import WITNESS_ALLOWS_EITHER_NODE, LightWitnessRecord

BLOCK = 250
CAUGHT_WITHIN = 1500
MIN_COUNT = 40
NOTICED_BY = {
    Broken.FORGET_APPLIED: 165,
    Broken.PLAY_WITHOUT_SWAP: 446,
    Broken.REMOVE_FIRST: 291,
    Broken.OLD_RECORD: 110,
    Broken.OPEN_ANEW: 345,
}
"""Seeds that showed the fault before. They run first; if they do not show it any more, all seeds run."""


@pytest.mark.slow
@pytest.mark.parametrize("begin", [0, BLOCK])
def test_no_acknowledged_write_is_lost_and_never_two_nodes_go_on_separately(begin: int) -> None:
    counts = Counter[str]()
    for seed in range(begin, begin + BLOCK):
        world = TwoAndWitness(seed)
        try:
            world.run()
        except Broke as broke:
            pytest.fail(f"seed {seed}: {broke}")
        counts.update(world.counts)
    seldom = {"went on alone", "both again", "played"}
    assert all(counts[what] >= MIN_COUNT for what in seldom), counts
    assert all(counts[what] for what in ("late", "answer lost", "executed late", "vote taken away", "rolled back")), (
        counts
    )


@pytest.mark.parametrize(
    "broken", [b for b in Broken if b is not Broken.REMOVE_IN_DOUBT], ids=lambda broken: broken.name.lower()
)
def test_simulation_notices_each_rule_that_is_left_out(broken: Broken) -> None:
    for seed in (NOTICED_BY.get(broken, 0), *range(CAUGHT_WITHIN)):
        try:
            TwoAndWitness(seed, broken).run()
        except Broke:
            return
    pytest.fail(f"{CAUGHT_WITHIN} seeds have not noticed: {broken.value}")


@pytest.mark.parametrize("broken", [None, Broken.REMOVE_IN_DOUBT], ids=["whole", "removes in doubt"])
def test_late_write_of_the_record_cannot_let_a_node_without_a_vote_go_on_alone(broken: Broken | None) -> None:
    """Six thousand seeds never led to this: node 1 wrote *both*, got no response, and must take the vote of node 2."""
    world = TwoAndWitness(0, broken)
    one, two = world.members.values()
    named = LightWitnessRecord(cluster="c", generation=3, holder=1, claim="1-3")
    world.record, one.seen, two.seen = named, 3, 3
    world.late = [
        (named, LightWitnessRecord(cluster="c", generation=4, holder=WITNESS_ALLOWS_EITHER_NODE, claim="1-4"))
    ]
    one.doubt, world.ceding, world.calm = True, 1, True
    world.elect(one)
    for _ in range(6):
        world.take_steps(one)
        world.take_steps(two)
    world.cut = True
    world.execute_late()
    for _ in range(6):
        world.take_steps(two)
    world.write(one)  # acknowledged by node 1 alone, if it has taken the vote of node 2
    gone_alone = two.plays
    assert gone_alone == (broken is not None), "node 2 goes on by a record that should not be there"
