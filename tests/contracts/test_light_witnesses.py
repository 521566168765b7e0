"""The guarantees of every light witness: fake, directory, bucket, container (design §3)."""

from __future__ import annotations

import asyncio
import os
import secrets
import shutil
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Protocol

import pytest
from fakes.light_witness_memory import MemoryWitness
from servers.object_servers import Kind, ObjectServers, running_servers, write_credentials
from servers.tcp_proxy import TcpProxy

from quorate.adapters.quorum_storage.light_witnesses import open_light_witness
from quorate.adapters.quorum_storage.witness_share import RETAINED_RECORD_VERSIONS, FileShareWitness
from quorate.model.base import encode
from quorate.model.quorum.light_witness import MAX_WITNESS_RECORD_BYTES, WITNESS_ALLOWS_EITHER_NODE, LightWitnessRecord
from quorate.ports.light_witness import LightWitness, WitnessLost

pytestmark = pytest.mark.needs("azurite")


class World(Protocol):
    def way(self, node: int) -> LightWitness: ...

    def take_away(self) -> None: ...


class Fake:
    def __init__(self) -> None:
        self.witness = MemoryWitness()

    def way(self, node: int) -> LightWitness:
        return self.witness.access_for(node)

    def take_away(self) -> None:
        self.witness.cut_off |= {1, 2}


class Directory:
    def __init__(self, path: Path) -> None:
        self.path = path
        path.mkdir()

    def way(self, node: int) -> LightWitness:
        del node
        return FileShareWitness(self.path, "c-1", timeout_s=120.0)

    def take_away(self) -> None:
        shutil.move(self.path, self.path.with_name("away"))


class Objects:
    def __init__(self, kind: Kind, address: str, proxy: TcpProxy, credentials: Path) -> None:
        self.kind = kind
        self.address = address
        self.proxy = proxy
        self.credentials = credentials

    def way(self, node: int) -> LightWitness:
        del node
        return open_light_witness(self.kind, self.address, "c-1", credentials=self.credentials, timeout_s=120.0)

    def take_away(self) -> None:
        self.proxy.cut()


@pytest.fixture(scope="module")
def servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ObjectServers]:
    with running_servers(tmp_path_factory.mktemp("servers")) as running:
        yield running


REAL = [pytest.param(kind, marks=pytest.mark.slow) for kind in ("s3", "azure")]


