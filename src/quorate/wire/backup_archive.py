"""Read and write a backup of the cluster database as a tar archive of three files.

`manifest.json` has metadata and the SHA-256 of `entries.jsonl`, which has one etcd key and base64 value per line. The
last file, `COMPLETE`, has the SHA-256 of the manifest.

The reader verifies the whole archive before returning any content. It accepts only this exact layout, because `tarfile`
would expand sparse files, which can be far larger than the archive.
"""

from __future__ import annotations

import hashlib
import io
import tarfile
from typing import Final

from quorate.model.backup.archive import BACKUP_FORMAT_VERSION, Backup, BackupEntry, BackupManifest
from quorate.model.base import CorruptData, Value, decode, encode
from quorate.model.problems import Refused, error

MANIFEST_FILE: Final = "manifest.json"
ENTRIES_FILE: Final = "entries.jsonl"
END_MARKER_FILE: Final = "COMPLETE"
MAX_BACKUP_ENTRIES: Final = 1_000_000
"""Maximum number of keys in a backup. A cluster with 10,000 groups has a few hundred thousand."""


class _NewerFormat(CorruptData):
    """Raised for an archive that a newer release wrote, and that this release cannot read."""

    def __init__(self, where: str, form: int) -> None:
        super().__init__(where, f"it has format {form}, which is newer than {BACKUP_FORMAT_VERSION}")
        self.form = form


class _FormatHeader(Value, frozen=True, kw_only=True):
    format: int


def sha256_hex(lines: bytes) -> str:
    """Return the SHA-256 of the content of a file, in hexadecimal."""
    return hashlib.sha256(lines).hexdigest()


def serialize_entries(entries: tuple[BackupEntry, ...]) -> bytes:
    """Serialize store entries as the content of `entries.jsonl`."""
    return b"".join(encode(entry) + b"\n" for entry in entries)


def write_archive(manifest: BackupManifest, lines: bytes) -> bytes:
    """Return a backup archive as bytes. `manifest` must state the size and checksum of `lines`."""
    described = encode(manifest) + b"\n"
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.PAX_FORMAT) as archive:
        for name, data in (
            (MANIFEST_FILE, described),
            (ENTRIES_FILE, lines),
            (END_MARKER_FILE, sha256_hex(described).encode() + b"\n"),
        ):
            member = tarfile.TarInfo(name)
            member.size, member.mode = len(data), 0o600
            archive.addfile(member, io.BytesIO(data))
    return buffer.getvalue()


def read_archive(data: bytes, where: str) -> Backup:
    """Parse and verify a backup archive. May raise CorruptData. `where` names the archive in errors."""
    files = _files(data, where)
    mark = files.get(END_MARKER_FILE)
    if mark is None:
        raise CorruptData(where, "its end mark is missing: it is incomplete, or not a backup")
    described, lines = files.get(MANIFEST_FILE), files.get(ENTRIES_FILE)
    if described is None or lines is None:
        raise CorruptData(where, f"{MANIFEST_FILE if described is None else ENTRIES_FILE} is missing")
    if sha256_hex(described).encode() != mark.strip():
        raise CorruptData(where, f"{MANIFEST_FILE} does not match the end mark")
    form = decode(described, _FormatHeader, f"{where}: {MANIFEST_FILE}").format
    if form > BACKUP_FORMAT_VERSION:
        raise _NewerFormat(where, form)
    manifest = decode(described, BackupManifest, f"{where}: {MANIFEST_FILE}")
    if (len(lines), sha256_hex(lines)) != (manifest.size_bytes, manifest.sha256):
        raise CorruptData(where, f"{ENTRIES_FILE} does not match the checksum in the manifest")
    found = lines.count(b"\n")
    if found != manifest.entries:
        raise CorruptData(where, f"it has {found} keys, but the manifest lists {manifest.entries}")
    if found > MAX_BACKUP_ENTRIES:
        raise CorruptData(where, f"it has {found} keys, but this release reads at most {MAX_BACKUP_ENTRIES}")
    entries = tuple(decode(line, BackupEntry, f"{where}: {ENTRIES_FILE}") for line in io.BytesIO(lines))
    return Backup(manifest=manifest, entries=entries)


def read_archive_or_refuse(data: bytes, where: str) -> Backup:
    """Parse and verify a backup archive that a user gave. Raise Refused if it is damaged, or has a newer format."""
    try:
        return read_archive(data, where)
    except _NewerFormat as newer:
        problem = error("backup_format_newer", where=where, format=newer.form, current=BACKUP_FORMAT_VERSION)
        raise Refused([problem]) from newer
    except CorruptData as damaged:
        raise Refused([error("backup_damaged", where=where, problem=damaged)]) from damaged


def _files(data: bytes, where: str) -> dict[str, bytes]:
    """Return the archive's files by name. If the archive ends early, the remaining files are omitted."""
    found: dict[str, bytes] = {}
    at = 0
    for name in (MANIFEST_FILE, ENTRIES_FILE, END_MARKER_FILE):
        start = at + tarfile.BLOCKSIZE
        header = data[at:start]
        if not header.strip(b"\0"):
            return found
        try:
            member = tarfile.TarInfo.frombuf(header, "utf-8", "strict")
        except (tarfile.HeaderError, ValueError) as problem:
            raise CorruptData(where, f"it is not a complete tar archive: {problem}") from problem
        if member.name != name or member.type != tarfile.REGTYPE:
            raise CorruptData(where, f"{name} is not at its place in the archive: it is not a backup")
        if not 0 <= member.size <= len(data) - start:
            raise CorruptData(where, f"{name} is larger than the archive: the archive is incomplete")
        found[name] = data[start : start + member.size]
        at = start + -(-member.size // tarfile.BLOCKSIZE) * tarfile.BLOCKSIZE
    if data[at:].strip(b"\0"):
        raise CorruptData(where, f"there is more data after {END_MARKER_FILE}: it is not a backup")
    return found
