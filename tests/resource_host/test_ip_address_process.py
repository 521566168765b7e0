"""The resource type IP Address with a real host, address, guard and network."""

from __future__ import annotations

import contextlib
from pathlib import Path

import pytest
from real_nodes.cable import ADDRESS, ADDRESS_6, Namespace, cable, hear_announcements, run, six, who_has
from real_nodes.host_under_test import HostUnderTest, SentinelEnd, ServiceEnd, bring_online

from quorate.adapters.kernel.interfaces import InterfaceAddress, RouteSocket
from quorate.adapters.kernel.packet_filter import AddressGuard
from quorate.model.resources.properties import PropertyValue
from quorate.wire.handles import AddressHandle
from quorate.wire.host_channel import (
    ControlRequest,
    LogRecord,
    Offline,
    Online,
    Open,
    Prepare,
    ReportedState,
    StateReport,
)

__all__ = ["cable"]

QUICK: dict[str, PropertyValue] = {"probe_timeout_ms": 60, "interface_wait_ms": 300}


@pytest.mark.shows("ip_address")
@pytest.mark.root
def test_ipv4_address_comes_online_with_lease_protection_unless_it_is_in_use(
    cable: tuple[Namespace, Namespace], tmp_path: Path
) -> None:
    owner, client = cable
    guard = owner.inside(AddressGuard)
    guard.install()
    guard.renew(60_000)
    sentinel = SentinelEnd(tmp_path / "h.sock")
    arguments = ("--holdings", str(tmp_path / "h.sock"), "--guard", "quorate")
    spec = Open("r", "ip_address", "address", {"Address": ADDRESS, "SubnetMask": "255.255.255.0", **QUICK})
    other = client.inside(RouteSocket)
    try:
        with HostUnderTest(tmp_path, *arguments, prefix=("ip", "netns", "exec", owner.name)) as host:
            service = host.connect()
            bring_online(service, spec)
            assert guard.list_protected() == (ADDRESS,)
            assert [type(handle) for handle in sentinel.held] == [AddressHandle]
            assert who_has(client, 10_000) is not None
            service.send(Offline("r", 1))
            service.state(ReportedState.OFFLINE)
            assert guard.list_protected() == ()
            assert sentinel.held == []
            assert who_has(client) is None
            index = next(link.index for link in other.links() if link.name == "link0")
            other.add_address(InterfaceAddress(index, ADDRESS, 24), 60)
            service.send(Online("r", 2))
            refused = service.state(ReportedState.FAILED)
            assert "in use" in refused.detail
            assert guard.list_protected() == ()
            other.delete_address(InterfaceAddress(index, ADDRESS, 24))
            service.send(Online("r", 3))
            service.state(ReportedState.ONLINE)
            run("ip", "-n", client.name, "link", "set", "link0", "down")
            assert "link" in service.state(ReportedState.FAILED).detail
            service.send(Online("r", 3))
            service.state(ReportedState.CANNOT_HERE)
            assert not has_waited(service), "the resource has waited for this link before it failed"
    finally:
        guard.close()
        other.close()


@pytest.mark.root
def test_response_of_another_interface_of_the_owner_is_no_conflict(
    cable: tuple[Namespace, Namespace], tmp_path: Path
) -> None:
    """Linux responds for its addresses on all interfaces, and two of them can be on one switch."""
    owner, _ = cable
    for command in ("link add n0 up type veth peer n1", "link set n1 up", "address add 198.51.100.1/24 dev n0"):
        run("ip", "-n", owner.name, *command.split())
    SentinelEnd(tmp_path / "h.sock")
    arguments = ("--holdings", str(tmp_path / "h.sock"))
    with HostUnderTest(tmp_path, *arguments, prefix=("ip", "netns", "exec", owner.name)) as host:
        service = host.connect()
        spec = Open("r", "ip_address", "address", {"address": "198.51.100.7", "probe_timeout_ms": 600})
        service.send(spec, Prepare("r"))
        service.pass_time(0.2)  # the start interrupts the early probe, so the address is probed again when it is online
        service.send(Online("r", 1))
        service.state(ReportedState.ONLINE)
        service.pass_time(0.6)
        service.send(ControlRequest(1, "r", "announce"))
        service.answer(1)
        assert not [one for one in service.seen if isinstance(one, StateReport) and "in use" in one.detail]


def has_waited(service: ServiceEnd) -> bool:
    return any(isinstance(report, StateReport) and report.detail.startswith("waiting") for report in service.seen)


