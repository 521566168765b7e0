"""Create a backup of the cluster database.

A backup is one linearizable read of the whole database, so it includes every acknowledged change. The web console's
password hashes and sessions are left out, so that a leaked backup cannot be used to crack passwords.
"""

from __future__ import annotations

from typing import Final

from quorate.control.backup.checkpoint_keys import checkpoints_for_backup
from quorate.control.backup.secrets import secrets_for_backup
from quorate.control.cluster.properties import cluster_record
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit
from quorate.control.execution.context import Context
from quorate.control.execution.executor import read_store
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys as db
from quorate.model.backup.archive import (
    BACKUP_FORMAT_VERSION,
    BackupArchive,
    BackupEntry,
    BackupManifest,
    ScryptParameters,
)
from quorate.model.backup.checkpoint import PRIVATE_CHECKPOINTS_LEVEL
from quorate.model.base import replace
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.records import StoreSnapshot
from quorate.ports.secret_keys import SecretKeys
from quorate.runtime.threads import in_thread
from quorate.wire.backup_archive import serialize_entries, sha256_hex, write_archive

BACKUP_READ_TIMEOUT_S: Final = 15.0
EXCLUDED_KEY_PREFIXES: Final = (db.PASSWORD, db.SESSION, db.SIGN_IN_LINK)


async def take_backup(
    context: Context,
    author: str,
    reason: str,
    kdf_parameters: ScryptParameters | None = None,
    keys: SecretKeys | None = None,
) -> BackupArchive:
    """Return the whole cluster database as an archive. May raise Refused or TemporarilyRefused.

    Secrets are encrypted with `keys`, or omitted if `keys` is None. `kdf_parameters` are the scrypt parameters that
    were used to derive `keys` from the passphrase.
    """
    cluster = cluster_record(context.view).record
    snapshot = await read_store(context, prefixes=("",), timeout_s=BACKUP_READ_TIMEOUT_S)
    snapshot = replace(
        snapshot, items=tuple(item for item in snapshot.items if not item.key.startswith(EXCLUDED_KEY_PREFIXES))
    )
    node, at = node_name(context.view, context.node), context.wall_time()

    def work() -> BackupArchive:
        items, missing = secrets_for_backup(snapshot.items, context.secret_keys, keys)
        if keys is not None and cluster.functional_level >= PRIVATE_CHECKPOINTS_LEVEL:
            items = checkpoints_for_backup(items, context.secret_keys, keys)
        return build_archive(replace(snapshot, items=items), cluster, node, at, author, reason, kdf_parameters, missing)

    return await in_thread(work)


def build_backup_audit_entry(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Build a transaction that records in the audit log who took a backup, since backups are sensitive."""
    cluster = cluster_record(view).record
    change = Transaction((), (), ChangeResult(id=cluster.id, name=cluster.name))
    return with_audit(change, change_context, "back up", "cluster")


def build_archive(
    snapshot: StoreSnapshot,
    cluster: ClusterSpec,
    node: str,
    at: str,
    author: str,
    reason: str,
    kdf_parameters: ScryptParameters | None = None,
    missing: tuple[str, ...] = (),
) -> BackupArchive:
    """Build a backup archive, with its manifest, from a snapshot of the store."""
    # The nodes' readiness has the digests of their files, which no caller may see.
    items = (one for one in snapshot.items if not (one.key.startswith(db.STATUS) and one.key.endswith("/readiness")))
    entries = tuple(BackupEntry(key=item.key, value=item.value) for item in items)
    lines = serialize_entries(entries)
    manifest = BackupManifest(
        format=BACKUP_FORMAT_VERSION,
        cluster_id=cluster.id,
        cluster_name=cluster.name,
        generation=snapshot.position.generation,
        revision=snapshot.position.revision,
        at=at,
        node=node,
        author=author,
        reason=reason,
        functional_level=cluster.functional_level,
        entries=len(entries),
        size_bytes=len(lines),
        sha256=sha256_hex(lines),
        passphrase=kdf_parameters,
        missing_secrets=missing,
    )
    return BackupArchive(manifest=manifest, archive=write_archive(manifest, lines))
