"""Validates a PostgreSQL resource's backup schedules and pgBackRest options before they are saved."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final

from quorate.model.resources.node_check import VALID_PROPERTIES_CHECK_CODE, NodeCheck
from quorate.resources.job_schedule import schedule_problem
from quorate.resources.postgresql.config.backup_properties import (
    PGBACKREST_SEARCH_PATH,
    local_repository_path,
    split_options,
)
from quorate.resources.postgresql.config.manifest import Settings
from quorate.runtime.shell_scripts import read_script, shell_command

CHECK_OPTIONS_SCRIPT: Final = read_script(__file__, "try-options", PROGRAM_PATH=PGBACKREST_SEARCH_PATH)


def _failed(name: str, reason: str) -> NodeCheck:
    return NodeCheck(
        code=VALID_PROPERTIES_CHECK_CODE, words=f"{name} can be used", passed=False, reason=reason, property=name
    )


def check_schedules(settings: Settings) -> tuple[NodeCheck, ...]:
    """Return a failed check for each invalid schedule."""
    return tuple(
        _failed(name, reason)
        for name in ("backup_schedule", "full_backup_schedule", "verify_schedule")
        if (schedule := getattr(settings, name)) and (reason := schedule_problem(schedule, ""))
    )


async def check_options(
    settings: Settings, programs: Path, run: Callable[..., Awaitable[tuple[bool, str]]]
) -> tuple[NodeCheck, ...]:
    """Validate `backup_options` by executing pgBackRest through `run`. Return a failed check for each error."""
    if not (options := split_options(settings.backup_options)):
        return ()
    lines = "".join(f"{name}={value}\n" for name, value in options if name != "stanza")
    directory = local_repository_path(dict(options))
    _, output = await run(
        *shell_command(CHECK_OPTIONS_SCRIPT, str(programs), directory), BACKUP_OPTIONS=f"[global]\n{lines}"
    )
    faults = re.findall(r"(?:ERROR: (?:\[\d+\]: )?|WARN: configuration file contains )(.*)", output)
    if "repo1-host" in dict(options):
        faults.append("a node cannot start a backup on a repository host (repo1-host); use a share or an object store")
    if directory and Path(directory).is_relative_to(settings.data_directory):
        faults.append(f"{directory} is in the data directory, where a new base backup would delete it")
    return tuple(_failed("backup_options", f"backup_options: {fault}") for fault in dict.fromkeys(faults))
