"""Prometheus keeps scraping after new keys, an evicted machine cannot pose as a node, and new files are requested."""

from __future__ import annotations

import asyncio
import json
import shutil
import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import httpx2
import pytest
from in_memory.node_in_memory import make_pki, node_spec
from ruamel.yaml import YAML
from servers.prometheus import job_of_the_page, prometheus
from servers.rest_server import Rest, rest_server

from quorate.api.app import SCRAPE_HEADER
from quorate.client import open_cluster
from quorate.control.queries.status import cluster_status
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import EvictedNode
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.security.shared_keys import KeyRotation
from quorate.model.security.users import MetricsEndpoint
from quorate.node.config.paths import FilePaths
from quorate.node.keys import key_files
from quorate.node.tasks.monitoring.metrics_endpoint import self_signed_certificate

ADDRESS = node_spec(1).addresses["a"]


@pytest.fixture
async def rest(tmp_path: Path) -> AsyncIterator[Rest]:
    """Node 1 serves its metrics port. Node 3 has reported one, too."""
    async with rest_server(tmp_path) as made:
        paths = FilePaths(tmp_path)
        certificate = self_signed_certificate(paths, node_spec(1))
        assert not await made.server.listen([(ADDRESS, 0)], paths.self_signed_certificate)
        await made.world.put(
            (keys.node_status_key(1, "metrics"), MetricsEndpoint(port=made.server.ports[-1], certificate=certificate))
        )
        await report_endpoint(made, 3)
        yield made


async def report_endpoint(rest: Rest, node: int) -> None:
    make_pki(paths := FilePaths(rest.root / f"node{node}"), node)
    endpoint = MetricsEndpoint(port=7405, certificate=self_signed_certificate(paths, node_spec(node)))
    await rest.world.put((keys.node_status_key(node, "metrics"), endpoint))


async def issue(rest: Rest) -> Path:
    """Issue new files for Prometheus, and copy them over the old ones, as the page says."""
    new, used = rest.root / "new", rest.root / "quorate"
    async with open_cluster(f"unix:{rest.root}/service.sock") as cluster:
        await cluster.users.certificate("prometheus", role="viewer", directory=new)
    shutil.copytree(new, used, dirs_exist_ok=True)
    shutil.rmtree(new)
    return used


async def scrape(directory: Path, ca_file: str, target: str = "") -> None:
    context = ssl.create_default_context(cafile=directory / ca_file)
    context.load_cert_chain(directory / "client.pem", directory / "client.key")
    target = target or json.loads((directory / "targets.json").read_text())[0]["targets"][0]
    async with httpx2.AsyncClient(verify=context, trust_env=False, timeout=60) as http:
        (await http.get(f"https://{target}/metrics", headers={SCRAPE_HEADER: "10"})).raise_for_status()


async def test_target_is_on_a_network_that_is_not_only_for_heartbeats(rest: Rest) -> None:
    await rest.world.put((keys.SPEC_NETWORK + "a", NetworkSpec(id="a", name="a", prefixes=(), role="cluster")))
    (found,) = json.loads((await issue(rest) / "targets.json").read_text())
    assert found["targets"][1] == f"{node_spec(3).addresses['b']}:7405"


async def warnings(rest: Rest) -> list[str]:
    await rest.world.caught_up()
    return [one.what for one in cluster_status(rest.world).problems if one.code.startswith("scraper_")]


async def replace_keys(rest: Rest) -> None:
    accepted = key_files.accept_new_keys(key_files.read_keys(rest.pki), key_files.generate_keys("test", 2))
    key_files.write_keys(rest.pki, key_files.reject_old_keys(key_files.use_new_keys(accepted)), node_spec(1))
    rest.server.reload_certificate()
    await rest.world.put((keys.KEY_ROTATION, KeyRotation(number=2, step="done")))


