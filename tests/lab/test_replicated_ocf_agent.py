"""Redis with its OCF agent and a replica on each of three machines, which moves and loses power."""

from __future__ import annotations

import json

import pytest
from kit_cases import REDIS_DIRECTORY, REDIS_FOR_AGENT
from real_nodes.under_watch import Cluster

from quorate.lab import backends
from quorate.lab.scenario import CLI_ARGV

pytestmark = [pytest.mark.root, pytest.mark.soak, pytest.mark.needs("ocf", "redis")]


def on(cluster: Cluster, node: int, *words: str) -> str:
    machine = cluster.lab.machine(node)
    return backends.run(cluster.lab.backend, machine, words, capture=True).stdout.strip()


def roles(cluster: Cluster) -> dict[str, str]:
    """Return the role of the replica on each node."""
    group = json.loads(cluster.scenario.cli(1, "group", "show", "cache", "--json"))
    replicas = (group.get("replication") or {}).get("replicas", ())
    return {one["node"]: one["role"] for one in replicas} if group["state"] == "online" else {}


def explanation(cluster: Cluster) -> str:
    return str(cluster.scenario.cli_json("explain", "group", "cache"))


def wait_for(cluster: Cluster, *expected: str) -> None:
    """Wait until the group is online, and its replicas have these roles."""
    cluster.scenario.wait_until("all follow", lambda: sorted(roles(cluster).values()) == sorted(expected), 120.0)


def test_replicas_of_the_agent_take_over_and_return(three_machines: Cluster) -> None:
    cluster, cli = three_machines, three_machines.scenario.cli
    for node in (1, 2, 3):
        on(cluster, node, "sh", "-ec", REDIS_FOR_AGENT)
    earlier = f"runuser -u redis -- redis-server {REDIS_DIRECTORY}/redis.conf >/dev/null &"
    on(cluster, 2, "sh", "-c", f"{earlier} until redis-cli set earlier 1; do sleep 0.1; done; redis-cli shutdown; wait")
    cli(1, "group", "create", "cache", "--preferred", "node1")
    words = ("--set", f"config={REDIS_DIRECTORY}/redis.conf")
    cli(1, "resource", "create", "redis", "--group", "cache", "--type", "ocf-replicated:heartbeat:redis", *words)
    cli(1, "group", "start", "cache")
    wait_for(cluster, "primary", "complete", "complete")
    assert (roles(cluster)["node2"], on(cluster, 1, "redis-cli", "get", "earlier")) == ("primary", "1")
    assert on(cluster, 2, "redis-cli", "set", "a", "1") == "OK"

    on(cluster, 3, "sh", "-c", "redis-cli config set masterauth wrong; redis-cli client kill type master")
    wait_for(cluster, "primary", "complete", "catching_up")
    on(cluster, 3, "redis-cli", "config", "set", "masterauth", "")
    wait_for(cluster, "primary", "complete", "complete")

    cli(1, "group", "move", "cache", "--to", "node3", "--wait")
    wait_for(cluster, "primary", "complete", "complete")
    assert roles(cluster)["node3"] == "primary"
    assert on(cluster, 3, "redis-cli", "get", "a") == "1"
    assert "READONLY" in on(cluster, 1, "redis-cli", "set", "a", "2")
    cluster.lab.power_off(3)
    wait_for(cluster, "primary", "complete", "node_down")
    cluster.lab.power_on(3, CLI_ARGV)
    on(cluster, 3, "sh", "-ec", REDIS_FOR_AGENT)
    wait_for(cluster, "primary", "complete", "complete")
    assert [on(cluster, node, "redis-cli", "get", "a") for node in (1, 2, 3)] == ["1", "1", "1"]

    cli(1, "group", "move", "cache", "--to", "node3", "--wait")
    cli(1, "resource", "set", "cache/redis", "standbys=0")
    wait_for(cluster, "primary")
    assert on(cluster, 3, "sh", "-c", "redis-cli set a alone && sync") == "OK"
    cluster.lab.power_off(3)
    cli(1, "resource", "set", "cache/redis", "standbys=all")
    cluster.scenario.wait_until("the group waits", lambda: "--accept-loss" in explanation(cluster), 120.0)
    cli(1, "node", "confirm-off", "node3", "--yes")
    cli(1, "group", "start", "cache", "--accept-loss", "--wait")
    cluster.lab.power_on(3, CLI_ARGV)
    on(cluster, 3, "sh", "-ec", REDIS_FOR_AGENT)
    wait_for(cluster, "primary", "complete", "diverged")
    assert on(cluster, 3, "grep", "-rl", "alone", f"{REDIS_DIRECTORY}/data")
    cli(1, "replica", "rebuild", "cache", "--node", "node3", "--wait")
    assert on(cluster, 3, "redis-cli", "get", "a") == "1"
    cli(1, "group", "delete", "--stop", "cache", "--yes")
