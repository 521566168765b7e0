"""Encrypt the secrets in a backup with a passphrase-derived key, and restore them.

Without a passphrase, a backup contains only the names of secrets.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping

from quorate.control.backup.restore_contents import BackupContents, read_contents
from quorate.control.execution.secret_values import (
    SecretHolder,
    command_to_set_secret,
    describe_secret,
    is_same_secret,
    reencrypt,
    secret_associated_data,
    without_secret_values,
)
from quorate.control.planner import with_specs
from quorate.core.view.cluster_view import ClusterView
from quorate.model import base
from quorate.model import keys as store_keys
from quorate.model.backup.archive import Backup
from quorate.model.base import CorruptData, decode, encode, replace
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.kinds import GROUP, RESOURCE, key_of, kind_of_key
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.problems import Problem, error, warning
from quorate.model.records import KeyValue
from quorate.model.resources.workload import ResourceSpec
from quorate.model.security.secret import Secret
from quorate.ports.secret_keys import PASSPHRASE_KEY_NAME, DecryptionError, SecretKeys


def secrets_for_backup(
    items: Iterable[KeyValue], cluster_keys: SecretKeys, backup_keys: SecretKeys | None
) -> tuple[tuple[KeyValue, ...], tuple[str, ...]]:
    """Return the store records to back up, and the names of the secrets whose values are left out.

    Secrets are re-encrypted with `backup_keys`. If `backup_keys` is None, all secret values are left out.
    """
    made, missing = list[KeyValue](), list[str]()
    for item in items:
        if item.key == store_keys.CLUSTER_CERTIFICATE:
            continue  # it contains a private key, and the cluster can issue a new one
        made.append(replace(item, value=_saved_value(item, cluster_keys, backup_keys, missing)))
    return tuple(made), tuple(missing)


def _saved_value(item: KeyValue, cluster_keys: SecretKeys, backup_keys: SecretKeys | None, missing: list[str]) -> bytes:
    if b'"secrets"' not in item.value:
        return item.value
    try:
        if (kind := kind_of_key(item.key)) is not None and issubclass(kind.spec, SecretHolder):
            return encode(_saved(decode(item.value, kind.spec, item.key), cluster_keys, backup_keys, missing))
    except CorruptData:
        pass  # corrupt records are backed up too; validation reports them before a restore
    return item.value


def _saved[H: SecretHolder](
    holder: H, cluster_keys: SecretKeys, backup_keys: SecretKeys | None, missing: list[str]
) -> H:
    try:
        made = (
            reencrypt(holder, cluster_keys, backup_keys) if backup_keys is not None else without_secret_values(holder)
        )
    except DecryptionError:
        made = without_secret_values(holder)
    missing += [describe_secret(made, name) for name, secret in made.secrets.items() if secret.missing]
    return made


def opens_backup(backup: Backup, keys: SecretKeys) -> bool:
    """Return True if the keys decrypt one of the secrets in a backup, or if it has no encrypted secrets."""
    sealed = [
        (secret, secret_associated_data(holder, name))
        for holder in read_contents(backup, []).specs.values()
        if isinstance(holder, SecretHolder)
        for name, secret in holder.secrets.items()
        if secret.key == PASSPHRASE_KEY_NAME
    ]
    for secret, place in sealed:
        with contextlib.suppress(DecryptionError):
            keys.open(secret, place)
            return True
    return not sealed


def restore_secrets(
    view: ClusterView,
    wanted: BackupContents,
    cluster_keys: SecretKeys,
    backup_keys: SecretKeys | None,
    *,
    preview: bool,
) -> list[Problem]:
    """Restore the secrets of the backup `wanted` in place, by re-encrypting them with this cluster's keys.

    If a secret cannot be decrypted, the cluster's current value is kept. But if the backup points a fence device or
    alert receiver at a different server, the value is dropped so that it cannot leak there.

    Return a warning for each secret that must be set again, and an error if the passphrase is wrong. With `preview`,
    secret values are never compared, so that a crafted backup cannot be used to guess them.
    """
    problems: list[Problem] = []
    after = with_specs(ClusterView(), {key_of(spec): spec for spec in (*wanted.of(GROUP), *wanted.of(RESOURCE))})
    for key, holder in wanted.specs.items():
        if isinstance(holder, SecretHolder):
            now = view.spec(key)
            current = now.secrets if isinstance(now, SecretHolder) and _destination(now) == _destination(holder) else {}
            wanted.specs[key] = _restore_secret_values(
                after, holder, current, cluster_keys, backup_keys, problems, preview=preview
            )
    return list(dict.fromkeys(problems))


def _destination(holder: SecretHolder) -> tuple[object, ...]:
    """Return the settings that decide where an object sends its secrets."""
    match holder:
        case FenceDevice():
            return holder.agent, holder.parameters
        case AlertReceiver():
            return holder.mode, holder.target, holder.server
        case ResourceSpec():
            return ()


def _restore_secret_values[H: SecretHolder](
    view: ClusterView,
    holder: H,
    current: Mapping[str, Secret],
    cluster_keys: SecretKeys,
    backup_keys: SecretKeys | None,
    problems: list[Problem],
    *,
    preview: bool,
) -> H:
    made = {}
    for name, secret in holder.secrets.items():
        place, now = secret_associated_data(holder, name), current.get(name)
        keys = backup_keys if secret.key == PASSPHRASE_KEY_NAME else cluster_keys
        try:
            value = keys.open(secret, place) if keys is not None and not secret.missing else None
        except DecryptionError as problem:
            value = None
            if keys is backup_keys:
                secret_name = describe_secret(holder, name)
                problems.append(error("passphrase_wrong", where=holder.name, secret=secret_name, problem=problem))
        if value is None:
            made[name] = now or Secret(set_by=secret.set_by)
            problems += _unrestored_secret_warnings(view, holder, name, secret, now)
        elif now is not None and (
            _has_same_origin(now, secret) if preview else is_same_secret(now, value, place, cluster_keys)
        ):
            made[name] = now
        else:
            made[name] = cluster_keys.seal(value, place, secret.set_by)
    return base.replace(holder, secrets=made)


def _has_same_origin(current: Secret, backup_keys: Secret) -> bool:
    return not current.missing and current.set_by == backup_keys.set_by


def _unrestored_secret_warnings[H: SecretHolder](
    view: ClusterView, holder: H, name: str, secret: Secret, now: Secret | None
) -> list[Problem]:
    secret_name, command = describe_secret(holder, name), command_to_set_secret(view, holder, name)
    if now is None or now.missing:
        return [warning("secret_not_restored", where=holder.name, secret=secret_name, command=command)]
    if now.set_by != secret.set_by:
        return [warning("secret_kept", where=holder.name, secret=secret_name, command=command)]
    return []
