"""Read the parts of a backup that a restore uses.

These are the configured objects of all kinds, the desired states of groups, checkpoints, and the key-value data of
groups and resources. A restore ignores membership, votes, owners, users, tokens and the history.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from quorate.control.execution.lookup import parse_uint
from quorate.model import keys
from quorate.model.backup.archive import Backup, BackupEntry
from quorate.model.backup.checkpoint import CHECKPOINT_CHUNK_BYTES, MAX_CHECKPOINT_KIB, Checkpoint, CheckpointState
from quorate.model.base import CorruptData, MutableState, Value, decode, encode, replace
from quorate.model.cluster.versions import MIN_BACKUP_LEVEL
from quorate.model.kinds import KINDS, RESOURCE, Kind, kind_of, kind_of_key, name_of
from quorate.model.problems import Problem, error, warning
from quorate.model.resources.database_jobs import BACKUP_WRITE_PERMISSION_KEY
from quorate.model.resources.group_data import GroupData
from quorate.model.resources.job_runs import JobRuns, job_runs_key
from quorate.model.resources.names import full_name
from quorate.model.resources.workload import GroupIntent, ResourceSpec

RESTORABLE_PREFIXES: Final = (
    *(kind.prefix for kind in KINDS),
    keys.INTENT_GROUP,
    keys.CHECKPOINT,
    keys.CHECKPOINT_DATA,
    keys.GROUP_DATA,
    keys.RESOURCE_DATA,
)

MAX_BACKUP_OBJECTS: Final = 100_000
MAX_CHECKPOINT_CHUNKS: Final = (MAX_CHECKPOINT_KIB << 10) // CHECKPOINT_CHUNK_BYTES + 1
"""The maximum number of chunks per checkpoint. It allows for the overhead of encryption."""
_ID: Final = re.compile(r"[A-Za-z0-9-]{1,64}")


class BackupContents(MutableState):
    """The objects of a backup that the cluster should have after the restore.

    Node numbers are those of the backup until `restore_mapping.map_to_cluster` replaces them.
    """

    specs: dict[str, Value] = {}
    """The configured objects, by key."""
    skipped: set[str] = set()
    """The keys of the objects that stay as they are in the cluster."""
    intents: dict[str, GroupIntent] = {}
    saved: dict[tuple[str, str], CheckpointState] = {}
    """The state of each saved checkpoint, by (resource id, checkpoint id)."""
    chunks: dict[str, bytes] = {}
    """The chunks of checkpoint files, by store key."""

    data: dict[str, GroupData] = {}
    """The key-value data stored by each group's programs, by group id."""
    values: dict[str, GroupData] = {}
    """The values that resource types have stored for their resources, by resource id."""

    def of[S: Value](self, kind: Kind[S]) -> list[S]:
        """Return the objects of one kind."""
        return [spec for spec in self.specs.values() if isinstance(spec, kind.spec)]

    def name(self, spec: Value) -> str:
        """Return the name of an object of the backup. That of a resource has its group, such as `web/address`."""
        if not isinstance(spec, ResourceSpec):
            return name_of(spec)
        group = self.specs.get(keys.SPEC_GROUP + spec.group)
        return full_name(name_of(group) if group is not None else spec.group, spec.name)

    def label(self, spec: Value) -> str:
        """Return how problems and options name an object, such as `cluster` or `resource/web/address`."""
        kind = kind_of(spec)
        return kind.name if kind.is_single else f"{kind.name}/{self.name(spec)}"


def restorable_entries(entries: Iterable[BackupEntry]) -> tuple[BackupEntry, ...]:
    """Return the backup entries that a restore reads. Missing quorum and fault domain records get defaults."""
    values = {kind.prefix: encode(kind.default) for kind in KINDS if kind.default is not None}
    values |= {entry.key: entry.value for entry in entries if entry.key.startswith(RESTORABLE_PREFIXES)}
    return tuple(BackupEntry(key=key, value=values[key]) for key in sorted(values))


