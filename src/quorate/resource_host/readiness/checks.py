"""Run all readiness checks of resources: those of their types, and those that every resource gets."""

from __future__ import annotations

import contextlib
import errno
import glob
import pwd
import re
import shlex
import signal
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path
from typing import Final

from quorate.adapters.packages import PackageQueryFailed, find_packages
from quorate.files.listening import listening_program
from quorate.files.path_permissions import writable_argument_problem
from quorate.files.path_uses import path_checks
from quorate.model.base import LocalValue, replace
from quorate.model.resources.node_check import NodeCheck, negated
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.readiness import (
    CONFIG_TEST_TIMEOUT_S,
    RESOURCE_CHECK_TIMEOUT_S,
    USER_ID_CHECK_CODE,
    Finding,
    ReadinessBatch,
    ReadinessRequest,
    ResourceReadiness,
)
from quorate.model.resources.resource_type import Manifest, resolve_properties
from quorate.model.resources.units import unit_name_of_type
from quorate.model.security.secret_mask import SecretMask
from quorate.model.security.secret_rule import substrings_to_mask
from quorate.model.text.error_lines import error_lines
from quorate.resource_host.node_check import MAX_CHECK_MESSAGE_LENGTH, MAX_REPORTED_CHECKS, ReadOnlyContext
from quorate.resource_host.readiness.compared_files import MAX_FILES, FileSelection, TooManyFiles, compare, is_below
from quorate.resource_host.readiness.programs import OneShotProcesses, kill_leftovers, run_program
from quorate.resource_host.readiness.units import Unit, check_requirements, read_unit
from quorate.resource_host.type_code import call_type_method, sanitize_report_text
from quorate.resources import UnknownType, canonical_built_in_name, find_type
from quorate.resources.program_checks import check_program
from quorate.resources.redis.foreign_configuration import lacks_append_only_file
from quorate.resources.server_ports import try_bind
from quorate.runtime import file_status
from quorate.sdk.facilities import CannotStart, Program

EXIT_NOT_CHECKED: Final = 77
"""The exit status with which a configuration test says that it cannot judge, as in Automake's tests."""
MAX_EXAMINED_FILES: Final = 200
"""How many files near the top of a file system are examined to find the users that own its data."""
_TYPES_OF_ANY_PROGRAM: Final = frozenset({"generic_application", "generic_script", "container"})
"""Like a unit, these types know nothing about the configuration of what they run."""
_SYSTEM_DIRECTORIES: Final = ("/bin", "/etc", "/sbin", "/usr")
_PATH_OR_ADDRESS: Final = re.compile(r"/[^\s\"'`:,;()<>\[\]]+|\d+(?:\.\d+){3}|(?<=\[)[0-9a-f:]+(?=\])")
_MISSING_ADDRESS: Final = re.compile(r"cannot assign|EADDRNOTAVAIL|not available|\bbind\b.* failed", re.IGNORECASE)
_MISSING_FILE: Final = re.compile(
    r"no such|not (exist|found|readable|accessible|a (valid )?directory|a file)|n't exist|missing|ENOENT|error opening"
    r"|(cannot|can't|could not|couldn't|unable to|failed to) (open|load|read|access|stat|find|create|change)",
    re.IGNORECASE,
)


class _Checked(LocalValue):
    result: ResourceReadiness
    files: FileSelection | None


