"""The properties of the resource type PostgreSQL."""

from __future__ import annotations

from typing import Final

import msgspec

from quorate.model.base import replace
from quorate.model.resources.database_jobs import POSTGRESQL_DATA_DIRECTORY
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyApplyMode, PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.resource_type import Manifest
from quorate.resources.existing_data import TAKE_OVER_PROPERTY
from quorate.resources.postgresql.config.backup_properties import BACKUP_PROPERTIES
from quorate.resources.postgresql.config.managed_settings import MANAGED_SETTINGS
from quorate.resources.shared_properties import LISTEN_ADDRESSES_PROPERTY, duration_property, port_property

_AT_ONCE: Final = PropertyApplyMode.AT_ONCE
"""The type itself reloads such a property, or reports it as pending a restart of each replica."""
DEFAULT_ACCESS: Final = "host all all all scram-sha-256"

MANIFEST: Final = Manifest(
    name="postgresql",
    display_name="PostgreSQL",
    description="A PostgreSQL database with replicas on the other nodes. No acknowledged change is lost.",
    handle_kinds=("process",),
    can_be_suspended=True,
    is_replicated=True,
    tries_values=True,
    restarts_after_embedded_failure=False,
    properties=(
        PropertyDefinition(
            name="data_directory",
            holds_data=True,
            kind=PropertyKind.STRING,
            form=PropertyForm.PLAIN_PATH,
            path_use=PathUse.ROOT_OPENS,
            default=POSTGRESQL_DATA_DIRECTORY,
            words="directory with the data, on a disk of each node; existing data of PostgreSQL 15 to 19 are used; "
            "a change moves no data, so take the group offline and move them on every node",
        ),
        PropertyDefinition(
            name="bin_directory",
            kind=PropertyKind.STRING,
            form=PropertyForm.PLAIN_PATH,
            path_use=PathUse.USER_ONLY,
            default="",
            words="directory with the programs of PostgreSQL; by default, the version that the data need, or the "
            "newest one if there are no data yet",
            takes_effect=_AT_ONCE,
        ),
        PropertyDefinition(
            name="wal_directory",
            holds_data=True,
            kind=PropertyKind.STRING,
            form=PropertyForm.PLAIN_PATH,
            path_use=PathUse.ROOT_OPENS,
            default="",
            words="directory for the write-ahead log (WAL), if it should be on another disk than the data; a replica "
            "uses a changed directory when it next gets a base backup",
            takes_effect=_AT_ONCE,
        ),
        PropertyDefinition(
            name="initdb_options",
            kind=PropertyKind.STRINGS,
            default=[],
            example="--locale=de_DE.UTF-8",
            words="additional options of initdb, with which a new database is created",
            takes_effect=_AT_ONCE,
        ),
        TAKE_OVER_PROPERTY,
        port_property(5432, "TCP port of the database, the same on all nodes"),
        replace(LISTEN_ADDRESSES_PROPERTY, takes_effect=_AT_ONCE),
        PropertyDefinition(
            name="access",
            kind=PropertyKind.STRINGS,
            default=[DEFAULT_ACCESS],
            words="who may use the database, as lines of pg_hba.conf",
            takes_effect=_AT_ONCE,
        ),
        PropertyDefinition(
            name="ident",
            kind=PropertyKind.STRINGS,
            default=[],
            words="which users of the system may log in as which users of the database, as lines of pg_ident.conf",
            takes_effect=_AT_ONCE,
        ),
        PropertyDefinition(
            name="settings",
            kind=PropertyKind.STRINGS,
            form=PropertyForm.SETTING,
            default=[],
            words="additional settings of PostgreSQL, each NAME=value",
            reserved_names=tuple(sorted(MANAGED_SETTINGS)),
            takes_effect=_AT_ONCE,
        ),
        PropertyDefinition(
            name="preload",
            kind=PropertyKind.STRINGS,
            form=PropertyForm.WORD,
            default=[],
            words="extensions that PostgreSQL must load when it starts, such as pg_stat_statements",
            takes_effect=_AT_ONCE,
        ),
        PropertyDefinition(
            name="logical_replication",
            kind=PropertyKind.BOOLEAN,
            default=False,
            words="true if subscribers or other programs read the changes through logical slots",
            takes_effect=_AT_ONCE,
        ),
        *BACKUP_PROPERTIES,
        PropertyDefinition(
            name="user",
            kind=PropertyKind.STRING,
            form=PropertyForm.WORD,
            default="postgres",
            words="user that runs PostgreSQL; the administrator of the database has the same name",
        ),
        *(
            replace(duration_property(name, words, default=30_000, minimum=minimum), takes_effect=_AT_ONCE)
            for name, words, minimum in (
                ("stop_timeout_ms", "longest time for a normal stop; after it, PostgreSQL is killed", 0),
                (
                    "disk_timeout_ms",
                    "longest time for a small write; after it, the primary's disk counts as hanging",
                    1000,
                ),
            )
        ),
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of a PostgreSQL resource, as typed values."""

    data_directory: str
    bin_directory: str
    wal_directory: str
    initdb_options: list[str]
    take_over: bool
    port: int
    listen_addresses: list[str]
    access: list[str]
    ident: list[str]
    settings: list[str]
    preload: list[str]
    logical_replication: bool
    backup_options: list[str]
    backup_schedule: str
    full_backup_schedule: str
    verify_schedule: str
    rebuild_from_backup: bool
    user: str
    stop_timeout_ms: int
    disk_timeout_ms: int

    @property
    def parameters(self) -> dict[str, str]:
        """Return the PostgreSQL parameters in `settings`, by name."""
        return {name.strip(): value.strip() for name, _, value in (entry.partition("=") for entry in self.settings)}
