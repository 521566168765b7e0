"""The command `quorate explain`, which shows the reasons for the state of a group, node or resource."""

from __future__ import annotations

import click

from quorate.cli.completion import ObjectNameType
from quorate.cli.session import Session, read_only_command, require_argument
from quorate.model.base import Value, replace
from quorate.model.problems import Refused, error, quote_name
from quorate.schema import api
from quorate.schema.api_operation import ApiOperation, NoInput


@click.command()
@click.argument("kind", metavar="[group|node|resource]", type=ObjectNameType(api.LIST_GROUPS), required=False)
@click.argument("name", metavar="NAME", type=ObjectNameType(), required=False)
@read_only_command
def explain(session: Session, kind: str | None, name: str | None) -> None:
    r"""Explain the state of a group, node or resource.

    For a group, the output says where it runs, and why other nodes do not run it. For a node, it says which groups the
    node can run, and the progress of a drain. For a resource, it says what the resource waits for, and what happens if
    it fails. It also names commands that would help.

    With only NAME, the command looks for a group, then for a node, and then for a resource.

    \b
    Examples:
      quorate explain web
      quorate explain web/server
      quorate explain node node1
    """
    views: dict[str, ApiOperation[NoInput, Value]] = {
        "group": api.EXPLAIN_GROUP,
        "node": api.EXPLAIN_NODE,
        "resource": api.EXPLAIN_RESOURCE,
    }
    if name is None:
        name = require_argument(kind, "NAME")
        kind = "resource" if "/" in name else None
    if kind is not None:
        kind = click.Choice(tuple(views)).convert(kind, None, click.get_current_context())
        return session.show(session.call(views[kind](name)))
    remedies = list[str]()
    for view in views.values():
        try:
            return session.show(session.call(view(name)))
        except Refused as refused:
            if refused.problems[0].code != "name_unknown":
                raise
            remedies.append(refused.problems[0].remedy)
    unknown = error("name_unknown", kind="group, node or resource", name=quote_name(name), known="")
    raise Refused([replace(unknown, remedy=remedies[0])])
