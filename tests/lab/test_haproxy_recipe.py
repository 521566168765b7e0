"""The recipe of docs/howto/copies.md, word for word, with Debian's HAProxy and its unit on three machines."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.made_labs import group_names, quorate, quorate_output, shown, voters_up, with_systemd
from real_nodes.readiness import check_no_false_warning
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.plan import CLIENT_NETWORK
from quorate.lab.scenario import VIRTUAL_IP

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak, pytest.mark.needs("systemd", "haproxy", "curl")]

PAGE = (Path(__file__).parents[2] / "docs/howto/copies.md").read_text()
NODES = (1, 2, 3)
TIMEOUT_S = 90.0
FILE = "/etc/haproxy/haproxy.cfg"
FRONT_END = "frontend web\n  bind :80\n  http-request return status 200 content-type text/plain lf-string %%H\n"
"""It responds with the host name, so that the file is the same on all nodes."""


def output(lab: Lab, machine: int | str, command: str) -> str:
    return backends.run(
        lab.backend, lab.machine(machine), ("sh", "-c", command), timeout_s=TIMEOUT_S, capture=True
    ).stdout


def answering(lab: Lab) -> int:
    """Return the node whose HAProxy responds to a client at the virtual IP; 0 if none does."""
    return int(output(lab, "client", f"curl -s -m 1 http://{VIRTUAL_IP}/").removeprefix("node") or 0)


def processes(lab: Lab, *nodes: int) -> list[str]:
    return [output(lab, node, "systemctl show --value -p MainPID haproxy").strip() for node in nodes]


def assignment(lab: Lab, node: int) -> int:
    return int(json.loads(quorate_output(lab, node, "group", "show", "proxy-address", "--json"))["assignment"])


def until_whole(lab: Lab, node: int) -> None:
    def is_whole() -> bool:
        done = quorate(lab, node, "group", "show", "proxy", "--json")
        return done.returncode == 0 and json.loads(done.stdout)["instances"]["working"] == 3

    until("HAProxy works on all nodes", is_whole, TIMEOUT_S)


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with with_systemd("haproxy", 3) as made:
        made.bootstrap(lambda _: None).bring_up()
        until("all nodes vote", lambda: len(voters_up(made)) == 3, TIMEOUT_S)
        for node in NODES:  # as after the installation: the unit is enabled, and runs
            output(made, node, f"printf '{FRONT_END}' >>{FILE}; cp {FILE} {FILE}.good")
            output(made, node, "systemctl enable haproxy; systemctl restart haproxy")
        gateway = CLIENT_NETWORK.address(made.machine("client").host)
        recipe = PAGE.partition("Then run on any node:\n\n")[2].partition("\n\n")[0]
        for line in recipe.replace("192.0.2.10", VIRTUAL_IP).replace("192.0.2.1", gateway).splitlines():
            quorate_output(made, 1, *shlex.split(line)[1:])
        until("the check has passed", lambda: "node3" in quorate_output(made, 1, "node", "check", "list"), TIMEOUT_S)
        yield made


class Move:
    """Checks that a fault of the node with the address moves it once, and restarts HAProxy nowhere else."""

    def __init__(self, lab: Lab) -> None:
        until_whole(lab, 1)
        until("the address answers", lambda: answering(lab) != 0, TIMEOUT_S)
        self._lab, self.owner = lab, answering(lab)
        self.others = [node for node in NODES if node != self.owner]
        self._processes, self._number = processes(lab, *self.others), assignment(lab, self.others[0])

    def has_happened(self) -> None:
        until("another node responds", lambda: answering(self._lab) in self.others, TIMEOUT_S)
        assert "proxy-address runs on" in quorate_output(self._lab, self.others[0], "explain", "group", "proxy-address")

    def was_the_only_one(self, assignments: int = 2) -> None:
        """A move takes two assignments, and a failover one."""
        until_whole(self._lab, self.others[0])
        assert assignment(self._lab, self.others[0]) == self._number + assignments
        assert answering(self._lab) in self.others
        assert processes(self._lab, *self.others) == self._processes


def test_groups_are_listed_as_the_page_shows(lab: Lab) -> None:
    expected = PAGE.partition("    $ quorate group list\n")[2].partition("\n\n")[0]
    listed = quorate_output(lab, 1, "group", "list").replace(f"node{answering(lab)}", "node1")
    assert listed.split() == expected.replace("192.0.2.10", VIRTUAL_IP).split()
    check_no_false_warning(lab, *group_names(shown(lab, "group", "list")))


def test_crash_of_haproxy_moves_nothing(lab: Lab) -> None:
    owner, number = answering(lab), assignment(lab, 1)
    before = processes(lab, owner)
    output(lab, owner, "systemctl kill -s KILL haproxy")
    until("HAProxy is back", lambda: processes(lab, owner) not in (before, ["0"]) and answering(lab) != 0, TIMEOUT_S)
    until_whole(lab, 1)
    assert (answering(lab), assignment(lab, 1)) == (owner, number)


def test_broken_configuration_on_the_owner_moves_the_address_once(lab: Lab) -> None:
    move = Move(lab)
    output(lab, move.owner, f"echo nonsense >>{FILE}; systemctl kill -s KILL haproxy")
    move.has_happened()
    assert "instances_missing" in quorate(lab, 1, "status", "--json").stdout
    output(lab, move.owner, f"cp {FILE}.good {FILE}")
    quorate_output(lab, 1, "group", "start", f"proxy@node{move.owner}", "--wait")
    move.was_the_only_one()


def test_drain_moves_the_address_once_and_then_stops_haproxy(lab: Lab) -> None:
    move = Move(lab)
    quorate_output(lab, 1, "node", "drain", f"node{move.owner}", "--wait")
    move.has_happened()
    assert processes(lab, move.owner) == ["0"]
    quorate_output(lab, 1, "node", "resume", f"node{move.owner}")
    move.was_the_only_one()


def test_one_instance_stops_and_restarts_without_the_others(lab: Lab) -> None:
    move = Move(lab)
    copy = f"proxy@node{move.owner}"
    quorate_output(lab, 1, "group", "stop", copy, "--wait")
    assert processes(lab, move.owner) == ["0"]
    quorate_output(lab, 1, "group", "start", copy, "--wait")
    before = processes(lab, move.owner)
    quorate_output(lab, 1, "group", "restart", copy, "--wait")
    assert processes(lab, move.owner) not in (before, ["0"])
    move.was_the_only_one()


def test_rolling_restart_moves_the_address_once_and_a_reload_never(lab: Lab) -> None:
    until_whole(lab, 1)
    owner, number, before = answering(lab), assignment(lab, 1), processes(lab, *NODES)
    for node in NODES:
        output(lab, node, f"printf 'frontend more\\n bind :81\\n http-request return status 204\\n' >>{FILE}")
    quorate_output(lab, 1, "group", "restart", "proxy", "--reload")
    assert [output(lab, node, "ss -Hltn 'sport = 81'") != "" for node in NODES] == [True] * 3
    assert (answering(lab), assignment(lab, 1), processes(lab, *NODES)) == (owner, number, before)

    output(lab, 2, f"echo nonsense >>{FILE}")
    reloaded = quorate(lab, 1, "resource", "restart", "proxy@node2/server", "--reload")
    refused = quorate(lab, 1, "group", "restart", "proxy")
    assert (reloaded.returncode, "cannot reload" in reloaded.stderr) == (1, True), reloaded.stderr
    assert (refused.returncode, "proxy@node2 would not start again" in refused.stderr) == (2, True), refused.stderr
    assert (answering(lab), assignment(lab, 1), processes(lab, *NODES)) == (owner, number, before)

    for node in NODES:
        output(lab, node, f"cp {FILE}.good {FILE}")
    quorate_output(lab, 1, "group", "restart", "proxy")
    assert not {*before, "0"} & set(processes(lab, *NODES))
    assert (answering(lab) not in {0, owner}, assignment(lab, 1)) == (True, number + 2)


def test_power_loss_moves_the_address_once(lab: Lab) -> None:
    move = Move(lab)
    output(lab, move.owner, f"sync {FILE}")  # an earlier test has just rewritten it
    lab.power_off(move.owner)
    move.has_happened()
    lab.power_on(move.owner)
    move.was_the_only_one(assignments=1)
    assert "frontend web" in output(lab, move.owner, f"cat {FILE}")


def test_node_that_was_cut_off_runs_its_instance_again(lab: Lab) -> None:
    """The instance leaves the view while the node still has it, frozen."""
    move = Move(lab)
    for other in move.others:
        lab.partition(f"node{move.owner}", f"node{other}")
    until("another node has the group", lambda: has_taken_over(lab, move), TIMEOUT_S)
    lab.heal()
    move.has_happened()
    move.was_the_only_one(assignments=1)
    assert output(lab, move.owner, "curl -s -m 5 http://127.0.0.1/") == f"node{move.owner}"


def has_taken_over(lab: Lab, move: Move) -> bool:
    owner = shown(lab, "group", "show", "proxy-address", on=move.others[0]).get("owner")
    return owner in {f"node{other}" for other in move.others}


def test_lost_gateway_moves_the_address_once(lab: Lab) -> None:
    move = Move(lab)
    address = CLIENT_NETWORK.address(lab.machine(move.owner).host)
    chain = "add table ip t; add chain ip t c { type filter hook input priority 0; }"
    output(lab, "client", f"nft '{chain}; add rule ip t c ip saddr {address} icmp type echo-request drop'")
    move.has_happened()
    output(lab, "client", "nft delete table ip t")
    move.was_the_only_one()
