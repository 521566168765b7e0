"""Promise 6 in simulated clusters: when the faults have ended, every group serves again."""

from __future__ import annotations

import pytest
from in_soak import SEED
from simulator.faults import inject
from simulator.options import Fault, Options
from simulator.recovery.checker import RecoveryChecker
from simulator.recovery.episodes import run_episodes
from simulator.recovery.site import Reader, Site
from simulator.run import replay_command

from quorate.control.queries.status import cluster_status
from quorate.core.authority.timings import in_force
from quorate.model import keys
from quorate.model.base import replace
from quorate.schema.objects import ClusterStatus

ONCE_FAILED = (0, 1, 2, 3, 5, 12, 25, 34, 36, 40, 45, 920, 1174)
NEW_SEEDS, BATCHES = 2000, 20


def check(seed: int) -> None:
    problem = run_episodes(seed).problem
    assert not problem, f"{problem}; see every step: {replay_command(seed, kind='recovery')}"


@pytest.mark.parametrize("seed", ONCE_FAILED)
def test_groups_serve_again_with_each_seed_that_once_failed(seed: int) -> None:
    check(seed)


@pytest.mark.soak
@pytest.mark.no_cover
@pytest.mark.timeout(600)
@pytest.mark.parametrize("batch", range(BATCHES))
def test_groups_serve_again_with_new_seeds(batch: int) -> None:
    for seed in range(SEED + batch, SEED + NEW_SEEDS, BATCHES):
        check(seed)


def running(**options: object) -> Site:
    site = Site(replace(Options(seed=1, networks=("a",), quiet_after_s=0.0), **options))
    site.wait(4.0)
    assert site.whole()
    return site


def status(site: Site, node: int) -> ClusterStatus:
    return cluster_status(Reader(node, site.daemons()[node].view, site.timeline.wall_s))


def test_status_shows_no_group_online_and_no_node_up_right_after_a_power_loss() -> None:
    site = running()
    for node in site.nodes.values():
        node.power_off()
    for number in (1, 2):
        site.nodes[number].power_on()
    site.wait(10.0, lambda: 1 in site.daemons())
    assert len(site.records().authority.up()) == 3
    assert {group.state for group in status(site, 1).groups} == {"offline"}
    assert {node.state for node in status(site, 1).nodes} <= {"down", "joining"}


def test_quarantine_ends_for_a_group_that_needs_the_node_as_the_forecast_says() -> None:
    site = running(nodes=4, voters=3, groups=1)
    site.put(keys.SPEC_RESOURCE + "g1a", replace(site.records().resources["g1a"].record, possible_owners=(1, 4)))
    for _ in range(3):
        site.nodes[4].sentinel.die()
        site.wait(2.0)
    assert status(site, 2).nodes[3].state == "in_quarantine"
    assert "no_failover_target" not in {one.code for one in status(site, 2).problems}
    site.nodes[1].power_off()
    RecoveryChecker(site).demand_service()
    assert site.nodes[4].host.serves("g1")


@pytest.mark.no_cover
def test_nobody_suspects_the_node_whose_port_returns_last_during_a_long_lease() -> None:
    """A fence device would switch this node off."""
    site = running(timings=in_force("default", lease_ms=12_000))
    inject(site, Fault(site.now, "silence", (1, 2, 3), 10.0, apart_s=4.0))
    site.wait(9.5)
    assert [loop.membership.awaited for loop in site.daemons().values()] == [{3}, {3}]
    site.wait(3.0)
    assert site.whole()
    assert site.records().authority.members[3].record.at_s < 4.0


def test_group_that_requires_a_proof_is_not_given_to_a_node_that_has_not_returned() -> None:
    """It would wait there until a person confirms that this node is off, although it never ran there."""
    site = running(required_proof="fenced", group_wait_delay_s=0)  # the wait for preferred nodes is not the subject
    absent = next(number for number in site.nodes if number not in site.checker.acting)
    others = [number for number in site.nodes if number != absent]
    groups = {group for number in others for group in site.nodes[number].host.running_groups()}
    for group in sorted(groups):
        spec = site.records().groups[group].record
        site.put(keys.SPEC_GROUP + group, replace(spec, preferred_owners=(absent,), auto_failback_type=0))
    for node in site.nodes.values():
        node.power_off()
    for number in others:
        site.nodes[number].power_on()
    site.wait(12.0)
    assert groups.isdisjoint(site.offline_groups())


def test_status_names_the_reboot_of_an_owner_that_keeps_its_lease_and_starts_nothing() -> None:
    site = running(groups=1)
    deaf = next(number for number in (2, 3) if number not in site.checker.acting)
    inject(site, Fault(site.now, "cut_store", (deaf,), 600.0))
    inject(site, Fault(site.now, "move_group", (deaf,)))
    site.wait(1.0)
    site.skip(40.0)
    (error,) = (one for one in status(site, 1).problems if one.code == "group_not_online")
    assert f"reboot node{deaf}: systemctl reboot" in error.remedy
