"""Handlers that show one node, group or resource."""

from __future__ import annotations

from quorate.api.call import ApiCall
from quorate.control.queries import objects
from quorate.schema.api_operation import NoInput
from quorate.schema.objects import GroupView, NodeView, ResourceView


async def show_node(call: ApiCall[NoInput]) -> NodeView:
    """Return one node."""
    return objects.show_node(call.context, call.name, with_defaults=call.flag("all"))


async def show_group(call: ApiCall[NoInput]) -> GroupView:
    """Return one group."""
    return objects.show_group(call.context, call.name, with_defaults=call.flag("all"))


async def show_resource(call: ApiCall[NoInput]) -> ResourceView:
    """Return one resource."""
    return objects.show_resource(call.context, call.name, with_defaults=call.flag("all"))
