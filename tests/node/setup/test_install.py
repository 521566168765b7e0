"""The daemon fills an empty store only at the first start of the cluster."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.node_context import SmallNode

from quorate.adapters.encryption import Keyring
from quorate.control.queries.networks import to_network_views
from quorate.core.network.discovery import discover_networks
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.records import Put
from quorate.model.resources.workload import CORE_GROUP_ID
from quorate.node.daemon.watcher import Watcher
from quorate.node.setup.create import SetupOptions, cluster_ip_group_records


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[SmallNode]:
    made = SmallNode(tmp_path)
    yield made
    await made.context.etcd_client.aclose()


async def schema(node: SmallNode) -> object:
    return (await node.context.store.read(keys=[keys.SCHEMA])).get(keys.SCHEMA)


async def first_log_line(node: SmallNode, capsys: pytest.CaptureFixture[str]) -> str:
    """Run the replication of the node until it logs something."""
    reading = asyncio.create_task(Watcher(node.context, node.decisions, ()).run())
    try:
        async with asyncio.timeout(60):
            while not (log_line := capsys.readouterr().err):  # noqa: ASYNC110
                await asyncio.sleep(0.01)  # a new line in the log causes no event
    finally:
        reading.cancel()
        await asyncio.gather(reading, return_exceptions=True)
    return log_line


async def test_first_start_writes_the_first_content_into_an_empty_store(node: SmallNode) -> None:
    await Watcher(node.context, node.decisions, ()).initialize_store()
    assert await schema(node) is not None


async def test_first_start_writes_the_core_group_of_a_cluster_that_was_created_with_an_address(node: SmallNode) -> None:
    cluster, spec = node.context.saved_cluster.cluster, node.context.saved_cluster.nodes[0]
    cluster = replace(cluster, networks={"a": "192.0.2.0/24"})
    records = cluster_ip_group_records(
        cluster, spec, SetupOptions("alpha", "n1", {}, address="192.0.2.10"), Keyring(bytes)
    )
    node.context.saved_cluster = replace(node.context.saved_cluster, core_group=records)
    await Watcher(node.context, node.decisions, ()).initialize_store()
    written = await node.context.store.read(keys=list(records))
    assert {item.key: item.value for item in written.items} == records
    assert keys.INTENT_GROUP + CORE_GROUP_ID in records


async def test_first_content_has_the_networks_that_were_named_at_creation(node: SmallNode) -> None:
    """`validate --join` takes them from the status. If they come a moment later, it finds no common network."""
    replica = node.context.saved_cluster
    cluster = replace(replica.cluster, networks={"a": "192.0.2.0/24"}, client_networks={"front": "198.51.100.0/24"})
    node.context.saved_cluster = replace(replica, cluster=cluster)
    await Watcher(node.context, node.decisions, ()).initialize_store()
    written = await node.context.store.read(prefixes=keys.CACHED_PREFIXES)
    view = ClusterView().copy_with_writes([(item.key, item.value) for item in written.items])
    assert [(one.name, one.role) for one in to_network_views(view)] == [("a", "both"), ("front", "client")]
    assert not discover_networks(view).networks


async def test_store_that_is_empty_at_a_later_start_is_reported_and_not_filled(
    node: SmallNode, capsys: pytest.CaptureFixture[str]
) -> None:
    """The data directory was emptied, or is of another cluster. New content would hide the loss of all groups."""
    cluster_formed = node.context.file_paths.cluster_formed
    cluster_formed.parent.mkdir(parents=True)
    cluster_formed.write_text(node.context.identity.cluster_id)
    log_line = await first_log_line(node, capsys)
    assert json.loads(log_line)["code"] == "store_foreign_or_emptied"
    assert await schema(node) is None


async def test_node_does_not_read_a_store_of_another_release(
    node: SmallNode, capsys: pytest.CaptureFixture[str]
) -> None:
    """Fields with other names would get their defaults, so a setting of the administrator would have no effect."""
    await node.context.store.commit([], [Put(keys.SCHEMA, b'{"version":1}')])
    assert json.loads(await first_log_line(node, capsys))["code"] == "schema_differs"
    assert node.context.view.cluster is None
