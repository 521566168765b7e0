"""What an OCF agent learns about the other copies of its service, in the words of Pacemaker.

Pacemaker passes the places of all copies to each call of an agent. It also calls the action `notify` before and after
each action on any copy. Agents that only let their replicas follow the primary need one of these notices: a replica was
promoted.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final
from xml.etree import ElementTree as ET

from quorate.model.base import LocalValue

EMPTY: Final = " "
"""What Pacemaker passes for an empty list. Agents compare it with this text."""


class Copies(LocalValue, kw_only=True):
    """The nodes on which a service runs."""

    primary: str = ""
    """The name of the node with the primary. Empty if there is none."""
    standbys: tuple[str, ...] = ()
    """The names of the nodes whose replicas have all data and follow the primary."""


def read_copies(status: str, resource: str) -> Copies:
    """Return where the copies of a resource run, from the answer of `crm_mon`. Raises ET.ParseError."""
    places: dict[str, list[str]] = {}
    for element in ET.fromstring(status).iter("resource"):  # noqa: S314 - the service of this node has written it
        if element.get("id") == resource:
            nodes = [node.get("name", "") for node in element.iter("node")]
            places.setdefault(element.get("role", ""), []).extend(nodes)
    return Copies(primary="".join(places.get("Promoted", ())[:1]), standbys=tuple(places.get("Unpromoted", ())))


def copy_variables(copies: Copies, resource: str, *, notify: bool) -> Mapping[str, str]:
    """Return the variables of a call, without their beginning `OCF_RESKEY_`.

    With `notify`, the variables also tell the agent that a replica has just become the primary.
    """
    primaries = (copies.primary,) if copies.primary else ()
    nodes: dict[str, tuple[str, ...]] = {
        "active": (*primaries, *copies.standbys),
        "master": primaries,
        "slave": copies.standbys,
        "promote": primaries if notify else (),
        **dict.fromkeys(("start", "stop", "demote"), ()),
    }
    variables = {"CRM_meta_notify": "true"}
    if notify:
        variables |= {"CRM_meta_notify_type": "post", "CRM_meta_notify_operation": "promote"}
    for role, names in nodes.items():
        variables[f"CRM_meta_notify_{role}_uname"] = " ".join(names) or EMPTY
        variables[f"CRM_meta_notify_{role}_resource"] = " ".join(resource for _ in names) or EMPTY
    return variables
