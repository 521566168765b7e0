"""The resource type Redis with three real servers on loopback addresses."""

from __future__ import annotations

import asyncio
import os
import shutil
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_soak import variant
from real_nodes.redis_replicas import (
    SECRETS,
    TIMEOUT_S,
    administer,
    ask,
    at,
    follows,
    order_of,
    promote,
    redis,
    three_replicas,
)

from quorate.model.problems import Refused
from quorate.model.resources.properties import PropertyValue
from quorate.node.config.paths import FilePaths
from quorate.node.config.retired_state import archive_state
from quorate.resources.postgresql.server import directories
from quorate.resources.redis import access
from quorate.resources.redis.resource import MAX_BUSY_S, Redis
from quorate.resources.redis.state import RedisState, estimate_redis_state
from quorate.resources.server_processes import REDIS_DATASET_ID_FILE
from quorate.sdk.memory import MemoryContext
from quorate.sdk.replicated_type import ReplicaPosition
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed


@pytest.fixture
async def replicas() -> AsyncIterator[tuple[Redis, Redis, Redis]]:
    async with three_replicas() as made:
        yield made


@pytest.mark.shows("redis")
@pytest.mark.needs("redis")
@pytest.mark.root
async def test_newest_replica_continues_and_the_previous_primary_gets_its_data(
    replicas: tuple[Redis, Redis, Redis],
) -> None:
    first, second, third = replicas
    await first.create()
    created = await first.position()
    assert created is not None
    await promote(first, 1)
    for replica in (second, third):
        assert not await replica.fits()
        await replica.rebuild(at(1))
    assert await ask(1, "SET", "a", "1") == "OK"
    assert "READONLY" in await ask(2, "SET", "a", "2")
    await follows(first, "n2")
    await follows(first, "n3")
    await third.seal()
    assert await ask(1, "SET", "a", "3") == "OK"
    assert "MASTERDOWN" in await ask(3, "GET", "a")
    await follows(first, "n2")
    await first.terminate()
    await second.seal()
    assert await order_of(second) > await order_of(third)
    await promote(second, 2)
    await third.stand_by(at(2))
    await first.stand_by(at(2))
    assert await ask(2, "SET", "b", "4") == "OK"
    for node, replica in (("n1", first), ("n3", third)):
        await follows(second, node)
        position = await replica.position()
        assert position is not None
        assert (position.data, position.order[0]) == (created.data, 2)
    assert (await ask(1, "GET", "a"), await ask(3, "GET", "b")) == ("3", "4")


@pytest.mark.needs("redis")
@pytest.mark.root
async def test_restarted_server_knows_how_old_its_data_are(replicas: tuple[Redis, Redis, Redis]) -> None:
    """Redis counts from 0 again after a restart. All nodes lose power here, the second one earlier than the first."""
    first, second, _ = replicas
    assert isinstance(second.context, MemoryContext)
    # The replica stops while it still writes its first full resync to the disk.
    second.context.properties = {**second.context.properties, "settings": ["rdb_key_save_delay=500000"]}
    await first.create()
    await promote(first, 1)
    assert await ask(1, "SET", "slow", "1") == "OK"
    await second.rebuild(at(1))
    await second.offline()
    assert await ask(1, "SET", "a", "1") == "OK"
    assert await ask(1, "FLUSHALL") == "OK"
    await order_of(first)  # the host asks every second
    await first.offline()
    await first.seal()
    await second.seal()
    assert await order_of(first) > await order_of(second)


@pytest.mark.needs("redis")
@pytest.mark.root
async def test_primary_that_stops_normally_leaves_everything_to_its_replicas(
    replicas: tuple[Redis, Redis, Redis],
) -> None:
    first, second, _ = replicas
    await first.create()
    await promote(first, 1)
    await second.rebuild(at(1))
    await follows(first, "n2")
    assert await ask(1, "SET", "a", "1") == "OK"
    await first.offline()
    await first.seal()
    await second.seal()
    assert await order_of(second) >= await order_of(first)
    files = Path(first._server.files.password_file).parent
    assert files.exists()
    await first.terminate()
    assert not files.exists(), "a host can end without closing its resources"
    await promote(second, 2)
    assert await ask(2, "GET", "a") == "1"


@pytest.mark.needs("redis")
@pytest.mark.root
async def test_health_check_logs_in_as_a_client_and_bears_with_a_long_script(
    replicas: tuple[Redis, Redis, Redis],
) -> None:
    first, _, _ = replicas
    await first.create()
    await promote(first, 1)
    await administer(first, "CONFIG", "SET", "busy-reply-threshold", "10")
    script = asyncio.create_task(ask(1, "EVAL", "while true do end", "0"))
    async with asyncio.timeout(TIMEOUT_S):
        while "BUSY" not in await ask(1, "PING"):
            pass
    assert await first.is_alive()
    first._server.responded_s -= MAX_BUSY_S
    with pytest.raises(ResourceFailed, match="BUSY"):
        await first.is_alive()
    await ask(1, "SCRIPT", "KILL")
    await script
    assert await first.is_alive()
    await administer(first, "ACL", "SETUSER", "default", "off")
    with pytest.raises(ResourceFailed, match="WRONGPASS"):
        await first.is_alive()