async def check_resources(batch: ReadinessBatch) -> dict[str, ResourceReadiness]:
    """Check resources one by one. If one takes too long, SIGALRM kills this process, even inside a system call."""
    checked = dict[str, _Checked]()
    for request in batch.requests:
        signal.alarm(RESOURCE_CHECK_TIMEOUT_S)
        checked[request.resource_id] = await _check(request, batch)
        kill_leftovers()
    signal.alarm(RESOURCE_CHECK_TIMEOUT_S)
    results = {own: one.result for own, one in checked.items()}
    selections = {own: one.files for own, one in checked.items() if one.files is not None}
    try:
        packages = await find_packages(
            {path for one in selections.values() for path in (*one.programs, one.unit_file) if path}
        )
    except PackageQueryFailed as problem:
        return results | {own: _not_compared(results[own], str(problem)) for own in selections}
    for own, selection in selections.items():
        signal.alarm(RESOURCE_CHECK_TIMEOUT_S)
        try:
            results[own] = replace(results[own], items=compare(selection, packages, batch.digest_key))
        except TooManyFiles:
            why = f"there are more than {MAX_FILES}; exclude some with config_paths_excluded"
            results[own] = _not_compared(results[own], why)
    signal.alarm(0)
    return results


def _not_compared(result: ResourceReadiness, why: str) -> ResourceReadiness:
    finding = Finding(code="files_compared", what=f"the files are not compared: {why}", is_checked=False)
    return replace(result, findings=(*result.findings, finding))


async def _check(request: ReadinessRequest, batch: ReadinessBatch) -> _Checked:
    secrets = batch.secrets.get(request.resource_id, {})
    parts = (substrings_to_mask(value, has_names=isinstance(value, list)) for value in secrets.values())
    mask, checks, unit = SecretMask(part for one in parts for part in one), list[NodeCheck](), None
    try:
        kind = find_type(request.type)
        values = resolve_properties(kind.manifest, request.properties, request.secret_names)
        context = ReadOnlyContext(request.name, batch.node, values, secrets)
        context.resource_id, context.processes = request.resource_id, OneShotProcesses()
        checks += await call_type_method(lambda: kind(context).check_readiness(request))
        if not canonical_built_in_name(request.type) and not unit_name_of_type(request.type) and request.waits_for:
            # Nobody knows what such a type needs of the resources before it.
            why = f"{request.waits_for[0]} does not run on this node"
            checks = [one if one.passed or one.file else replace(one, not_checked=why) for one in checks]
        if (name := unit_name_of_type(request.type)) and all(one.passed for one in checks):
            unit = await read_unit(name)
            checks += (*unit.checks(), *await check_requirements(unit))
        is_installed = all(one.passed for one in checks if one.code.endswith(("_exists", "_installed")))
        checks += (*_path_checks(kind.manifest, values), *_port_checks(request), *_user_id_checks(request))
        checks += _health_check_requirements(request)
        checks += (
            NodeCheck(code="files_compared", words=f"{path} is equal", passed=True, not_checked="it matches no file")
            for path in request.config_paths
            if not _expanded(path) and not is_below(path, batch.moving_paths)
        )
        checks += await _config_test(request, values, unit) if is_installed else ()
    except UnknownType as problem:
        words = f"the resource type {request.type} can be used"
        checks.append(NodeCheck(code="type_usable", words=words, passed=False, reason=str(problem)))
    except Exception as problem:  # noqa: BLE001 - the code of the type can raise anything
        words, why = f"{request.name} can start", "the check itself has failed"
        checks.append(NodeCheck(code="check_ended", words=words, passed=False, not_checked=why, output=repr(problem)))
    absent = (*batch.absent, *(unit.made_at_start if unit is not None and not request.is_running else ()))
    findings = dict.fromkeys(
        _finding(one, batch.absent if one.code == "writable" else absent, mask)
        for one in checks
        if one.not_checked or not one.passed
    )
    owners = _file_owners(request.mount_point) if request.is_running and request.mount_point else {}
    exec_start = unit.settings["ExecStart"] if unit is not None else ""
    result = ResourceReadiness(
        findings=tuple(findings)[:MAX_REPORTED_CHECKS],
        file_owners=owners,
        lacks_append_only_file=lacks_append_only_file(request.type, request.properties, exec_start),
    )
    is_missing = any(not one.passed for one in checks if one.code in {"unit_exists", "unit_usable", "type_usable"})
    return _Checked(result, None if is_missing else _selection(request, checks, unit, batch.moving_paths))


