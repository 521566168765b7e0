"""The commands `quorate group`, for groups."""

from __future__ import annotations

import click

from quorate.cli.commands.maintenance import group_maintenance
from quorate.cli.kept_data import data_kept_warnings
from quorate.cli.property_commands import PropertyCommandGroup
from quorate.cli.property_values import change_properties, parse_properties
from quorate.cli.session import (
    Session,
    ignore_locked_option,
    modifying_command,
    read_only_command,
    refuse_options,
    reject_empty,
    split_names,
)
from quorate.model.base import replace
from quorate.model.common_properties import GROUP_SCHEMA, find_common_property
from quorate.model.problems import Refused, error
from quorate.schema import api
from quorate.schema.group_sets import GroupDependencyRequest
from quorate.schema.groups import MoveRequest, NewGroup


@click.group(cls=PropertyCommandGroup, lazy_subcommands={"availability": "services.availability:availability"})
def group() -> None:
    """Create, start, stop and move groups of resources.

    A group is a set of resources that always run together on one node.
    """


@group.command()
@click.argument("name", metavar="GROUP")
@click.option(
    "--preferred",
    default="",
    callback=reject_empty,
    metavar="NODE,NODE",
    help="Run the group on one of these nodes if possible, the best node first. Default: no node is preferred.",
)
@click.option(
    "--failback",
    type=click.Choice(["immediate", "prevent"]),
    help="When a node that the group prefers is available again: move the group back to this node (immediate), or "
    "leave the group where it runs (prevent). Default: prevent.",
)
@click.option(
    "--set",
    "properties",
    multiple=True,
    metavar="NAME=VALUE",
    help="Set a property of the group, for example priority=3000. Repeat the option for more properties.",
)
@click.option(
    "--instances",
    metavar="NUMBER|all",
    callback=reject_empty,
    help="Clone the group: run this many instances, or one on every node. Default: 1.",
)
@modifying_command
def create(
    session: Session,
    name: str,
    preferred: str,
    failback: str | None,
    properties: tuple[str, ...],
    instances: str | None,
) -> None:
    r"""Create an empty group that is offline.

    `quorate resource create` adds resources to the group, and `quorate group start` starts the group.

    \b
    Example:
      quorate group create web --preferred node1,node2 --failback immediate
      quorate group create proxy --instances all
    """
    properties += (f"instances={instances}",) if instances is not None else ()
    request = NewGroup(
        name=name,
        preferred_owners=split_names(preferred),
        failback=failback or "",
        properties=parse_properties(
            "--set", properties, lambda given: find_common_property(GROUP_SCHEMA.settable, given)
        ),
    )
    session.finish(session.change(api.CREATE_GROUP(body=request)), "created")


@group.command("set")
@click.argument("name", metavar="GROUP")
@click.argument("properties", nargs=-1, metavar="NAME=VALUE...")
@click.option(
    "--accept-drift",
    is_flag=True,
    help="Instead, accept the current differences between the files and packages of the group's nodes. A further "
    "change warns again.",
)
@modifying_command
def set_properties(session: Session, name: str, properties: tuple[str, ...], accept_drift: bool) -> None:
    r"""Set properties of a group.

    `quorate config show group GROUP` lists the properties. `NAME=` without a value restores the default. If one value
    is invalid, nothing is changed.

    \b
    Example:
      quorate group set web priority=3000 preferred_owners=node1,node2
    """
    if accept_drift:
        refuse_options("with --accept-drift", "properties")
        session.finish(session.change(api.ACCEPT_DRIFT(name)), "the drift is accepted")
    if not properties:
        raise Refused([error("argument_missing", command="quorate group set", argument="NAME=VALUE...")])
    change_properties(session, "group", "NAME=VALUE", properties, name)


