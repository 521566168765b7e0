"""Check that root can safely use the paths in a resource's properties.

Each property declares how its path is used (`PathUse`), and that determines the check. All functions read this node's
file system, and so can block on a hanging disk.
"""

from __future__ import annotations

import pwd
import shlex
import shutil
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, assert_never

from quorate.files.mounts import is_network_source
from quorate.files.path_permissions import (
    UNSAFE_PROGRAM_HINT,
    replaceable_path_problem,
    unsafe_symlink_problem,
    writable_argument_problem,
    writable_code_problem,
    writable_file_problem,
)
from quorate.model.resources.node_check import PATH_SAFE_CHECK_CODE, NodeCheck
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyValue
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding

PATH_USES_CHECKED_AT_START: Final = frozenset({PathUse.ROOT_OBEYS, PathUse.ROOT_PASSES_ON})
"""Uses that the resource host checks before it calls a type. The code that opens or executes a path checks the
others."""
PATH_USES_REQUIRING_SAFETY: Final = PATH_USES_CHECKED_AT_START | {PathUse.PROGRAM, PathUse.ROOT_OPENS}
"""Uses for which a failed check means that the path is rejected, or that root could run a user's code."""
PATH_CHECK_TIMEOUT_S: Final = 2.0
"""Seconds that a configuration change waits for a disk."""
UNSAFE_PATH_HINT: Final = "let only root change it, or use another path"


def path_checks(definitions: Iterable[PropertyDefinition], values: Mapping[str, PropertyValue]) -> Iterator[NodeCheck]:
    """Check that root can safely use the paths in a resource's properties, and yield the results."""
    for definition in definitions:
        paths = _paths(definition, values)
        if paths and (problems := _problems(definition, paths, values)) is not None:
            reason, description = next(filter(None, problems), ""), f"root can safely use {', '.join(paths)}"
            yield NodeCheck(
                code=PATH_SAFE_CHECK_CODE, words=description, passed=not reason, reason=reason, property=definition.name
            )


async def unsafe_path_error(
    definitions: Iterable[PropertyDefinition],
    values: Mapping[str, PropertyValue],
    uses: frozenset[PathUse],
    disk: DiskExecutor,
) -> str:
    """Check the path properties of the kinds in `uses`. Return why one is unsafe for root, or ""."""
    chosen = [one for one in definitions if one.path_use in uses and values.get(one.name)]
    if not chosen:
        return ""
    try:
        failed = await disk.run(lambda: [check for check in path_checks(chosen, values) if not check.passed])
    except DiskNotResponding as problem:
        return f"{', '.join(one.name for one in chosen)} cannot be checked: {problem}"
    return "; ".join(f"{check.property} is not safe: {check.reason}" for check in failed)


def _problems(
    definition: PropertyDefinition, paths: list[str], values: Mapping[str, PropertyValue]
) -> Iterable[str] | None:
    """For each path, return why root cannot safely use it, or "". Return None if no check applies."""
    match definition.path_use:
        case None | PathUse.NOT_ON_NODE:
            return None
        case PathUse.USER_ONLY | PathUse.PROGRAM if not _is_root(values.get("user")):
            return None
        case PathUse.PROGRAM:
            is_command = definition.form is PropertyForm.COMMAND_LINE
            return (_program_problem(shlex.split(text) if is_command else [text], values) for text in paths)
        case PathUse.ROOT_OBEYS | PathUse.USER_ONLY:
            return (one and f"{one}; {UNSAFE_PATH_HINT}" for one in map(writable_file_problem, paths))
        case PathUse.ROOT_PASSES_ON | PathUse.ROOT_MOUNTS_ON:
            return (one and f"{one}; {UNSAFE_PATH_HINT}" for one in map(replaceable_path_problem, paths))
        case PathUse.ROOT_OPENS:
            return map(unsafe_symlink_problem, paths)
        case _ as unreachable:
            assert_never(unreachable)


def _program_problem(command: list[str], values: Mapping[str, PropertyValue]) -> str:
    directory, environment = str(values.get("working_directory") or "/"), values.get("environment")
    variables = list(map(str, environment)) if isinstance(environment, list) else []
    search_path = next((one.removeprefix("PATH=") for one in variables if one.startswith("PATH=")), "")
    arguments = (shutil.which(command[0]) or command[0], *command[1:])
    if problem := writable_code_problem(arguments, directory, search_path):
        return f"{problem}, so root will not start the program; {UNSAFE_PROGRAM_HINT}"
    problem = writable_argument_problem(arguments, variables, directory)
    return (
        problem
        and f"{problem}, and can become root if the program takes code or settings from there; {UNSAFE_PROGRAM_HINT}"
    )


def _paths(definition: PropertyDefinition, values: Mapping[str, PropertyValue]) -> list[str]:
    value = values.get(definition.name) or []
    texts = [str(one) for one in value] if isinstance(value, list) else [str(value)]
    if definition.form is PropertyForm.COMMAND_LINE:
        return texts
    if definition.form is PropertyForm.VOLUME:
        texts = [text.partition(":")[0] for text in texts]
    if definition.form is PropertyForm.FILE_SYSTEM_SOURCE:
        texts = [text for text in texts if not is_network_source(text)]
    return [text for text in texts if text.startswith("/") and text != "/"]


def _is_root(user: PropertyValue) -> bool:
    try:
        return pwd.getpwnam(str(user)).pw_uid == 0
    except KeyError:
        return False
