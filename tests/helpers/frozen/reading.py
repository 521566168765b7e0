"""Reads frozen data with the code that is imported, and returns plain values with all defaults filled in."""

import base64
import enum
import json
from collections.abc import Mapping

import msgspec

from frozen.records import BESIDE_DATA, IN_FILES, IN_STORE, IN_VALUES, PLAIN_KEYS, place_of, record_class
from frozen.shapes import BUILT_IN_TYPES, stored_names
from quorate.adapters.quorum_storage import claim_block
from quorate.model.base import decode
from quorate.resources import find_manifest
from quorate.wire import seen_logs
from quorate.wire.backup_archive import read_archive


class Record(dict):
    """The fields of a record, by their stored names. Unlike other mappings, it may gain entries in a later release."""


def plain(value):
    match value:
        case msgspec.Struct():
            names = zip(value.__struct_encode_fields__, value.__struct_fields__, strict=True)
            return Record({stored: plain(getattr(value, name)) for stored, name in names})
        case Mapping():
            return {str(plain(key)): plain(entry) for key, entry in value.items()}
        case list() | tuple():
            return [plain(entry) for entry in value]
        case set() | frozenset():
            return sorted(plain(entry) for entry in value)
        case enum.Enum():
            return value.value
    return msgspec.to_builtins(value)


def without_new_fields(today, released):
    """Return what today's code has read, without the fields of records that the release did not have."""
    if isinstance(today, dict) and isinstance(released, dict):
        kept = (key for key in today if key in released or not isinstance(today, Record))
        return {key: without_new_fields(today[key], released.get(key)) for key in kept}
    if isinstance(today, list) and isinstance(released, list) and len(today) == len(released):
        return [without_new_fields(*pair) for pair in zip(today, released, strict=True)]
    return today


def read_keys(values):
    """Read the keys of a store. Fail for a key that `records.py` does not know."""
    found = {}
    for key, value in values.items():
        place = place_of(key, IN_STORE)
        assert place or place_of(key, PLAIN_KEYS), f"add the key {key} to tests/helpers/frozen/records.py"
        found[key] = plain(decode(value, record_class(place), key) if place else value)
        for name, stored in found[key]["keys"].items() if place == "stored-values/*" else ():
            kind = record_class(IN_VALUES[place_of(name, IN_VALUES)])
            found[f"{key} {name}"] = plain(decode(base64.b64decode(stored["value"]), kind, name))
    return found


def read_backup(path):
    backup = read_archive(path.read_bytes(), path.name)
    return {"manifest": plain(backup.manifest), "keys": read_keys({one.key: one.value for one in backup.entries})}


def read_resources(dump):
    """Return the properties of each resource of a built-in type, with their defaults, by their stored names."""
    found = {}
    for key in (key for key in dump if key.startswith("spec/resource/")):
        spec = decode(base64.b64decode(dump[key]), record_class("spec/resource/*"), key)
        if spec.type in BUILT_IN_TYPES:
            defaults = {one.name: one.default for one in find_manifest(spec.type).properties if not one.secret}
            unknown = {name.partition("@")[0] for name in spec.properties} - defaults.keys()
            assert not unknown, f"{spec.type} has no property {unknown}"
            found[key] = Record(plain(stored_names(spec.type, {**defaults, **spec.properties})))
    return found


def read_everything(directory):
    dump = json.loads((directory / "store.json").read_text())
    keys = read_keys({key: base64.b64decode(value) for key, value in dump.items()})
    return {"keys": keys, "resources": read_resources(dump), "files": read_files(directory)}


def read_files(directory):
    """Read the files of the node, and those that types and tie-breakers keep beside their data."""
    found = {}
    for path in sorted(directory.rglob("*")):
        name = str(path.relative_to(directory))
        if place := place_of(name, IN_FILES) or BESIDE_DATA.get(place_of(name, BESIDE_DATA)):
            found[name] = plain(decode(path.read_bytes(), record_class(place), name))
        elif path.name in {"copy.tar", "backup.tar"}:
            found[name] = read_backup(path)
        elif path.name == "claim":
            found[name] = plain(claim_block.decode(path.read_bytes()))
        elif path.name == "seen-members.json":
            found[name] = plain(seen_logs.decode(path.read_bytes()))
        elif path.name == "node.toml":
            found[name] = plain(msgspec.toml.decode(path.read_bytes(), type=record_class("node.toml")))
    return found
