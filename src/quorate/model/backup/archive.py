"""The values that make up a backup of the cluster database.

`wire.backup_archive` serializes them, and `control.backup.restore` restores the cluster from them.
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value, field
from quorate.model.formats import Timestamp, TimestampOrEmpty, UnixTime

BACKUP_FORMAT_VERSION: Final = 1
"""Version of the archive format. It is incremented if an older release would misread an archive."""


class ScryptParameters(Value, frozen=True, kw_only=True):
    """The scrypt parameters for deriving a key from a passphrase."""

    salt: bytes
    """Random bytes that the client chooses for each backup."""
    n: int = 1 << 17
    """The CPU and memory cost, a power of two."""
    r: int = 8
    """The block size factor of scrypt."""
    p: int = 1
    """The parallelization factor of scrypt."""


class BackupManifest(Value, frozen=True, kw_only=True):
    """The metadata of a backup of the cluster database."""

    format: int
    """The version of the backup's file format."""
    cluster_id: str
    """The id of the cluster that was backed up."""
    cluster_name: str
    """The name of that cluster at the time of the backup."""
    generation: int
    """The generation of the cluster database, which increases when it is restored or created again."""
    revision: int
    """The revision of the cluster database that the backup is a snapshot of."""
    at: Timestamp
    """The wall time of the backup: UTC in RFC 3339."""
    node: str
    """The name of the node that made the backup."""
    author: str = ""
    """Who requested the backup."""
    reason: str = ""
    """The reason that `author` gave. Empty if there is none."""
    functional_level: int = 1
    """The cluster's functional level: the newest release whose records the backup can contain."""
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
    """The key that the client derived from the passphrase. It encrypts the secrets. Ignored if there are no
    parameters."""


class BackupEntry(Value, frozen=True, kw_only=True):
    """One key-value pair in a backup of the cluster database. The key omits the cluster's key prefix."""

    key: str
    value: bytes


class BackupStatus(Value, frozen=True, kw_only=True):
    """The state of scheduled backups: the last successful backup, and the failures since then."""

    tried_at_s: UnixTime = 0.0
    """The Unix time of the last attempt, successful or not."""
    at_s: UnixTime = 0.0
    """The Unix time of the last successful backup. 0 if there is none."""
    at: TimestampOrEmpty = ""
    """When the last successful backup was made. Empty if there is none."""
    node: str = ""
    """The name of the node that wrote the backup to its disk or share."""
    path: str = ""
    """The path of the backup file on `node`."""
    revision: int = 0
    """The revision of the cluster database that the backup contains."""
    size_bytes: int = 0
    """The size of the backup file."""
    failures: int = 0
    """The number of failed attempts since the last backup."""
    problem: str = ""
    """Why the last attempt failed. Empty if it succeeded."""
    problem_at: TimestampOrEmpty = ""
    """When the last attempt failed. Empty if it succeeded."""
    problem_node: str = ""
    """The name of the node on which the last attempt failed. Empty if it succeeded."""
    remedy: str = ""
    """What to do about `problem`. Empty if no remedy is known."""


class Backup(Value, frozen=True, kw_only=True):
    """A parsed backup of the cluster database: its manifest, and its entries sorted by key."""

    manifest: BackupManifest
    entries: tuple[BackupEntry, ...]


class BackupArchive(Value, frozen=True, kw_only=True):
    """A serialized backup for transfer: its manifest, and the bytes of the archive."""

    manifest: BackupManifest
    """What the backup contains, and who made it."""
    archive: bytes
    """The content of the backup file, which a restore takes unchanged."""
