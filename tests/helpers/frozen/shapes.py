"""Describes what stored data mean to the code that is imported: stored names, defaults and possible values."""

import json

import msgspec
from msgspec import inspect

from frozen.records import PLACES, find, record_class
from quorate import resources

REQUIRED = "required"
BUILT_IN_TYPES = getattr(resources, "BUILT_IN_TYPES", None) or resources.BUILT_IN


def stored_names(type_name, values):
    translate = find("with_stored_names")
    return translate(type_name, values) if translate else values


def shapes():
    """Return, for each stored field and each property of a built-in type, its default and then what it can hold."""
    found = {}
    for place in PLACES:
        if kind := record_class(place):
            _describe(inspect.type_info(kind), f"{place}: ", found, ())
    for name in (*BUILT_IN_TYPES, "systemd:any"):
        for stored, one in stored_names(
            name, {one.name: one for one in resources.find_manifest(name).properties}
        ).items():
            holds = sorted(map(json.dumps, one.choices)) or [one.kind.value]
            found[f"type {name}: .{stored}"] = [REQUIRED if one.required else _default(one.default), *holds]
    return found


def differences(released, today):
    """Return a line for each way in which today's code would read the data of a release differently."""
    lines = []
    for field, (default, *holds) in released.items():
        if field not in today:
            lines.append(f"{field} is gone")
            continue
        if today[field][0] != default:
            lines.append(f"{field} had {default}, and has {today[field][0]}")
        lines += [f"{field} refuses {one}" for one in holds if not _accepts(today[field][1:], one)]
    records = {field.rpartition(".")[0] for field in released}
    for field, (default, *_) in today.items():
        if default == REQUIRED and field not in released and field.rpartition(".")[0] in records:
            lines.append(f"{field} is new, and has no default")
    return lines


def _accepts(holds, value):
    path, _, leaf = value.rpartition("]")
    wider = ("str", "string") if leaf.startswith('"') else {"int": ("float",), "integer": ("number",)}.get(leaf, ())
    return any(f"{path}{']' * bool(path)}{one}" in holds for one in (leaf, "any", *wider))


def _default(value):
    return f"default {json.dumps(msgspec.to_builtins(value), sort_keys=True)}"


def _describe(info, path, found, parents):
    """Return what a type can hold, and add the fields of its records to `found`. `[]` is any entry of a container."""

    def inner(entry, step):
        return [step + one for one in _describe(entry, path + step, found, parents)]

    match info:
        case inspect.Metadata():
            return inner(info.type, "")
        case inspect.UnionType():
            return [one for entry in info.types for one in inner(entry, "")]
        case inspect.LiteralType():
            return [json.dumps(one) for one in info.values]
        case inspect.EnumType():
            return [json.dumps(one.value) for one in info.cls]
        case inspect.CollectionType():
            return ["list", *inner(info.item_type, "[]")]
        case inspect.TupleType():
            return ["list", *(one for at, entry in enumerate(info.item_types) for one in inner(entry, f"[{at}]"))]
        case inspect.DictType():
            return ["object", *inner(info.value_type, "[]")]
        case inspect.StructType() | inspect.DataclassType():
            tag = f"<{info.tag_field}={info.tag}>" if getattr(info, "tag", None) else ""
            for one in () if info.cls in parents else info.fields:
                at = f"{path}{tag}.{one.encode_name}"
                default = one.default if one.default_factory is msgspec.NODEFAULT else one.default_factory()
                holds = _describe(one.type, at, found, (*parents, info.cls))
                found[at] = [REQUIRED if one.required else _default(default), *sorted(set(holds))]
            return ["object"]
    return [type(info).__name__.removesuffix("Type").lower()]