@pytest.mark.root
@pytest.mark.parametrize("starts_together", [False, True])
def test_second_resource_with_the_same_address_fails_and_leaves_the_address_to_the_first_one(
    cable: tuple[Namespace, Namespace], tmp_path: Path, *, starts_together: bool
) -> None:
    """Both start together in a failover. The second then begins while the first still probes the network."""
    owner, client = cable
    guard = owner.inside(AddressGuard)
    guard.install()
    guard.renew(60_000)
    SentinelEnd(tmp_path / "h.sock")
    arguments = ("--holdings", str(tmp_path / "h.sock"), "--guard", "quorate")
    properties: dict[str, PropertyValue] = {"address": ADDRESS, "prefix_length": 24, "probe_timeout_ms": 60}
    try:
        with HostUnderTest(tmp_path, *arguments, prefix=("ip", "netns", "exec", owner.name)) as host:
            service = host.connect()
            first = Open("r", "ip_address", "address", properties)
            if starts_together:
                service.send(first, Online("r", 1))
            else:
                bring_online(service, first)
            service.send(Open("second", "ip_address", "second", properties), Online("second", 1))
            assert "another resource on this node has" in service.state(ReportedState.CANNOT_HERE, "second").detail
            service.send(Offline("second", 2))
            service.state(ReportedState.OFFLINE, "second")
            if not any(isinstance(one, StateReport) and one.state is ReportedState.ONLINE for one in service.seen):
                service.state(ReportedState.ONLINE)
            assert who_has(client, 10_000) is not None
            assert guard.list_protected() == (ADDRESS,)
            service.send(Offline("r", 2))
            service.state(ReportedState.OFFLINE)
            service.send(Online("second", 3))
            service.state(ReportedState.ONLINE, "second")
    finally:
        guard.close()


@pytest.mark.root
def test_ipv6_address_comes_online_with_lease_protection_unless_it_is_in_use(
    cable: tuple[Namespace, Namespace], tmp_path: Path
) -> None:
    owner, client = six(cable)
    guard = owner.inside(AddressGuard)
    guard.install()
    guard.renew(60_000)
    sentinel = SentinelEnd(tmp_path / "h.sock")
    arguments = ("--holdings", str(tmp_path / "h.sock"), "--guard", "quorate")
    spec = Open(
        "r", "ip_address", "address", {"address": "FD00:77:0::0077", "prefix_length": 64, "probe_timeout_ms": 60}
    )
    other = client.inside(RouteSocket)
    try:
        with HostUnderTest(tmp_path, *arguments, prefix=("ip", "netns", "exec", owner.name)) as host:
            service = host.connect()
            bring_online(service, spec)
            assert guard.list_protected() == (ADDRESS_6,)
            assert sentinel.held[0].address == ADDRESS_6
            assert who_has(client, 10_000, address=ADDRESS_6) is not None
            service.send(Offline("r", 1))
            service.state(ReportedState.OFFLINE)
            assert guard.list_protected() == ()
            assert who_has(client, address=ADDRESS_6) is None
            index = next(link.index for link in other.links() if link.name == "link0")
            other.add_address(InterfaceAddress(index, ADDRESS_6, 64), 60)
            service.send(Online("r", 2))
            assert "in use" in service.state(ReportedState.FAILED).detail
            other.delete_address(InterfaceAddress(index, ADDRESS_6, 64))
            service.send(Online("r", 3))
            service.state(ReportedState.ONLINE)
    finally:
        guard.close()
        other.close()


@pytest.mark.root
def test_missing_prefix_length_is_taken_from_the_interface(cable: tuple[Namespace, Namespace], tmp_path: Path) -> None:
    owner, _ = six(cable)
    run("ip", "-n", owner.name, "address", "add", "198.51.100.1/26", "dev", "link0")
    cases: dict[str, dict[str, PropertyValue]] = {
        "198.51.100.7/26": {"address": "198.51.100.7"},
        "198.51.100.8/26": {"address": "198.51.100.8", "network": "link0"},
        "198.51.100.9/26": {"address": "198.51.100.9", "network": "198.51.100.0/24"},
        f"{ADDRESS_6}/64": {"address": ADDRESS_6},
    }
    with HostUnderTest(tmp_path, prefix=("ip", "netns", "exec", owner.name)) as host:
        service = host.connect()
        for number, properties in enumerate(cases.values()):
            bring_online(service, Open(f"r{number}", "ip_address", "address", {**properties, "probe_timeout_ms": 0}))
        with contextlib.closing(owner.inside(RouteSocket)) as routes:
            assert {f"{one.address}/{one.prefix_length}" for one in routes.addresses()} >= cases.keys()
        far: dict[str, PropertyValue] = {"address": "198.51.100.200", "network": "link0"}
        service.send(Open("r", "ip_address", "far", far, is_alternative=True), Online("r", 1))
        assert "set prefix_length" in service.state(ReportedState.CANNOT_HERE).detail
        assert not has_waited(service), "an alternative does not delay its group"


