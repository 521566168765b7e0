"""Reads a backup of the cluster database, and prepares it for a restore."""

from __future__ import annotations

from pathlib import Path

from quorate.adapters.backup_files import read_backup
from quorate.model.backup.archive import Backup, ScryptParameters
from quorate.model.base import replace
from quorate.model.problems import Refused, error
from quorate.ports.secret_keys import DecryptionError


def read_valid_backup(path: Path) -> Backup:
    """Return the backup in a file. Raise Refused if the file is corrupt or unreadable."""
    from quorate.wire.backup_archive import read_archive_or_refuse

    return read_archive_or_refuse(read_backup(path), str(path))


def without_unused_entries(backup: Backup) -> bytes:
    """Return the backup without the entries that a restore does not read, such as the long change history."""
    from quorate.control.backup.restore_contents import restorable_entries
    from quorate.wire.backup_archive import serialize_entries, sha256_hex, write_archive

    entries = restorable_entries(backup.entries)
    lines = serialize_entries(entries)
    manifest = replace(backup.manifest, entries=len(entries), size_bytes=len(lines), sha256=sha256_hex(lines))
    return write_archive(manifest, lines)


def key_for_restore(backup: Backup, passphrase: str | None) -> str:
    """Return the key for the secrets of a backup, or "" without a passphrase. May raise Refused.

    Up to 2.0.1, the byte order mark of a passphrase file became a part of the passphrase. Such backups must open, too.
    """
    from quorate.adapters.encryption import keyring_from_text
    from quorate.control.backup.secrets import opens_backup

    form = backup.manifest.passphrase
    if form is None or passphrase is None:
        return ""
    key = derive_key(passphrase, form)
    return key if opens_backup(backup, keyring_from_text(key)) else derive_key(f"\ufeff{passphrase}", form)


def derive_key(passphrase: str, form: ScryptParameters) -> str:
    """Derive the key that encrypts the secrets of a backup. Raise Refused if the passphrase is unusable."""
    from quorate.adapters.encryption import derive_passphrase_key

    try:
        return derive_passphrase_key(passphrase, form)
    except DecryptionError as problem:
        raise Refused([error("passphrase_unusable", problem=problem)]) from problem
