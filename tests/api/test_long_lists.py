"""A client can ask for a long list in parts, or only for the objects whose names contain a text."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import httpx2
import pytest
from in_memory.node_in_memory import NodeInMemory
from servers.rest_server import SITE, codes, rest_server

from quorate.model import keys
from quorate.model.monitoring.incident import Incident


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[tuple[NodeInMemory, httpx2.AsyncClient]]:
    async with rest_server(tmp_path) as rest, rest.local() as http:
        for name in ("web", "Shop-b", "shop-a", "db"):
            assert (await http.post("/v1/groups", json={"name": name})).is_success
            resource = {**SITE, "name": f"{name}-app", "group": name}
            assert (await http.post("/v1/resources", json=resource)).is_success
        yield rest.world, http


Cluster = tuple[NodeInMemory, httpx2.AsyncClient]


async def names(http: httpx2.AsyncClient, path: str, **query: str | int) -> tuple[list[str], int]:
    """Return the names in a part of a list, and the length of the whole list."""
    answer = (await http.get(f"/v1/{path}", params=query)).json()
    return [one["name"] for one in answer[path]], answer["total"]


async def test_groups_and_resources_come_in_parts_sorted_by_name(cluster: Cluster) -> None:
    world, http = cluster
    assert await names(http, "groups") == (["db", "shop-a", "Shop-b", "web"], 4)
    assert await names(http, "groups", limit=2) == (["db", "shop-a"], 4)
    assert await names(http, "groups", limit=2, after="shop-a") == (["Shop-b", "web"], 4)
    assert await names(http, "groups", after=world.group_id("Shop-b")) == (["web"], 4), "an id works, too"
    assert await names(http, "groups", after="deleted") == (["shop-a", "Shop-b", "web"], 4)
    assert await names(http, "groups", text="SHOP", limit=1) == (["shop-a"], 2)
    assert await names(http, "resources", text="shop", after="shop-a-app") == (["Shop-b-app"], 2)


async def test_history_continues_before_the_change_that_the_client_names(cluster: Cluster) -> None:
    _, http = cluster
    whole = (await http.get("/v1/history")).json()
    for key in ("id", "revision"):
        after = whole["changes"][2][key]
        part = (await http.get("/v1/history", params={"after": after, "limit": 3})).json()
        assert (part["changes"], part["total"]) == (whole["changes"][3:6], whole["total"])
    about = {"object": "db", "after": whole["changes"][0]["revision"]}
    part = (await http.get("/v1/history", params=about)).json()
    assert ([one["record"]["object_name"] for one in part["changes"]], part["total"]) == (["db"], 2)
    assert codes(await http.get("/v1/history", params={"after": "web"})) == {"change_unknown"}


async def test_incidents_continue_before_the_incident_that_the_client_names(cluster: Cluster) -> None:
    world, http = cluster
    for number in (9, 10, 11):
        incident = Incident(id=str(number), cause="node_lost", began_s=1.0, duration_ms=1, nodes=(1,), summary="x")
        await world.put((f"{keys.INCIDENT}{number}", incident))
    part = (await http.get("/v1/incidents", params={"after": "11", "limit": 1})).json()
    assert ([one["id"] for one in part["incidents"]], part["total"]) == (["10"], 3)
    assert codes(await http.get("/v1/incidents", params={"after": "web"})) == {"incident_unknown"}


async def test_text_of_a_part_says_how_long_the_whole_list_is(cluster: Cluster) -> None:
    _, http = cluster
    text = (await http.get("/v1/groups", params={"limit": 1}, headers={"accept": "text/plain"})).text
    assert "1 of 4 groups are shown" in text
    text = (await http.get("/v1/groups", headers={"accept": "text/plain"})).text
    assert "shown" not in text
