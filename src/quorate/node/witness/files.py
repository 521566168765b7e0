"""Manage the files that a witness host keeps for each cluster: a record, keys, and the data of its database member.

`members/<id>` contains the data of the one member that may run. `made/<id>` is written before a member is made, and
lies outside the data folder. So the witness host can tell a member whose data were lost from a member that never ran.
"""

from __future__ import annotations

import contextlib
from datetime import UTC, datetime
from pathlib import Path

from quorate.files.paths import flush_folder
from quorate.model.base import Damaged, LocalValue, decode, encode
from quorate.model.problems import Refused, error, quoted, similar_name
from quorate.model.quorum.witness_host import WitnessKeys, WitnessRecord
from quorate.node.config.identity import write_file
from quorate.node.config.paths import FilePaths
from quorate.node.keys.certificate_renewal import renewal_reason

ARCHIVED_SUFFIX = ".retired"


class WitnessFolder(LocalValue):
    """Reads and writes the files of one cluster on a witness host."""

    path: Path

    @property
    def pki(self) -> Path:
        """The folder for the key, the certificate, and the certificates of the cluster's node authority."""
        return self.path / "pki"

    @property
    def record_path(self) -> Path:
        """The file that names the cluster and the addresses of its nodes."""
        return self.path / "witness.json"

    @property
    def log(self) -> Path:
        """The log file of the database member."""
        return self.path / "member.log"

    @property
    def seen_log(self) -> Path:
        """The file with the newest log position of the database member. It lies outside the data of the member."""
        return self.path / "seen-log.json"

    def record(self) -> WitnessRecord:
        """Return the record of the cluster. Raises Refused if the record is damaged."""
        try:
            return decode(self.record_path.read_bytes(), WitnessRecord, str(self.record_path))
        except (OSError, Damaged) as problem:
            where, cluster = str(self.record_path), self.path.name
            raise Refused(
                [error("witness_record_damaged", where=where, cluster_id=cluster, problem=problem)]
            ) from problem

    def write_record(self, record: WitnessRecord) -> None:
        """Write the record of the cluster. Raises OSError."""
        write_file(self.record_path, encode(record))

    def write_keys(self, answer: WitnessKeys) -> None:
        """Write the new certificate of this witness host, and the authorities that it accepts. Raises OSError."""
        write_file(self.pki / "node-ca.pem", answer.authorities.encode(), mode=0o644)
        write_file(self.pki / "node.pem", answer.certificate.encode(), mode=0o644)

    def certificate_expires(self) -> bool:
        """Return True if the certificate of this witness host must be renewed soon, or cannot be read."""
        try:
            return bool(renewal_reason(self.pki / "node.pem", (), datetime.now(UTC)))
        except (OSError, ValueError):
            return True

    def data(self, member: int) -> Path:
        """Return the folder for the data of the database member with this id."""
        return self.path / "members" / f"{member:x}"

    def kept(self) -> int:
        """Return the id of the database member whose data are in this folder, or 0 if there are no data."""
        found = sorted(path.name for path in (self.path / "members").glob("*") if path.suffix != ARCHIVED_SUFFIX)
        return int(found[0], 16) if found else 0

    def created_members(self) -> frozenset[int]:
        """Return the ids of all database members that this witness host has ever made for the cluster."""
        return frozenset(int(path.name, 16) for path in (self.path / "made").glob("*") if path.suffix != ".new")

    def note_created(self, member: int) -> None:
        """Record that the database member with this id will be made now. Raises OSError."""
        write_file(self.path / "made" / f"{member:x}", b"")

    def archive_data(self, member: int) -> None:
        """Rename the data of a member that was removed from the database, so that the data are never used again."""
        folder = self.data(member)
        if folder.exists():
            folder.rename(folder.with_name(folder.name + ARCHIVED_SUFFIX))


def witness_root(file_paths: FilePaths) -> Path:
    """Return the folder that contains the folders of all clusters of this witness host."""
    return file_paths.root / "var/lib/quorate-witness"


def witness_folders(file_paths: FilePaths) -> tuple[WitnessFolder, ...]:
    """Return the folders of all clusters to which this machine gives a vote."""
    return tuple(WitnessFolder(path.parent) for path in sorted(witness_root(file_paths).glob("*/witness.json")))


def witness_records(file_paths: FilePaths) -> dict[WitnessFolder, WitnessRecord]:
    """Return every record that can be read. Damaged records are left out, because they must not harm other clusters."""
    found: dict[WitnessFolder, WitnessRecord] = {}
    for folder in witness_folders(file_paths):
        with contextlib.suppress(Refused):
            found[folder] = folder.record()
    return found


def find_folder(file_paths: FilePaths, cluster: str) -> WitnessFolder:
    """Return the folder of a cluster, which `cluster` names by its name or id.

    If the record of the cluster is damaged, only its id can be used. Raises Refused if there is no such cluster.
    """
    records = witness_records(file_paths)
    names = {
        folder: records[folder].cluster_name if folder in records else folder.path.name
        for folder in witness_folders(file_paths)
    }
    for folder, name in names.items():
        if cluster.casefold() in {name.casefold(), folder.path.name}:
            return folder
    listed, near = ", ".join(names.values()) or "none", similar_name(cluster, names.values())
    raise Refused(
        [error("witness_cluster_unknown", where="cluster", similar=near, cluster=quoted(cluster), clusters=listed)]
    )


def archive_folder(folder: WitnessFolder) -> Path:
    """Rename the folder of a cluster, so that this machine is no longer its witness host. Return the new path."""
    number = 1
    while (kept := folder.path.with_name(f"{folder.path.name}.left-{number}")).exists():
        number += 1
    folder.record_path.rename(folder.record_path.with_suffix(".left"))  # first: only a folder with a record counts
    folder.path.rename(kept)
    flush_folder(kept)
    flush_folder(kept.parent)
    return kept
