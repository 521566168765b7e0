"""Shell completion for the names of nodes, groups and other objects. The names come from the REST API."""

from __future__ import annotations

from typing import Final

import click
from click.shell_completion import CompletionItem

from quorate.cli.session import Session
from quorate.client.errors import CallFailed
from quorate.model.problems import Refused
from quorate.runtime.overriding import override
from quorate.schema.names import NameList

API_ROUTES_BY_METAVAR: Final = {
    "NODE": "nodes",
    "GROUP": "groups",
    "RESOURCE": "resources",
    "OTHER": "resources",
    "NETWORK": "networks",
    "TYPE": "resource-types",
    "DEVICE": "fence",
    "CHECK": "checks",
    "RECEIVER": "alert-receivers",
}


class ObjectNameType(click.types.StringParamType):
    """A click parameter type that completes object names in the shell.

    The names come from the API route `path`. If `path` is empty, the command's `kind` argument selects the route.
    """

    def __init__(self, path: str = "") -> None:
        self._path = path

    @override
    def shell_complete(self, ctx: click.Context, param: click.Parameter, incomplete: str) -> list[CompletionItem]:
        """Return the names that start with `incomplete`, or nothing if no node responds."""
        del param
        path = self._path or API_ROUTES_BY_METAVAR.get(str(ctx.params.get("kind")).upper())
        if not path:
            return []
        session = Session(as_json=False, endpoint=ctx.params.get("endpoint") or "")
        try:
            names = session.fetch(NameList, path).all()
        except (CallFailed, Refused):
            return []
        finally:
            session.close()
        return [CompletionItem(name) for name in names if name.casefold().startswith(incomplete.casefold())]


def enable_name_completion(command: click.Command) -> None:
    """Enable shell completion for a command's parameters that name an existing object, such as NODE or GROUP."""
    for parameter in command.params:
        path = API_ROUTES_BY_METAVAR.get((parameter.metavar or "").strip("[]."))
        is_new = command.name in {"create", "add"} and isinstance(parameter, click.Argument)
        if path and parameter.type is click.STRING and not is_new:
            parameter.type = ObjectNameType(path)
