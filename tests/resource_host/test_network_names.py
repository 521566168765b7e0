"""The resource type Network Name: updates in memory, and a real DNS server (bind9) with a real resource host."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from free_ports import free_port
from real_nodes.host_under_test import HostUnderTest, ServiceEnd, bring_online
from real_nodes.under_watch import until

from quorate.adapters.encryption import generate_key, keyring_from_file
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import resolve_properties
from quorate.model.security.secret import resource_associated_data
from quorate.resources.network_name import MANIFEST, NetworkName
from quorate.sdk.memory import MemoryContext, World
from quorate.sdk.testing import run_checks
from quorate.wire.host_channel import Close, FailureKind, Offline, Online, Open, ReportedState, StateReport

NAME = "www.example.test"
KEY = base64.b64encode(b"the key that the server knows").decode()
OTHER_KEY = base64.b64encode(b"a key that nobody else knows").decode()
PROPERTIES: dict[str, PropertyValue] = {
    "name": NAME,
    "address": "192.0.2.7",
    "server": "127.0.0.1",
    "key_name": "quorate",
    "ttl_s": 60,
}
RULES_ABOUT_PARTS_ON_THE_NODE = {
    "the resource is alive after online",
    "is_alive detects a loss",
    "a loss is reported at once",
    "online fails if the sentinel refuses a resource handle",
}
"""A DNS record is not on the node. So nothing on the node can be lost, and `online` needs no resource handle."""


# ------------------------------------------------------------------ in memory


async def updates_of(world: World, properties: dict[str, PropertyValue], *calls: str) -> MemoryContext:
    """Call methods of a Network Name, and let the update in the background run after each call."""
    context = MemoryContext(resolve_properties(MANIFEST, {**properties, "key": KEY}), world, {"key": KEY})
    instance = NetworkName(context)
    for call in (*calls, "terminate"):
        await getattr(instance, call)()
        await asyncio.sleep(0)
    return context


async def test_network_name_breaks_only_the_rules_about_parts_on_the_node() -> None:
    checks = await run_checks(NetworkName, {**PROPERTIES, "key": KEY})
    assert {check.rule for check in checks if check.fault} == RULES_ABOUT_PARTS_ON_THE_NODE


@pytest.mark.parametrize(("address", "kind"), [("192.0.2.7", "A"), ("2001:db8::7", "AAAA")])
async def test_update_replaces_all_addresses_of_the_name_and_deletion_removes_only_its_own(
    address: str, kind: str
) -> None:
    context = await updates_of(
        World(), {**PROPERTIES, "address": address, "zone": "example.test"}, "online", "offline", "deleted"
    )
    replacement, deletion = (call.splitlines() for sandbox in context.processes.sandboxes for call in sandbox.calls)
    assert replacement == [
        "server 127.0.0.1 53",
        "zone example.test",
        f"prereq nxrrset {NAME} CNAME",
        f"update delete {NAME} A",
        f"update delete {NAME} AAAA",
        f"update add {NAME} 60 {kind} {address}",
        "send",
    ]
    assert deletion == [*replacement[:2], f"update delete {NAME} {kind} {address}", "send"]


async def test_name_gets_the_one_of_its_addresses_that_is_online_on_its_node() -> None:
    properties: dict[str, PropertyValue] = {**PROPERTIES, "key": KEY, "other_addresses": ["198.51.100.7"]}
    context = MemoryContext(resolve_properties(MANIFEST, properties), World(), {"key": KEY})
    instance, online = NetworkName(context), context.addresses.present_addresses
    for addresses, call in (
        (["198.51.100.7"], instance.online),
        ([], instance.is_alive),
        (["192.0.2.7"], instance.is_alive),
    ):
        online.clear()
        online.update(dict.fromkeys(addresses, print))
        await call()
        await asyncio.sleep(0)
    await instance.terminate()
    added = [call.splitlines()[-2] for sandbox in context.processes.sandboxes for call in sandbox.calls]
    assert added == [f"update add {NAME} 60 A 198.51.100.7", f"update add {NAME} 60 A 192.0.2.7"]


@pytest.mark.parametrize(
    ("world", "reason"),
    [
        (World(answer_call=lambda *_: (2, False), output="; a\nupdate failed: REFUSED\n"), "a; update failed: REFUSED"),
        (World(answer_call=lambda *_: (2, False)), "nsupdate exited with code 2"),
        (World(answer_call=lambda *_: (127, False)), "bind9-dnsutils"),
        (World(grants_holdings=False), "no holdings"),
    ],
)
async def test_failed_update_is_reported_and_the_resource_stays_online(world: World, reason: str) -> None:
    context = await updates_of(world, PROPERTIES, "online", "is_alive", "offline")
    ((kind, detail),) = context.failures
    assert kind == "embedded"
    assert NAME in detail
    assert reason in detail


# --------------------------------------------------------- a real DNS server


CONFIGURATION = """
options {{
    directory "{folder}"; pid-file none; session-keyfile none; recursion no; dnssec-validation no;
    listen-on port {port} {{ 127.0.0.1; }}; listen-on-v6 {{ none; }};
}};
controls {{ }};
key "quorate" {{ algorithm hmac-sha256; secret "{key}"; }};
zone "example.test" {{ type primary; file "{folder}/zone"; allow-update {{ key "quorate"; }}; }};
"""
ZONE = """$TTL 60
@ SOA ns.example.test. admin.example.test. 1 3600 600 86400 60
@ NS ns.example.test.
ns A 127.0.0.1
www A 192.0.2.99
alias CNAME ns
"""


@contextlib.contextmanager
def dns_server(directory: Path, port: int) -> Iterator[None]:
    """Run a DNS server for the zone example.test."""
    (directory / "zone").write_text(ZONE)
    (directory / "named.conf").write_text(CONFIGURATION.format(folder=directory, port=port, key=KEY))
    with (directory / "named.log").open("wb") as log:
        server = subprocess.Popen(("named", "-g", "-n", "1", "-c", directory / "named.conf"), stderr=log)
    try:
        until("the DNS server answers", lambda: server.poll() is not None or addresses(port, "ns") == ["127.0.0.1"])
        assert server.poll() is None, (directory / "named.log").read_text()
        yield
    finally:
        server.kill()
        server.wait()


def addresses(port: int, name: str = "www") -> list[str]:
    """Return all IPv4 and IPv6 addresses that the DNS server has for a name, or that it does not respond."""
    found = list[str]()
    for kind in ("A", "AAAA"):
        query = ("dig", "@127.0.0.1", "-p", str(port), "+short", "+tries=1", "+time=1", f"{name}.example.test", kind)
        answer = subprocess.run(query, check=False, capture_output=True, text=True)
        found += answer.stdout.split() if answer.returncode == 0 else ["no answer"]
    return found


@pytest.fixture
def service(tmp_path: Path) -> Iterator[ServiceEnd]:
    (tmp_path / "secrets").write_bytes(generate_key())
    with HostUnderTest(tmp_path, "--secret-keys", str(tmp_path / "secrets")) as host:
        yield host.connect()


def network_name(directory: Path, port: int, key: str = KEY, **more: PropertyValue) -> Open:
    sealed, properties = (
        keyring_from_file(directory / "secrets").seal(key, resource_associated_data("r", "key"), "1"),
        PROPERTIES,
    )
    return Open("r", "network_name", "name", {**properties, "port": port, **more}, 500, 500, secrets={"key": sealed})


def embedded_failure(service: ServiceEnd) -> str:
    """Wait until the resource reports a failure inside it, and return the reason. The resource is still online."""
    report = service.until(lambda one: isinstance(one, StateReport) and one.failure is not None, 30)
    assert isinstance(report, StateReport)
    assert (report.state, report.failure) == (ReportedState.ONLINE, FailureKind.EMBEDDED)
    return report.detail


@pytest.mark.shows("network_name")
@pytest.mark.needs("bind")
@pytest.mark.root
def test_dns_record_follows_the_address_and_name_of_its_resource_until_the_resource_is_deleted(
    service: ServiceEnd, tmp_path: Path
) -> None:
    port = free_port()
    with dns_server(tmp_path, port):
        bring_online(service, network_name(tmp_path, port))
        until("the record has the address", lambda: addresses(port) == ["192.0.2.7"])
        service.send(Offline("r", 1))
        service.state(ReportedState.OFFLINE)
        assert addresses(port) == ["192.0.2.7"]
        bring_online(service, network_name(tmp_path, port, address="2001:db8::7"))
        until("the record has the new address", lambda: addresses(port) == ["2001:db8::7"])
        service.send(network_name(tmp_path, port, name="shop.example.test"))
        until("the new name has the address", lambda: addresses(port, "shop") == ["192.0.2.7"])
        assert addresses(port) == [], "the former name leads nowhere"
        service.send(Close("r", deleted=True))
        until("the record is deleted", lambda: addresses(port, "shop") == [])
        assert addresses(port, "ns") == ["127.0.0.1"]


@pytest.mark.needs("bind")
@pytest.mark.root
@pytest.mark.parametrize(
    ("key", "name", "reason"), [(OTHER_KEY, NAME, "BADSIG"), (KEY, "alias.example.test", "YXRRSET")]
)
def test_refusal_of_the_dns_server_is_reported_and_the_resource_stays_online(
    service: ServiceEnd, tmp_path: Path, key: str, name: str, reason: str
) -> None:
    port = free_port()
    with dns_server(tmp_path, port):
        bring_online(service, network_name(tmp_path, port, key, name=name))
        assert reason in embedded_failure(service)
        assert addresses(port) == ["192.0.2.99"]


@pytest.mark.needs("bind")
@pytest.mark.root
def test_missing_dns_server_is_reported_until_it_responds_and_does_not_delay_a_stop(
    service: ServiceEnd, tmp_path: Path
) -> None:
    port = free_port()
    bring_online(service, network_name(tmp_path, port))
    assert f"127.0.0.1 port {port}" in embedded_failure(service)
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)
    service.send(Online("r", 1))
    embedded_failure(service)
    with dns_server(tmp_path, port):
        service.until(lambda one: isinstance(one, StateReport) and one.failure is None, 60)
        assert addresses(port) == ["192.0.2.7"]
