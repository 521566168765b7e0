"""Find and load custom (third-party) resource types.

A type name such as `disk_scrub` is looked up in three places, in this order. First come the types registered with the
cluster, then /etc/quorate/types/disk_scrub.py, then the Python entry points in `quorate.types`. A name of the form
`module:Class` is imported directly.

The daemon never imports a custom type, because code that hangs would stall the whole node. Instead, the daemon reads
the type's manifest in a subprocess (`read_manifest`).
"""

from __future__ import annotations

import functools
import importlib
import os
import re
import sys
import time
import types
from collections.abc import Callable
from importlib.metadata import EntryPoint, entry_points
from pathlib import Path
from typing import Final

import msgspec

from quorate.files.path_permissions import writable_file_problem
from quorate.model.base import CorruptData, Value, decode, encode, prepare_for_decoding, replace
from quorate.model.problems import has_errors, quote_name
from quorate.model.resources.registered_type import TYPE_NAME_PATTERN, code_digest
from quorate.model.resources.resource_type import Manifest, check_manifest
from quorate.runtime import file_status
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.command_lines import python_module_argv
from quorate.runtime.process_setup import quorate_environment
from quorate.sdk.error_location import describe_error
from quorate.sdk.resource_type import ResourceType

ENTRY_POINT_GROUP: Final = "quorate.types"
TYPE_LOAD_TIMEOUT_S: Final = 10.0
TYPE_LOAD_RETRY_DELAY_S: Final = 60.0
"""Seconds before retrying a type whose load timed out. The machine may have been busy."""

_CLASS: Final = re.compile(r"[\w.]{1,200}:\w{1,100}")


class TypeLoadError(ValueError):
    """Raised if this node cannot find or load a custom resource type. The message says why."""


class _NoResponse(Exception):
    """Raised if the subprocess that loads a type returns no valid response."""


class ManifestResult(Value, frozen=True, kw_only=True):
    """The result of the subprocess that loads a type: the manifest, or why the type is unusable."""

    manifest: Manifest | None = None
    problem: str = ""


def types_directory() -> Path:
    """Return the directory in which an administrator installs custom resource types on this node."""
    return Path(os.environ.get("QUORATE_ROOT", "/")) / "etc/quorate/types"


def _registered_directory() -> Path:
    return Path(os.environ.get("QUORATE_ROOT", "/")) / "var/lib/quorate/types"


def _directories() -> list[Path]:
    """Return the directories to search for custom resource types, omitting any that this user cannot read."""
    return [
        directory
        for directory in (_registered_directory(), types_directory())
        if os.access(directory, os.R_OK | os.X_OK)
    ]


def find_type_file(name: str) -> Path | None:
    """Return the source file of a custom resource type on this node, or None if there is no such file."""
    files = (directory / f"{name}.py" for directory in _directories() if TYPE_NAME_PATTERN.fullmatch(name))
    return next((file for file in files if file_status.exists(file)), None)


def custom_type_names() -> tuple[str, ...]:
    """Return the names of all custom resource types on this node, from files and installed packages."""
    names = {
        path.stem
        for directory in _directories()
        for path in file_status.glob(directory, "*.py")
        if TYPE_NAME_PATTERN.fullmatch(path.stem)
    }
    return tuple(sorted(names | set(entry_points(group=ENTRY_POINT_GROUP).names)))


def load_type(name: str) -> type[ResourceType]:
    """Import a custom resource type, and return its class. May raise TypeLoadError.

    A type file is reloaded if it has changed. A package is loaded only once per process.
    """
    location = _locate(name)
    return load_type_class(location, _mtime_ns(location))


def read_manifest(name: str) -> Manifest:
    """Return the manifest of a type without loading its code into this process. May raise TypeLoadError.

    The result is cached until the type's file or package version changes.
    """
    location = _locate(name)
    version = f"{location} {_mtime_ns(location)} {_package_version(name)}"
    timed_out = TypeLoadError(f"{location} was not loaded within {TYPE_LOAD_TIMEOUT_S:g} s, or terminated the process")
    if time.monotonic() < _retry_at_s.get((name, version), 0.0):
        raise timed_out
    try:
        result = _read_cached(name, version)
    except _NoResponse:
        _retry_at_s[name, version] = time.monotonic() + TYPE_LOAD_RETRY_DELAY_S
        raise timed_out from None
    if result.manifest is None:
        raise TypeLoadError(result.problem)
    return result.manifest


def read_manifest_from_source(name: str, code: str) -> Manifest:
    """Run a resource type's source code in a subprocess, and return its manifest. May raise TypeLoadError."""
    try:
        result = _run_reader(name, "-", code=code.encode())
    except _NoResponse:
        raise TypeLoadError(f"it was not loaded within {TYPE_LOAD_TIMEOUT_S:g} s, or terminated the process") from None
    if result.manifest is None:
        raise TypeLoadError(result.problem)
    return result.manifest


def _locate(name: str) -> Path | str:
    if ":" in name:
        if not _CLASS.fullmatch(name):
            raise TypeLoadError(f"{quote_name(name)} does not have the form module:Class")
        return name
    if path := find_type_file(name):
        return path
    if TYPE_NAME_PATTERN.fullmatch(name) and (entry_point := _entry_point(name)):
        return entry_point.value
    raise TypeLoadError(f"this node has no resource type {name}")


