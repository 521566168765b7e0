"""The options and values with which commands set the properties of a resource."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

import click

from quorate.cli.property_values import given_properties, secret_properties
from quorate.model.common_properties import RESOURCE_PROPERTIES, find_common
from quorate.model.resources.properties import PropertyDefinition, PropertyKind

if TYPE_CHECKING:
    from quorate.cli.session import Session
    from quorate.model.resources.properties import PropertyValue

COMMON_HELP: Final = {
    "description": "Set a comment about the resource, for people.",
    "restart_action": "After a failure of the resource: do nothing (0), restart it on the same node (1), or also move "
    "its group to another node if restarts do not help (2). Default: 2.",
    "restart_threshold": "Restart the failed resource at most this many times on one node within --restart-period-ms. "
    "Default: 3.",
    "restart_period_ms": "Count only the restarts within this time for --restart-threshold. Default: 900000 (15 "
    "minutes).",
    "restart_delay_ms": "Wait this long before the first restart of the failed resource. Default: 0, and 500 before "
    "the second restart.",
    "restart_backoff_factor": "Before each further restart, wait this many times longer than before the last one. "
    "Default: 2.",
    "restart_delay_limit_ms": "Never wait longer than this before a restart of the resource. Default: 30000 (30 "
    "seconds).",
    "retry_period_on_failure_ms": "If no restarts are left, the cluster tries again after 30 seconds, and then doubles "
    "the pause up to this time. 4294967295: never try again. Default: 600000 (10 minutes).",
    "embedded_failure_action": "If only a part of the resource fails, and the resource runs on: do nothing (none), "
    "write an event (log), or treat the resource as failed (recover). Default: recover.",
    "already_running_action": "If the resource runs already when the cluster starts it: keep it running (adopt), stop "
    "it and start it again (restart), or let the start fail (fail). Default: restart.",
    "critical": "If the resource fails and restarts do not help: move its group to another node (yes), or let the "
    "group run without the resource (no). Default: yes.",
    "pending_timeout_ms": "Treat the start or stop of the resource as failed if it makes no progress for this long. "
    "Default: 180000 (3 minutes).",
    "deadlock_timeout_ms": "If the resource type does not answer for this long, restart its process, with all "
    "resources in this process. Default: 300000 (5 minutes).",
    "looks_alive_poll_interval_ms": "Time between quick health checks of the resource. Default: set by the resource "
    "type.",
    "is_alive_poll_interval_ms": "Time between thorough health checks of the resource. Default: set by the resource "
    "type.",
    "health_check": "Check regularly that the resource works: http://ADDRESS:PORT/PATH, https://…, tcp://ADDRESS:PORT "
    "or command:/PATH ARGUMENTS. A new or changed check only warns until it has passed once.",
    "health_check_user": "Run the command of --health-check as this user. Default: nobody.",
    "health_check_interval_ms": "Time between two tries of --health-check. Default: 10000 (10 seconds).",
    "health_check_timeout_ms": "Count a try of --health-check as failed if it takes longer than this. Default: 5000.",
    "health_check_failures": "Treat the resource as failed if --health-check fails this many times in a row. "
    "Default: 3.",
    "health_check_start_ms": "After each start, give the resource this long to pass --health-check. Default: 120000 (2 "
    "minutes).",
    "separate_monitor": "Manage the resource in a process of its own (yes), or together with other resources (no). "
    "Default: yes for types that are not a part of Quorate.",
    "stop_failure_action": "If the resource does not stop: keep the group on this node as failed (hold), end the "
    "resource by force (end), or end everything on the node and start its groups on other nodes (fence). Default: set "
    "by the resource type.",
}
"""The help texts of the options for common properties."""


def _value_name(definition: PropertyDefinition) -> str:
    """Return what the help text shows as the value of a common property."""
    if definition.choices:
        return "|".join(definition.choices)
    if definition.unit == "ms":
        return "MILLISECONDS"
    if definition.minimum == 0 and definition.maximum == 2:
        return "0|1|2"
    return {PropertyKind.BOOLEAN: "yes|no", PropertyKind.STRING: "TEXT"}.get(definition.kind, "NUMBER")


def common_options(function: Callable[..., None]) -> Callable[..., None]:
    """Add one option for each common property: `--restart-delay-ms`, also known as `--RestartDelay`."""
    for definition in reversed(RESOURCE_PROPERTIES):
        names = {f"--{definition.name.replace('_', '-')}", f"--{definition.reference_alias}"} - {"--"}
        function = click.option(
            *sorted(names),
            definition.name,
            metavar=_value_name(definition),
            help=COMMON_HELP.get(definition.name, definition.words),
        )(function)
    return function


def finder_of_type(type_name: str) -> Callable[[str], PropertyDefinition | None]:
    """Return the function that finds the properties of a type.

    If this machine lacks the type, the function finds nothing.
    """
    from quorate.node.service.resource_types import InstalledTypes

    manifest = InstalledTypes().find(type_name)
    return manifest.find if manifest is not None else lambda _: None


def finder_of(session: Session, name: str) -> Callable[[str], PropertyDefinition | None]:
    """Return the function that finds the properties of an existing resource's type.

    If the resource does not exist, the function finds nothing.
    """
    from quorate.model.problems import Refused
    from quorate.schema.objects import ResourceView

    try:
        present = session.fetch(ResourceView, "resources", name)
    except Refused:
        return lambda _: None  # the request that sets the properties reports this error together with all other errors
    return finder_of_type(present.type)


def resource_properties(
    given: tuple[str, ...],
    secrets: tuple[str, ...],
    options: dict[str, str | None],
    find: Callable[[str], PropertyDefinition | None],
) -> tuple[dict[str, PropertyValue], dict[str, PropertyValue]]:
    """Return the given values: first of the properties of the resource type, then of the common properties.

    `given` can have both. `options` has the values of the options for common properties. Raise Refused.
    """

    def find_shared(name: str) -> PropertyDefinition | None:
        return find_common(RESOURCE_PROPERTIES, name) if find(name) is None else None

    shared = [word for word in given if find_shared(word.partition("=")[0])]
    private = given_properties("--set", [word for word in given if word not in shared], find)
    shared += [f"{name}={text}" for name, text in options.items() if text is not None]
    common = given_properties("--set", shared, lambda name: find_common(RESOURCE_PROPERTIES, name))
    return private | secret_properties(secrets, find), common
