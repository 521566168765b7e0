"""Two real nodes with a shared disk, whose only tie-breaker is the agent fence_redfish."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from promises import check_nothing_lost
from real_nodes.fenced_clusters import MOUNT_POINT, TIMEOUT_S, FencedCluster, fenced_cluster, watched
from real_nodes.made_labs import group_names, quorate, shown, state_directory
from real_nodes.under_watch import until

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.needs("fence-agents"), pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def pair() -> Iterator[FencedCluster]:
    with fenced_cluster("pair", 2) as made:
        assert quorate(made.lab, 1, "quorum", "set", "fenced_pair").stderr.count("fence_device_unproven") == 2
        made.begin_pair()
        assert not shown(made.lab, "incident", "list")["incidents"], "a power-off test is no failure"
        made.add_web_with_file_system()
        yield made


@pytest.mark.shows("fenced_pair", "fence_devices")
def test_owner_wins_a_partition_and_the_fenced_node_cannot_strike_back(pair: FencedCluster) -> None:
    before = pair.devices.fencings()
    with watched(pair), pair.undisturbed():
        pair.lab.partition(1, 2)
        pair.until_alone(2)
        pair.scenario.cli(2, "group", "create", "made-alone")
        pair.devices.power_on(1)

        def is_refused() -> bool:
            return "pair_without_ticket" in quorate(pair.lab, 1, "node", "confirm-off", "node2", "--yes").stderr

        until("node 1 says that it may lack changes", is_refused, TIMEOUT_S)
        assert "node2 may have fenced this node" in quorate(pair.lab, 1, "status").stderr
    assert pair.devices.fencings() == {1: before[1] + 1, 2: before[2]}
    check_nothing_lost({"made-alone"} - group_names(shown(pair.lab, "group", "list")))


@pytest.mark.soak
def test_disk_moves_after_a_power_loss_and_the_survivor_can_reboot_alone(pair: FencedCluster) -> None:
    with watched(pair):
        pair.execute("node2", "sh", "-c", f"echo kept >{MOUNT_POINT}/file && sync {MOUNT_POINT}/file {MOUNT_POINT}")
        pair.devices.power_off(2)
        pair.until_answering("node1")
        assert shown(pair.lab, "node", "show", "node2")["proof"] == "fenced"
        pair.devices.power_off(1)  # usually before etcd has removed the other vote
        pair.devices.power_on(1)
        pair.until_alone(1)
        pair.until_answering("node1")
        until("the disk is mounted", lambda: MOUNT_POINT in pair.execute("node1", "cat", "/proc/mounts"))
        check_nothing_lost({"kept"} - {pair.execute("node1", "cat", f"{MOUNT_POINT}/file").strip()})


@pytest.mark.soak
def test_node_that_is_lost_with_its_controller_needs_a_confirmation(pair: FencedCluster) -> None:
    with watched(pair), pair.devices.dead(2):
        pair.devices.power_off(2)
        pair.until_code(1, "pair_waits_for_fencing")
        pair.lab.kill(1, ["daemon"])  # the new one has the ticket, but no cache
        until(
            "the device is named", lambda: "bmc2 does not respond" in quorate(pair.lab, 1, "status").stderr, TIMEOUT_S
        )
        assert "fence_call_failed" in quorate(pair.lab, 1, "node", "fence", "node2", "--yes").stderr
        assert not pair.is_active_on("node1")
        pair.scenario.cli(1, "node", "confirm-off", "node2", "--yes", "--wait", "--reason", "saw no light")
        pair.until_answering("node1")
    assert "saw no light" in pair.scenario.cli(1, "history", "list", "--json")


@pytest.mark.soak
def test_stopped_node_is_not_fenced_and_fences_nobody_behind_a_partition(pair: FencedCluster) -> None:
    before = pair.devices.fencings()
    with watched(pair), pair.undisturbed():
        pair.scenario.cli(1, "node", "stop", "node1", "--wait")
        pair.until_alone(2)
        pair.lab.partition(1, 2)
        pair.run_node("node1")

        def is_refused() -> bool:
            return "pair_without_ticket" in quorate(pair.lab, 1, "node", "fence", "node2", "--yes").stderr

        until("node 1 says that it may lack changes", is_refused, TIMEOUT_S)
    assert pair.devices.fencings() == before


@pytest.mark.soak
def test_restart_of_the_switch_before_nodes_and_controllers_fences_nobody(pair: FencedCluster) -> None:
    before = pair.devices.fencings()
    with watched(pair), pair.undisturbed(), pair.devices.dead(1), pair.devices.dead(2):
        pair.lab.partition(1, 2)
        until("both waits are over", lambda: shown(pair.lab, "status")["as_of"]["age_s"] > 15, TIMEOUT_S)
    assert pair.devices.fencings() == before


@pytest.mark.soak
def test_maintenance_suspends_fencing_until_an_operator_fences(pair: FencedCluster) -> None:
    before = pair.devices.fencings()
    with watched(pair), pair.undisturbed():
        pair.scenario.cli(1, "cluster", "maintenance", "--keep-running", "--reason", "new switch")
        pair.lab.partition(1, 2)
        until("both waits are over", lambda: shown(pair.lab, "status")["as_of"]["age_s"] > 15, TIMEOUT_S)
        assert pair.devices.fencings() == before
        pair.scenario.cli(2, "node", "fence", "node1", "--yes")
        pair.until_alone(2)
        pair.scenario.cli(2, "cluster", "maintenance", "--off")


@pytest.mark.soak
def test_pair_at_its_expulsion_limit_says_that_it_would_not_fence(pair: FencedCluster) -> None:
    with watched(pair), pair.undisturbed():
        pair.scenario.cli(1, "cluster", "set", "expulsion_limit=1")
        pair.devices.power_off(1)
        pair.until_alone(2)
        pair.devices.power_on(1)
        until(
            "the pair warns", lambda: "reached its expulsion_limit" in str(shown(pair.lab, "status", on=2)), TIMEOUT_S
        )
        assert not pair.is_whole()
        pair.scenario.cli(2, "cluster", "set", "expulsion_limit=10")


@pytest.mark.soak
def test_owner_that_reboots_with_a_damaged_member_does_not_block_the_pair(pair: FencedCluster) -> None:
    with watched(pair), pair.devices.dead(2):
        pair.devices.power_off(2)
        with state_directory(pair.lab, 2) as state:
            next(state.glob("*/node-2/member/snap/db")).write_bytes(b"damaged" * 10_000)
        pair.devices.power_on(2)
        until("the group runs again", lambda: pair.is_active_on("node1") or pair.is_active_on("node2"), TIMEOUT_S)
        pair.until_answering("node1", "node2")


@pytest.mark.soak
def test_one_node_needs_a_forced_quorum_after_both_have_lost_power(pair: FencedCluster) -> None:
    with watched(pair):
        pair.devices.power_off(1)
        pair.devices.power_off(2)
        pair.devices.power_on(1)
        until(
            "the status names the command", lambda: "--force-quorum" in quorate(pair.lab, 1, "status").stderr, TIMEOUT_S
        )
        pair.lab.kill(1, ["all"])
        forced = quorate(pair.lab, 1, "cluster", "start", "--force-quorum", "--without", "node2", "--cluster", "pair")
        assert (forced.returncode, "pair_peer_may_continue" in forced.stderr) == (0, True), forced.stderr
        pair.run_node("node1")
        pair.until_answering("node1")


@pytest.mark.soak
def test_device_that_leaves_its_node_running_loses_its_proof(pair: FencedCluster) -> None:
    controller, words = pair.devices.controllers[1], ("fence", "test", "bmc1", "--power-off", "node1", "--yes")
    with watched(pair), pair.undisturbed():
        real, controller.switch_off = controller.switch_off, lambda: None
        assert "still sent heartbeats" in quorate(pair.lab, 2, *words).stderr
        assert "fence_device_unproven" in pair.codes(2)
        controller.switch_off = real
        pair.scenario.cli(2, *words)


@pytest.mark.soak
def test_nodes_have_no_ticket_after_they_have_left_the_model(pair: FencedCluster) -> None:
    with watched(pair), pair.undisturbed():
        pair.scenario.cli(1, "quorum", "set", "node_majority", "--wait")
        assert not any("pair-ticket" in pair.execute(node, "ls", "/run/quorate") for node in ("node1", "node2"))
        pair.scenario.cli(1, "quorum", "set", "fenced_pair", "--wait")


@pytest.mark.soak
def test_reboot_starts_a_peer_that_it_has_powered_off_but_none_that_was_off(pair: FencedCluster) -> None:
    def set_action(action: str) -> None:
        for node in (1, 2):
            pair.scenario.cli(1, "fence", "set", f"bmc{node}", "--action", action)
        pair.until_cluster_had_its_chance("node1", "node2")

    def boots(node: int) -> int:
        return pair.devices.controllers[node].resets.count("On")

    set_action("reboot")
    before = boots(1), boots(2)
    with watched(pair):
        pair.lab.partition(1, 2)
        until("node1 is powered on again", lambda: boots(1) == before[0] + 1, TIMEOUT_S)
    with watched(pair):
        pair.devices.power_off(2)
        pair.until_answering("node1")
        assert shown(pair.lab, "node", "show", "node2")["attestation"].endswith("it was off already")
    assert boots(2) == before[1]
    set_action("off")
