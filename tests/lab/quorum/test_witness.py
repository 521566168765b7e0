"""Two real nodes and a witness host: a third machine that votes, has an etcd member, and runs no groups.

The tests depend on each other: each one begins with the state that the previous test has left.
"""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Iterator

import pytest
from promises import check_nothing_lost
from real_nodes.made_labs import group_names, quorate, quorate_output, shown, voters_up
from real_nodes.real_processes import priority_of
from real_nodes.silences import check_survivor_keeps_its_program
from real_nodes.under_watch import until
from real_nodes.witness_hosts import Witness

from quorate.lab import failover_phases
from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV
from quorate.runtime.clock import boot_time_s
from quorate.runtime.process_setup import DAEMON_NICE

pytestmark = pytest.mark.etcd

TIMEOUT_S = 60.0


@pytest.fixture(scope="module")
def lab(two_nodes: Lab) -> Lab:
    """Two nodes that vote."""
    return two_nodes


@pytest.fixture(scope="module")
def witness(lab: Lab) -> Iterator[Witness]:
    """A witness host that has not joined yet."""
    made = Witness(lab)
    with contextlib.ExitStack() as leaving:
        leaving.callback(made.stop)
        yield made


def voters(lab: Lab, number: int = 1) -> list[str]:
    return sorted(voters_up(lab, number))


ALL = ["node1", "node2", "witness host"]


def test_a_machine_joins_as_a_witness_and_votes(lab: Lab, witness: Witness) -> None:
    node_token = quorate_output(lab, 1, "token", "create", "--quiet").strip()
    refused = witness.run("join", node_token, "--address", witness.address)
    assert (refused.returncode, "this token is for a node" in refused.stderr) == (2, True)
    token = quorate_output(lab, 1, "token", "create", "--witness", "--quiet").strip()
    refused = witness.run("join", token, "--address", f"{lab.plan.block}.1")
    assert (refused.returncode, "an address of node1" in refused.stderr) == (2, True)
    where = f"{witness.address}:7422"
    silent = quorate(lab, 1, "quorum", "set", "node_and_disk_majority", "--witness", where)
    assert (silent.returncode, "witness_unreachable" in silent.stderr) == (2, True)
    joined = witness.run("join", token, "--address", witness.address, "--name", "third", "--port", "7422")
    assert joined.returncode == 0, joined.stderr
    kept = {path.name for path in (witness.directory / "pki").iterdir()}
    assert kept == {"node.pem", "node.key", "node-ca.pem"}, "no secret of the cluster"
    witness.start()
    until("it waits", lambda: witness.state() == "waiting", TIMEOUT_S)
    quorate_output(lab, 1, "quorum", "set", "node_and_disk_majority", "--witness", where, "--wait", "--timeout", "40")
    until("all three vote", lambda: voters(lab) == ALL, TIMEOUT_S)
    assert "witness_not_alone" in quorate(lab, 1, "quorum", "set", "disk_only").stderr
    quorum = shown(lab, "quorum", "show", on=2)
    assert (quorum["type"], quorum["further_losses"]) == (2, 1)
    assert "still counts the vote of this witness host" in witness.run("leave", lab.plan.name).stderr


@pytest.mark.root
def test_witness_host_and_its_member_have_the_priority_of_a_node(witness: Witness) -> None:
    assert [priority_of(pid) for pid in witness.processes()] == [(DAEMON_NICE, DAEMON_NICE)] * 2


@pytest.mark.soak
def test_a_witness_gets_new_keys_when_they_are_replaced(lab: Lab, witness: Witness) -> None:
    """The witness restarts when its turn comes, and the nodes accept it. The next test needs its vote."""
    quorate_output(lab, 1, "cluster", "replace-keys", "--wait", "--timeout", "60")
    nodes = lab.directory / "node1/root/var/lib/quorate/pki/node-ca.pem"
    own = witness.directory / "pki/node-ca.pem"
    until("the witness has the same keys as the nodes", lambda: own.read_text() == nodes.read_text(), TIMEOUT_S)
    until("all three vote", lambda: voters(lab) == ALL, TIMEOUT_S)


@pytest.mark.shows("witness")
def test_node_with_old_data_gets_the_newest_data_from_the_witness(lab: Lab, witness: Witness) -> None:
    lab.power_off(2)
    until("node2 is missed", lambda: voters(lab) == ["node1", "witness host"], TIMEOUT_S)
    quorate_output(lab, 1, "group", "create", "written-while-away")
    lab.power_off(1)
    witness.stop()
    witness.start()  # no node can say if its disk is new
    lab.power_on(2, CLI_ARGV)  # node2 has old data, and reaches only the witness
    until("node2 forms", lambda: voters(lab, 2) == ["node2", "witness host"], TIMEOUT_S)
    check_nothing_lost({"written-while-away"} - group_names(shown(lab, "group", "list", on=2)))
    lab.power_on(1, CLI_ARGV)
    until("all three vote", lambda: voters(lab) == ALL, TIMEOUT_S)
    quorate_output(lab, 1, "group", "delete", "written-while-away")