def _entry_point(name: str) -> EntryPoint | None:
    return next(iter(entry_points(group=ENTRY_POINT_GROUP, name=name)), None)


def _package_version(name: str) -> str:
    entry_point = _entry_point(name)
    package = entry_point.dist if entry_point is not None else None
    return f"{package.name} {package.version}" if package is not None else ""


def load_versioned_manifest(name: str) -> Manifest:
    """Load a type, and return its manifest with the version of its code. May raise TypeLoadError.

    The version is the package version, or a prefix of the file's digest.
    """
    kind, location = load_type(name), _locate(name)
    version = "" if isinstance(location, Path) else _package_version(name)
    path = getattr(sys.modules[kind.__module__], "__file__", None)
    if not version and path:
        version = code_digest(Path(path).read_bytes())
    is_registered = isinstance(location, Path) and location.parent == _registered_directory()
    return replace(kind.manifest, code_version=version, is_registered=is_registered)


def load_manifest_from_source(name: str, code: bytes) -> Manifest:
    """Run a resource type's source code in this process, and return its manifest. May raise TypeLoadError."""
    path = Path(f"{name}.py")
    return _load_checked(path, lambda: _class_in_code(path, code)).manifest


def _mtime_ns(location: Path | str) -> int:
    return location.stat().st_mtime_ns if isinstance(location, Path) and file_status.exists(location) else 0


@functools.cache
def load_type_class(location: Path | str, mtime_ns: int = 0) -> type[ResourceType]:
    """Load the class of a type from a file or from the import path `module:Class`. May raise TypeLoadError.

    `mtime_ns` is only part of the cache key, so that a changed file is reloaded.
    """
    del mtime_ns
    return _load_checked(
        location, lambda: _class_in_file(location) if isinstance(location, Path) else _class_in_package(location)
    )


def _load_checked(location: Path | str, load: Callable[[], object]) -> type[ResourceType]:
    try:
        found = load()
    except TypeLoadError:
        raise
    except (Exception, SystemExit) as problem:
        raise TypeLoadError(f"{location} cannot be loaded: {describe_error(problem, location)}") from problem
    if not (isinstance(found, type) and issubclass(found, ResourceType) and hasattr(found, "manifest")):
        raise TypeLoadError(f"{location} is not a resource type with a manifest")
    try:
        # Authors can pass values of any type. The round trip validates them and converts strings such as kind="integer"
        # to enum members.
        found.manifest = decode(encode(found.manifest), Manifest, "manifest")
    except (CorruptData, TypeError) as problem:
        raise TypeLoadError(f"the manifest in {location} has a value of a wrong type: {problem}") from problem
    faults = check_manifest(found.manifest)
    if has_errors(faults):
        raise TypeLoadError(f"the manifest in {location} is not valid: {'; '.join(fault.what for fault in faults)}")
    return found


def _class_in_file(path: Path) -> object:
    if reason := writable_file_problem(str(path.absolute())):
        raise TypeLoadError(f"{path} must not run as root, because {reason}")
    if not file_status.is_file(path):
        raise TypeLoadError(f"{path} is missing, or is not a regular file")
    return _class_in_code(path, path.read_bytes())


def _class_in_code(path: Path, code: bytes) -> object:
    module = types.ModuleType(f"quorate_type_{path.stem}")
    module.__file__ = str(path)
    sys.modules[module.__name__] = module  # dataclasses look up their module there
    exec(compile(code, path, "exec"), module.__dict__)  # noqa: S102 - it comes from root or an administrator
    others: list[str] = []
    for one in vars(module).values():
        if isinstance(one, type) and issubclass(one, ResourceType) and one.__module__ == module.__name__:
            manifest = getattr(one, "manifest", None)
            if isinstance(manifest, Manifest) and manifest.name == path.stem:
                return one
            others += [manifest.name] if isinstance(manifest, Manifest) else []
    only = f", but only {', '.join(others)}; the file and the type must have the same name" if others else ""
    raise TypeLoadError(f"{path} has no resource type whose manifest has the name {path.stem}{only}")


def _class_in_package(location: str) -> object:
    module_name, _, class_name = location.partition(":")
    return getattr(importlib.import_module(module_name), class_name)


@functools.lru_cache(maxsize=512)
def _read_cached(name: str, version: str) -> ManifestResult:
    """Load a type in a subprocess, and cache the result. `version` is only part of the cache key.

    Raise `_NoResponse` if the subprocess does not respond. This failure is not cached.
    """
    del version
    return _run_reader(name)


def _run_reader(*arguments: str, code: bytes = b"") -> ManifestResult:
    argv = python_module_argv("quorate.resources.loading.manifest_reader", *arguments)
    text = (
        ChildProgram(
            argv, timeout_s=TYPE_LOAD_TIMEOUT_S, input=code, errors="dropped", environment=quorate_environment()
        )
        .run_blocking()
        .output
    )
    try:
        return msgspec.json.decode(text, type=prepare_for_decoding(ManifestResult))
    except msgspec.DecodeError:
        raise _NoResponse from None


_retry_at_s: Final[dict[tuple[str, str], float]] = {}
