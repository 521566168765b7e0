"""Read the parts of a backup that a restore uses, and translate them for this cluster (behaviours 02 §9.1).

A restore uses these parts:

- the configuration and desired state of groups
- resources, group sets, fence devices, alert receivers and registered resource types
- properties of the cluster and of nodes, and fault domains
- descriptions and metrics of networks, and descriptions of their interfaces
- checkpoints (files that the cluster saves for a resource)
- key-value data stored by the programs of a group and by resource types

A restore ignores runtime state, such as membership, votes, group owners, tokens and the history. If the backup comes
from another cluster, nodes are matched by name, because node numbers differ between clusters.

`control.backup.restore_checks` validates the objects that a restore reads.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from quorate.control.execution.lookup import find_node
from quorate.control.groups.durability import PROPERTIES_WITH_NODE_NAMES
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.backup.archive import Backup, BackupEntry
from quorate.model.backup.checkpoint import CHECKPOINT_CHUNK_BYTES, CheckpointState
from quorate.model.base import CorruptData, MutableState, decode, encode, replace
from quorate.model.cluster.checks import CheckSpec
from quorate.model.cluster.fault_domains import FaultDomainTree
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import NODE_SCHEMA
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.problems import Problem, error, suggest_name, warning
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.resources.database_jobs import BACKUP_WRITE_PERMISSION_KEY
from quorate.model.resources.group_data import GroupData
from quorate.model.resources.names import full_name
from quorate.model.resources.node_overrides import map_override_nodes, override_node
from quorate.model.resources.registered_type import RegisteredType
from quorate.model.resources.workload import GroupIntent, GroupSetSpec, GroupSpec, ResourceSpec

RESTORABLE_PREFIXES: Final = (
    keys.SPEC_CLUSTER,
    keys.SPEC_NODE,
    keys.SPEC_FAULT_DOMAINS,
    keys.SPEC_QUORUM,
    keys.SPEC_GROUP,
    keys.SPEC_RESOURCE,
    keys.SPEC_GROUP_SET,
    keys.SPEC_NETWORK,
    keys.INTENT_GROUP,
    keys.SPEC_FENCE_DEVICE,
    keys.SPEC_ALERT_RECEIVER,
    keys.SPEC_CHECK,
    keys.SPEC_RESOURCE_TYPE,
    keys.CHECKPOINT,
    keys.CHECKPOINT_DATA,
    keys.GROUP_DATA,
    keys.RESOURCE_DATA,
)
RESTORED_NODE_PROPERTIES: Final = tuple(one.name for one in NODE_SCHEMA.settable if one.name != "weight")
"""The node properties that a restore sets. The weight is excluded, because it determines votes."""

_ID: Final = re.compile(r"[A-Za-z0-9-]{1,64}")
_NUMBER: Final = re.compile(r"[1-9][0-9]{0,8}")


class BackupContents(MutableState):
    """The objects of a backup that the cluster should have after the restore.

    Node numbers are those of the backup until `translate_node_numbers` replaces them.
    """

    nodes: list[NodeSpec] = []
    fault_domains: FaultDomainTree | None = None
    quorum: QuorumSpec | None = None
    """The backup's quorum settings, which are only compared, never restored. The 1.0.0 CLI does not send them."""
    cluster: ClusterSpec | None = None
    groups: dict[str, GroupSpec] = {}
    resources: dict[str, ResourceSpec] = {}
    intents: dict[str, GroupIntent] = {}
    sets: dict[str, GroupSetSpec] = {}
    networks: list[NetworkSpec] = []
    fences: dict[str, FenceDevice] = {}
    """The fence devices, by store key."""
    receivers: dict[str, AlertReceiver] = {}
    """The alert receivers, by store key."""
    checks: dict[str, CheckSpec] = {}
    """The checks, by store key."""
    types: dict[str, RegisteredType] = {}
    """The registered resource types, by name."""
    saved: dict[tuple[str, str], CheckpointState] = {}
    """The state of each saved checkpoint, by (resource id, checkpoint id)."""
    chunks: dict[str, bytes] = {}
    """The chunks of checkpoint files, by store key."""

    data: dict[str, GroupData] = {}
    """The key-value data stored by each group's programs, by group id."""
    values: dict[str, GroupData] = {}
    """The values that resource types have stored for their resources, by resource id."""

    def as_view(self) -> ClusterView:
        """Return a `ClusterView` of the backup's groups and resources, for looking up their names."""
        specs = [(keys.SPEC_GROUP + own, encode(spec)) for own, spec in self.groups.items()]
        specs += [(keys.SPEC_RESOURCE + own, encode(spec)) for own, spec in self.resources.items()]
        return ClusterView().copy_with_writes(specs)

    def resources_by_group(self) -> dict[str, dict[str, ResourceSpec]]:
        """Return the resources of each group. Groups without resources are not included."""
        found: dict[str, dict[str, ResourceSpec]] = {}
        for spec in self.resources.values():
            found.setdefault(spec.group, {})[spec.id] = spec
        return found

    def full_name(self, spec: ResourceSpec) -> str:
        """Return the name of a resource of the backup with its group, such as `web/address`."""
        group = self.groups.get(spec.group)
        return full_name(group.name if group is not None else spec.group, spec.name)


