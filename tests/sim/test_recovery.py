"""Promise 6 in simulated clusters: when the faults have ended, every group serves again."""

from __future__ import annotations

from typing import Any

import pytest
from in_soak import SEED, first
from simulator.faults import inject
from simulator.gateway import Gateway
from simulator.options import Fault, Options
from simulator.recovery.checker import RecoveryChecker
from simulator.recovery.episodes import run_episodes
from simulator.recovery.site import Reader, Site
from simulator.run import replay_command

from quorate.control.queries.status import cluster_status
from quorate.core.authority.timings import effective_timings
from quorate.core.failover.hanging_disk import HUNG_DISK_RESET_DELAY_S
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.workload import ResourceFlags
from quorate.schema.objects import ClusterStatus

pytestmark = pytest.mark.slow

ONCE_FAILED = (
    *(0, 1, 2, 3, 5, 12, 25, 34, 36, 40, 45, 920, 1174),
    *(424471550, 424471692, 424472835, 695917909, 695919659, 84612267, 598676593, 301048763, 301049405, 284299688),
    *(248644851, 317332950),
)
NEW_SEEDS, BATCHES = 2000, 20


def check(seed: int) -> None:
    problem = run_episodes(seed).problem
    assert not problem, f"{problem}; see every step: {replay_command(seed, kind='recovery')}"


@pytest.mark.parametrize("seed", first(4, [*ONCE_FAILED]))
def test_groups_serve_again_with_each_seed_that_once_failed(seed: int) -> None:
    check(seed)


@pytest.mark.soak
@pytest.mark.no_cover
@pytest.mark.parametrize("batch", range(BATCHES))
def test_groups_serve_again_with_new_seeds(batch: int) -> None:
    for seed in range(SEED + batch, SEED + NEW_SEEDS, BATCHES):
        check(seed)


def running(**options: Any) -> Site:
    site = Site(replace(Options(seed=1, networks=("a",), quiet_after_s=0.0), **options))
    site.wait(4.0)
    assert site.whole()
    return site


def set_group(site: Site, group: str, **properties: Any) -> None:
    site.put(keys.SPEC_GROUP + group, replace(site.records().groups[group].record, **properties))


def owners(site: Site) -> set[int]:
    return {number for number, node in site.nodes.items() if node.host.running_groups()}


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
    site = running(timings=effective_timings("default", lease_ms=12_000))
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
        set_group(site, group, preferred_owners=(absent,), auto_failback_type=0)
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


@pytest.mark.parametrize("others", ["returns off", "off returns", "reboots off", "returns reboots"])
@pytest.mark.parametrize("coordinates", [True, False], ids=["coordinator", "follower"])
def test_node_that_cannot_stop_a_group_keeps_nobody_from_forming_the_cluster(coordinates: bool, others: str) -> None:
    """A node that `returns` is recorded as down, so it needs a coordinator or the right to form the cluster."""
    site = running(groups=3)
    stuck = next(node for number, node in site.nodes.items() if (number in site.checker.acting) == coordinates)
    roles = dict(zip(others.split(), (node for node in site.nodes.values() if node is not stuck), strict=True))
    set_group(site, "g1", required_proof="watchdog", preferred_owners=(stuck.number,))
    if "returns" in roles:
        site.shut_down(roles["returns"].number)
    site.wait(1.0)
    stuck.host.never_stop("g1")
    assert stuck.host.leftovers
    for node in roles.values():
        node.power_off()
    site.wait(4.0)
    for role in sorted(roles.keys() - {"off"}):
        roles[role].power_on()
    RecoveryChecker(site).demand_service()


def bound_together() -> Site:
    """Return a cluster with three groups on node 1, which must share a node. One of them cannot run on node 2."""
    site = running(groups=3)
    site.put(keys.SPEC_RESOURCE + "g3a", replace(site.records().resources["g3a"].record, possible_owners=(1, 3)))
    for group in site.records().groups:
        set_group(site, group, preferred_owners=(1,), auto_failback_type=1)
    site.wait(2.0)
    for group, names in {"g1": ("a",), "g2": ("a", "b"), "g3": ("b",)}.items():
        set_group(site, group, affinity_class_names=names, affinity_enforced=True)
    assert owners(site) == {1}
    return site


def test_groups_that_must_share_a_node_leave_it_together_if_one_of_them_fails_there() -> None:
    site = bound_together()
    site.nodes[1].host.set_broken("g1", is_broken=True)
    RecoveryChecker(site).demand_service()
    assert owners(site) == {3}


def test_groups_that_must_share_a_node_leave_it_together_if_its_check_fails() -> None:
    site = bound_together()
    Gateway(site).lose(1, site.now + 2.0)
    site.wait(7.0)
    assert owners(site) == {3}
    assert not site.offline_groups()


@pytest.mark.no_cover
def test_node_with_a_hanging_disk_waits_for_the_reports_of_others_before_its_reset() -> None:
    site = running(groups=1, watchdog_s=5.0, required_proof="watchdog")
    (owner,) = owners(site)
    site.nodes[owner].host.never_stop("g1")
    loop = site.daemons()[owner]
    loop.on_resource_state("g1", "g1b", "unable_to_stop", "its disk hangs", ResourceFlags(disk_hangs=True))
    site.nodes[owner].service.step()
    site.wait(HUNG_DISK_RESET_DELAY_S - 1.0)
    assert not loop.membership.is_giving_up
    site.wait(2.0)
    assert loop.membership.is_giving_up


def test_group_on_a_node_that_fails_its_check_tries_a_repaired_node_again() -> None:
    site = running(groups=1)
    (owner,) = owners(site)
    others = [node.host for number, node in site.nodes.items() if number != owner]
    for host in others:
        host.set_broken("g1", is_broken=True)
    Gateway(site).lose(owner, site.now + 2.0)
    site.wait(20.0)
    for host in others:
        host.set_broken("g1", is_broken=False)
    site.wait(1.0)
    assert site.nodes[owner].host.serves("g1")
    for _ in range(3):
        site.skip(600.0)
        site.wait(1.0)
    assert any(host.serves("g1") for host in others)


def test_quarantine_ends_for_a_missing_vote_and_does_not_return_with_a_clean_reboot() -> None:
    site = running(groups=1)
    for _ in range(3):
        site.nodes[3].sentinel.die()
        site.wait(2.0)
    assert status(site, 1).nodes[2].state == "in_quarantine"
    site.put(f"{keys.SPEC_NODE}3", replace(site.records().nodes[3].record, votes=0))  # as after a forced quorum
    site.wait(1.0)
    assert status(site, 1).nodes[2].state == "up"
    site.put(f"{keys.SPEC_NODE}3", replace(site.records().nodes[3].record, votes=1))
    assert site.shut_down(3)
    site.nodes[3].power_on()
    site.wait(2.0)
    assert status(site, 1).nodes[2].state == "up"
