"""The commands for nodes that keep running and for a fenced pair, and all that they refuse."""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_memory.command_line import CommandLine, command_line
from in_memory.commands_run import make_group, make_resource, run
from in_memory.fenced_nodes import Records, devices, fenced_pair, kept_running, paired, remove_third_node, strand
from in_memory.node_in_memory import cluster_spec, node_spec

from quorate.client.upgrade_obstacles import upgrade_obstacles
from quorate.control.cluster.power_off_test import request_power_off_test
from quorate.control.nodes.join import validate_join_request
from quorate.control.queries.cluster_metrics import cluster_metrics
from quorate.control.queries.forecast import preview_node_loss
from quorate.control.queries.status import cluster_status
from quorate.core.failover.maintenance import is_keep_running_maintenance
from quorate.core.fencing.targets import fence_history
from quorate.core.timings.timing_advice import lease_choices
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.enrolment import EnrolmentRequest
from quorate.model.cluster.membership import MemberRecord
from quorate.model.problems import error
from quorate.model.quorum.configuration import QuorumSpec
from quorate.node.config.identity import Identity, SavedCluster
from quorate.node.setup.force_quorum_plan import _lost_voters
from quorate.schema.fencing import PowerOffTestRequest

KEEP = "cluster set without_majority=keep_running"
PAIR = "quorum set fenced_pair"
MAINTAIN = "cluster maintenance --keep-running --reason switches"
POWER_OFF = "fence test ipmi-2 --power-off node2 --yes"


@pytest.fixture
def line(tmp_path: Path) -> Iterator[CommandLine]:
    with command_line(tmp_path) as made:
        yield made


@pytest.fixture
def pair(line: CommandLine) -> CommandLine:
    line.do(remove_third_node(line.world))
    put(line, fenced_pair(line.world.view))
    return line


def put(line: CommandLine, records: Records) -> None:
    line.do(line.world.put(*records))


def down(node: int) -> Records:
    return [(keys.member_key(node), MemberRecord(node=node, state="down", incarnation=f"{node}.a", proof="fenced"))]


def codes(line: CommandLine, command: str, status: int = 0) -> set[str]:
    line.run(*command.split(), status=status)
    return set(re.findall(r"\[([a-z]+_[a-z_]+)", line.printed[-1]))


def refusal(line: CommandLine, command: str) -> set[str]:
    before = line.world.engine.engine.revision
    found = codes(line, command, 2)
    assert line.world.engine.engine.revision == before
    return found


def run_web(line: CommandLine, node: int) -> None:
    line.do(make_group(line.world))
    line.do(make_resource(line.world, "site"))
    line.do(line.world.assign("web", node))
    line.run("group", "start", "web")
    line.do(line.world.report_desired_states("web"))


def test_keep_running_needs_a_proven_device_for_each_node(line: CommandLine) -> None:
    put(line, devices(1) + devices(2, proven=False))
    assert refusal(line, KEEP) == {"fence_device_unproven", "node_without_fence_device"}
    assert re.search(r"ipmi-1 .* node1 +node1 .*\n.*ipmi-2 .* node2 +- ", line.run("fence", "list"))
    put(line, devices(2, 3))
    assert not codes(line, KEEP)


def test_cluster_that_keeps_running_is_not_asked_for_a_lease(line: CommandLine) -> None:
    spec = replace(cluster_spec(), profile="default", without_majority="keep_running")
    put(line, [(keys.SPEC_CLUSTER, spec), *devices(1, 2)])
    assert lease_choices(line.world.view), "node3 still kills its disks"
    assert "node_without_fence_device" in {one.code for one in cluster_status(line.world).problems}
    put(line, devices(3))
    assert not lease_choices(line.world.view)


def test_last_device_of_a_node_stays_and_a_changed_one_needs_a_new_test(pair: CommandLine) -> None:
    assert refusal(pair, "fence delete ipmi-2") == {"last_fence_device"}
    assert "last_fence_device" in refusal(pair, "fence set ipmi-2 --node node1=7")
    assert "fence_device_unproven" not in codes(pair, "fence set ipmi-2 --retries 3")
    assert "fence_device_unproven" in codes(pair, "fence set ipmi-2 --node node2=7")


def test_pair_is_refused_with_all_reasons(line: CommandLine) -> None:
    put(line, devices(1, proven=False))
    assert refusal(line, PAIR) == {"pair_not_two", "fence_device_unproven", "node_without_fence_device"}
    line.do(remove_third_node(line.world))
    put(line, devices(1, 2))
    assert "pair_with_storage" in refusal(line, f"{PAIR} --directory /srv/quorum")
    put(line, [(keys.SPEC_QUORUM, QuorumSpec(model="light_witness", kind="share", path="/mnt/w")), *down(2)])
    assert refusal(line, PAIR) == {"pair_needs_both", "quorum_storage_in_use"}


