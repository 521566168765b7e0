"""A new machine takes the place of a node that is off, and its fence devices count only after a test."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from in_memory.command_line import CommandLine, command_line
from in_memory.commands_run import run

from quorate.control.execution.change import ChangeContext, Transaction
from quorate.control.nodes.join import JoinResult, enroll_node
from quorate.core.fencing.required_proof import groups_needing_fencing
from quorate.core.fencing.targets import fence_levels
from quorate.core.membership.eviction_steps import EvictionTransaction, next_eviction_step
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.enrolment import EnrolmentRequest, TokenRecord
from quorate.model.cluster.membership import MemberRecord, StopProof
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.versions import MIN_COMPATIBLE_RELEASE, PROTOCOL_RELEASE
from quorate.model.kinds import KINDS
from quorate.model.problems import Refused

SETUP = (
    "node set node3 labels=gpu site=berlin",
    "group create web --preferred node3,node1",
    "resource create address --group web --type ip_address --set address=127.0.1.50 --set network@node3=b",
    "resource set address --possible-owner node3 --possible-owner node2",
    "fence create pdu-a --agent fence_ipdu --node node2=2 --node node3=3",
    "fence create pdu-b --agent fence_ipdu --node node3=13",
    "quorum set --lower-priority node3",
)


@pytest.fixture
def line(tmp_path: Path) -> Iterator[CommandLine]:
    with command_line(tmp_path) as made:
        for command in SETUP:
            made.run(*command.split())
        yield made


def go_down(line: CommandLine, proof: StopProof = "lease_over") -> None:
    line.do(line.world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a", proof=proof))))


def request_replacement(line: CommandLine) -> None:
    line.run("node", "replace", "node3", "--confirm-off", "--timeout", "1s", status=3)


async def evict_as_the_coordinator_would(line: CommandLine) -> None:
    world = line.world
    await world.put((f"{keys.SPEC_NODE}3", replace(world.view.nodes[3].record, votes=0)))
    while isinstance(step := next_eviction_step(world.view, 3, None, [], "", world.now_s), EvictionTransaction):
        assert (await world.store.commit(step.guards, step.writes)).succeeded
        await world.caught_up()


async def join(line: CommandLine, name: str, host: int) -> NodeSpec:
    record = TokenRecord(created_at="", expires_s=2**40, keys_number=9)
    await line.world.put((key := f"{keys.TOKEN}{name}{host}", record))
    token = (await line.world.store.read(keys=[key])).get(key)
    networks = {"a": f"127.0.1.{host}/24", "b": f"127.0.2.{host}/24"}
    request = EnrolmentRequest(secret="", name=name, networks=networks, certificate_request="", version="")
    request = replace(request, release=PROTOCOL_RELEASE, lowest_release=MIN_COMPATIBLE_RELEASE)

    def enroll(view: ClusterView, at: ChangeContext) -> Transaction[JoinResult]:
        return enroll_node(view, request, token, f"key{host}", at)

    return (await run(line.world, enroll)).node


def replaced(line: CommandLine, host: int = 3) -> NodeSpec:
    go_down(line)
    request_replacement(line)
    line.do(evict_as_the_coordinator_would(line))
    return line.do(join(line, "node3", host))


@pytest.mark.parametrize("host", [3, 30])
def test_new_machine_keeps_the_whole_configuration_under_a_new_number(line: CommandLine, host: int) -> None:
    before = line.run("config", "export")
    node, view = replaced(line, host), line.world.view
    assert (node.node, node.votes, node.public_key, node.addresses["a"]) == (4, 0, f"key{host}", f"127.0.1.{host}")
    assert (node.fabric_address, view.cluster_spec.next_node, 3 in view.evicted) == ("100.64.9.4", 5, True)
    assert line.run("config", "export") == before
    assert view.key_change is not None
    by_number = ((kind, one) for kind in KINDS for one in kind.references if one.to == "node" and not one.by_name)
    targets = [one.targets(spec) for kind, one in by_number for spec in view.specs(kind).values()]
    assert (sum("3" in one for one in targets), sum("4" in one for one in targets)) == (0, 6)


def test_place_is_kept_for_the_name_and_the_status_says_how_to_fill_it(line: CommandLine) -> None:
    go_down(line)
    request_replacement(line)
    request_replacement(line)
    line.do(evict_as_the_coordinator_would(line))
    assert "add its new machine: quorate node replace node3 HOST" in " ".join(line.run("status").split())
    line.run("cluster", "set", "add_evict_delay_s=0")
    assert line.do(join(line, "other", 9)).node == 5
    assert line.do(join(line, "NODE3", 3)).node == 4
    with pytest.raises(Refused, match="there is already a node3"):
        line.do(join(line, "node3", 31))


def test_all_obstacles_are_listed_and_nothing_changes(line: CommandLine) -> None:
    down = MemberRecord(node=2, state="down", incarnation="2.a")
    line.do(line.world.put((keys.member_key(2), down)))
    revision = line.world.engine.engine.revision
    said = line.run("node", "replace", "node3", "--confirm-off", status=2)
    assert all(code in said for code in ("replaced_node_runs", "store_would_lose_majority"))
    assert line.world.engine.engine.revision == revision


@pytest.mark.parametrize(
    ("proof", "action", "is_enough"),
    [("lease_over", "off", False), ("released", "off", False), ("fenced", "reboot", False), ("fenced", "off", True)],
)
def test_only_a_power_off_is_proof_without_a_person(
    line: CommandLine, proof: StopProof, action: str, is_enough: bool
) -> None:
    line.run("fence", "set", "pdu-b", "--action", action)
    go_down(line, proof)
    said = line.run("node", "replace", "node3", "--dry-run", status=0 if is_enough else 2)
    assert ("replacement_needs_proof" not in said) == is_enough


def test_confirmation_releases_the_groups_that_wait_for_fencing(line: CommandLine) -> None:
    line.run("group", "set", "web", "required_proof=fenced")
    line.run("group", "start", "web")
    line.do(line.world.assign("web", 3))
    go_down(line)
    assert groups_needing_fencing(line.world.view, 3)
    request_replacement(line)
    assert not groups_needing_fencing(line.world.view, 3)


def test_level_counts_only_after_each_of_its_devices_has_seen_the_running_node(line: CommandLine) -> None:
    world = line.world
    replaced(line)
    world.agents.plugs = {"2": True, "3": True, "13": False}
    line.run("fence", "test", "pdu-a")  # the node does not run yet, so this plug may be another machine's
    line.do(world.put((keys.member_key(4), MemberRecord(node=4, state="up", incarnation="4.a"))))
    assert line.run("status").count("fence_device_untested") == 2
    assert "from now on, pdu-a counts for node3" in line.run("fence", "test", "pdu-a")
    assert "off, but the node runs" in line.run("fence", "test", "pdu-b", status=1)
    assert (fence_levels(world.view, 4), len(fence_levels(world.view, 2))) == ((), 1)
    world.agents.plugs["13"] = True
    line.run("fence", "test", "pdu-b")
    assert [len(level) for level in fence_levels(world.view, 4)] == [2]
    assert "fence_device_untested" not in line.run("status")
    line.run("fence", "set", "pdu-b", "--node", "node3=23")  # as by a file from before the replacement
    assert fence_levels(world.view, 4) == ()