def restorable_entries(entries: Iterable[BackupEntry]) -> tuple[BackupEntry, ...]:
    """Return the backup entries that a restore reads. Missing quorum and fault domain records get defaults."""
    values = {keys.SPEC_FAULT_DOMAINS: encode(FaultDomainTree()), keys.SPEC_QUORUM: encode(QuorumSpec())}
    values |= {entry.key: entry.value for entry in entries if entry.key.startswith(RESTORABLE_PREFIXES)}
    return tuple(BackupEntry(key=key, value=values[key]) for key in sorted(values))


def read_contents(backup: Backup, problems: list[Problem]) -> BackupContents:
    """Decode the objects of a backup. Append to `problems` for each corrupt record."""
    wanted = BackupContents()
    for entry in (one for one in backup.entries if one.key.startswith(RESTORABLE_PREFIXES)):
        try:
            _read(wanted, entry)
        except CorruptData as damaged:
            problems.append(error("backup_damaged", where=entry.key, problem=damaged))
    if wanted.cluster is None:
        problems.append(error("backup_without_cluster", where="archive"))
    return wanted


def translate_node_numbers(
    view: ClusterView, wanted: BackupContents, backup: Backup, map_nodes: Mapping[str, str], problems: list[Problem]
) -> None:
    """Replace the backup's node numbers with the numbers that the same nodes have in this cluster.

    Append to `problems` for each node that is in the backup, but not in this cluster.
    """
    numbers = _node_number_mapping(view, backup, wanted.nodes, map_nodes, problems)
    names = {spec.node: spec.name for spec in wanted.nodes}
    new_names = {names[old].casefold(): view.nodes[new].record.name for old, new in numbers.items()}
    _renumber_fence_plugs(wanted, numbers, names, problems)
    _renumber_nodes(wanted, numbers, {name.casefold() for name in map_nodes}, problems)
    for group in list(wanted.groups.values()):
        wanted.groups[group.id] = replace(group, preferred_owners=_owners(group.preferred_owners, numbers))
        _warn_missing_nodes("group", group.name, "preferred_owners", group.preferred_owners, numbers, names, problems)
    for resource in list(wanted.resources.values()):
        owners = _owners(resource.possible_owners, numbers)
        values = map_override_nodes(resource.properties, {str(old): str(new) for old, new in numbers.items()}.get)
        name, lists = wanted.full_name(resource), dict[str, Any]()
        for (
            field
        ) in PROPERTIES_WITH_NODE_NAMES:  # the name of a missing node stays, so that the rule holds if this node joins
            given = {one.casefold(): one for one in getattr(resource, field)}
            renamed = (new if (new := new_names.get(key, one)).casefold() != key else one for key, one in given.items())
            lists[field] = tuple(dict.fromkeys(renamed))
            named = tuple(node for node in names if names[node].casefold() in given)
            _warn_missing_nodes("resource", name, field, named, numbers, names, problems)
        wanted.resources[resource.id] = replace(resource, possible_owners=owners, stored_properties=values, **lists)
        with_values = tuple(sorted({int(node) for node in map(override_node, resource.properties) if node.isdecimal()}))
        _warn_missing_nodes("resource", name, "properties", with_values, numbers, names, problems)
        _warn_missing_nodes("resource", name, "possible_owners", resource.possible_owners, numbers, names, problems)
        if resource.possible_owners and not owners:
            problems.append(error("owners_unknown", where=name, resource=name))