@pytest.mark.root
def test_short_prefix_does_not_put_the_address_on_the_interface_of_another_subnet(
    cable: tuple[Namespace, Namespace], tmp_path: Path
) -> None:
    owner, _ = cable
    for command in ("link add n0 up type veth peer n1", "link set n1 up", "address add 198.51.100.1/28 dev n0"):
        run("ip", "-n", owner.name, *command.split())
    run("ip", "-n", owner.name, "address", "add", "198.51.100.65/26", "dev", "link0")
    properties: dict[str, PropertyValue] = {"address": "198.51.100.80", "prefix_length": 24, "probe_timeout_ms": 0}
    with HostUnderTest(tmp_path, prefix=("ip", "netns", "exec", owner.name)) as host:
        service = host.connect()
        bring_online(service, Open("r", "ip_address", "address", properties))
        with contextlib.closing(owner.inside(RouteSocket)) as routes:
            names = {link.index: link.name for link in routes.links()}
            found = [names[one.interface_index] for one in routes.addresses() if one.address == "198.51.100.80"]
        assert found == ["link0"]
        run("ip", "-n", owner.name, "link", "set", "link0", "down")
        second = Open("second", "ip_address", "second", {**properties, "address": "198.51.100.81"}, is_alternative=True)
        service.send(second, Online("second", 1))
        assert "link0 has no link" in service.state(ReportedState.CANNOT_HERE, "second").detail


@pytest.mark.root
def test_address_waits_for_its_interface_and_returns_after_short_faults_without_a_failure(
    cable: tuple[Namespace, Namespace], tmp_path: Path
) -> None:
    owner, client = cable
    guard = owner.inside(AddressGuard)
    guard.install()
    guard.renew(600_000)
    sentinel = SentinelEnd(tmp_path / "h.sock")
    arguments = ("--holdings", str(tmp_path / "h.sock"), "--guard", "quorate")
    own = f"address add {owner.own}/24 dev link0"
    new_cable = f"link add link0 up type veth peer link0 netns {client.name}"
    faults = {
        f"address delete {ADDRESS}/24 dev link0": (),  # systemd-networkd
        "address flush dev link0": (own,),  # NetworkManager
        "link set link0 down": (own.replace("add ", "delete "), own, "link set link0 up"),  # networkctl down and up
        "link delete link0": (new_cable, own),  # a bond or VLAN is made again
    }

    def is_repaired(report: object) -> bool:
        return isinstance(report, LogRecord) and "works again" in report.text

    def ip(*commands: str) -> None:
        for command in commands:
            run("ip", "-n", owner.name, *command.split())

    with (
        contextlib.closing(guard),
        contextlib.closing(owner.inside(RouteSocket)) as routes,
        HostUnderTest(tmp_path, *arguments, prefix=("ip", "netns", "exec", owner.name)) as host,
    ):
        service = host.connect()
        ip("address flush dev link0")
        properties: dict[str, PropertyValue] = {"address": ADDRESS, "interface_wait_ms": 60_000}
        service.send(Open("r", "ip_address", "address", properties, is_alive_poll_interval_ms=20), Online("r", 1))
        service.until(lambda _: has_waited(service))
        ip(own)
        service.state(ReportedState.ONLINE)
        route = f"10.1.0.0/16 via {client.own} src {ADDRESS}"
        ip(f"route add {route}")
        service.seen.clear()
        for fault, repairs in faults.items():
            service.pass_time(0.3)  # a change of the order of the addresses is followed by a second log line
            service.send(ControlRequest(1, "r", "announce"))
            service.answer(1)
            earlier = len(service.seen)
            ip(fault)
            service.pass_time(0.25)  # health checks run in the gap
            ip(*repairs)
            run("ip", "-n", client.name, "link", "set", "link0", "up")
            if not any(map(is_repaired, service.seen[earlier:])):  # the host itself repairs the first fault
                service.until(is_repaired)
            assert who_has(client, 10_000) is not None, fault
            if "link delete" not in fault:  # a route names its interface by the index
                ip(f"route change {route}")  # fails if the route is missing
            assert [one.address for one in routes.addresses() if "192." in one.address] == [owner.own, ADDRESS]
            index = next(link.index for link in routes.links() if link.name == "link0")
            assert set(sentinel.held) == {AddressHandle(index, ADDRESS, 24)}
            assert guard.list_protected() == (ADDRESS,)
        states = [(one.state, one.waits_for_network) for one in service.seen if isinstance(one, StateReport)]
        assert set(states) == {(ReportedState.ONLINE, True), (ReportedState.ONLINE, False)}
        sentinel.grants = False  # as after the sentinel has removed the address itself
        ip(f"address delete {ADDRESS}/24 dev link0")
        assert who_has(client, 500) is None


@pytest.mark.root
@pytest.mark.soak
def test_address_is_announced_again_after_a_minute(cable: tuple[Namespace, Namespace], tmp_path: Path) -> None:
    owner, client = cable
    with HostUnderTest(tmp_path, prefix=("ip", "netns", "exec", owner.name)) as host:
        service = host.connect()
        bring_online(service, Open("r", "ip_address", "address", {"address": ADDRESS}))
        service.pass_time(10)  # the announcements of the start are over
        run("ip", "netns", "exec", client.name, *hear_announcements("link0", ADDRESS, 1, 90))
