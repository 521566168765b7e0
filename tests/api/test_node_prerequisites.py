"""Every way of changing the configuration refuses what `quorate add` refuses, and changes nothing."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from in_memory.console_browser import OWN, Browser, browser
from in_memory.two_nodes import TwoNodes

from quorate.client import open_cluster
from quorate.model import keys
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.topology import AdapterStatus, NodeAdaptersStatus
from quorate.model.problems import Refused
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.units import UnitsStatus
from quorate.schema import api
from quorate.schema.changes import BatchRequest, ChangeRequest
from quorate.schema.resources import NewResource, ResourceChange

__all__ = ["browser"]

pytestmark = pytest.mark.slow

GOOD, BAD = "192.0.2.10", "198.51.100.10"
NO_INTERFACE = (NodeCheck(code="interface_exists", words="there is an interface", property="address", passed=False),)


def run(nodes: TwoNodes, command: str, status: int = 0) -> str:
    """Send the command to node 1, which can reach node 2."""
    return nodes.line.run(*command.split(), "--endpoint", f"https://127.0.0.1:{nodes.first.port}", status=status)


@pytest.fixture
def subnet(nodes: TwoNodes) -> TwoNodes:
    """Only node 2 has an interface in 192.0.2.0/24. `shop/address` had the address BAD before its last change."""
    run(nodes, f"add shop --address {BAD}/24 --no-start")
    for world in nodes.worlds:
        world.checks["ip_address"] = NO_INTERFACE
    adapters = NodeAdaptersStatus(
        node=2, incarnation="2.a", adapters=(AdapterStatus(name="eth0", addresses=("192.0.2.2/24",)),)
    )
    nodes.do(nodes.worlds[0].put((keys.node_status_key(2, "adapters"), adapters)))
    run(nodes, f"resource set shop/address address={GOOD}")
    return nodes


def test_every_command_refuses_an_address_that_no_node_can_have(subnet: TwoNodes, tmp_path: Path) -> None:
    (tmp_path / "file").write_text(run(subnet, "config export").replace(GOOD, BAD))
    last = json.loads(run(subnet, "history list --json"))["changes"][0]["id"]
    commands = (
        f"add other --address {BAD}/24",
        f"resource create other --group web --type ip_address --set address={BAD}",
        f"resource copy shop/address other --set address={BAD}",
        f"resource set shop/address address={BAD}",
        "resource set shop/address prefix_length=30",
        "resource set shop/address network=eth9",
        f"apply -f {tmp_path / 'file'}",
        f"history revert {last}",
    )
    before = subnet.worlds[0].engine.engine.revision
    for command in commands:
        for dry_run in ("", "--dry-run"):
            assert "[address_on_no_node" in run(subnet, f"{command} {dry_run}", status=2), command
    assert subnet.worlds[0].engine.engine.revision == before


def test_client_and_batch_refuse_it_too(subnet: TwoNodes) -> None:
    change = ChangeRequest(method="PATCH", path="/v1/resources/shop%2Faddress", body={"properties": {"address": BAD}})
    new = NewResource(name="other", group="web", type="ip_address", properties={"address": BAD})
    with open_cluster("alpha") as cluster:
        for way in (
            lambda: cluster.add("other", address=f"{BAD}/24"),
            lambda: cluster.resources.create(new),
            lambda: cluster.resources.set("shop/address", ResourceChange(properties={"address": BAD})),
            lambda: cluster.call(api.APPLY_BATCH(body=BatchRequest(changes=(change,)))),
        ):
            with pytest.raises(Refused) as refused:
                way()
            assert [one.code for one in refused.value.problems] == ["address_on_no_node"]


async def test_console_refuses_it_too(browser: Browser) -> None:
    await browser.world.delete(f"{keys.SPEC_NODE}2", f"{keys.SPEC_NODE}3")
    browser.world.checks["ip_address"] = NO_INTERFACE
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")
    given = {**await browser.form("/groups/web/add"), "name": "other", "type": "IP Address", "set:address": BAD}
    for step in ("look", "it"):
        page = await browser.http.post("/groups/web/add", data={**given, "do": step}, headers=OWN)
        assert "there is no interface on any node that is up" in page.text
    assert len(browser.world.view.resources) == 1


def test_address_for_a_future_interface_needs_an_option_and_blocks_no_other_change(subnet: TwoNodes) -> None:
    run(subnet, f"resource set shop/address address={BAD} --ignore-agent")
    run(subnet, "resource set shop/address probe_timeout_ms=50")
    run(subnet, "resource set shop/address mode=routed prefix_length=0")


def test_unit_is_refused_while_a_node_that_could_start_it_at_boot_is_down(nodes: TwoNodes) -> None:
    world, add = nodes.worlds[0], "add site --unit nginx --no-start --dry-run"
    nodes.do(world.put((keys.member_key(2), MemberRecord(node=2, state="down", incarnation="2.a", proof="fenced"))))
    said = run(nodes, add, status=2)
    assert ("[unit_node_down" in said, "node2" in said) == (True, True), said
    run(nodes, f"{add} --ignore-agent")
    blocked = UnitsStatus(node=2, incarnation="2.a", units={"nginx.service": "controlled"})
    nodes.do(world.put((keys.node_status_key(2, "units"), blocked)))
    run(nodes, add)