@pytest.mark.soak
@pytest.mark.root
def test_loss_of_the_idle_node_restarts_nothing_on_the_other(lab: Lab, witness: Witness) -> None:
    check_survivor_keeps_its_program(lab, 1, lambda: lab.power_off(2))
    lab.power_on(2, CLI_ARGV)
    until("all three vote", lambda: voters(lab) == ALL, TIMEOUT_S)


@pytest.mark.soak
def test_witness_that_lost_its_data_gets_a_new_member_and_votes_again(lab: Lab, witness: Witness) -> None:
    witness.stop()
    until("the witness is missed", lambda: voters(lab) == ["node1", "node2"], TIMEOUT_S)
    previous = next((witness.directory / "members").iterdir()).name
    shutil.rmtree(witness.directory / "members")
    witness.start()
    until("all three vote", lambda: voters(lab) == ALL, TIMEOUT_S)
    assert [path.name for path in (witness.directory / "members").iterdir()] != [previous]


@pytest.mark.soak
def test_witness_that_stopped_before_its_new_member_had_data_gets_another_member(lab: Lab, witness: Witness) -> None:
    """The data directory exists then, but contains no log."""
    witness.stop()
    (previous,) = (path for path in (witness.directory / "members").iterdir() if not path.suffix)
    shutil.rmtree(previous)
    previous.mkdir(mode=0o700)
    began_s = boot_time_s()
    witness.start()
    until("it has a new member", lambda: not previous.exists(), TIMEOUT_S)
    until("all three vote", lambda: voters(lab) == ALL, TIMEOUT_S)
    steps = [entry.fields for entry in failover_phases.read_logs(lab.directory, began_s) if entry.event == "votes"]
    removed = {step["detail"] for step in steps if step.get("step") == "RemoveMember"}
    assert len(removed) == 1, "the report about the former member must not cost the new one its place"


@pytest.mark.soak
def test_witness_with_a_disk_from_before_its_present_member_gets_a_new_member(lab: Lab, witness: Witness) -> None:
    """The disk has a member that the cluster has removed, and knows nothing of the member that the cluster lists."""
    witness.stop()
    until("the witness is missed", lambda: voters(lab) == ["node1", "node2"], TIMEOUT_S)
    snapshot = shutil.copytree(witness.root, witness.root.with_name("snapshot"))
    shutil.rmtree(witness.directory / "members")
    witness.start()
    until("all three vote", lambda: voters(lab) == ALL, TIMEOUT_S)
    witness.stop()
    until("the witness is missed", lambda: voters(lab) == ["node1", "node2"], TIMEOUT_S)
    shutil.rmtree(witness.root)
    snapshot.rename(witness.root)
    (removed,) = (path for path in (witness.directory / "members").iterdir() if not path.suffix)
    witness.start()
    until("it has a new member", lambda: not removed.exists(), TIMEOUT_S)
    until("all three vote", lambda: voters(lab) == ALL, TIMEOUT_S)


@pytest.mark.soak
def test_witness_with_an_older_disk_does_not_vote_and_gets_a_new_member(lab: Lab, witness: Witness) -> None:
    """Together with a node that was off, the older member could lose acknowledged changes."""
    witness.stop()
    snapshot = witness.root.with_name("snapshot")
    shutil.copytree(witness.root, snapshot)
    witness.start()
    until("all three vote", lambda: voters(lab) == ALL, TIMEOUT_S)
    seen = lab.directory / "node1/root/var/lib/quorate/seen-witness.json"
    before = seen.read_bytes()
    until("node1 hears of newer data", lambda: seen.read_bytes() != before, TIMEOUT_S)
    witness.stop()
    shutil.rmtree(witness.root)
    snapshot.rename(witness.root)
    (older,) = (path.name for path in (witness.directory / "members").iterdir() if not path.suffix)
    witness.start()
    until("it has a new member", lambda: not (witness.directory / "members" / older).exists(), TIMEOUT_S)
    until("all three vote", lambda: voters(lab) == ALL, TIMEOUT_S)
    log = (lab.directory / "witness.log").read_text()
    assert f"etcd member {older} does not run: its disk is older" in log
    assert f"etcd member {older} is running" not in log.rpartition("the witness host is running")[2]


def test_witness_can_leave_when_the_cluster_no_longer_counts_its_vote(lab: Lab, witness: Witness) -> None:
    quorate_output(lab, 1, "quorum", "set", "node_majority", "--wait", "--timeout", "40")
    until("its member has ended", lambda: witness.state() == "waiting", TIMEOUT_S)
    left = witness.run("leave", lab.plan.name)
    assert left.returncode == 0, left.stderr
    assert witness.state() == ""
    assert voters(lab) == ["node1", "node2"]
