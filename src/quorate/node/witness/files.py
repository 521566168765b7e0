"""The files that a witness host keeps for each cluster: its settings, its keys, and its etcd member's data.

`members/<id>` is the etcd member's data directory. The marker file `made/<id>` is written before that directory is
created. So if only the marker exists, the member has lost its data.
"""

from __future__ import annotations

import contextlib
from datetime import UTC, datetime
from pathlib import Path

from quorate.files.paths import fsync_directory
from quorate.model.base import CorruptData, LocalValue, decode, encode
from quorate.model.problems import Refused, error, quote_name, suggest_name
from quorate.model.quorum.witness_host import WitnessCertificates, WitnessHostState
from quorate.node.config.identity import write_file_atomically
from quorate.node.config.paths import FilePaths
from quorate.node.keys.node_certificate import renewal_reason
from quorate.runtime import file_status

ARCHIVED_DIRECTORY_SUFFIX = ".retired"


class WitnessDirectory(LocalValue):
    """Reads and writes the files of one cluster on a witness host."""

    path: Path

    @property
    def pki(self) -> Path:
        """The directory with the key, the certificate, and the certificates of the cluster's node CA."""
        return self.path / "pki"

    @property
    def record_path(self) -> Path:
        """The file that names the cluster and the addresses of its nodes."""
        return self.path / "witness.json"

    @property
    def log(self) -> Path:
        """The etcd member's log file."""
        return self.path / "member.log"

    @property
    def wal_position_file(self) -> Path:
        """The file that records the etcd member's last WAL position, to detect a rollback of the data directory."""
        return self.path / "seen-log.json"

    def read_record(self) -> WitnessHostState:
        """Read this witness host's saved settings for the cluster. Raises Refused if the file is corrupt."""
        try:
            return decode(self.record_path.read_bytes(), WitnessHostState, str(self.record_path))
        except (OSError, CorruptData) as problem:
            where, cluster = str(self.record_path), self.path.name
            raise Refused(
                [error("witness_record_damaged", where=where, cluster_id=cluster, problem=problem)]
            ) from problem

    def write_record(self, record: WitnessHostState) -> None:
        """Write this witness host's settings for the cluster. May raise OSError."""
        write_file_atomically(self.record_path, encode(record))

    def write_keys(self, response: WitnessCertificates) -> None:
        """Write this witness host's new certificate, and the CAs that it trusts. May raise OSError."""
        write_file_atomically(self.pki / "node-ca.pem", response.ca_certificates.encode(), mode=0o644)
        write_file_atomically(self.pki / "node.pem", response.certificate.encode(), mode=0o644)

    def needs_renewal(self) -> bool:
        """Return True if the certificate of this witness host must be renewed soon, or cannot be read."""
        try:
            return bool(renewal_reason(self.pki / "node.pem", (), datetime.now(UTC)))
        except OSError, ValueError:
            return True

    def data_dir(self, member: int) -> Path:
        """Return the data directory of the etcd member with this ID."""
        return self.path / "members" / f"{member:x}"

    def stored_member(self) -> int:
        """Return the ID of the etcd member whose data is in this directory, or 0 if there is none."""
        found = sorted(
            path.name
            for path in file_status.glob(self.path / "members", "*")
            if path.suffix != ARCHIVED_DIRECTORY_SUFFIX
        )
        return int(found[0], 16) if found else 0

    def created_members(self) -> frozenset[int]:
        """Return the IDs of all etcd members that this witness host has ever created for the cluster."""
        return frozenset(
            int(path.name, 16) for path in file_status.glob(self.path / "made", "*") if path.suffix != ".new"
        )

    def mark_created(self, member: int) -> None:
        """Record that the etcd member with this ID is about to be created. May raise OSError."""
        write_file_atomically(self.path / "made" / f"{member:x}", b"")

    def archive_data(self, member: int) -> None:
        """Rename the data directory of a removed etcd member, so that it is never used again."""
        directory = self.data_dir(member)
        if file_status.exists(directory):
            directory.rename(directory.with_name(directory.name + ARCHIVED_DIRECTORY_SUFFIX))


def witness_root(file_paths: FilePaths) -> Path:
    """Return the parent of this witness host's per-cluster directories."""
    return file_paths.root / "var/lib/quorate-witness"


def witness_directories(file_paths: FilePaths) -> tuple[WitnessDirectory, ...]:
    """Return the directories of all clusters for which this machine is a witness host."""
    return tuple(
        WitnessDirectory(path.parent) for path in sorted(file_status.glob(witness_root(file_paths), "*/witness.json"))
    )


def read_witness_settings(file_paths: FilePaths) -> dict[WitnessDirectory, WitnessHostState]:
    """Return this witness host's saved settings for each cluster, skipping corrupt files."""
    found: dict[WitnessDirectory, WitnessHostState] = {}
    for directory in witness_directories(file_paths):
        with contextlib.suppress(Refused):
            found[directory] = directory.read_record()
    return found


def find_witness_directory(file_paths: FilePaths, cluster: str) -> WitnessDirectory:
    """Return the witness host's directory for the cluster with this name or ID. Raises Refused if there is none.

    If the cluster's settings file is corrupt, only the ID matches.
    """
    records = read_witness_settings(file_paths)
    names = {
        directory: records[directory].cluster_name if directory in records else directory.path.name
        for directory in witness_directories(file_paths)
    }
    for directory_path, name in names.items():
        if cluster.casefold() in {name.casefold(), directory_path.path.name}:
            return directory_path
    listed, near = ", ".join(names.values()) or "none", suggest_name(cluster, names.values())
    raise Refused(
        [error("witness_cluster_unknown", where="cluster", similar=near, cluster=quote_name(cluster), clusters=listed)]
    )


def archive_directory(directory: WitnessDirectory) -> Path:
    """Archive a cluster's directory, so that this machine is no longer its witness host. Return the new path."""
    number = 1
    while file_status.exists(kept := directory.path.with_name(f"{directory.path.name}.left-{number}")):
        number += 1
    directory.record_path.rename(
        directory.record_path.with_suffix(".left")
    )  # first, because a directory without a record is ignored
    directory.path.rename(kept)
    fsync_directory(kept)
    fsync_directory(kept.parent)
    return kept