def _renumber_nodes(
    wanted: BackupContents, numbers: Mapping[int, int], mapped: set[str], problems: list[Problem]
) -> None:
    """Apply `numbers` to the backup's nodes. If two nodes collide, keep the one that the user has mapped."""
    kept = dict[int, NodeSpec]()
    for spec in sorted(wanted.nodes, key=lambda spec: spec.name.casefold() not in mapped):
        if spec.node in numbers and numbers[spec.node] not in kept:
            kept[numbers[spec.node]] = replace(spec, node=numbers[spec.node])
        elif lost := ", ".join(name for name in RESTORED_NODE_PROPERTIES if getattr(spec, name)):
            problems.append(warning("node_properties_left_out", where=spec.name, node=spec.name, properties=lost))
    wanted.nodes = list(kept.values())
    if wanted.quorum is not None:
        wanted.quorum = replace(wanted.quorum, lower_priority_node=numbers.get(wanted.quorum.lower_priority_node, 0))
    for at, network in enumerate(wanted.networks):
        texts = {numbers[node]: text for node, text in network.interface_descriptions.items() if node in numbers}
        wanted.networks[at] = replace(network, interface_descriptions=texts)


def _renumber_fence_plugs(
    wanted: BackupContents, numbers: Mapping[int, int], names: Mapping[int, str], problems: list[Problem]
) -> None:
    """Renumber the nodes in each fence device's plug map. Drop unknown nodes, then devices with no nodes."""
    for key, device in list(wanted.fences.items()):
        nodes = tuple(int(node) for node in device.plugs)
        plugs = {str(numbers[node]): device.plugs[str(node)] for node in nodes if node in numbers}
        _warn_missing_nodes("fence device", device.name, "plugs", nodes, numbers, names, problems)
        if plugs:
            wanted.fences[key] = replace(device, plugs=plugs)
        else:
            del wanted.fences[key]
            problems.append(warning("fence_left_out", where=device.name, device=device.name))


def _read(wanted: BackupContents, entry: BackupEntry) -> None:
    key, value = entry.key, entry.value
    if len(value) > CHECKPOINT_CHUNK_BYTES:
        raise CorruptData(key, f"it has {len(value)} bytes, more than the cluster database accepts")
    if key.startswith(keys.SPEC):
        _read_spec(wanted, key, value)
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
        wanted.values[key.removeprefix(keys.RESOURCE_DATA)] = replace(stored, keys=kept)
    elif key.startswith(keys.CHECKPOINT_DATA):
        wanted.chunks[key] = value
    elif key.startswith(keys.CHECKPOINT):
        of, _, own = key.removeprefix(keys.CHECKPOINT).partition("/")
        wanted.saved[of, own] = decode(value, CheckpointState, key)