def test_machine_that_leaves_the_cluster_keeps_no_keys_of_replicas(tmp_path: Path) -> None:
    file_paths = FilePaths(tmp_path)
    file_paths.state.mkdir(parents=True)
    keys = [
        tmp_path / directory.relative_to("/") / "id" for directory in (access.RUN_DIRECTORY, directories.RUN_DIRECTORY)
    ]
    for folder in keys:
        folder.mkdir(parents=True)
    archive_state(file_paths, "evicted")
    assert not [directory_path for directory_path in keys if directory_path.exists()]


@pytest.mark.needs("redis")
@pytest.mark.root
async def test_foreign_files_and_settings_of_the_cluster_are_refused(
    replicas: tuple[Redis, Redis, Redis], tmp_path: Path
) -> None:
    (tmp_path / "letters").touch()
    _, second, _ = replicas
    directory = str(second.context.properties["data_directory"])
    shutil.copytree(tmp_path, directory)
    shutil.chown(directory, "redis")
    with pytest.raises(CannotComeOnlineHere, match="no append-only file of Redis"):
        await second.create()
    assert os.listdir(directory) == ["letters"]  # noqa: PTH208 - no method of a path in a coroutine
    with pytest.raises(Refused, match="cannot set appendonly, replica-read-only"):
        redis(1, tmp_path, settings=["appendonly=no", "replica-read-only=no"])


@pytest.mark.needs("redis")
@pytest.mark.root
async def test_standby_takes_changed_properties_and_notices_deleted_data(replicas: tuple[Redis, Redis, Redis]) -> None:
    first, second, _ = replicas
    contexts = [replica.context for replica in (first, second) if isinstance(replica.context, MemoryContext)]
    for context in contexts:
        context.secrets = {"password": "the former password"}
    await first.create()
    await promote(first, 1)
    await second.rebuild(at(1))
    await order_of(second)
    for context in contexts:
        context.properties, context.secrets = {**context.properties, "settings": ["maxmemory=1gb"]}, SECRETS
    assert await second.position() is not None, "the standby runs on until the primary stops"
    await first.offline()
    await promote(first, 1)
    await ask(1, "SET", "word", "arrived")
    async with asyncio.timeout(TIMEOUT_S):
        while await ask(2, "GET", "word") != "arrived":
            await second.position()
    assert await administer(second, "CONFIG", "GET", "maxmemory") == f"maxmemory\n{1 << 30}"

    # A standby that has ended follows its primary again.
    await administer(second, "SHUTDOWN")
    await ask(1, "SET", "word", "later")
    async with asyncio.timeout(TIMEOUT_S):
        while await ask(2, "GET", "word") != "later":
            await second.position()

    shutil.move(directory := second._server.settings.data_directory, f"{directory}-away")
    assert (await second.position(), await second.fits()) == (None, False)


@pytest.mark.needs("redis")
@pytest.mark.root
async def test_full_resync_never_replaces_another_database(replicas: tuple[Redis, Redis, Redis]) -> None:
    first, second, third = replicas
    assert isinstance(third.context, MemoryContext)
    third.context.properties = {**third.context.properties, "take_over": True}
    with pytest.raises(CannotComeOnlineHere, match="no node has a database"):
        await third.create()
    assert not await third.has_data()
    for node, replica in ((1, first), (2, second)):
        await replica.create()
        await promote(replica, 1)
        await ask(node, "SET", "owner", f"n{node}")
    for has_identity in (True, False):
        await second.offline()
        with pytest.raises(CannotComeOnlineHere, match="another database"):
            await second.rebuild(at(1))
        assert await second.has_data()
        await second.create()
        await promote(second, 2)
        assert await ask(2, "GET", "owner") == "n2", has_identity
        # Make them like the data of a server that the cluster has never run.
        await administer(second, "FUNCTION", "FLUSH")
        await administer(second, "SHUTDOWN")
        await second.terminate()
        Path(second._server.settings.data_directory, REDIS_DATASET_ID_FILE).unlink()  # noqa: ASYNC240 - it is in memory


