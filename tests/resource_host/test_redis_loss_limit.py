"""A Redis primary acknowledges no changes that are more than 3 s ahead of the replicas on which the cluster relies."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator

import pytest
from real_nodes.redis_replicas import TIMEOUT_S, administer, ask, at, follows, promote, three_replicas

from quorate.resources.redis.loss_limit import MAX_WRITE_LAG_S, ReplicaLags
from quorate.resources.redis.resource import Redis
from quorate.resources.redis.state import RedisState


@pytest.fixture
async def replicas() -> AsyncIterator[tuple[Redis, Redis, Redis]]:
    async with three_replicas() as made:
        yield made


async def write_until(primary: Redis, answer: str) -> None:
    async with asyncio.timeout(TIMEOUT_S / 3):
        while answer not in await ask(1, "SET", "a", "1"):
            await primary.followers()  # the host asks every second
            await asyncio.sleep(0.1)


@pytest.mark.needs("redis")
@pytest.mark.root
async def test_primary_refuses_writes_until_the_cluster_has_recorded_that_it_is_alone(
    replicas: tuple[Redis, Redis, Redis],
) -> None:
    first, second, third = replicas
    await first.create()
    await promote(first, 1)
    for node, replica in (("n2", second), ("n3", third)):
        await replica.rebuild(at(1))
        await follows(first, node)
    await first.acknowledge_by(("n2",), 1)
    await administer(first, "CONFIG", "SET", "min-replicas-max-lag", "0")  # this switches off Redis's own limit

    await second.seal()
    await write_until(first, "NOREPLICAS")  # n3 follows, but no failover would wait for it
    assert await ask(1, "GET", "a") == "1"
    await second.stand_by(at(1))
    await write_until(first, "OK")

    await second.seal()
    await write_until(first, "NOREPLICAS")
    await first.acknowledge_by((), 0)
    assert await ask(1, "SET", "a", "2") == "OK"
    assert (await administer(first, "CONFIG", "GET", "min-replicas-max-lag")).split()[1] == "0"
    assert (await administer(first, "CONFIG", "GET", "appendfsync")).split()[1] == "everysec"


def test_replica_that_confirms_only_old_changes_lags() -> None:
    """Redis reports no lag for it, because it measures only the time since the last confirmation."""
    lags = ReplicaLags()
    for second in range(10):
        offset = 100 * second
        lags.note(second, RedisState(data="", offset=offset, followers={"fast": offset - 100, "slow": offset // 2}))
    assert lags.of("fast", 9.5) == 0.5
    assert min(lags.of("slow", 9), lags.of("never connected", 9)) > MAX_WRITE_LAG_S


def test_pause_of_the_resource_host_is_no_lag_of_a_replica() -> None:
    lags = ReplicaLags()
    lags.note(0, RedisState(data="", offset=100, followers={"n2": 90}))
    lags.note(30, RedisState(data="", offset=3000, followers={"n2": 2900}))
    assert lags.of("n2", 30) == 0