def _read_spec(wanted: BackupContents, key: str, value: bytes) -> None:
    if key == keys.SPEC_CLUSTER:
        wanted.cluster = decode(value, ClusterSpec, key)
    elif key == keys.SPEC_FAULT_DOMAINS:
        wanted.fault_domains = decode(value, FaultDomainTree, key)
        domains = wanted.fault_domains.domains
        _require(all(name == one.name.casefold() for name, one in domains.items()), key, "fault domains")
    elif key == keys.SPEC_QUORUM:
        wanted.quorum = decode(value, QuorumSpec, key)
    elif key.startswith(keys.SPEC_NODE):
        wanted.nodes.append(decode(value, NodeSpec, key))
    elif key.startswith(keys.SPEC_GROUP):
        group = decode(value, GroupSpec, key)
        wanted.groups[_checked_id(key, keys.SPEC_GROUP, group.id)] = group
    elif key.startswith(keys.SPEC_RESOURCE):
        resource = decode(value, ResourceSpec, key)
        wanted.resources[_checked_id(key, keys.SPEC_RESOURCE, resource.id)] = resource
    elif key.startswith(keys.SPEC_GROUP_SET):
        group_set = decode(value, GroupSetSpec, key)
        wanted.sets[_checked_id(key, keys.SPEC_GROUP_SET, group_set.id)] = group_set
    elif key.startswith(keys.SPEC_NETWORK):
        wanted.networks.append(decode(value, NetworkSpec, key))
    elif key.startswith(keys.SPEC_FENCE_DEVICE):
        device = decode(value, FenceDevice, key)
        _require(key == keys.SPEC_FENCE_DEVICE + device.name.casefold(), key, "a fence device")
        _require(all(map(_NUMBER.fullmatch, device.plugs)), key, "a fence device")
        wanted.fences[key] = device
    elif key.startswith(keys.SPEC_ALERT_RECEIVER):
        receiver = decode(value, AlertReceiver, key)
        _require(key == keys.SPEC_ALERT_RECEIVER + receiver.name.casefold(), key, "an alert receiver")
        wanted.receivers[key] = receiver
    elif key.startswith(keys.SPEC_CHECK):
        check = decode(value, CheckSpec, key)
        _require(key == keys.SPEC_CHECK + check.name.casefold(), key, "a check")
        wanted.checks[key] = check
    elif key.startswith(keys.SPEC_RESOURCE_TYPE):
        registered = decode(value, RegisteredType, key)
        _require(key == keys.SPEC_RESOURCE_TYPE + registered.name, key, "a resource type")
        wanted.types[registered.name] = registered


def _require(is_valid: bool, key: str, what: str) -> None:
    if not is_valid:
        raise CorruptData(key, f"it is not a valid record of {what}")


def _checked_id(key: str, prefix: str, own: str) -> str:
    """Return the object id `own`. Raise CorruptData if the id is malformed, or `key` is not `prefix + own`.

    The check is needed because a restore builds other etcd keys from the id.
    """
    if key != prefix + own or not _ID.fullmatch(own):
        raise CorruptData(key, f"it contains the record of {own!r}")
    return own


def _node_number_mapping(
    view: ClusterView, backup: Backup, nodes: list[NodeSpec], map_nodes: Mapping[str, str], problems: list[Problem]
) -> dict[int, int]:
    """Map each node number in the backup to that node's number in this cluster.

    In the backup's original cluster, nodes are matched by number, because they may have been renamed. In another
    cluster, they are matched by name.
    """
    same = view.cluster is not None and view.cluster.record.id == backup.manifest.cluster_id
    given: dict[str, str] = {old.casefold(): new for old, new in map_nodes.items()}
    known = {spec.name.casefold() for spec in nodes}
    for old in map_nodes:
        if old.casefold() not in known:
            there = sorted(spec.name for spec in nodes)
            near = suggest_name(old, there)
            where = f"map_nodes.{old}"
            problems.append(error("backup_node_unknown", where=where, similar=near, node=old, known=", ".join(there)))
    found: dict[int, int] = {}
    for spec in nodes:
        mapped_name = given.get(spec.name.casefold())
        here = find_node(view, mapped_name, problems, f"map_nodes.{spec.name}") if mapped_name is not None else None
        if mapped_name is None and same and spec.node in view.nodes:
            found[spec.node] = spec.node
        elif mapped_name is None:
            here = find_node(view, spec.name, []) if not spec.name.isdigit() else None
        if here is not None:
            found[spec.node] = here.node
    return found


def _owners(owners: tuple[int, ...], numbers: Mapping[int, int]) -> tuple[int, ...]:
    return tuple(dict.fromkeys(numbers[node] for node in owners if node in numbers))


def _warn_missing_nodes(
    kind: str,
    name: str,
    where: str,
    owners: tuple[int, ...],
    numbers: Mapping[int, int],
    names: Mapping[int, str],
    problems: list[Problem],
) -> None:
    missing = ", ".join(names.get(node, str(node)) for node in owners if node not in numbers)
    if missing:
        place = f"{name}.{where}"
        problems.append(warning("node_left_out", where=place, field=where, kind=kind, name=name, nodes=missing))
