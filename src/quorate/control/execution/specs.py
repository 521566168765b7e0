"""Convert specs (the stored configuration records of objects) to plain dicts, and diff two versions of a spec.

For a diff, nested mappings are flattened to dotted names, such as `properties.address`, so that each changed property
is listed separately.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from quorate.control.execution.per_node_properties import key_with_node_name
from quorate.control.execution.secret_values import without_secret_values
from quorate.core.authority.authority_view import Versioned
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import Value, decode, encode, field_values
from quorate.model.cluster.checks import CheckSpec
from quorate.model.cluster.fault_domains import FaultDomainTree
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.history.changes import ChangeAction, FieldChange, JsonObject, ObjectChange
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.resources.dependency import format_dependency
from quorate.model.resources.registered_type import RegisteredType, code_digest
from quorate.model.resources.workload import GroupSetSpec, GroupSpec, ResourceSpec

_CLASSES: Final[tuple[tuple[str, str, type[Value]], ...]] = (
    (keys.SPEC_CLUSTER, "cluster", ClusterSpec),
    (keys.SPEC_QUORUM, "quorum", QuorumSpec),
    (keys.SPEC_FAULT_DOMAINS, "fault_domains", FaultDomainTree),
    (keys.SPEC_NODE, "node", NodeSpec),
    (keys.SPEC_GROUP, "group", GroupSpec),
    (keys.SPEC_RESOURCE, "resource", ResourceSpec),
    (keys.SPEC_GROUP_SET, "set", GroupSetSpec),
    (keys.SPEC_NETWORK, "network", NetworkSpec),
    (keys.SPEC_FENCE_DEVICE, "fence_device", FenceDevice),
    (keys.SPEC_ALERT_RECEIVER, "alert_receiver", AlertReceiver),
    (keys.SPEC_CHECK, "check", CheckSpec),
    (keys.SPEC_RESOURCE_TYPE, "resource_type", RegisteredType),
)


def spec_class_of(key: str) -> tuple[str, type[Value]] | None:
    """Return the kind and class of the spec that is stored under this key, or None if it is not a spec key."""
    found = (entry for entry in _CLASSES if key == entry[0] or (entry[0].endswith("/") and key.startswith(entry[0])))
    return next(((kind, form) for _, kind, form in found), None)


def cached_spec(view: ClusterView, key: str) -> Versioned[Any] | None:
    """Return the cached spec under this key, with its revision."""
    singles = {
        keys.SPEC_CLUSTER: view.cluster,
        keys.SPEC_QUORUM: view.quorum,
        keys.SPEC_FAULT_DOMAINS: view.fault_domains,
    }
    if key in singles:
        return singles[key]
    tables: dict[str, Mapping[Any, Versioned[Any]]] = {
        keys.SPEC_NODE: view.nodes,
        keys.SPEC_GROUP: view.stored_groups,
        keys.SPEC_RESOURCE: view.stored_resources,
        keys.SPEC_GROUP_SET: view.sets,
        keys.SPEC_NETWORK: view.networks,
        keys.SPEC_FENCE_DEVICE: view.fence_devices,
        keys.SPEC_ALERT_RECEIVER: view.alert_receivers,
        keys.SPEC_CHECK: view.checks,
        keys.SPEC_RESOURCE_TYPE: view.registered_types,
    }
    prefix = next((prefix for prefix in tables if key.startswith(prefix)), None)
    own = key.removeprefix(prefix or "")
    return tables[prefix].get(int(own) if prefix == keys.SPEC_NODE else own) if prefix is not None else None


def spec_to_dict(record: Value) -> JsonObject:
    """Return a record as a plain dict. It contains the names of secrets, but not their values."""
    if isinstance(record, AlertReceiver | FenceDevice | ResourceSpec):
        record = without_secret_values(record)
    made: JsonObject = decode(encode(record), dict[str, Any])
    return made


def cached_spec_dict(view: ClusterView, key: str) -> JsonObject | None:
    """Return the cached spec under this key as a plain dict."""
    known = cached_spec(view, key)
    return spec_to_dict(known.record) if known is not None else None


def spec_from_dict(key: str, value: JsonObject) -> Value:
    """Convert a plain dict back into the record for this key. Raises CorruptData if it is invalid."""
    found = spec_class_of(key)
    assert found is not None, key
    return decode(encode(value), found[1], key)


def flatten_spec(key: str, value: JsonObject | None) -> dict[str, Any]:
    """Return all fields of a spec with their values, including defaults.

    Entries of nested mappings get dotted names. Raises CorruptData if the spec is invalid.
    """
    if value is None:
        return {}
    record = spec_from_dict(key, value)
    made: dict[str, Any] = {}
    for name, field_value in field_values(record).items():
        content: Any = decode(encode(field_value), object)
        if isinstance(content, dict):
            made |= {f"{name}.{entry}": inner for entry, inner in content.items()}
        else:
            made[name] = content
    return made


def changed_fields(before: Mapping[str, Any], after: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the names of the fields that differ between two versions of a spec."""
    return tuple(name for name in dict.fromkeys((*before, *after)) if before.get(name) != after.get(name))