def test_pair_takes_no_third_vote_until_both_nodes_have_left_the_model(pair: CommandLine) -> None:
    view = pair.world.view
    request = EnrolmentRequest(secret="", name="n4", networks={}, certificate_request="", version="1")
    for _ in range(2):
        assert "pair_is_full" in {one.code for one in validate_join_request(view, view.cluster_spec, request, 0)}
        assert refusal(pair, "quorum set node_and_disk_majority --directory /srv/q") == {"pair_still_in_use"}
        pair.run("quorum", "set", "node_majority")
    assert "leaving the fenced pair" in pair.run("quorum", "show")


def test_machine_that_replaces_a_node_may_join_a_pair(pair: CommandLine) -> None:
    view = pair.world.view
    put(pair, [(f"{keys.SPEC_NODE}2", replace(node_spec(2), awaits_machine=True, votes=0)), *down(2)])
    request = EnrolmentRequest(secret="", name="node2", networks={}, certificate_request="", version="1")
    assert "pair_is_full" not in {one.code for one in validate_join_request(view, view.cluster_spec, request, 0)}


@pytest.mark.parametrize("command", ["node evict node2 --dry-run", "node replace node2 --dry-run"])
def test_survivor_can_evict_or_replace_its_fenced_peer(pair: CommandLine, command: str) -> None:
    put(pair, [(f"{keys.SPEC_NODE}2", replace(node_spec(2), votes=0)), *down(2)])
    assert "node1 continues alone" in pair.run("quorum", "show")
    codes(pair, command)


def test_revert_leaves_a_pair_like_the_command_and_needs_proven_devices_to_return(line: CommandLine) -> None:
    view = line.world.view
    line.do(remove_third_node(line.world))
    put(line, [(keys.SPEC_QUORUM, QuorumSpec()), *devices(1, 2)])
    codes(line, PAIR)
    codes(line, f"history revert {line.world.engine.engine.revision}")
    assert (view.quorum_spec.model, view.quorum_spec.kind) == ("node_majority", "fence_devices")
    left_at = line.world.engine.engine.revision
    put(line, devices(2, proven=False))
    assert refusal(line, f"history revert {left_at}") == {"fence_device_unproven"}


def test_unproven_device_refuses_a_file_but_only_warns_in_a_restore(line: CommandLine) -> None:
    put(line, devices(1, 2, 3))
    codes(line, KEEP)
    (line.root / "all.toml").write_text(line.run("config", "export"))
    codes(line, f"cluster backup --to {line.root}/all.tar")
    codes(line, "cluster set without_majority=suspend")
    put(line, devices(2, proven=False))
    assert "fence_device_unproven" in refusal(line, f"apply -f {line.root}/all.toml")
    assert "fence_device_unproven" in codes(line, f"cluster restore {line.root}/all.tar --yes")
    assert line.world.view.cluster_spec.without_majority == "keep_running"


def test_restore_cannot_take_the_devices_of_a_pair(line: CommandLine) -> None:
    line.do(remove_third_node(line.world))
    codes(line, f"cluster backup --to {line.root}/all.tar")
    put(line, fenced_pair(line.world.view))
    assert "last_fence_device" in refusal(line, f"cluster restore {line.root}/all.tar --yes")


def test_power_off_test_is_refused_if_it_would_interrupt_anything(line: CommandLine) -> None:
    put(line, devices(1, 2, proven=False))
    assert refusal(line, "fence test ipmi-1 --power-off node2 --yes") == {"fence_device_lacks_node"}
    assert refusal(line, POWER_OFF.removesuffix(" --yes")) == {"power_off_test_plugs", "question_not_answered"}
    run_web(line, 2)
    put(line, [(keys.SPEC_QUORUM, QuorumSpec(dynamic_votes=False)), *down(3)])
    assert refusal(line, POWER_OFF) == {"power_off_test_with_groups", "power_off_test_costs_quorum"}
    put(line, down(2))
    assert "node_must_be_up" in refusal(line, POWER_OFF)


def test_dry_run_of_a_power_off_test_names_the_plug(line: CommandLine) -> None:
    put(line, devices(2, proven=False))
    (found,) = json.loads(line.run(*POWER_OFF.split(), "--dry-run", "--json"))["warnings"]
    assert found["what"] == "the test cuts the power at plug 1 of ipmi-2, without a shutdown"


def test_only_one_power_off_test_runs_at_a_time(line: CommandLine) -> None:
    put(line, devices(1, 2, proven=False))
    request = PowerOffTestRequest(node="node1")
    line.do(run(line.world, lambda view, at: request_power_off_test(view, "ipmi-1", request, at)))
    assert refusal(line, POWER_OFF) == {"power_off_test_running"}