def read_contents(backup: Backup, problems: list[Problem]) -> BackupContents:
    """Decode the objects of a backup. Append to `problems` if it is too old, and for each corrupt record."""
    wanted = BackupContents()
    if (level := backup.manifest.functional_level) < MIN_BACKUP_LEVEL:
        problems.append(error("backup_older", where="archive", level=level, lowest=MIN_BACKUP_LEVEL))
    for entry in (one for one in backup.entries if one.key.startswith(RESTORABLE_PREFIXES)):
        try:
            _read(wanted, entry)
        except CorruptData as damaged:
            problems.append(error("backup_damaged", where=entry.key, problem=damaged))
    if len(wanted.specs) > MAX_BACKUP_OBJECTS:
        problems.append(
            error("backup_too_large", where="archive", objects=len(wanted.specs), maximum=MAX_BACKUP_OBJECTS)
        )
    if keys.SPEC_CLUSTER not in wanted.specs:
        problems.append(error("backup_without_cluster", where="archive"))
    for resource in wanted.of(RESOURCE):
        found = (one for point in resource.checkpoints for one in _checkpoint_file_problems(wanted, resource, point))
        problems += with_location(wanted.label(resource), found)
    return wanted


def with_location(label: str, problems: Iterable[Problem]) -> list[Problem]:
    """Return the problems of an object with its label before their `where`."""
    return [replace(one, where=f"{label}.{one.where}" if one.where else label) for one in problems]


def _read(wanted: BackupContents, entry: BackupEntry) -> None:
    key, value = entry.key, entry.value
    if len(value) > CHECKPOINT_CHUNK_BYTES:
        raise CorruptData(key, f"it has {len(value)} bytes, more than the cluster database accepts")
    if (kind := kind_of_key(key)) is not None:
        spec = decode(value, kind.spec, key)
        # A restore builds other keys from ids, and takes node numbers for numbers.
        nodes = (node for one in kind.references if one.to == "node" and not one.by_name for node in one.targets(spec))
        if kind.key(spec) != key or not _ID.fullmatch(getattr(spec, "id", "0")) or not all(map(parse_uint, nodes)):
            raise CorruptData(key, f"it is not a valid record of this {kind.noun}")
        wanted.specs[key] = spec
    elif key.startswith(keys.INTENT_GROUP):
        intent = decode(value, GroupIntent, key)
        wanted.intents[key.removeprefix(keys.INTENT_GROUP)] = replace(intent, fail={}, accepted_loss=None)
    elif key.startswith(keys.GROUP_DATA):
        wanted.data[key.removeprefix(keys.GROUP_DATA)] = decode(value, GroupData, key)
    elif key.startswith(keys.RESOURCE_DATA):
        stored = decode(value, GroupData, key)
        kept = {
            name: one for name, one in stored.keys.items() if name != BACKUP_WRITE_PERMISSION_KEY
        }  # the original may still run
        own = key.removeprefix(keys.RESOURCE_DATA)
        if (runs := kept.get(job_runs_key(own))) is not None:
            # Later runs are unknown. As after a change of its schedule, the job must not catch up on one.
            kept[job_runs_key(own)] = replace(
                runs, value=encode(replace(decode(runs.value, JobRuns, key), schedule=""))
            )
        wanted.values[own] = replace(stored, keys=kept)
    elif key.startswith(keys.CHECKPOINT_DATA):
        wanted.chunks[key] = value
    elif key.startswith(keys.CHECKPOINT):
        of, _, own = key.removeprefix(keys.CHECKPOINT).partition("/")
        wanted.saved[of, own] = decode(value, CheckpointState, key)


def _checkpoint_file_problems(wanted: BackupContents, spec: ResourceSpec, point: Checkpoint) -> list[Problem]:
    state = wanted.saved.get((spec.id, point.id), CheckpointState())
    numbers = range(min(state.chunks, MAX_CHECKPOINT_CHUNKS))
    chunks = [
        wanted.chunks.get(keys.checkpoint_chunk_key(spec.id, point.id, state.slot, number), b"") for number in numbers
    ]
    if 0 <= state.chunks <= MAX_CHECKPOINT_CHUNKS and all(chunks) and sum(map(len, chunks)) == state.size_bytes:
        return []
    if 0 < state.chunks <= MAX_CHECKPOINT_CHUNKS and not any(chunks):
        del wanted.saved[spec.id, point.id]
        return [warning("checkpoint_not_kept", where="checkpoints", path=point.path)]
    return [error("checkpoint_incomplete", where="checkpoints", path=point.path)]
