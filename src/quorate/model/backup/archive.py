"""The values that make up a backup of the cluster database (behaviours 02 §9.1).

`wire.backup_archive` serializes them, and `control.backup.restore` restores the cluster from them.
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value, field

BACKUP_FORMAT_VERSION: Final = 1
"""Version of the archive format. It is incremented if an older release would misread an archive."""


class ScryptParameters(Value, frozen=True, kw_only=True):
    """The scrypt parameters for deriving a key from a passphrase."""

    salt: bytes
    n: int = 1 << 17
    r: int = 8
    p: int = 1


class BackupManifest(Value, frozen=True, kw_only=True):
    """The metadata of a backup of the cluster database."""

    format: int
    cluster_id: str
    cluster_name: str
    generation: int
    revision: int
    """The revision of the cluster database that the backup is a snapshot of."""
    at: str
    """The wall time of the backup: UTC in RFC 3339."""
    node: str
    """The name of the node that made the backup."""
    author: str = ""
    reason: str = ""
    functional_level: int = 1
    entries: int
    """The number of keys in the backup, including checkpoints."""
    size_bytes: int
    """The size of the file with the entries."""
    sha256: str
    """The checksum of the file with the entries."""
    passphrase: ScryptParameters | None = field(default=None, name="pass_phrase")
    """The parameters for the key that encrypts the secrets. If it is None, the backup contains no secrets."""
    missing_secrets: tuple[str, ...] = ()
    """Descriptions of the secrets that the backup does not contain. They must be set again after a restore."""


class BackupRequest(Value, frozen=True, kw_only=True):
    """A request to back up the cluster database, optionally with encrypted secrets. The passphrase is never sent."""

    passphrase: ScryptParameters | None = field(default=None, name="pass_phrase")
    """The parameters with which `key` was derived from the passphrase. None: the backup has no secrets."""
    key: str = ""


class BackupEntry(Value, frozen=True, kw_only=True):
    """One key-value pair in a backup of the cluster database. The key omits the cluster's key prefix."""

    key: str
    value: bytes


class BackupStatus(Value, frozen=True, kw_only=True):
    """The state of scheduled backups: the last successful backup, and the failures since then.

    Timestamps are Unix times.
    """

    tried_at_s: float = 0.0
    at_s: float = 0.0
    at: str = ""
    node: str = ""
    """The name of the node that wrote the backup to its disk or share."""
    path: str = ""
    revision: int = 0
    size_bytes: int = 0
    failures: int = 0
    """The number of failed attempts since the last backup."""
    problem: str = ""
    problem_at: str = ""
    problem_node: str = ""
    remedy: str = ""


class Backup(Value, frozen=True, kw_only=True):
    """A parsed backup of the cluster database: its manifest, and its entries sorted by key."""

    manifest: BackupManifest
    entries: tuple[BackupEntry, ...]


class BackupArchive(Value, frozen=True, kw_only=True):
    """A serialized backup for transfer: its manifest, and the bytes of the archive."""

    manifest: BackupManifest
    archive: bytes
