"""Nodes of two releases are upgraded, rolled back and lost, while an administrator raises the functional level.

All nodes run the decisions of this source tree, and report different releases. `tests/packaging/test_two_releases.py`
runs the code of the previous release.
"""

from __future__ import annotations

from typing import Final

import pytest
from in_soak import SEED, first
from simulator.options import Options
from simulator.recovery.site import Site

from quorate.control.cluster.properties import upgrade_functional_level
from quorate.core.membership.versions import functional_level
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.versions import LOCAL_SOFTWARE_INFO, SoftwareInfo

pytestmark = [pytest.mark.no_cover, pytest.mark.slow]

NEW: Final = replace(LOCAL_SOFTWARE_INFO, lowest_release=LOCAL_SOFTWARE_INFO.release - 1)
OLD: Final = replace(NEW, version="previous", release=NEW.release - 1, lowest_release=NEW.release - 2)
TIMEOUT_S: Final = 30.0


def started(seed: int, software: SoftwareInfo, level: int = OLD.release) -> Site:
    """Return a running cluster with this software and functional level."""
    site = Site(Options(seed=seed, nodes=3 + seed % 2 * 2, store_delay_s=0.02))
    # A quarantine would keep nodes out for another reason than their release.
    spec = replace(site.records().cluster_spec, functional_level=level, quarantine_threshold=0)
    site.put(keys.SPEC_CLUSTER, spec)
    for node in site.nodes.values():
        node.service.software = software
    site.wait(TIMEOUT_S, site.whole)
    assert site.whole()
    return site


def keep_raising_the_level(site: Site) -> None:
    """Repeat `quorate cluster upgrade-level` until it succeeds. Each attempt uses the cache of a random node."""
    if daemons := list(site.daemons().values()):
        site.command(site.chance.choice(daemons).view, upgrade_functional_level)
    if functional_level(site.records()) < NEW.release:
        site.at(site.now + 0.01, lambda: keep_raising_the_level(site))


def reinstall(site: Site, number: int, software: SoftwareInfo) -> None:
    """Stop a node cleanly or cut its power, and start it with this software."""
    node = site.nodes[number]
    if site.chance.random() < 0.5:
        site.shut_down(number)
    node.power_off()
    node.service.software = software
    site.wait(site.chance.uniform(0.1, 3.0))
    node.power_on()


def check_only_compatible_nodes_are_up(site: Site) -> None:
    """Wait for the takeovers. Then exactly the nodes that support the level must be up, and run all groups."""
    site.wait(site.options.recovery_timeout_s)
    view = site.records()
    compatible = {n for n, node in site.nodes.items() if node.service.software.release >= functional_level(view)}
    assert view.authority.up().keys() == compatible
    assert not site.offline_groups()


@pytest.mark.parametrize("seed", first(1, range(SEED, SEED + 12)))
def test_rolling_upgrade_with_rollbacks_ends_at_the_new_level(seed: int) -> None:
    site = started(seed, OLD)
    keep_raising_the_level(site)
    for _ in range(3):  # the last node stays old, so the level must stay, too
        reinstall(site, site.chance.randrange(1, len(site.nodes)), site.chance.choice((OLD, NEW, NEW)))
        site.wait(TIMEOUT_S, site.whole)
        assert site.whole()
    assert functional_level(site.records()) == OLD.release

    incarnations = {n: one.record.incarnation for n, one in site.records().authority.up().items()}
    for node in site.nodes.values():
        node.service.software = NEW
        node.sentinel.replace_program(0.1)
        site.wait(2.0)
    assert functional_level(site.records()) == NEW.release
    assert {n: one.record.incarnation for n, one in site.records().authority.up().items()} == incarnations
    assert not site.checker.needless

    reinstall(site, site.chance.choice(list(site.nodes)), OLD)
    check_only_compatible_nodes_are_up(site)


@pytest.mark.parametrize("seed", first(1, range(SEED, SEED + 12)))
def test_node_that_is_rolled_back_while_the_level_is_raised_does_not_stay(seed: int) -> None:
    """Right after a node has joined, the cluster still knows it by its previous release."""
    site = started(seed, NEW)
    site.wait(1.0)
    reinstall(site, site.chance.choice(list(site.nodes)), OLD)
    keep_raising_the_level(site)
    check_only_compatible_nodes_are_up(site)


@pytest.mark.parametrize("level", [3, 4])
def test_store_of_a_low_level_opens_and_a_node_of_its_release_stays_out(level: int) -> None:
    """Nothing gates the features of the oldest compatible release, so an older node must never work beside this one."""
    old = SoftwareInfo(version="1.x", release=level, lowest_release=level - 1)
    site = started(0, old, level)
    for number, node in site.nodes.items():
        site.shut_down(number)
        node.power_off()
        node.service.software = LOCAL_SOFTWARE_INFO
    for node in site.nodes.values():
        node.power_on()
    site.wait(site.options.recovery_timeout_s)
    assert site.whole()

    reinstall(site, 3, old)
    site.wait(site.options.recovery_timeout_s)
    assert site.records().authority.up().keys() == {1, 2}
    assert not site.offline_groups()

    reinstall(site, 3, LOCAL_SOFTWARE_INFO)
    keep_raising_the_level(site)
    site.wait(TIMEOUT_S)
    assert functional_level(site.records()) == LOCAL_SOFTWARE_INFO.release
