"""A backup archive is read as it was written. A damaged or incomplete one is refused."""

from __future__ import annotations

import io
import tarfile

import pytest

from quorate.model.backup.archive import BACKUP_FORMAT_VERSION, BackupEntry, BackupManifest
from quorate.model.base import CorruptData, replace
from quorate.model.problems import Refused
from quorate.wire.backup_archive import (
    MAX_BACKUP_ENTRIES,
    read_archive,
    read_archive_or_refuse,
    serialize_entries,
    sha256_hex,
    write_archive,
)

ENTRIES = (BackupEntry(key="a/1", value=b'{"x":1}'), BackupEntry(key="b", value=bytes(range(256))))


def manifest(lines: bytes) -> BackupManifest:
    return BackupManifest(
        format=BACKUP_FORMAT_VERSION, cluster_id="c", cluster_name="alpha", generation=1, revision=7, at="2027",
        node="n1",
        entries=len(ENTRIES), size_bytes=len(lines), sha256=sha256_hex(lines),
    )  # fmt: skip


def archive() -> bytes:
    lines = serialize_entries(ENTRIES)
    return write_archive(manifest(lines), lines)


def test_backup_archive_is_read_as_written_and_marked_complete_at_its_end() -> None:
    assert read_archive(archive(), "x").entries == ENTRIES
    with tarfile.open(fileobj=io.BytesIO(archive())) as opened:
        assert opened.getnames() == ["manifest.json", "entries.jsonl", "COMPLETE"]


def test_backup_archive_that_is_cut_off_is_refused() -> None:
    whole = archive()
    end = whole.index(b"COMPLETE")
    for length in range(0, end + 512, 64):
        with pytest.raises(CorruptData):
            read_archive(whole[:length], "x")


def test_backup_archive_with_a_changed_byte_of_content_is_refused() -> None:
    whole = archive()
    for name in ("manifest.json", "entries.jsonl", "COMPLETE"):
        with tarfile.open(fileobj=io.BytesIO(whole)) as opened:
            member = opened.getmember(name)
        for place in range(member.offset_data, member.offset_data + member.size - 1, 7):
            bad = bytearray(whole)
            bad[place] ^= 0x11
            with pytest.raises(CorruptData):
                read_archive(bytes(bad), "x")


def with_member(member: tarfile.TarInfo, content: bytes = b"") -> bytes:
    """Return the archive with another member before its own ones."""
    made = io.BytesIO()
    with tarfile.open(fileobj=made, mode="w", format=tarfile.GNU_FORMAT) as opened:
        opened.addfile(member, io.BytesIO(content))
    return made.getvalue()[: tarfile.BLOCKSIZE + len(content)] + archive()


def test_backup_archive_with_a_sparse_or_oversized_member_is_refused() -> None:
    sparse = tarfile.TarInfo("manifest.json")
    sparse.type = tarfile.GNUTYPE_SPARSE
    with pytest.raises(CorruptData, match="is not at its place"):
        read_archive(with_member(sparse), "x")
    stated = tarfile.TarInfo("manifest.json")
    stated.size = 1 << 40
    with pytest.raises(CorruptData, match="larger than the archive"):
        read_archive(stated.tobuf(tarfile.GNU_FORMAT) + archive(), "x")
    stated.size = -512
    with pytest.raises(CorruptData):
        read_archive(stated.tobuf(tarfile.GNU_FORMAT) + archive(), "x")


def test_backup_archive_with_additional_members_or_too_many_keys_is_refused() -> None:
    with pytest.raises(CorruptData, match="is not at its place"):
        read_archive(with_member(tarfile.TarInfo("more")), "x")
    with pytest.raises(CorruptData, match="more data after"):
        read_archive(archive()[: -tarfile.RECORDSIZE // 2] + archive(), "x")
    lines = b"{}\n" * (MAX_BACKUP_ENTRIES + 1)
    many = replace(manifest(lines), entries=MAX_BACKUP_ENTRIES + 1)
    with pytest.raises(CorruptData, match="at most"):
        read_archive(write_archive(many, lines), "x")


def test_backup_archive_of_a_newer_format_is_refused_and_not_called_damaged() -> None:
    lines = serialize_entries(ENTRIES)
    newer = write_archive(replace(manifest(lines), format=BACKUP_FORMAT_VERSION + 1), lines)
    for data, code in ((newer, "backup_format_newer"), (newer[:100], "backup_damaged")):
        with pytest.raises(Refused) as refused:
            read_archive_or_refuse(data, "x")
        assert [one.code for one in refused.value.problems] == [code]


def test_backup_archive_with_a_wrong_key_count_is_refused() -> None:
    lines = serialize_entries(ENTRIES)
    short = write_archive(replace(manifest(lines), entries=9), lines)
    with pytest.raises(CorruptData, match="2 keys, but the manifest lists 9"):
        read_archive(short, "x")
