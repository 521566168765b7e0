"""The data file of a member is read as etcd wrote it, and a new etcd cluster starts from its copy."""

from __future__ import annotations

import contextlib
from pathlib import Path

import pytest
from in_memory.data_files import write_data_file
from servers.etcd_members import EtcdMembers, running_members

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.data_file import UnreadableDataFile, copy_for_new_cluster, read_applied_index
from quorate.adapters.etcd.store import EtcdStore
from quorate.model.base import replace
from quorate.model.records import Put


@pytest.mark.etcd
async def test_new_cluster_gives_all_keys_and_revisions_of_the_copy_to_a_further_member(tmp_path: Path) -> None:
    with running_members(tmp_path, ["one", "two"]) as old:
        async with EtcdClient([url := old.client_url("one")]) as client:
            for number in range(50):
                await EtcdStore(client).commit([], [Put(f"/q/{number}", b"x" * 500)])
            before = await EtcdStore(client).read(prefixes=["/q/"])
            await client.defragment(url)  # this writes the data file
            last_entry = (await client.status(url)).raftIndex
    assert 50 < read_applied_index(tmp_path / "one") <= last_entry
    copy_for_new_cluster(tmp_path / "one", tmp_path / "new")
    new = EtcdMembers(tmp_path, ["new"])
    new.settings["new"] = replace(new.settings["new"], snapshot_count=1)
    with contextlib.ExitStack() as leaving:
        leaving.callback(new.stop_all)
        new.start()
        new.wait_ready()
        async with EtcdClient(new.client_urls()) as client:
            while not any((tmp_path / "new/member/snap").glob("*.snap")):
                await client.members()
            for _ in range(3):
                await EtcdStore(client).commit([], [Put("/other", b"")])
        new.kill("new")
        new.start()
        new.wait_ready()
        async with EtcdClient(new.client_urls()) as client:
            assert [member.name for member in await client.members()] == ["new"]
            await client.add_member([f"http://{new.join('further').peer}"], learner=False)
        new.start("further")
        new.wait_ready()
        async with EtcdClient([new.client_url("further")]) as client:
            after = await EtcdStore(client).read(prefixes=["/q/"])
    assert (after.items, after.position.revision) == (before.items, before.position.revision + 3)


def test_copy_begins_a_new_log_and_the_original_stays(tmp_path: Path) -> None:
    write_data_file(tmp_path / "old", 77)
    copy_for_new_cluster(tmp_path / "old", tmp_path / "new")
    assert (read_applied_index(tmp_path / "old"), read_applied_index(tmp_path / "new")) == (77, 0)


def test_damage_of_any_byte_raises_no_other_error(tmp_path: Path) -> None:
    path = write_data_file(tmp_path, 77)
    content, refused = path.read_bytes(), 0
    with path.open("r+b", buffering=0) as file:
        for at in range(len(content)):
            file.seek(0)
            file.write(content[:at] + b"\x02" + content[at + 1 :])
            try:
                read_applied_index(tmp_path)
            except UnreadableDataFile:
                refused += 1
    assert refused