@pytest.mark.needs("redis")
@variant
@pytest.mark.root
@pytest.mark.parametrize("damage", ["flush", "other library", "other data", "older mark"])
async def test_replicas_fail_over_after_their_state_was_removed_or_replaced(
    replicas: tuple[Redis, Redis, Redis], damage: str
) -> None:
    first, second, third = replicas
    await first.create()
    await promote(first, 1)
    for replica in (second, third):
        await replica.rebuild(at(1))
    known = await second.position()
    assert known is not None
    other = "#!lua name=quorate\nredis.register_function('x', function() return 1 end)"
    command = {
        "flush": ("FUNCTION", "FLUSH"),
        "other library": ("FUNCTION", "LOAD", "REPLACE", other),
        "other data": RedisState(data="f" * 32, generation=9).store_command(),
        "older mark": RedisState(data=known.data).store_command(),
    }[damage]
    await order_of(third)
    assert await administer(first, *command) in {"OK", "quorate"}
    for node, replica in ((3, third), (2, second)):
        await ask(1, "SET", "last", f"n{node}")
        async with asyncio.timeout(TIMEOUT_S):
            while await ask(node, "GET", "last") != f"n{node}":
                pass
        await replica.seal()
    await administer(first, "SHUTDOWN", "NOW")
    await first.terminate()
    newer, older = await second.position(), await third.position()
    assert newer is not None
    assert older is not None
    assert newer.data == older.data == known.data
    assert newer.order > older.order > known.order
    if damage == "flush":  # after a restart, a server knows only whose data it has
        await first.seal()
        assert await first.position() == ReplicaPosition(known.data, (0, 0, 0))
    await promote(second, 2)
    for replica in (third, first) if damage == "flush" else (third,):
        await replica.stand_by(at(2))
        await follows(second, replica.context.node)
        assert (await order_of(replica))[0] == 2
    assert await ask(3, "GET", "last") == "n2"


def test_server_that_may_have_lost_its_data_with_its_state_reports_no_position() -> None:
    known = RedisState(data="a" * 32, generation=3, mark=7, replid="s")
    empty = "role:slave\nmaster_replid:s\nmaster_repl_offset:5\nrdb_changes_since_last_save:0\naof_enabled:1\n"
    assert estimate_redis_state(empty, known, "") is not None
    assert estimate_redis_state(empty.replace("aof_enabled:1", "aof_enabled:0"), known, "") is None, "a copy has failed"
    assert estimate_redis_state(empty + "db0:keys=1", None, known.data) is not None
    assert estimate_redis_state(empty, None, known.data) is None, "it has restarted without its files"


@pytest.mark.needs("redis")
@variant
@pytest.mark.root
async def test_failover_works_despite_settings_and_commands_of_users(replicas: tuple[Redis, Redis, Redis]) -> None:
    first, second, _ = replicas
    settings: PropertyValue = ["replica_serve_stale_data=no", "min_replicas_to_write=1", "busy_reply_threshold=10"]
    for replica in (first, second):
        assert isinstance(replica.context, MemoryContext)
        replica.context.properties = {**replica.context.properties, "settings": settings, "client_functions": True}
    await first.create()
    await promote(first, 1)
    await second.rebuild(at(1))
    await follows(first, "n2")
    for command in (("REPLICAOF", "NO", "ONE"), ("CONFIG", "SET", "appendonly", "no")):
        assert await administer(second, *command) == "OK"
        await order_of(second)
    async with asyncio.timeout(TIMEOUT_S):
        while "master_link_status:up" not in (info := await ask(2, "INFO")) or await ask(1, "SET", "a", "1") != "OK":
            await second.position()
    assert "aof_enabled:1" in info
    assert await ask(1, "FUNCTION", "FLUSH") == "OK"
    await follows(first, "n2")
    forged = "#!lua name=quorate\nredis.register_function{function_name='quorate_state', flags={'no-writes'}, callback="
    assert await ask(1, "FUNCTION", "LOAD", "REPLACE", forged + "function() return 'nonsense' end}") == "quorate"
    await follows(first, "n2")

    reader = asyncio.create_task(ask(2, "EVAL", "while true do end", "0"))
    while await second.position() is not None:
        pass
    assert "BUSY" in second.problem()
    await first.terminate()
    await second.seal()
    await reader
    await administer(second, "CONFIG", "SET", "replica-serve-stale-data", "yes")
    reader = asyncio.create_task(ask(2, "EVAL", "while true do end", "0"))
    while not reader.done():
        await second.position()
    assert "killed" in reader.result(), "Redis does not start again if it can end the script"
    await administer(second, "CONFIG", "SET", "maxmemory", "1")
    await promote(second, 2)
    assert (await order_of(second))[0] == 2
    assert await ask(2, "GET", "a") == "1"
    assert await administer(second, "CONFIG", "GET", "min-replicas-to-write") == "min-replicas-to-write\n1"


@pytest.mark.needs("redis")
@pytest.mark.root
async def test_replica_that_cannot_reach_its_primary_is_stalled(
    replicas: tuple[Redis, Redis, Redis], monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second, _ = replicas
    await first.create()
    await promote(first, 1)
    await second.rebuild(at(1))
    await second.position()
    assert not second.details().stall
    await first.terminate()
    monkeypatch.setattr("quorate.resources.redis.resource.CONNECT_STALL_TIMEOUT_S", 0.3)
    async with asyncio.timeout(TIMEOUT_S):
        while "cannot reach the primary on n1: connection from 127.0.0.1 to 127.0.0.1:" not in second.details().stall:
            await second.position()
