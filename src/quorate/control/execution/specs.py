"""Convert specs (the stored configuration records of objects) to plain dicts, and diff two versions of a spec.

For a diff, nested mappings are flattened to dotted names, such as `properties.address`, so that each changed property
is listed separately.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from quorate.control.execution.per_node_properties import key_with_node_name
from quorate.control.execution.secret_values import SecretHolder, without_secret_values
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import Value, decode, encode, field_values, replace
from quorate.model.history.changes import ChangeAction, FieldChange, JsonObject, ObjectChange
from quorate.model.kinds import KINDS_BY_NAME, Kind, Specs, kind_of_key, name_of
from quorate.model.resources.dependency import format_dependency
from quorate.model.resources.registered_type import code_digest
from quorate.model.resources.workload import ResourceSpec


def spec_to_dict(record: Value) -> JsonObject:
    """Return a record as a plain dict. It contains the names of secrets, but not their values."""
    if isinstance(record, SecretHolder):
        record = without_secret_values(record)
    made: JsonObject = decode(encode(record), dict[str, Any])
    return made


def cached_spec_dict(view: ClusterView, key: str) -> JsonObject | None:
    """Return the cached spec under this key as a plain dict."""
    spec = view.spec(key)
    return spec_to_dict(spec) if spec is not None else None


def spec_from_dict(key: str, value: JsonObject) -> Value:
    """Convert a plain dict back into the record for this key. Raises CorruptData if it is invalid."""
    kind: Kind[Value] | None = kind_of_key(key)
    assert kind is not None, key
    return decode(encode(value), kind.spec, key)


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
    kind = kind_of_key(key)
    if kind is None or before == after:
        return None
    old, new = flatten_spec(key, before), flatten_spec(key, after)
    action: ChangeAction = "changed" if before is not None and after is not None else "removed" if before else "added"
    fields = tuple(
        field_change(view, kind, name, old.get(name), new.get(name))
        for name in changed_fields(old, new)
        if action == "changed" or (old or new).get(name) not in ("", [], None)
    )
    record = spec_from_dict(key, after or before or {}) if key.startswith(keys.SPEC_RESOURCE) else None
    name = view.resource_name(record) if isinstance(record, ResourceSpec) else spec_name(key, before, after)
    return ObjectChange(action=action, kind=kind.name, name=name, key=key, fields=fields)


def with_missing_objects(view: ClusterView, records: Iterable[tuple[str, JsonObject | None]]) -> ClusterView:
    """Return a view that also has those of the `records` that `view` lacks, so that a diff can name them."""
    missing = [(key, encode(one)) for key, one in records if one is not None and view.spec(key) is None]
    return view.copy_with_writes(missing) if missing else view


def diff_specs(view: ClusterView, wanted: Specs) -> tuple[ObjectChange, ...]:
    """Return the diff of each object in `wanted` that differs from its record in `view`. A deletion has no fields."""
    dicts = {key: spec_to_dict(spec) for key, spec in wanted.items() if spec is not None}
    found = filter(None, (diff_object(view, key, cached_spec_dict(view, key), dicts.get(key)) for key in wanted))
    return tuple(replace(one, fields=()) if one.action == "removed" else one for one in found)


def field_change(view: ClusterView, kind: Kind[Any], field: str, before: Any, after: Any) -> FieldChange:  # noqa: ANN401 - JSON
    """Describe a field's change for the history. Mask secrets and code, as all users can read the history."""
    if field == "code":
        old, new = (code_digest(code.encode()) if isinstance(code, str) else None for code in (before, after))
        return FieldChange(field="version", before=old, after=new)
    if field.startswith("properties."):
        return FieldChange(field=key_with_node_name(view, field), before=before, after=after)
    if field.startswith("secrets."):
        word = "(another value)" if before and after else "(set)"
        return FieldChange(field=field, before="(set)" if before else None, after=word if after else None)
    own, dot, entry = field.partition(".")
    targets = [KINDS_BY_NAME[one.to] for one in kind.references if one.field == own and not one.by_name]
    if targets and dot:
        return FieldChange(field=f"{own}.{_names(view, targets, entry)}", before=before, after=after)
    if targets:
        before, after = (_names(view, targets, value) for value in (before, after))
    if field == "depends_on":
        before, after = (None if value is None else format_dependency(value) for value in (before, after))
    return FieldChange(field=field, before=before, after=after)


def spec_name(key: str, before: JsonObject | None, after: JsonObject | None) -> str:
    """Return an object's name from its old and new spec, preferring the new one. Fall back on its store key."""
    return str((after or before or {}).get("name") or key.rpartition("/")[2])


def _names(view: ClusterView, kinds: Sequence[Kind[Any]], ids: Any) -> Any:  # noqa: ANN401 - JSON is what it is
    if isinstance(ids, list):
        return [_names(view, kinds, one) for one in ids]
    found = (name_of(spec) for kind in kinds if (spec := view.spec(f"{kind.prefix}{ids}")) is not None)
    return next(found, node_name(view, ids) if ids and isinstance(ids, int) else ids)
