"""The commands `quorate resource create`, `set` and `copy`.

Properties common to all resources have their own options. Type-specific properties are set with `--set`.
"""

from __future__ import annotations

import click

from quorate.cli.lease_prompt import prompt_for_lease
from quorate.cli.property_commands import PropertyCommand
from quorate.cli.property_values import parse_properties
from quorate.cli.resource_settings import (
    common_property_options,
    make_resource_property_lookup,
    make_type_property_lookup,
    parse_resource_properties,
)
from quorate.cli.secret_files import secret_file_option
from quorate.cli.session import Session, ignore_agent_option, modifying_command, parse_pairs, reject_empty, split_names
from quorate.client.modes import run_blocking
from quorate.client.preflight import preflight_warnings, with_preflight_warnings
from quorate.model.problems import Problem
from quorate.model.resources.node_overrides import effective_values, override_property_name
from quorate.model.resources.replicated_disks import REPLICATED_DISK_TYPE
from quorate.schema import api
from quorate.schema.preflight import ResourcePreflightRequest, preflight_request
from quorate.schema.resources import CopyRequest, NewResource, ResourceChange


@click.command(cls=PropertyCommand)
@click.argument("name", metavar="RESOURCE")
@click.option("--group", required=True, metavar="GROUP", help="Put the resource into this group.")
@click.option(
    "--type",
    "type_name",
    required=True,
    metavar="TYPE",
    help="Use this resource type, for example ip_address. `quorate resource type list` lists all types.",
)
@click.option(
    "--set",
    "properties",
    multiple=True,
    metavar="NAME=VALUE",
    help="Set a property of the resource or of its type, for example user=root. Repeat the option for more properties.",
)
@secret_file_option
@click.option(
    "--depends-on",
    default="",
    metavar="EXPRESSION",
    help='Run the resource only while these resources are online, for example "address and (disk1 or disk2)".',
)
@click.option(
    "--possible-owner",
    "owners",
    multiple=True,
    callback=reject_empty,
    metavar="NODE",
    help="Let the resource run only on this node. Repeat the option for more nodes. Default: all nodes.",
)
@click.option(
    "--starts-after",
    "after",
    multiple=True,
    callback=reject_empty,
    metavar="OTHER",
    help="If resource OTHER starts, too, start OTHER first. Unlike with --depends-on, OTHER need not be online. "
    "Repeat the option for more resources.",
)
@ignore_agent_option
@common_property_options
@modifying_command
def create(
    session: Session,
    /,
    name: str,
    group: str,
    type_name: str,
    properties: tuple[str, ...],
    secrets: tuple[str, ...],
    depends_on: str,
    owners: tuple[str, ...],
    after: tuple[str, ...],
    ignore_agent: bool,
    **common: str | None,
) -> None:
    r"""Create a resource in a group.

    If the group is online, the resource starts immediately. If one value is invalid, nothing is created.

    \b
    Example:
      quorate resource create site --group web --type generic_application \
        --set command_line=/usr/local/bin/site --set user=www-data
    """
    private, shared = parse_resource_properties(
        properties, secrets, common, make_type_property_lookup(session, type_name)
    )
    request = NewResource(
        name=name,
        group=group,
        type=type_name,
        properties=private,
        secrets=tuple(parse_pairs("--secret-file", secrets)),
        common=shared,
        depends_on=depends_on,
        possible_owners=tuple(entry for owner in owners for entry in split_names(owner)),
        starts_after=tuple(entry for names in after for entry in split_names(names)),
    )
    found = run_blocking(preflight_warnings(session.connection, preflight_request(request)))
    changed = session.change(api.CREATE_RESOURCE(body=request, ignore_agent=ignore_agent))
    session.finish(with_preflight_warnings(prompt_for_lease(session, changed), found), "created")


