"""The properties of the resource type PostgreSQL."""

from __future__ import annotations

from typing import Final

import msgspec

from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.resource_type import Manifest
from quorate.resources.existing_data import TAKE_OVER
from quorate.resources.postgresql.own_settings import OWN_SETTINGS
from quorate.resources.shared_properties import LISTEN_ADDRESSES, ms_property, port_property

MANIFEST: Final = Manifest(
    name="postgresql",
    display_name="PostgreSQL",
    description="A PostgreSQL database with replicas on the other nodes. No acknowledged change is lost.",
    handle_kinds=("process",),
    can_be_suspended=True,
    is_replicated=True,
    restarts_after_embedded_failure=False,
    properties=(
        PropertyDefinition(
            name="data_folder",
            holds_data=True,
            kind=PropertyKind.STRING,
            form=PropertyForm.PLAIN_PATH,
            path_use=PathUse.ROOT_OPENS,
            default="/var/lib/postgresql/quorate",
            words="folder with the data, on a disk of each node; existing data of PostgreSQL 15 to 18 are used; "
            "a change moves no data, so take the group offline and move them on every node",
        ),
        PropertyDefinition(
            name="program_folder",
            kind=PropertyKind.STRING,
            form=PropertyForm.PLAIN_PATH,
            path_use=PathUse.USER_ONLY,
            default="",
            words="folder with the programs of PostgreSQL; by default, the version that the data need, or the "
            "newest one if there are no data yet",
        ),
        TAKE_OVER,
        port_property(5432, "TCP port of the database, the same on all nodes"),
        LISTEN_ADDRESSES,
        PropertyDefinition(
            name="access",
            kind=PropertyKind.STRINGS,
            default=["host all all all scram-sha-256"],
            words="who may use the database, as lines of pg_hba.conf",
        ),
        PropertyDefinition(
            name="settings",
            kind=PropertyKind.STRINGS,
            form=PropertyForm.SETTING,
            default=[],
            words="additional settings of PostgreSQL, each NAME=value",
            reserved_names=tuple(sorted(OWN_SETTINGS)),
        ),
        PropertyDefinition(
            name="preload",
            kind=PropertyKind.STRINGS,
            form=PropertyForm.WORD,
            default=[],
            words="extensions that PostgreSQL must load when it starts, such as pg_stat_statements",
        ),
        PropertyDefinition(
            name="user",
            kind=PropertyKind.STRING,
            form=PropertyForm.WORD,
            default="postgres",
            words="user that runs PostgreSQL; the administrator of the database has the same name",
        ),
        ms_property("stop_limit_ms", "longest time for a normal stop; after it, PostgreSQL is killed", default=30_000),
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The private properties of the resource, as typed values."""

    data_folder: str
    program_folder: str
    take_over: bool
    port: int
    listen_addresses: list[str]
    access: list[str]
    settings: list[str]
    preload: list[str]
    user: str
    stop_limit_ms: int

    @property
    def given(self) -> dict[str, str]:
        """Return the value of each setting of PostgreSQL in `settings`, by its name."""
        return {name.strip(): value.strip() for name, _, value in (entry.partition("=") for entry in self.settings)}