@group.command()
@click.argument("name", metavar="GROUP")
@click.option("--now", is_flag=True, help="Start the group immediately, even if other groups should start first.")
@click.option(
    "--to",
    default="",
    callback=reject_empty,
    metavar="NODE",
    help="Start the group on this node, or move it there if it runs elsewhere. The command is refused if the node "
    "cannot run the group.",
)
@click.option(
    "--accept-loss",
    is_flag=True,
    help="Start a replicated group without its missing replicas. Changes that only these replicas have are lost. "
    "This applies only once.",
)
@ignore_locked_option
@modifying_command
def start(session: Session, name: str, now: bool, to: str, accept_loss: bool, ignore_locked: bool) -> None:
    r"""Start a group, and keep it online.

    All resources of the group start, and their failure counts are reset. The group starts on its owner, the node that
    `quorate group list` shows. If this node may not run the group, the group moves to the best other node.

    The command is refused during maintenance, and if a resource cannot start with its current properties.

    \b
    Examples:
      quorate group start web --wait
      quorate group start db --accept-loss --reason "node2 has burnt down"
    """
    changed = session.change(
        api.START_GROUP(name, to=to, now=now, accept_loss=accept_loss, ignore_locked=ignore_locked)
    )
    session.finish(changed, "online", "is starting")


@group.command()
@click.argument("name", metavar="GROUP")
@ignore_locked_option
@click.option("--force", is_flag=True, help="Stop all instances of a cloned group, even if other groups need them.")
@modifying_command
def stop(session: Session, name: str, ignore_locked: bool, force: bool) -> None:
    r"""Stop a group, and keep it offline.

    All resources of the group stop. A move that has not begun is cancelled. The group stays offline until you start it
    again with `quorate group start`. GROUP@NODE stops only the instance on that node, after the groups that need it
    have left.

    \b
    Example:
      quorate group stop web --wait
      quorate group stop proxy@node2 --wait
    """
    changed = session.change(api.STOP_GROUP(name, ignore_locked=ignore_locked, force=force))
    session.finish(changed, "offline", "is stopping")


@group.command()
@click.argument("name", metavar="GROUP")
@click.option(
    "--reload", is_flag=True, help="Restart nothing, and let the systemd units read their configuration again."
)
@ignore_locked_option
@modifying_command
def restart(session: Session, name: str, reload: bool, ignore_locked: bool) -> None:
    r"""Restart a group on its node, or reload its units.

    All resources stop in their order and start again. That does not count as a failure. If nothing of the group runs,
    the command starts it.

    A cloned group gets a rolling restart: one instance at a time, after the groups that need it have left its node. The
    command checks first that each instance would start again. It always waits, and stops at the first step that fails.
    --timeout applies to each step. GROUP@NODE restarts only one instance.

    \b
    Examples:
      quorate group restart web --wait
      quorate group restart proxy --reload
    """
    found = session.call(api.SHOW_GROUP(name))
    if reload or (found.instances is not None and found.instances.working):
        from quorate.cli.group_restart import restart_in_steps

        restart_in_steps(session, found, reload=reload, ignore_locked=ignore_locked)
    changed = session.change(api.RESTART_GROUP(name, ignore_locked=ignore_locked))
    session.finish(changed, "restarted", "is restarting", failed="did not start again on its node")


@group.command()
@click.argument("name", metavar="GROUP")
@click.option(
    "--to",
    default="",
    callback=reject_empty,
    metavar="NODE",
    help="Move the group to this node. By default, the cluster chooses the best other node.",
)
@click.option(
    "--return-on-error/--no-return-on-error",
    default=True,
    help="By default, the group moves back at once if it fails to start on the new node. With --no-return-on-error, "
    "it is restarted there, as after any failure. A group with a replicated database always goes back.",
)
@click.option(
    "--queue",
    is_flag=True,
    help="If the group cannot move now, move it as soon as possible. Without --queue, the command is then refused.",
)
@click.option("--force", is_flag=True, help="Move a running group even to a node that is not ready for it.")
@click.option("--cancel", is_flag=True, help="Cancel the group's move. If it has begun, the group moves back.")
@ignore_locked_option
@modifying_command
def move(
    session: Session,
    name: str,
    to: str,
    return_on_error: bool,
    queue: bool,
    force: bool,
    cancel: bool,
    ignore_locked: bool,
) -> None:
    r"""Move a group to another node (switchover).

    The resources of the group stop on their current node, and then start on the other node. A group that is offline
    stays offline.

    The move is refused during maintenance, and if the group is moving already. The move is also refused if the group
    has the property locked_from_moving. If no suitable node can take the group now, the move is refused, except with
    --queue.

    \b
    Examples:
      quorate group move web --to node3 --wait
      quorate group move --cancel web
    """
    if cancel:
        refuse_options("with --cancel", "to", "return_on_error", "queue", "force", "ignore_locked")
        session.finish(session.change(api.CANCEL_MOVE(name)), "the move is cancelled")
    request = MoveRequest(to=to, return_on_error=return_on_error, queue=queue, force=force)
    changed = session.change(api.MOVE_GROUP(name, body=request, ignore_locked=ignore_locked))
    session.finish(changed, "moved", "is being moved", failed="the move has failed")


