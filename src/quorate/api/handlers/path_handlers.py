"""API handlers for alert receivers. Also adds warnings about file paths that are unsafe for root to use."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from quorate.api.call import ApiCall, single_change_handler, until_committed
from quorate.control.cluster import alert_receivers
from quorate.files.path_uses import PATH_CHECK_TIMEOUT_S, PATH_USES_REQUIRING_SAFETY, unsafe_path_error
from quorate.model.base import replace
from quorate.model.problems import warning
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyKind, PropertyValue
from quorate.runtime.disk_executor import DiskExecutor
from quorate.schema.alerts import AlertReceiverChange, NewAlertReceiver
from quorate.schema.changes import ChangeResponse

ALERT_COMMAND_PROPERTY: Final = PropertyDefinition(
    name="the command", kind=PropertyKind.STRING, path_use=PathUse.PROGRAM, words="program that gets alerts"
)


async def with_path_warning(
    response: ChangeResponse, definitions: Iterable[PropertyDefinition], values: Mapping[str, PropertyValue]
) -> ChangeResponse:
    """Add a warning to the response if a path in `values` is unsafe for root to use."""
    reason = await unsafe_path_error(
        definitions, values, PATH_USES_REQUIRING_SAFETY, DiskExecutor("its disk", PATH_CHECK_TIMEOUT_S)
    )
    return (
        replace(response, warnings=(*response.warnings, warning("path_unsafe", reason=reason))) if reason else response
    )


@single_change_handler
async def create_alert_receiver(call: ApiCall[NewAlertReceiver]) -> ChangeResponse:
    """Create an alert receiver. It gets all alerts that are raised from now on."""
    new = call.body
    response = await call.run_change(
        lambda view, context: alert_receivers.create_receiver(view, new, context), until_committed
    )
    return await _with_command_warning(response, new.properties)


@single_change_handler
async def change_alert_receiver(call: ApiCall[AlertReceiverChange]) -> ChangeResponse:
    """Change the settings of an alert receiver. Stored secrets that are no longer used are deleted."""
    given = call.body
    response = await call.run_change(
        lambda view, context: alert_receivers.change_receiver(view, call.name, given, context), until_committed
    )
    known = call.context.view.alert_receivers.get(response.name.casefold())
    if known is None:
        return response
    return await _with_command_warning(
        response, {"target": known.record.target, "user": known.record.user, **given.properties}
    )


async def _with_command_warning(response: ChangeResponse, receiver: Mapping[str, PropertyValue]) -> ChangeResponse:
    values = {ALERT_COMMAND_PROPERTY.name: receiver.get("target"), "user": receiver.get("user")}
    return await with_path_warning(response, (ALERT_COMMAND_PROPERTY,), values)
