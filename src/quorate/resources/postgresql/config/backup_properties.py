"""The properties that configure pgBackRest backups, and the PostgreSQL settings derived from them."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final

from quorate.model.resources.properties import PropertyApplyMode, PropertyDefinition, PropertyForm, PropertyKind

ARCHIVE_SCRIPT_NAME: Final = "pgbackrest-archive"
"""The name of the archive script. pgBackRest refuses to back up unless `archive_command` contains `pgbackrest`."""
PGBACKREST_SEARCH_PATH: Final = "/usr/local/bin:/usr/bin:/bin"
"""The search path for pgBackRest, if it is not in PostgreSQL's bindir."""

BACKUP_PROPERTIES: Final = (
    PropertyDefinition(
        name="backup_options",
        kind=PropertyKind.STRINGS,
        form=PropertyForm.SETTING,
        default=[],
        example="repo1-path=/mnt/backup/db",
        words="options of pgBackRest, each NAME=value, which turn on backups into a repository that all nodes reach",
        reserved_names=("lock_path", "pg1_host", "pg1_path", "pg1_port", "pg1_socket_path", "pg1_user"),
        takes_effect=PropertyApplyMode.AT_ONCE,
    ),
    PropertyDefinition(
        name="backup_secrets",
        kind=PropertyKind.STRINGS,
        form=PropertyForm.ENVIRONMENT,
        secret=True,
        words="secret options of pgBackRest, each NAME=value, such as repo1-cipher-pass",
        takes_effect=PropertyApplyMode.AT_ONCE,
    ),
    *(
        PropertyDefinition(
            name=name,
            kind=PropertyKind.STRING,
            default=default,
            words=f"when the primary creates {kind} backup, as in a crontab; never if this is empty",
            takes_effect=PropertyApplyMode.AT_ONCE,
        )
        for name, kind, default in (
            ("backup_schedule", "an incremental", "0 2 * * *"),
            ("full_backup_schedule", "a full", "0 2 * * 0"),
        )
    ),
    PropertyDefinition(
        name="verify_schedule",
        kind=PropertyKind.STRING,
        default="",
        example="0 5 * * 0",
        words="when the primary's node tries to restore the newest backup, as in a crontab; never if this is empty",
        takes_effect=PropertyApplyMode.AT_ONCE,
    ),
    PropertyDefinition(
        name="rebuild_from_backup",
        kind=PropertyKind.BOOLEAN,
        default=False,
        words="true if a replica that needs a base backup first tries the newest backup, to spare the primary",
        takes_effect=PropertyApplyMode.AT_ONCE,
    ),
)


def split_options(entries: Collection[str]) -> list[tuple[str, str]]:
    """Split `NAME=value` entries into (name, value) pairs. A name may occur more than once."""
    return [(name.strip(), value.strip()) for name, _, value in (entry.partition("=") for entry in entries)]


def local_repository_path(options: Mapping[str, str]) -> str:
    """Return the directory of pgBackRest's first repository (`repo1`), or "" if that repository is remote."""
    is_local = options.get("repo1-type", "posix") in {"posix", "cifs"} and "repo1-host" not in options
    return options.get("repo1-path", "/var/lib/pgbackrest") if is_local else ""


def archive_settings(backup_options: Collection[str], given: Collection[str], directory: str) -> dict[str, str]:
    """Return defaults for PostgreSQL's `archive_*` settings. `given` lists the settings that the user has set."""
    if backup_options:
        command = f"/bin/sh {directory}/{ARCHIVE_SCRIPT_NAME} %p %f"
        return {"archive_mode": "on", "archive_command": command, "archive_timeout": "60s"}
    # After backups were turned off, `archive_mode` stays on until a restart. Without a command, the disk would fill.
    return {} if any(name.lower().startswith("archive_") for name in given) else {"archive_command": "/bin/true"}