@group.command("depends-on")
@click.argument("name", metavar="GROUP")
@click.argument("expression", default="", metavar="[EXPRESSION]")
@modifying_command
def depends_on(session: Session, name: str, expression: str) -> None:
    r"""Set which groups must be online before a group starts.

    EXPRESSION names groups that must be online, and group sets that must be ready, for example "db and (mail or
    files)". EXPRESSION replaces the previous dependencies of the group. Without EXPRESSION, the group waits for no
    other group.

    A group that already runs is not affected. After the time in the cluster property group_dependency_timeout_s, a
    group starts even if other groups are not online, unless they mount a file system.

    \b
    Example:
      quorate group depends-on web db
    """
    request = GroupDependencyRequest(depends_on=expression)
    session.finish(session.change(api.SET_GROUP_DEPENDENCY(name, body=request)), "changed")


group.add_command(group_maintenance)


@group.command()
@click.argument("name", metavar="GROUP")
@click.option("--force", is_flag=True, help="Delete the group's resources, too. The group must still be offline.")
@click.option("--stop", "stops", is_flag=True, help="Stop the group, then delete it with its resources. Needs --yes.")
@click.option("--yes", is_flag=True, help="Confirm --stop.")
@ignore_locked_option
@modifying_command
def delete(session: Session, name: str, force: bool, stops: bool, yes: bool, ignore_locked: bool) -> None:
    r"""Delete a group.

    Without options, the group must be offline and empty. With --stop, the command always waits until the group is
    offline. If that takes longer than --timeout, the cluster deletes the group later. To undo `quorate add`, use
    `quorate remove`.

    \b
    Examples:
      quorate group delete web
      quorate group delete --stop web --yes
    """
    if not stops:
        refuse_options("without --stop", "yes", "ignore_locked")
        session.finish(session.change(api.DELETE_GROUP(name, with_resources=force)), "deleted")
    if not yes and not session.preview:
        raise Refused([error("group_deletion_not_confirmed", group=name)])
    session.wait_s = session.timeout_s
    kept = data_kept_warnings(session, session.call(api.SHOW_GROUP(name)))
    changed = session.change(api.DESTROY_GROUP(name, ignore_locked=ignore_locked))
    session.finish(replace(changed, warnings=(*changed.warnings, *kept)), "deleted")


@group.command("list")
@click.argument("text", default="", metavar="[TEXT]")
@read_only_command
def list_groups(session: Session, text: str) -> None:
    r"""List all groups with their states and nodes.

    With TEXT, list only groups whose names contain this text.

    \b
    Examples:
      quorate group list
      quorate group list shop
    """
    session.show(session.call(api.LIST_GROUPS(text=text)))


@group.command()
@click.argument("name", metavar="GROUP")
@click.option("--all", "with_defaults", is_flag=True, help="Also show the properties that have their default values.")
@read_only_command
def show(session: Session, name: str, with_defaults: bool) -> None:
    r"""Show one group with its resources.

    Properties that have their defaults are left out.

    \b
    Example:
      quorate group show web
    """
    session.show(session.call(api.SHOW_GROUP(name, all=with_defaults)))
