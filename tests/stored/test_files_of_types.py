"""Resource types and tie-breakers find the files that a release has left beside their data, and go on with them."""

import shutil
from pathlib import Path

import pytest
from frozen.reading import plain, without_new_fields
from frozen.released import replicated_disk
from real_nodes.redis_replicas import ask, order_of, promote, three_replicas

from quorate.adapters.quorum_storage.directory import DirectoryStorage
from quorate.adapters.quorum_storage.witness_share import FileShareWitness
from quorate.resources.postgresql.backups.adoption import DataDirectoryReplacer
from quorate.resources.postgresql.backups.ownership import REPOSITORY_WRITER_FILE
from quorate.resources.postgresql.server.postmaster import STANDBY_MARKER

pytestmark = pytest.mark.slow


def check_same(today, released):
    assert without_new_fields(plain(today), released) == released


def cluster_id(release):
    return release.read["files"]["var/lib/quorate/identity.json"]["cluster_id"]


def copy_for_redis(source, data):
    shutil.copytree(source, data).chmod(0o700)
    for path in (data, *data.rglob("*")):
        shutil.chown(path, "redis", "redis")


async def test_postgresql_finds_its_standby_marker_the_origin_of_its_data_and_the_writer(full_release):
    directory = full_release.directory / "postgresql"
    assert (directory / "standby" / STANDBY_MARKER).exists()
    assert list(directory.glob(f"repository/archive/*/*/{REPOSITORY_WRITER_FILE}"))
    origin = await DataDirectoryReplacer(None, None).origin(str(directory / "primary"))
    assert origin.number
    check_same(origin, full_release.read["files"]["postgresql/primary/quorate.adopted"])


@pytest.mark.root
@pytest.mark.needs("redis")
async def test_redis_starts_with_its_keys_and_continues_the_position(full_release):
    (record,) = (
        one
        for key, one in full_release.read["keys"].items()
        if key.startswith("replication/")
        and full_release.read["keys"][key.replace("replication/", "spec/resource/")]["type"] == "redis"
    )
    async with three_replicas() as (first, *_):
        copy_for_redis(full_release.directory / "redis", Path(first.context.properties["data_directory"]))
        await first.seal()
        position = await first.position()
        assert (position.data, position.order[0]) == (record["data"], record["generation"])
        await promote(first, record["generation"] + 1)
        assert await ask(1, "GET", "greeting") == "hello"
        assert await order_of(first) > position.order


@pytest.mark.parametrize("name", ["replicated-disk/primary.own", "replicated-disk/standby.own"])
async def test_replicated_disk_knows_its_position(full_release, name):
    state = await replicated_disk(full_release.directory / name).read_state()
    check_same(state, full_release.read["files"][name]["note"])


async def test_quorum_storage_is_claimed_again_with_the_progress_of_its_member(full_release, tmp_path):
    storage = DirectoryStorage(shutil.copytree(full_release.directory / "quorum-storage", tmp_path / "q"), timeout_s=60)
    found = (await storage.evidence()).claim
    check_same(found, full_release.read["files"]["quorum-storage/claim"][0])
    held = await storage.claim(cluster_id(full_release), 9, unchanged_claim=found, newest=found.progress, known=True)
    await held.give_up()
    claimed = (await storage.evidence()).claim
    assert (claimed.node, claimed.progress) == (9, found.progress)


async def test_light_witness_has_its_newest_record(full_release):
    records = {name: one for name, one in full_release.read["files"].items() if name.endswith("/record")}
    newest = max(records, key=lambda name: int(name.removesuffix("/record").rpartition("-")[2]))
    witness = FileShareWitness(full_release.directory / "light-witness", cluster_id(full_release), timeout_s=60)
    check_same(await witness.read(), records[newest])