def _selection(
    request: ReadinessRequest, checks: Sequence[NodeCheck], unit: Unit | None, moving_paths: Sequence[str]
) -> FileSelection | None:
    compared = () if request.has_node_values else [one for one in checks if one.file]
    programs = tuple(dict.fromkeys(one.file for one in compared if not one.version))
    versions = {one.file: (one.version, one.version_s) for one in compared if one.version}
    paths = (
        *(path for one in request.config_paths for path in _expanded(one) or [one]),
        *(unit.files if unit is not None else ()),
    )
    unit_file, user = (unit.settings["FragmentPath"], unit.settings["User"]) if unit is not None else ("", "")
    excluded = (*request.config_paths_excluded, *moving_paths)
    selection = FileSelection(programs, unit_file, paths, excluded, user, versions)
    return selection if programs or paths or versions else None


def _expanded(pattern: str) -> list[str]:
    return list(islice(glob.iglob(pattern), MAX_FILES + 1))  # noqa: PTH207 - the pattern is absolute


def _finding(check: NodeCheck, absent: Sequence[str], mask: SecretMask) -> Finding:
    def clean(text: str) -> str:
        return mask.mask_and_truncate(sanitize_report_text(mask.mask(text)), MAX_CHECK_MESSAGE_LENGTH)

    # A virtual IP in `words` is the subject of the check, as in "there is an interface for 192.0.2.10".
    named = [one for one in _PATH_OR_ADDRESS.findall(f"{check.words} {check.reason}") if one.startswith("/")]
    # A test also quotes a line with a typing error, so its words must say that the path or address is missing.
    for line in check.output.split(" / ") if check.code == "config_test" else ():
        words = _PATH_OR_ADDRESS.findall(line)
        named += (one for one in words if (_MISSING_FILE if one[0] == "/" else _MISSING_ADDRESS).search(line))
    missing = [one for one in absent for word in named if word == one or (word[0] == "/" and is_below(word, [one]))]
    if why := check.not_checked or (f"{missing[0]} is there only where its group runs" if missing else ""):
        what = f"it is not known if {check.words}: {why}"
        return Finding(code=check.code, what=clean(what), output=clean(check.output), is_checked=False)
    what = negated(check.words) + (f" ({check.reason})" if check.reason else "")
    return Finding(code=check.code, what=clean(what), output=clean(check.output), peer=check.peer)


def _path_checks(manifest: Manifest, values: Mapping[str, PropertyValue]) -> Iterator[NodeCheck]:
    """Yield the checks of root's paths that would refuse a start. The others only warn."""
    return (one for one in path_checks(manifest.properties, values) if "can become root" not in one.reason)


def _health_check_requirements(request: ReadinessRequest) -> Iterator[NodeCheck]:
    if not (path := request.health_check_program):
        return
    program, user = check_program("health_check", path, request.health_check_user or "root")
    if request.waits_for and not program.passed and not is_below(path, _SYSTEM_DIRECTORIES):
        # An agent or a script may mount a disk there.
        program = replace(program, not_checked=f"{request.waits_for[0]} does not run on this node")
    for one in (program, user):
        yield replace(one, reason=f"{one.reason}; the health check needs it".removeprefix("; "), file="")


def _port_checks(request: ReadinessRequest) -> Iterator[NodeCheck]:
    for address, port in request.ports:
        could_conflict = try_bind(address, port) in {errno.EADDRINUSE, errno.EADDRNOTAVAIL}
        if could_conflict and (program := listening_program(address, port)):
            words = f"the port {port} is free"
            yield NodeCheck(code="port_free", words=words, passed=False, reason=f"{program} uses port {port}")