@pytest.fixture(params=["twin", "share", *REAL])
async def world(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[World]:
    match request.param:
        case "twin":
            yield Fake()
        case "share":
            yield Directory(tmp_path / "share")
        case kind:
            servers: ObjectServers = request.getfixturevalue("servers")
            async with TcpProxy(servers.port(kind)) as proxy:
                address = servers.address(kind, secrets.token_hex(4), port=proxy.port)
                yield Objects(kind, address, proxy, write_credentials(tmp_path / "light-witness.toml"))


def record(generation: int, holder: int, claim: str = "x") -> LightWitnessRecord:
    return LightWitnessRecord(cluster="c-1", generation=generation, holder=holder, claim=claim)


async def test_a_new_witness_has_no_record(world: World) -> None:
    assert await world.way(1).check() == ()
    assert await world.way(1).read() is None


async def test_every_node_reads_the_record_that_was_written_last(world: World) -> None:
    assert await world.way(1).swap(None, record(1, 1))
    assert await world.way(2).read() == record(1, 1)
    assert await world.way(2).swap(record(1, 1), record(2, WITNESS_ALLOWS_EITHER_NODE))
    assert await world.way(1).read() == record(2, WITNESS_ALLOWS_EITHER_NODE)


async def test_write_that_expects_another_record_changes_nothing(world: World) -> None:
    assert await world.way(1).swap(None, record(1, WITNESS_ALLOWS_EITHER_NODE))
    assert not await world.way(2).swap(None, record(1, 2))
    assert not await world.way(2).swap(record(1, 2), record(2, 2))
    assert not await world.way(2).swap(record(1, WITNESS_ALLOWS_EITHER_NODE, "y"), record(2, 2))
    assert await world.way(1).read() == record(1, WITNESS_ALLOWS_EITHER_NODE)


async def test_exactly_one_of_several_simultaneous_writes_succeeds(world: World) -> None:
    current: LightWitnessRecord | None = None
    for generation in range(1, 12):
        wanted = [record(generation, node, f"{node}-{generation}") for node in (1, 2, 3, 4)]
        won = await asyncio.gather(*(world.way(r.holder).swap(current, r) for r in wanted))
        assert sum(won) == 1
        current = wanted[won.index(True)]
        assert await world.way(1).read() == current


async def test_unreachable_light_witness_is_reported_as_lost(world: World) -> None:
    assert await world.way(1).swap(None, record(1, WITNESS_ALLOWS_EITHER_NODE))
    way = world.way(1)
    world.take_away()
    with pytest.raises(WitnessLost):
        await way.read()
    with pytest.raises(WitnessLost):
        await way.swap(record(1, WITNESS_ALLOWS_EITHER_NODE), record(2, 1))


async def test_node_that_got_no_response_can_read_that_its_record_was_written() -> None:
    fake = MemoryWitness(record=record(1, WITNESS_ALLOWS_EITHER_NODE), lose_answers={1})
    with pytest.raises(WitnessLost):
        await fake.access_for(1).swap(record(1, WITNESS_ALLOWS_EITHER_NODE), record(2, 1, "mine"))
    assert await fake.access_for(1).read() == record(2, 1, "mine")


async def test_light_witness_on_a_share_keeps_only_the_newest_records(tmp_path: Path) -> None:
    way = FileShareWitness(tmp_path, "c-1", timeout_s=120.0)
    current: LightWitnessRecord | None = None
    for generation in range(1, 3 * RETAINED_RECORD_VERSIONS):
        wanted = record(generation, WITNESS_ALLOWS_EITHER_NODE)
        assert await way.swap(current, wanted)
        current = wanted
    assert sum(1 for _ in os.scandir(tmp_path / "quorate-c-1")) == RETAINED_RECORD_VERSIONS


async def test_damaged_record_is_reported_with_its_path(tmp_path: Path) -> None:
    way = FileShareWitness(tmp_path, "c-1", timeout_s=120.0)
    await way.swap(None, record(1, WITNESS_ALLOWS_EITHER_NODE))
    for damage in (b"{", b" " * MAX_WITNESS_RECORD_BYTES + encode(record(1, WITNESS_ALLOWS_EITHER_NODE))):
        (tmp_path / "quorate-c-1" / "generation-1" / "record").write_bytes(damage)
        with pytest.raises(WitnessLost, match="generation-1"):
            await way.read()


@pytest.mark.parametrize("name", ["generation-²", "generation-x", "generation-", f"generation-{10**30}"])
async def test_strange_directory_on_the_share_does_not_hide_the_record(tmp_path: Path, name: str) -> None:
    way = FileShareWitness(tmp_path, "c-1", timeout_s=120.0)
    await way.swap(None, record(1, WITNESS_ALLOWS_EITHER_NODE))
    (tmp_path / "quorate-c-1" / name).mkdir()
    assert await way.read() == record(1, WITNESS_ALLOWS_EITHER_NODE)


async def test_missing_directory_or_a_file_is_refused_as_a_light_witness(tmp_path: Path) -> None:
    assert [p.code for p in await FileShareWitness(tmp_path / "nowhere", "c-1", timeout_s=120.0).check()] == [
        "witness_share_missing"
    ]
    (tmp_path / "file").write_text("x")
    assert [p.code for p in await FileShareWitness(tmp_path / "file", "c-1", timeout_s=120.0).check()] == [
        "witness_share_missing"
    ]