@click.command("set", cls=PropertyCommand)
@click.argument("name", metavar="RESOURCE")
@click.option(
    "--set",
    "properties",
    multiple=True,
    metavar="NAME=VALUE",
    help="Set a property of the resource or of its type. `NAME=` restores the default, and `NAME@NODE=VALUE` is for "
    "one node. Repeat the option for more properties.",
)
@secret_file_option
@click.option(
    "--depends-on",
    default=None,
    metavar="EXPRESSION",
    help='Replace all dependencies of the resource, for example with "address,disk". An empty text removes them.',
)
@click.option(
    "--possible-owner",
    "owners",
    multiple=True,
    callback=reject_empty,
    metavar="NODE",
    help="Let the resource run only on this node, instead of the current nodes. Repeat the option for more nodes. "
    "`any`: all nodes.",
)
@click.option(
    "--starts-after",
    "after",
    multiple=True,
    callback=reject_empty,
    metavar="OTHER",
    help="If resource OTHER starts, too, start OTHER first. Replaces the current start order; `nothing`: no order. "
    "Repeat the option for more resources.",
)
@ignore_agent_option
@common_property_options
@modifying_command
def set_properties(
    session: Session,
    /,
    name: str,
    properties: tuple[str, ...],
    secrets: tuple[str, ...],
    depends_on: str | None,
    owners: tuple[str, ...],
    after: tuple[str, ...],
    ignore_agent: bool,
    **common: str | None,
) -> None:
    r"""Change properties and dependencies of a resource.

    Settings that you do not specify stay the same. An empty value restores the default of a property. If one value is
    invalid, nothing is changed. If a change takes effect only when the resource starts again, the command prints a
    warning.

    \b
    Example:
      quorate resource set site --restart-threshold 5 --possible-owner node1,node2
    """
    named = tuple(entry for owner in owners for entry in split_names(owner))
    order = tuple(entry for names in after for entry in split_names(names))
    current = session.call(api.SHOW_RESOURCE(name))
    find = make_type_property_lookup(session, current.type)
    private, shared = parse_resource_properties(properties, secrets, common, find)
    request = ResourceChange(
        properties=private,
        secrets=tuple(parse_pairs("--secret-file", secrets)),
        common=shared,
        depends_on=depends_on,
        possible_owners=None if not owners else () if named == ("any",) else named,
        starts_after=None if not after else () if order == ("nothing",) else order,
    )
    given = {known.name if (known := find(key)) else key: value for key, value in private.items()}
    found: tuple[Problem, ...] = ()
    places = {f"properties.{override_property_name(key)}" for key in given if given[key] != current.properties.get(key)}
    asked = current.possible_owners if request.possible_owners is None else request.possible_owners
    if current.type == REPLICATED_DISK_TYPE:  # check only new disks, because the resource itself uses the others
        old, new = current.properties, current.properties | given
        asked = tuple(
            node
            for node in asked
            if effective_values(old, node).get("device") != effective_values(new, node).get("device")
        )
        places &= {"properties.device"} if asked else set()
    if places:
        question = ResourcePreflightRequest(
            type=current.type, name=current.name, properties=current.properties | given, possible_owners=asked
        )
        # Ignore warnings about unchanged values, which the resource itself may be using, like its address. But a path
        # can become unsafe through another value, such as `user`.
        found = tuple(
            one
            for one in run_blocking(preflight_warnings(session.connection, question))
            if one.where in places or not one.where or one.code == "path_unsafe_on_nodes"
        )
    changed = session.change(api.CHANGE_RESOURCE(name, body=request, ignore_agent=ignore_agent))
    session.finish(with_preflight_warnings(changed, found), "changed")


@click.command(cls=PropertyCommand)
@click.argument("name", metavar="RESOURCE")
@click.argument("new_name", metavar="NEW_NAME")
@click.option(
    "--group",
    default="",
    callback=reject_empty,
    metavar="GROUP",
    help="Put the copy into this group. The resources that the original depends on are then copied, too. Default: the "
    "group of the original.",
)
@click.option(
    "--with-dependencies",
    is_flag=True,
    help="Also copy the resources that the original depends on. By default, original and copy depend on the same "
    "resources.",
)
@click.option(
    "--call",
    "names",
    multiple=True,
    metavar="OLD=NEW",
    help="If resource OLD is copied, too, name its copy NEW. Repeat the option for more resources. Default: "
    "OLD, or NEW_NAME-OLD if the group has this name already.",
)
@click.option(
    "--set",
    "properties",
    multiple=True,
    metavar="NAME=VALUE",
    help="Set a property of the copy to another value than in the original. Repeat the option for more properties.",
)
@modifying_command
def copy(
    session: Session,
    name: str,
    new_name: str,
    group: str,
    with_dependencies: bool,
    names: tuple[str, ...],
    properties: tuple[str, ...],
) -> None:
    r"""Copy a resource, with its properties and dependencies.

    The copy is offline, even if its group is online. If both resources would use the same address or directory, change
    the properties of the copy before you start the copy. The copy has no checkpoints.

    \b
    Example:
      quorate resource copy site site2 --set user=www-data
    """
    request = CopyRequest(
        name=new_name,
        group=group,
        with_dependencies=with_dependencies,
        names=parse_pairs("--call", names, "OLD=NEW"),
        properties=parse_properties("--set", properties, make_resource_property_lookup(session, name))
        if properties
        else {},
    )
    session.finish(session.change(api.COPY_RESOURCE(name, body=request)), f"created as a copy of {name}; it is offline")
