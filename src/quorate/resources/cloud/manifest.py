"""Declares the properties of the resource type Cloud Address, which routes a cloud IP to a node."""

from __future__ import annotations

from typing import Final

import msgspec

from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.resource_type import Manifest
from quorate.resources.shared_properties import ENVIRONMENT_PROPERTY, SECRET_ENVIRONMENT_PROPERTY, duration_property

BUILT_IN_PROVIDERS: Final = ("aws-route", "aws-private", "hetzner")

MANIFEST: Final = Manifest(
    name="cloud_address",
    display_name="Cloud Address",
    description="Tells a cloud to send the traffic for an address to the node that owns the group.",
    handle_kinds=("process",),
    can_be_suspended=True,
    separate_monitor=False,
    restarts_after_embedded_failure=False,
    properties=(
        PropertyDefinition(
            name="provider",
            kind=PropertyKind.STRING,
            choices=(*BUILT_IN_PROVIDERS, "command"),
            required=True,
            same_on_all_nodes=True,
            example="provider=aws-route",
            words="routes of a VPC, a secondary private address, a Floating IP, or a command for another cloud",
        ),
        PropertyDefinition(
            name="address",
            kind=PropertyKind.STRING,
            form=PropertyForm.IP_ADDRESS,
            required=True,
            exclusive=True,
            example="address=192.0.2.10",
            words="the address; the group also needs it as an ip_address with mode=routed",
        ),
        PropertyDefinition(
            name="route_tables",
            kind=PropertyKind.STRINGS,
            form=PropertyForm.WORD,
            required=True,
            same_on_all_nodes=True,
            only_with=("provider", ("aws-route",)),
            example="route_tables=rtb-0a1b,rtb-0c2d",
            words="ids of the route tables that get a route to the owner",
        ),
        PropertyDefinition(
            name="token",
            kind=PropertyKind.STRING,
            required=True,
            secret=True,
            only_with=("provider", ("hetzner",)),
            words="API token that may read and write",
        ),
        PropertyDefinition(
            name="command_line",
            kind=PropertyKind.STRING,
            form=PropertyForm.COMMAND_LINE,
            path_use=PathUse.PROGRAM,
            required=True,
            only_with=("provider", ("command",)),
            example="command_line=/usr/local/sbin/move-address",
            words="program that is called with `assign` or `check`, and with the address in QUORATE_ADDRESS",
        ),
        PropertyDefinition(
            name="user", kind=PropertyKind.STRING, default="root", words="user that runs the command of the provider"
        ),
        PropertyDefinition(
            name="endpoint",
            kind=PropertyKind.STRING,
            default="",
            only_with=("provider", BUILT_IN_PROVIDERS),
            words="URL of the provider's API; empty: the usual one",
        ),
        PropertyDefinition(
            name="metadata_url",
            kind=PropertyKind.STRING,
            default="http://169.254.169.254",
            only_with=("provider", BUILT_IN_PROVIDERS),
            words="URL of the metadata service, from which a node learns its own id",
        ),
        ENVIRONMENT_PROPERTY,
        SECRET_ENVIRONMENT_PROPERTY,
        duration_property("call_timeout_ms", "longest time for one call of the command", default=20_000, minimum=100),
        duration_property(
            "start_wait_ms",
            "how long a start waits for the cloud; then the resource counts as online, and tries on",
            default=60_000,
            maximum=120_000,
        ),
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of a Cloud Address resource, as typed values."""

    provider: str
    address: str
    route_tables: list[str] | None
    command_line: str | None
    user: str
    endpoint: str
    metadata_url: str
    environment: list[str]
    call_timeout_ms: int
    start_wait_ms: int
