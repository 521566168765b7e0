"""Shell completion for the names of nodes, groups and other objects. The names come from the REST API."""

from __future__ import annotations

from typing import Final, override

import click
from click.shell_completion import CompletionItem

from quorate.cli.session import Session
from quorate.client.errors import CallFailed
from quorate.model.base import Value
from quorate.model.problems import Refused
from quorate.schema import api
from quorate.schema.api_operation import ApiOperation, NoInput, read
from quorate.schema.names import NameList

LISTS_BY_METAVAR: Final[dict[str, ApiOperation[NoInput, Value]]] = {
    "NODE": api.LIST_NODES,
    "GROUP": api.LIST_GROUPS,
    "RESOURCE": api.LIST_RESOURCES,
    "OTHER": api.LIST_RESOURCES,
    "NETWORK": api.LIST_NETWORKS,
    "TYPE": api.LIST_TYPES,
    "DEVICE": api.LIST_FENCE_DEVICES,
    "CHECK": api.LIST_CHECKS,
    "RECEIVER": api.LIST_ALERT_RECEIVERS,
}


class ObjectNameType(click.types.StringParamType):
    """A click parameter type that completes object names in the shell.

    The names come from the operation `listing`. If it is None, the command's `kind` argument selects one.
    """

    def __init__(self, listing: ApiOperation[NoInput, Value] | None = None) -> None:
        self._listing = listing

    @override
    def shell_complete(self, ctx: click.Context, param: click.Parameter, incomplete: str) -> list[CompletionItem]:
        """Return the names that start with `incomplete`, or nothing if no node responds."""
        del param
        listing = self._listing or LISTS_BY_METAVAR.get(str(ctx.params.get("kind")).upper())
        if listing is None:
            return []
        session = Session(as_json=False, endpoint=ctx.params.get("endpoint") or "")
        try:
            names = session.call(read(listing.path, NameList)()).all()
        except CallFailed, Refused:
            return []
        finally:
            session.close()
        return [CompletionItem(name) for name in names if name.casefold().startswith(incomplete.casefold())]


def enable_name_completion(command: click.Command) -> None:
    """Enable shell completion for a command's parameters that name an existing object, such as NODE or GROUP."""
    for parameter in command.params:
        listing = LISTS_BY_METAVAR.get((parameter.metavar or "").strip("[]."))
        is_new = command.name in {"create", "add"} and isinstance(parameter, click.Argument)
        if listing is not None and parameter.type is click.STRING and not is_new:
            parameter.type = ObjectNameType(listing)