def diff_object(
    view: ClusterView, key: str, before: JsonObject | None, after: JsonObject | None
) -> ObjectChange | None:
    """Return the diff between two versions of an object, or None if they are equal.

    References to other objects are shown with the current names of those objects.
    """
    found = spec_class_of(key)
    if found is None or before == after:
        return None
    old, new = flatten_spec(key, before), flatten_spec(key, after)
    action: ChangeAction = "changed" if before is not None and after is not None else "removed" if before else "added"
    fields = tuple(
        _field_change(view, name, old.get(name), new.get(name))
        for name in changed_fields(old, new)
        if action == "changed" or (old or new).get(name) not in ("", [], None)
    )
    record = spec_from_dict(key, after or before or {}) if key.startswith(keys.SPEC_RESOURCE) else None
    name = view.resource_name(record) if isinstance(record, ResourceSpec) else spec_name(key, before, after)
    return ObjectChange(action=action, kind=found[0], name=name, key=key, fields=fields)


def _field_change(view: ClusterView, field: str, before: Any, after: Any) -> FieldChange:  # noqa: ANN401 - JSON
    """Describe a field's change for the history. Mask secrets and code, as all users can read the history."""
    if field == "code":
        old, new = (code_digest(code.encode()) if isinstance(code, str) else None for code in (before, after))
        return FieldChange(field="version", before=old, after=new)
    if field.startswith("properties."):
        return FieldChange(field=key_with_node_name(view, field), before=before, after=after)
    if field.startswith("secrets."):
        word = "(another value)" if before and after else "(set)"
        return FieldChange(field=field, before="(set)" if before else None, after=word if after else None)
    return FieldChange(field=field, before=_ids_to_names(view, field, before), after=_ids_to_names(view, field, after))


def spec_name(key: str, before: JsonObject | None, after: JsonObject | None) -> str:
    """Return an object's name from its old and new spec, preferring the new one. Fall back on its store key."""
    return str((after or before or {}).get("name") or key.rpartition("/")[2])


def _ids_to_names(view: ClusterView, field: str, value: Any) -> Any:  # noqa: ANN401 - JSON is what it is

    def name(own: str) -> str:
        known = view.resources.get(own) or view.groups.get(own) or view.sets.get(own)
        return known.record.name if known is not None else own

    if field in {"preferred_owners", "possible_owners"} and isinstance(value, list):
        return [node_name(view, node) for node in value]
    if field in {"starts_after", "groups"} and isinstance(value, list):
        return [name(entry) for entry in value]
    if field == "group" and isinstance(value, str):
        return name(value)
    if field == "depends_on" and isinstance(value, list):
        return format_dependency(tuple(tuple(part) for part in value), name)
    return value