def _file_owners(mount_point: str) -> dict[str, str]:
    def entries() -> Iterator[Path]:
        yield Path(mount_point)
        for depth in ("*", "*/*", "*/*/*"):
            yield from file_status.glob(Path(mount_point), depth)

    user_ids, found = set[int](), dict[str, str]()
    with contextlib.suppress(OSError):
        user_ids.update(path.lstat().st_uid for path in islice(entries(), MAX_EXAMINED_FILES))
    for user_id in sorted(user_ids - {0})[:MAX_REPORTED_CHECKS]:
        with contextlib.suppress(KeyError):
            account = pwd.getpwuid(user_id)
            found[account.pw_name] = f"{account.pw_uid}:{account.pw_gid}"
    return found


def _user_id_checks(request: ReadinessRequest) -> Iterator[NodeCheck]:
    for name, wanted in request.file_owners.items():
        with contextlib.suppress(KeyError):  # a resource that needs the user reports that it is missing
            account = pwd.getpwnam(name)
            own, node = f"{account.pw_uid}:{account.pw_gid}", request.file_owners_node
            yield NodeCheck(
                code=USER_ID_CHECK_CODE,
                words=f"the UID of the user {name} is the same as on {node}",
                passed=own.partition(":")[0] == wanted.partition(":")[0],
                reason=f"UID:GID is {own} here, but its files on {request.name} have {wanted}",
            )


async def _config_test(
    request: ReadinessRequest, values: Mapping[str, PropertyValue], unit: Unit | None
) -> tuple[NodeCheck, ...]:
    argv = tuple(shlex.split(request.config_test)) or (unit.config_test() if unit is not None else ())
    if not argv:
        return (_no_config_test(request),) if unit is not None or request.type in _TYPES_OF_ANY_PROGRAM else ()
    shown = f"the config_test {argv[0]}" if request.config_test else f"{Path(argv[0]).name} {argv[1]}"
    check = NodeCheck(code="config_test", words=f"{shown} passes", passed=True)
    if unit is not None and unit.is_isolated:
        return (replace(check, not_checked="the unit has its own root directory or a dynamic user"),)
    # The user of a container exists only in its image.
    user = str(values.get("user") or "") if request.type != "container" else ""
    user, group = (unit.settings["User"], unit.settings["Group"]) if unit is not None else (user, "")
    if user in {"", "root", "0"} and (risk := writable_argument_problem(argv, ())):
        return (replace(check, not_checked=f"the test would run as root, but {risk}"),)
    given = values.get("environment")
    own = dict(str(entry).split("=", 1) for entry in given if "=" in str(entry)) if isinstance(given, list) else {}
    program = Program(arguments=argv, user=user, environment=unit.environment() if unit is not None else own)
    try:
        result = await run_program(program, CONFIG_TEST_TIMEOUT_S, group)
    except CannotStart as problem:
        return (replace(check, passed=False, reason=str(problem)),)
    if result.exit_code == EXIT_NOT_CHECKED:
        return (replace(check, not_checked="the test says that it cannot judge", output=error_lines(result.output)),)
    reason = f"it did not exit within {CONFIG_TEST_TIMEOUT_S:g} s" if result.exit_code is None else ""
    output = error_lines(result.output) or f"it {result.words}, and printed nothing"
    output += "".join(f" ({path} does not exist)" for path in _missing_paths(argv[1:]) if path not in output)
    return (replace(check, passed=result.exit_code == 0, reason=reason, output=output),)


def _no_config_test(request: ReadinessRequest) -> NodeCheck:
    why = "there is no test for this program; set the property config_test to a command that tests it"
    why += "" if request.config_paths else ", or config_paths to the files that must be equal on all nodes"
    return NodeCheck(code="no_config_test", words="the program accepts its configuration", passed=True, not_checked=why)


def _missing_paths(arguments: Sequence[str]) -> list[str]:
    """Return the arguments that name no file. A test may fail silently because they are on the group's disk."""
    return [word for word in arguments if word.startswith("/") and not file_status.exists(Path(word))]