@pytest.mark.needs("prometheus")
@pytest.mark.slow
async def test_real_prometheus_with_the_job_of_the_page_scrapes_after_new_keys(rest: Rest, tmp_path: Path) -> None:
    await issue(rest)
    await replace_keys(rest)
    await report_endpoint(rest, 2)
    settings = YAML(typ="safe").load(job_of_the_page().replace("/etc/prometheus", str(tmp_path)))
    async with prometheus(tmp_path, settings) as http:
        query = {"query": f'up{{cluster="alpha", instance=~"{ADDRESS}.*"}} == 1'}
        while not (await http.get("/query", params=query)).json()["data"]["result"]:
            targets = (await http.get("/targets")).json()["data"]["activeTargets"]
            errors = [one["lastError"] for one in targets if ADDRESS in one["scrapeUrl"] and one["lastError"]]
            assert all("deadline exceeded" in one for one in errors), errors  # a scrape has only a second here
            await asyncio.sleep(0.2)
        assert "does not monitor node2" in (await warnings(rest))[0]
        await issue(rest)
        while await warnings(rest):  # Prometheus reads the new files without a reload
            await rest.world.events.wait_for_change()


async def test_evicted_machine_cannot_pose_as_another_node(rest: Rest) -> None:
    directory, evicted = await issue(rest), FilePaths(rest.root / "node3")
    own = evicted.self_signed_certificate.read_text()
    assert own in (directory / "nodes.pem").read_text()
    evicted.self_signed_certificate.unlink()
    forged = self_signed_certificate(evicted, replace(node_spec(1), node=3))
    by_shared_ca = (rest.pki / "api.pem", rest.pki / "api.key")
    for certificate in (own, forged, forged + own, ""):
        evicted.self_signed_certificate.write_text(certificate)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(
            *((evicted.self_signed_certificate, evicted.pki / "api.key") if certificate else by_shared_ca)
        )
        async with await asyncio.start_server(lambda _, writer: writer.close(), ADDRESS, 0, ssl=context) as server:
            with pytest.raises(httpx2.ConnectError, match="CERTIFICATE_VERIFY_FAILED"):
                await scrape(directory, "nodes.pem", f"{ADDRESS}:{server.sockets[0].getsockname()[1]}")


async def test_eviction_and_status_name_the_files_until_prometheus_uses_new_ones(rest: Rest) -> None:
    await scrape(await issue(rest), "nodes.pem")
    assert await warnings(rest) == []
    async with rest.local() as http:
        assert "scraper_" not in (await http.post("/v1/cluster/replace-keys?preview=true")).text
        assert "scraper_trusts_evicted_node" in (await http.post("/v1/nodes/node3/evict?preview=true", json={})).text
    await rest.world.delete(f"{keys.SPEC_NODE}3", keys.member_key(3))
    await rest.world.put((f"{keys.EVICTED_NODE}3", EvictedNode(node=3, name="node3", at="", at_s=0)))
    directory = await issue(rest)
    assert "evicted machine of node3: it needs a new nodes.pem" in (await warnings(rest))[0]
    await scrape(directory, "nodes.pem")
    assert await warnings(rest) == []


async def test_job_that_trusts_the_ca_is_named_until_it_has_the_new_one(rest: Rest) -> None:
    directory, api = await issue(rest), f"127.0.0.1:{rest.port}"
    async with rest.remote("viewer") as person:
        await person.get("/metrics")
    await scrape(directory, "node-ca.pem", api)
    async with rest.local() as http:
        assert "scraper_trusts_old_ca" in (await http.post("/v1/cluster/replace-keys?preview=true")).text
    assert await warnings(rest) == []
    await replace_keys(rest)
    (only,) = await warnings(rest)
    assert "(user prometheus) cannot verify any node" in only
    shutil.copy(rest.pki / "node-ca.pem", directory)
    await scrape(directory, "node-ca.pem", api)
    assert await warnings(rest) == []


async def test_node_with_a_new_address_is_named_until_prometheus_has_its_new_certificate(rest: Rest) -> None:
    await scrape(directory := await issue(rest), "nodes.pem")
    paths, node = FilePaths(rest.root), node_spec(1)
    certificate = self_signed_certificate(paths, replace(node, addresses={"new": "192.0.2.7", **node.addresses}))
    assert not await rest.server.listen([], paths.self_signed_certificate)
    port = rest.world.view.metrics_endpoints[1].record.port
    await rest.world.put((keys.node_status_key(1, "metrics"), MetricsEndpoint(port=port, certificate=certificate)))
    assert "does not monitor node1" in (await warnings(rest))[0]
    await issue(rest)
    await scrape(directory, "nodes.pem")
    assert await warnings(rest) == []
