"""Re-encrypt checkpoints with the passphrase of a backup, and back, so that another cluster can restore them."""

import contextlib
from collections.abc import Iterable, Mapping

from quorate.control.backup.restore_contents import BackupContents
from quorate.model import keys
from quorate.model.backup.checkpoint import CHECKPOINT_CHUNK_BYTES, CheckpointState
from quorate.model.base import CorruptData, decode, encode, replace
from quorate.model.kinds import RESOURCE
from quorate.model.problems import Problem, error
from quorate.model.records import KeyValue
from quorate.ports.secret_keys import DecryptionError, SecretKeys


def checkpoints_for_backup(
    items: Iterable[KeyValue], cluster_keys: SecretKeys, backup_keys: SecretKeys
) -> tuple[KeyValue, ...]:
    """Return the records with each encrypted checkpoint re-encrypted. Those in clear, and damaged ones, stay."""
    by_key = {item.key: item for item in items}
    values = {key: item.value for key, item in by_key.items()}
    for key in (key for key in by_key if key.startswith(keys.CHECKPOINT)):
        resource, _, own = key.removeprefix(keys.CHECKPOINT).partition("/")
        with contextlib.suppress(CorruptData, DecryptionError):
            state = decode(values[key], CheckpointState, key)
            values |= _reencrypted(values, resource, own, state, cluster_keys, backup_keys)
            values[key] = encode(replace(state, needs_passphrase=True))
    return tuple(replace(item, value=values[key]) for key, item in by_key.items())


def restore_checkpoint_keys(wanted: BackupContents, cluster_keys: SecretKeys, backup_keys: SecretKeys) -> list[Problem]:
    """Re-encrypt the checkpoints of `wanted` in place for this cluster. Return an error if the passphrase is wrong."""
    for spec, point in ((one, own) for one in wanted.of(RESOURCE) for own in one.checkpoints):
        if (state := wanted.saved.get((spec.id, point.id))) is not None and state.needs_passphrase:
            try:
                wanted.chunks |= _reencrypted(wanted.chunks, spec.id, point.id, state, backup_keys, cluster_keys)
            except DecryptionError as problem:
                return [error("passphrase_wrong", where=spec.name, secret=f"checkpoint {point.path}", problem=problem)]
            wanted.saved[spec.id, point.id] = replace(state, needs_passphrase=False)
    return []


def _reencrypted(
    values: Mapping[str, bytes], resource: str, own: str, state: CheckpointState, old: SecretKeys, new: SecretKeys
) -> dict[str, bytes]:
    """Return the new chunks by key. Their number and size stay the same. May raise DecryptionError."""
    numbers = range(min(state.chunks, len(values)))
    names = [keys.checkpoint_chunk_key(resource, own, state.slot, number) for number in numbers]
    packed = old.open_checkpoint(b"".join(values.get(name, b"") for name in names), f"{resource}/{own}")
    content, size = new.seal_checkpoint(packed, f"{resource}/{own}")[1], CHECKPOINT_CHUNK_BYTES
    return {name: content[number * size : (number + 1) * size] for number, name in enumerate(names)}
