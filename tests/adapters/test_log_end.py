"""The end of a member's log, read from its disk, is the same that etcd reports."""

from __future__ import annotations

from pathlib import Path

import pytest
from servers.etcd_members import running_members

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.store import EtcdStore
from quorate.adapters.etcd.wal import UnreadableWal, read_wal_end
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.model.records import Put


@pytest.mark.etcd
async def test_end_of_the_log_on_disk_is_the_index_that_etcd_reports(tmp_path: Path) -> None:
    with running_members(tmp_path, ["one"]) as members:
        (url,) = members.client_urls("one")
        async with EtcdClient([url]) as etcd_client:
            for number in range(1100):  # etcd makes a snapshot after a thousand changes
                await EtcdStore(etcd_client).commit([], [Put("/q/key", str(number).encode())])
            status = await etcd_client.status(url)
    found = read_wal_end(members.settings["one"].data_dir)
    assert found == RaftLogPosition(f"{status.header.member_id:x}", status.raftIndex)


def test_directory_without_a_log_has_no_log_end(tmp_path: Path) -> None:
    assert read_wal_end(tmp_path) is None


def log_of(directory: Path, content: bytes) -> Path:
    """Write the only log file of a member."""
    (directory / "member" / "wal").mkdir(parents=True)
    (directory / "member" / "wal" / "0000000000000000-0000000000000000.wal").write_bytes(content)
    return directory


def test_log_whose_first_record_is_incomplete_has_no_log_end(tmp_path: Path) -> None:
    assert read_wal_end(log_of(tmp_path, b"\x40\0\0\0\0\0\0\0 half a record")) is None


ENDLESS = b"\x08" + b"\xff" * (1 << 20)
"""A number with a million continuation bytes. A reader that adds all of them needs minutes."""


@pytest.mark.parametrize(
    "content",
    [b"", b"\x05\0\0\0\0\0\0\0\x0f\xff\xff\xff\xff" + bytes(32), len(ENDLESS).to_bytes(8, "little") + ENDLESS],
    ids=["empty", "odd", "endless"],
)
def test_file_that_is_not_an_etcd_log_is_refused(tmp_path: Path, content: bytes) -> None:
    with pytest.raises(UnreadableWal, match=str(tmp_path)):
        read_wal_end(log_of(tmp_path, content))


def test_wal_directory_that_cannot_be_listed_does_not_count_as_empty(tmp_path: Path) -> None:
    (tmp_path / "member").mkdir()
    (tmp_path / "member/wal").symlink_to("x" * 256)  # it fails even for root, as on a failing disk
    with pytest.raises(UnreadableWal, match="too long"):
        read_wal_end(tmp_path)