def test_failed_power_off_test_fails_its_command_and_stays_in_the_status(line: CommandLine) -> None:
    async def fail() -> None:
        while (test := (history := fence_history(line.world.view, 2)).test) is None:
            await line.world.events.wait_for_change()
        failed = replace(test, state="failed", problem="it still sends heartbeats")
        await line.world.put((keys.fencing_history_key(2), replace(history, test=failed)))

    put(line, devices(2, proven=False))
    failing = asyncio.run_coroutine_threadsafe(fail(), line.loop)
    assert codes(line, POWER_OFF, 1) == {"power_off_test_failed"}
    failing.result()
    assert "power_off_test_failed" in {one.code for one in cluster_status(line.world).problems}


@pytest.mark.slow
def test_maintenance_is_taken_back_if_a_node_does_not_keep_running(line: CommandLine) -> None:
    put(line, kept_running(line.world.view, 1, 2))
    assert "node3 did not apply" in line.run(*MAINTAIN.split(), status=1)
    assert not {one.code for one in cluster_status(line.world).problems if "maintenance" in one.code}


def test_only_the_end_of_the_maintenance_allows_fencing_again(pair: CommandLine) -> None:
    for command in (MAINTAIN, "cluster resume-failover", "cluster maintenance --reason longer"):
        codes(pair, command)
        assert is_keep_running_maintenance(pair.world.view, pair.world.now_s)
    assert not preview_node_loss(pair.world, "node2").keeps_majority
    assert refusal(pair, "cluster maintenance --off --keep-running")
    codes(pair, "cluster maintenance --off")
    assert preview_node_loss(pair.world, "node2").keeps_majority


def test_forced_quorum_must_name_nodes_without_a_vote_if_they_may_keep_running() -> None:
    nodes = (node_spec(1), node_spec(2), replace(node_spec(3), votes=0))
    saved = SavedCluster(cluster_id="c", cluster=cluster_spec(), nodes=nodes, keeps_running=True)
    own = Identity(cluster_id="c", cluster_name="alpha", node=1, name="node1")
    assert [one.code for one in _lost_voters(saved, own, ("node2",))[2]] == ["kept_running_not_named"]
    assert not _lost_voters(saved, own, ("node2", "node3"))[2]
    assert not _lost_voters(replace(saved, keeps_running=False), own, ("node2",))[2]


@pytest.mark.parametrize(("verb", "call"), [("confirm-off", "confirmed"), ("fence", "fenced")])
def test_stranded_node_acts_only_on_its_peer_and_writes_nothing(line: CommandLine, verb: str, call: str) -> None:
    stranded = line.do(strand(line.world))
    put(line, down(2))  # `node fence` waits for this
    revision = line.world.engine.engine.revision
    assert "pair_other_node" in refusal(line, f"node {verb} node1 --yes")
    stranded.refusals = (error("pair_without_ticket", node="node1", peer="node2"),)
    assert "--force-quorum" in line.run("node", verb, "node2", "--yes", status=2)
    stranded.refusals = ()
    codes(line, f"node {verb} node2 --dry-run")
    assert not stranded.calls
    codes(line, f"node {verb} node2 --yes")
    assert (stranded.calls, line.world.engine.engine.revision) == ([call], revision)


def test_stranded_node_reports_a_failed_fence_call(line: CommandLine) -> None:
    line.do(strand(line.world)).failures = (error("fence_call_failed", device="ipmi-2", node="node2", why="timeout"),)
    assert "fence_call_failed" in codes(line, "node fence node2 --yes", 1)


@pytest.mark.parametrize(("owner", "available"), [(1, 1), (2, 0)])
def test_node_without_a_lease_exports_only_its_own_groups_as_available(
    line: CommandLine, owner: int, available: int
) -> None:
    run_web(line, owner)
    line.do(strand(line.world))
    found = {one.name: one for one in cluster_metrics(line.world, frozenset({1}), has_lease=False)}
    assert [one.value for one in found["quorate_cluster_group_available"].samples] == [available]


def test_upgrade_of_a_pair_waits_for_a_dead_fence_device_and_names_it(pair: CommandLine) -> None:
    def obstacles() -> list[str]:
        return upgrade_obstacles(cluster_status(pair.world), preview_node_loss(pair.world, "node2"), "node2")

    assert not obstacles()
    put(pair, [paired(pair.world.view, 1, "ipmi-2 does not respond")])
    assert any("ipmi-2 does not respond" in one for one in obstacles())


def test_drill_does_not_isolate_a_node_that_nothing_would_declare_down(line: CommandLine) -> None:
    put(line, kept_running(line.world.view))
    assert "drill_node_keeps_running" in refusal(line, "drill isolate node2")


def test_forecast_of_a_pair_moves_a_group_only_after_fencing(pair: CommandLine) -> None:
    run_web(pair, 2)
    text = pair.run("what-if", "--node-loss", "node2")
    assert "only after their node is fenced" in text
    assert "web moves from node2 to node1" in text
