"""A webhook on the client hears of each outage in which the cluster cannot record an alert.

A node is quiet for two minutes after its start. So the first outage of each test takes that long.
"""

from __future__ import annotations

import contextlib
import json
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.made_labs import namespaced, quorate, quorate_output, shown, wrap_etcd
from real_nodes.under_watch import Cluster, until

from quorate.lab import backends
from quorate.lab.plan import CLIENT_MACHINE_NAME, CLIENT_NETWORK
from quorate.lab.scenario import CLI_ARGV
from quorate.runtime.clock import boot_time_s

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak]

TIMEOUT_S = 200.0
NODES = ("node1", "node2", "node3")
WEBHOOK = """
import http.server, socketserver
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.path, self.rfile.read(int(self.headers["content-length"])).decode(), flush=True)
        self.send_response_only(204)
        self.end_headers()
socketserver.TCPServer(("", 8099), Handler).serve_forever()
"""
BALLAST = """
import asyncio, contextlib, sys
from quorate.adapters.etcd.store import EtcdStore
from quorate.adapters.etcd.client import EtcdClient
from quorate.model.records import Delete, Put
from quorate.node.config.identity import load_identity, load_saved_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.store_client import tls_context
from quorate.ports.store import StoreAlarm
async def main():
    paths = FilePaths.from_environment()
    urls = [spec.client_url for spec in load_saved_cluster(paths, load_identity(paths)).nodes]
    async with EtcdClient(urls, tls=tls_context(paths.pki)) as client:
        store = EtcdStore(client)
        if sys.argv[1] == "fill":
            with contextlib.suppress(StoreAlarm):
                for _ in range(200):
                    await store.commit([], [Put("/ballast", bytes(100_000))], timeout_s=10)
            return
        await store.compact((await store.commit([], [Delete("/ballast")], timeout_s=10)).position.revision)
        for url in urls:
            while (await client.status(url)).dbSize > 2_000_000:
                await client.defragment(url)
asyncio.run(main())
"""


class Site(Cluster):
    """A cluster with one receiver of alerts and one monitor."""

    def received(self, path: str) -> list[dict[str, str]]:
        lines = (line.partition(" ") for line in (self.lab.directory / "webhook").read_text().split("\n")[:-1])
        return [json.loads(body) for own, _, body in lines if own == path]

    def alerts(self, state: str) -> list[dict[str, str]]:
        return [one for one in self.received("/ops") if (one["kind"], one["state"]) == ("node_cannot_report", state)]

    def until_heartbeats(self, count: int) -> None:
        wanted = len(self.received("/monitor")) + count
        until("the monitor gets heartbeats", lambda: len(self.received("/monitor")) >= wanted, TIMEOUT_S)

    @contextlib.contextmanager
    def reported(self, *words: str) -> Iterator[None]:
        """Wait for an alert with these words. The block repairs the fault, and then each alert must end once."""
        before, heartbeats, began_s = len(self.alerts("ended")), len(self.received("/monitor")), boot_time_s()
        until("an alert begins", lambda: len(self.alerts("began")) > before, TIMEOUT_S)
        text = self.alerts("began")[before]["text"]
        print(f"after {boot_time_s() - began_s:.0f} s: {text}")
        assert all(word in text for word in words)
        assert len(self.received("/monitor")) <= heartbeats + 1, "only one that was under way"
        yield
        self.until_heartbeats(1)
        until("all alerts end", lambda: len(self.alerts("ended")) >= len(self.alerts("began")), TIMEOUT_S)
        began, ended = (sorted(one["id"] for one in self.alerts(state)[before:]) for state in ("began", "ended"))
        print(f"{len(began)} began, {len(ended)} ended")
        assert began == ended == sorted(set(began))
        assert len(began) <= 3


