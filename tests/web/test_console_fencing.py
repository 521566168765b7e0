"""The console for nodes that keep running, and for a fenced pair."""

from __future__ import annotations

from urllib.parse import urlencode

import pytest
from in_memory.console_browser import OWN, Browser, browser
from in_memory.fenced_nodes import devices, kept_running, remove_third_node, strand

from quorate.core.failover.maintenance import is_keep_running_maintenance
from quorate.core.fencing.targets import fence_history
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import SuspicionRecord

__all__ = ["browser"]


@pytest.fixture(autouse=True)
async def _signed_in(browser: Browser) -> None:
    await browser.person("ann", "administrator")
    await browser.sign_in("ann")


async def submit(browser: Browser, path: str, **fields: str) -> int:
    form = await browser.form(f"{path}?{urlencode(fields)}")
    return (await browser.http.post(path, data={**form, **fields, "do": "it"}, headers=OWN)).status_code


@pytest.mark.slow
async def test_stranded_node_offers_only_the_confirmation_that_its_peer_is_off(browser: Browser) -> None:
    await browser.person("bob", "operator")  # a worker usually handles the dry runs of this role
    await browser.sign_in("bob")
    pair, path = await strand(browser.world), "/nodes/node2/confirm-off"
    page = (await browser.http.get("/")).text
    assert "Its groups keep running." in page
    assert path in page
    assert 'value="it">' in (await browser.http.get(path)).text
    assert 'value="it" disabled>' in (await browser.http.get("/groups/web/stop")).text
    assert (await submit(browser, path, typed_name="node1"), pair.calls) == (200, [])
    assert (await submit(browser, path, typed_name="node2"), pair.calls) == (303, ["confirmed"])


async def test_group_of_an_unfenced_node_is_not_shown_as_served(browser: Browser) -> None:
    suspicion = SuspicionRecord(id="s", author=2, epoch=1)
    member = replace(browser.world.view.authority.members[1].record, keeps_running=True, suspicion=suspicion)
    await browser.world.put((keys.member_key(1), member))
    for path in ("/", "/groups/web"):
        page = (await browser.http.get(path)).text
        assert "1 group may not be served" in page
        assert "/nodes/node1/confirm-off" in page


async def test_maintenance_of_the_cluster_can_keep_groups_running(browser: Browser) -> None:
    await browser.world.put(*kept_running(browser.world.view))
    assert await submit(browser, "/cluster/maintenance", keep_running="yes", reason="switches") == 303
    assert is_keep_running_maintenance(browser.world.view, browser.world.now_s)


@pytest.mark.slow
async def test_pair_names_the_missing_power_off_test_and_the_console_begins_it(browser: Browser) -> None:
    await remove_third_node(browser.world)
    await browser.world.put(*devices(1), *devices(2, proven=False))
    assert "ipmi-2 has not powered off" in (await browser.http.get("/make/quorum/pair")).text
    assert (await browser.http.get("/fencing")).text.count("/power-off/") == 1
    assert await submit(browser, "/fencing/ipmi-2/power-off/node2", typed_name="node2") == 303
    assert fence_history(browser.world.view, 2).test is not None
