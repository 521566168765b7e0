"""A virtual IP has one holder, however two groups came to have it in their configuration."""

from __future__ import annotations

import itertools
import math

import pytest

from decisions.group_stage import GroupStage
from quorate.core.explain.pending_decision import describe_start_delay
from quorate.core.group_run import BringOnline, ForceOffline, TakeOffline
from quorate.core.group_run.start_order import StartOrder
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.virtual_ips import VIRTUAL_IP_PROPERTIES, virtual_ip
from quorate.model.resources.workload import FailResourceRequest, GroupIntent, ResourceSpec
from quorate.node.daemon.decisions.outputs import HostCommand

X, Y = "192.0.2.10", "192.0.2.11"


class Subnet(GroupStage):
    """Three nodes, with the groups `a` on n1 and `b` on n2. Records are written as by a restore, past all rules."""

    def __init__(self, owner_of_b: str = "n2") -> None:
        super().__init__()
        self.configured = dict[tuple[int, str], str]()
        """The addresses that the machines have, by node and resource."""
        obey = self.cluster._obey

        def watch(node, group, command) -> None:
            if isinstance(command, BringOnline) and (address := virtual_ip(command.spec, node)):
                groups = {own.partition("-")[0] for (_, own), one in self.configured.items() if one == address}
                assert groups <= {command.spec.id.partition("-")[0]}, f"{address} is up twice"
                self.configured[node, command.spec.id] = address
            elif isinstance(command, TakeOffline | ForceOffline) and command.resource not in self.cluster.slow:
                self.configured.pop((node, command.resource), None)
            obey(node, group, command)

        self.cluster._obey = watch
        self.nodes("3")
        self.group("a", "offline on n1")
        self.group("b", f"offline on {owner_of_b}")

    def address(self, group: str, value: str, type_name: str = "ip_address", **more) -> None:
        properties = {VIRTUAL_IP_PROPERTIES[type_name]: value}
        spec = ResourceSpec(id=f"{group}-r", name="r", type=type_name, group=group, stored_properties=properties)
        self.cluster.put(keys.SPEC_RESOURCE + spec.id, replace(spec, **more))
        self.cluster.put(keys.LAST_SPEC_WRITE, GroupIntent())

    def want(self, *groups: str, online: bool = True) -> None:
        for group in groups:
            self.cluster.put(keys.INTENT_GROUP + group, GroupIntent(persistent_state=online))
        self.settle()

    def restart(self, group: str) -> None:
        number = self.cluster.view.assignments[group].record.number
        asked = {f"{group}-r": FailResourceRequest(id="r", number=number, is_restart=True)}
        self.cluster.put(keys.INTENT_GROUP + group, GroupIntent(persistent_state=True, fail=asked))
        self.settle()

    def power_off(self, node: int) -> None:
        self.configured = {at: address for at, address in self.configured.items() if at[0] != node}
        self.lost(f"n{node}")

    def holders(self) -> dict[str, str]:
        return {resource[0]: address for (_, resource), address in self.configured.items()}

    def waits(self, group: str) -> str:
        return describe_start_delay(self.cluster.view, self.cluster.view.groups[group].record, self.cluster.wall_s())


def contested(**spec_of_a) -> Subnet:
    net = Subnet()
    net.address("a", X, **spec_of_a)
    net.address("b", X)
    net.want("a")
    net.want("b")
    return net


@pytest.mark.parametrize(("first", "second"), list(itertools.combinations_with_replacement(VIRTUAL_IP_PROPERTIES, 2)))
def test_second_group_waits_until_the_holder_has_stopped(first: str, second: str) -> None:
    net = Subnet()
    net.address("a", "2001:db8::1", first)
    net.address("b", "2001:DB8:0::1/64", second)
    net.want("a")
    net.want("b")
    assert net.holders() == {"a": "2001:db8::1"}
    assert net.waits("b") == "group a has the virtual IP 2001:db8::1"
    net.want("a", online=False)
    assert net.holders() == {"b": "2001:db8::1"}


@pytest.mark.parametrize("owner_of_b", ["n1", "n2"])
def test_only_one_of_two_simultaneous_starts_gets_the_address(owner_of_b: str) -> None:
    net = Subnet(owner_of_b)
    net.address("a", X)
    net.address("b", X)
    net.want("a", "b")
    assert len(net.holders()) == 1


