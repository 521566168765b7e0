"""A site that returns without its link forms no second cluster after a forced quorum, and a person can start it."""

from __future__ import annotations

import pytest
from real_nodes.forcing import until_status_says
from real_nodes.made_labs import namespaced, quorate, voters_up

from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak]


def north_boots_without_its_link(lab: Lab) -> None:
    lab.partition(3, "others")
    for node in (1, 2):
        lab.power_on(node)
    for node in (1, 2):
        until_status_says(lab, node, "other_site_silent")
    refused = quorate(lab, 1, "group", "create", "dropped")
    assert "other_site_silent" in refused.stderr, refused


def test_north_waits_for_south() -> None:
    with namespaced("d-sites", 3) as three:
        lab = three.lab
        for node, site in ((1, "north"), (2, "north"), (3, "south")):
            three.cli(1, "node", "set", f"node{node}", f"site={site}")

        for node in (1, 2):
            lab.power_off(node)
        north_boots_without_its_link(lab)
        three.cli(1, "cluster", "start", "--without-other-sites")
        three.wait_until("north has started", lambda: voters_up(lab) == ["node1", "node2"], 90.0)
        lab.heal()
        three.wait_until("all three vote", lambda: three.has_voters_up(3), 90.0)

        for node in (1, 2, 3):
            lab.power_off(node)
        lab.power_on(3, program=None)
        lost = ("--without", "node1", "--without", "node2")
        three.cli(3, "cluster", "start", "--force-quorum", *lost, "--cluster", "d-sites")
        lab.bootstrap(lambda _: None, CLI_ARGV).run(lab.machine(3))
        three.wait_until("south works", lambda: quorate(lab, 3, "group", "create", "kept").returncode == 0, 90.0)
        north_boots_without_its_link(lab)
        lab.heal()
        three.wait_until("north has joined", lambda: three.has_voters_up(3), 180.0)
        assert "kept" in three.cli(1, "group", "list")