@contextlib.contextmanager
def watched(name: str) -> Iterator[Site]:
    with namespaced(name) as scenario:
        site, lab = Site(scenario), scenario.lab
        backends.start(
            lab.backend, lab.machine(CLIENT_MACHINE_NAME), (sys.executable, "-c", WEBHOOK), lab.directory / "webhook"
        )
        url, secret = (
            f"http://{CLIENT_NETWORK.address(lab.machine(CLIENT_MACHINE_NAME).host)}:8099",
            lab.directory / "url",
        )
        secret.write_text(f"{url}/ops")
        quorate_output(lab, 1, "alert", "create", "ops", "--webhook", "-", "--secret-file", f"url={secret}")
        quorate_output(lab, 1, "alert", "create", "monitor", "--webhook", f"{url}/monitor", "--alive-every", "10s")
        site.until_heartbeats(1)
        yield site
        assert {one["state"] for one in site.received("/monitor")} == {"alive"}


def test_lost_majority_and_stopped_etcd_are_reported_but_a_short_outage_is_not(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    stopped = tmp_path / "stopped"
    wrap_etcd(tmp_path, monkeypatch, f"test -e {stopped} && exit 1")
    with watched("alert-votes") as site:
        lab = site.lab
        for node in NODES[1:]:
            lab.power_off(node)
        with site.reported("node1 has had no response", "hears no other node", "node2, node3"):
            for node in NODES[1:]:
                lab.power_on(node, CLI_ARGV)
        site.until_complete()

        end_s = lab.partition_all(("a", "b")) + 10
        until("the outage has lasted 10 s", lambda: boot_time_s() >= end_s)
        lab.heal()
        site.until_heartbeats(4)
        assert len(site.alerts("began")) == 1

        stopped.touch()
        for node in NODES:
            lab.kill(node, ["etcd"])
        with site.reported("has had no response", "hears all other nodes", "its groups keep running"):
            stopped.unlink()


def test_node_that_boots_alone_and_a_coordinator_lost_at_the_expulsion_limit_are_reported() -> None:
    with watched("alert-boot") as site:
        lab = site.lab
        until(
            "the local copy has the receiver",
            lambda: "spec/alert/ops" in quorate(lab, 3, "cluster", "backup", "--show-snapshot", "--json").stdout,
            TIMEOUT_S,
        )
        for node in NODES:
            lab.power_off(node)
        lab.power_on(3, CLI_ARGV)
        with site.reported("node3 has had no response", "runs no group"):
            for node in NODES[:2]:
                lab.power_on(node, CLI_ARGV)
        site.until_complete()

        quorate_output(lab, 1, "cluster", "set", "expulsion_limit=1")  # so one failure reaches the limit
        coordinator = shown(lab, "status")["coordinator"]
        other = site.others(coordinator)[0]
        lab.power_off(other)
        site.until_state(other, "down", coordinator)
        lab.power_on(other, CLI_ARGV)
        site.until_state(other, "up", other)  # `until_complete` would resume failover
        until("all vote", lambda: site.scenario.has_voters_up(3), TIMEOUT_S)
        assert "failover_suspended" in str(shown(lab, "status")["problems"])
        lab.power_off(coordinator)
        with site.reported("has had no coordinator", "quorate cluster resume-failover"):
            site.scenario.cli(other, "cluster", "resume-failover")


def test_full_store_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    # With the shipped quota, the test would have to write 2 GiB to each node.
    source = (
        shutil.copytree(Path(backends.__file__).parents[1], tmp_path / "quorate") / "adapters/etcd/member_config.py"
    )
    source.write_text(
        source.read_text().replace("QUOTA_BACKEND_BYTES = 2 * 1024**3", "QUOTA_BACKEND_BYTES = 8 * 1024**2")
    )
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=":")
    with watched("alert-full") as site:
        site.execute("node1", sys.executable, "-c", BALLAST, "fill")
        with site.reported("unable to record alerts", "is full"):
            site.execute("node1", sys.executable, "-c", BALLAST, "empty")