def report(net: Subnet, node: int, group: str):
    """Let an owner take one step, and return the transaction that it sends."""
    cluster, owner = net.cluster, net.cluster._group_owners[node]
    order = StartOrder(cluster.view, cluster.wall_s())
    outputs = owner.run(group, cluster.now, cluster.incarnation(node), order, lease_valid=True, up=True)
    return [one.command for one in outputs if isinstance(one, HostCommand)], owner.report_status(math.inf)


def test_two_owners_with_the_same_cache_cannot_both_claim() -> None:
    net = Subnet()
    for group in "ab":
        net.address(group, X)
        net.cluster.put(keys.INTENT_GROUP + group, GroupIntent(persistent_state=True))
    (commands, first), (more, second) = report(net, 1, "a"), report(net, 2, "b")
    assert [*commands, *more] == []
    net.cluster.commit(first.guards, first.writes)
    assert not all(map(net.cluster.holds, second.guards))


def test_delayed_release_fails_once_the_group_is_wanted_again() -> None:
    net = contested()
    net.cluster.put(keys.INTENT_GROUP + "a", GroupIntent())
    net.cluster.reports("a-r", "offline", "")
    _, release = report(net, 1, "a")
    assert all(map(net.cluster.holds, release.guards))
    net.cluster.put(keys.INTENT_GROUP + "a", GroupIntent(persistent_state=True))
    assert not all(map(net.cluster.holds, release.guards))


@pytest.mark.parametrize("event", ["power loss", "move", "crash", "no node is left"])
def test_holder_keeps_the_address(event: str) -> None:
    net = contested(possible_owners=(1,) if event == "no node is left" else ())
    match event:
        case "move":
            net.move("a", "to n3")
        case "crash":
            net.configured.clear()
            net.crashes("a-r")
        case _:
            net.power_off(1)
    assert net.holders() == ({} if event == "no node is left" else {"a": X})


def test_new_owner_starts_the_address_without_a_write() -> None:
    net = Subnet()
    net.address("a", X)
    net.want("a")
    net.cluster.down(1)
    request, (decided,), _ = net.cluster._coordinator.assign({"a"})
    net.cluster.commit(request.guards, request.writes)
    commands, _ = report(net, decided.assignment.owner, "a")
    assert [type(one) for one in commands] == [BringOnline]


@pytest.mark.parametrize("proof", ["lease", "fenced"])
def test_stopped_group_of_a_lost_node_holds_nothing_once_it_is_known_to_be_off(proof: str) -> None:
    net = contested(possible_owners=(1,), required_proof=proof)
    net.power_off(1)
    net.want("a", online=False)
    assert net.holders() == ({"b": X} if proof == "lease" else {})
    net.known_off("n1")
    net.returns("n1")
    net.want("a")
    assert net.holders() == {"b": X}


def test_address_is_held_until_its_resource_has_stopped() -> None:
    net = contested()
    net.stops_slowly("a-r")
    net.want("a", online=False)
    assert net.holders() == {"a": X}
    net.configured.clear()
    net.has_stopped("a-r")
    assert net.holders() == {"b": X}


def test_running_groups_swap_their_addresses() -> None:
    net = Subnet()
    net.address("a", X)
    net.address("b", Y)
    net.want("a", "b")
    net.address("a", Y)
    net.address("b", X)
    net.restart("a")
    assert net.holders() == {"b": Y}
    assert net.waits("a") == f"group b has the virtual IP {Y}"
    net.restart("b")
    assert net.holders() == {"a": Y, "b": X}


def test_status_of_an_older_release_holds_the_address_of_a_running_resource() -> None:
    net = Subnet()
    net.address("a", X)
    net.address("b", X)
    net.want("a")
    del net.cluster._group_owners[1]
    net.cluster.put(keys.group_status_key(1, "a"), replace(net.cluster.view.facts[1, "a"].record, addresses={}))
    net.want("b")
    assert net.holders() == {"a": X}


def test_instances_of_one_group_share_their_address() -> None:
    net = Subnet()
    net.group("c", "instances=3 offline")
    net.address("c", X, can_be_cloned=True)
    net.address("b", X)
    net.want("c")
    net.want("b")
    assert sorted(net.configured) == [(node, f"c-r@{node}") for node in (1, 2, 3)]


def test_nothing_of_a_waiting_group_starts() -> None:
    net = Subnet()
    net.address("a", X)
    net.address("b", X)
    net.resource("server", "b")
    net.want("a")
    net.want("b")
    assert {one.state for one in net.cluster.view.facts[2, "b"].record.resources.values()} == {"offline"}
