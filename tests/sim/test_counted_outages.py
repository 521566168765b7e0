"""Incidents and the availability count an outage from the moment when clients were no longer served."""

from __future__ import annotations

import re

import pytest
from simulator.options import Options
from simulator.scenarios.scripts import coordinator, isolate
from simulator.world import World

from quorate.core.incidents.interruptions import InterruptionRecorder
from quorate.core.incidents.recorder import IncidentRecorder

pytestmark = pytest.mark.slow

CUT_S, HEALED_S = 20.0, 26.0
LAST_HEARTBEAT_S = CUT_S - 0.05  # half a heartbeat interval before the partition


def recorded(options: Options) -> tuple[dict[int, float], IncidentRecorder, InterruptionRecorder]:
    """Separate the last two of three nodes. Return the ends of their leases, and what the next coordinator records."""
    world = World(options)
    world.run(10.0)
    world.nodes[3].power_off()
    world.run(CUT_S)
    for node in world.nodes:
        world.media.keep_out(node, HEALED_S)
    isolate(world, 1)
    world.run(HEALED_S - 0.1)
    ends = {node: world.nodes[node].true_time(world.nodes[node].lease_until) for node in (1, 2)}
    recorders = {node: (IncidentRecorder(node), InterruptionRecorder(node)) for node in ends}
    world.media.heal()
    while world.now < HEALED_S + 9.0:
        for node, (incidents, interruptions) in recorders.items():
            loop = world.nodes[node].service.loop
            assert loop is not None
            incidents.update(loop.view, None, world.now, world.now)
            interruptions.update(loop.view, None, world.now)
        world.run(world.now + (0.004 if world.now < HEALED_S + 1.5 else 0.1))
    return ends, *recorders[coordinator(world)]


@pytest.mark.parametrize("seed", range(1, 5))
def test_outage_that_kills_all_groups_counts_from_the_last_heartbeat_and_names_the_end_of_each_lease(seed: int) -> None:
    """The seed decides if the other node's proof or its join request comes first."""
    ends, incidents, interruptions = recorded(
        Options(seed=seed, nodes=3, quiet_after_s=60.0, end_s=90.0, can_suspend=False)
    )
    (incident,) = incidents.ended.values()
    assert incident.began_s == pytest.approx(LAST_HEARTBEAT_S, abs=0.1)
    assert incident.duration_ms > 1000 * (HEALED_S - 0.1 - CUT_S)
    expired = [one.at_ms / 1000 for one in incident.timeline if one.what == "may run no resources any more"]
    assert [incident.began_s + at_s for at_s in expired] == pytest.approx(sorted(ends.values()), abs=0.1)
    found = [one.interruption for one in interruptions.ended if one.interruption.cause == "suspension"]
    assert [one.since_s for one in found] == pytest.approx([LAST_HEARTBEAT_S] * 3, abs=0.1)


@pytest.mark.parametrize("seed", range(1, 5))
def test_network_outage_is_one_incident_and_counts_from_the_last_heartbeat(seed: int) -> None:
    _, incidents, interruptions = recorded(Options(seed=seed, nodes=3, quiet_after_s=60.0, end_s=90.0))
    (incident,) = incidents.ended.values()
    assert re.fullmatch(
        r"all networks were down for 6\.\d s; 3 groups were suspended, none was restarted", incident.summary
    )
    assert incident.began_s == pytest.approx(CUT_S, abs=0.2)
    assert {one.interruption.cause for one in interruptions.ended} == {"suspension"}
    assert [one.interruption.since_s for one in interruptions.ended] == pytest.approx([CUT_S] * 3, abs=0.2)


def test_voter_that_is_lost_with_the_coordinator_is_in_the_same_incident() -> None:
    world = World(Options(seed=1, nodes=5, quiet_after_s=60.0, end_s=90.0))
    world.run(6.0)
    lost = {coordinator(world), max(world.nodes.keys() - {coordinator(world)})}
    recorders = {node: IncidentRecorder(node) for node in world.nodes.keys() - lost}
    for node in lost:
        world.nodes[node].power_off()
    while world.now < 16.0:
        for node, recorder in recorders.items():
            loop = world.nodes[node].service.loop
            assert loop is not None
            recorder.update(loop.view, None, world.now, world.now)
        world.run(world.now + 0.05)
    assert [set(one.nodes) for one in recorders[coordinator(world)].ended.values()] == [lost]


@pytest.mark.parametrize("seed", range(1, 5))
def test_after_a_majority_has_lost_power_no_group_is_assigned_to_a_node_that_has_not_rejoined(seed: int) -> None:
    world = World(Options(seed=seed, nodes=3, quiet_after_s=60.0, end_s=90.0))
    world.run(10.0)
    first, second, survivor = (world.nodes[(coordinator(world) + step) % 3 + 1] for step in (-1, 0, 1))
    assert survivor.service.loop is not None
    view = survivor.service.loop.view
    before = {(known.record.group, known.record.number) for known in view.assignments.values()}
    previous = {known.record.incarnation for known in view.authority.members.values()}
    previous.remove(survivor.service.loop.membership.incarnation)
    for node in (first, second):
        node.power_off()
    world.run(20.0)
    for node in (first, second):
        node.power_on()
    assigned = set[str]()
    while world.now < 27.0:
        world.run(world.now + 0.02)
        made = (known.record for known in view.assignments.values())
        assigned |= {one.incarnation for one in made if (one.group, one.number) not in before}
    assert assigned
    assert assigned.isdisjoint(previous)
