"""The commands `quorate resource`, for resources."""

from __future__ import annotations

import click

from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.property_commands import PropertyCommandGroup
from quorate.cli.session import Session, ignore_locked_option, modifying_command, read_only_command
from quorate.cli.terminal import echo, echo_json
from quorate.model.base import CorruptData, decode
from quorate.model.problems import Refused, error
from quorate.schema import api
from quorate.schema.resources import ControlVerbRequest, MoveResourceRequest

LAZY_SUBCOMMANDS = {
    "create": "services.resource_definition:create",
    "set": "services.resource_definition:set_properties",
    "copy": "services.resource_definition:copy",
    "checkpoints": "services.checkpoint:checkpoints",
    "depends-on": "services.dependency:depends_on",
    "dependencies": "services.dependency:dependencies",
    "type": "services.resource_type:resource_type",
    "maintenance": "maintenance:resource_maintenance",
}
"""The lazily loaded subcommands, each as `MODULE:FUNCTION`."""


@click.group(cls=PropertyCommandGroup, lazy_subcommands=LAZY_SUBCOMMANDS)
def resource() -> None:
    """Create, start, stop and change resources.

    A resource is one thing that the cluster starts, monitors and stops, such as a virtual IP or a program.
    """


@resource.command()
@click.argument("name", metavar="RESOURCE")
@ignore_locked_option
@modifying_command
def start(session: Session, name: str, ignore_locked: bool) -> None:
    r"""Start a resource, and keep it online.

    The resources that this resource depends on start, too. Other resources that should be offline stay offline. The
    failure counts of the group are reset.

    The command is refused during maintenance of the group, and if the group cannot run on its current node.

    \b
    Example:
      quorate resource start site --wait
    """
    changed = session.change(api.START_RESOURCE(name, ignore_locked=ignore_locked))
    session.finish(changed, "online", "is starting")


@resource.command()
@click.argument("name", metavar="RESOURCE")
@ignore_locked_option
@modifying_command
def stop(session: Session, name: str, ignore_locked: bool) -> None:
    r"""Stop a resource, and keep it offline.

    Resources that depend on this resource stop first, and start again when this resource is online again. Maintenance
    of the resource ends.

    \b
    Example:
      quorate resource stop site --wait
    """
    changed = session.change(api.STOP_RESOURCE(name, ignore_locked=ignore_locked))
    session.finish(changed, "offline", "is stopping")


@resource.command()
@click.argument("name", metavar="RESOURCE")
@click.option("--reload", is_flag=True, help="Restart nothing, and let a systemd unit read its configuration again.")
@ignore_locked_option
@modifying_command
def restart(session: Session, name: str, reload: bool, ignore_locked: bool) -> None:
    r"""Restart a resource on its node, or reload it.

    Resources that depend on it restart, too. That does not count as a failure. If the resource does not run, the
    command starts it.

    \b
    Example:
      quorate resource restart site --wait
    """
    if reload:
        session.finish(session.change(api.RELOAD_RESOURCE(name)), "reloaded")
    changed = session.change(api.RESTART_RESOURCE(name, ignore_locked=ignore_locked))
    session.finish(changed, "restarted", "is restarting", failed="did not start again on its node")


@resource.command()
@click.argument("name", metavar="RESOURCE")
@modifying_command
def fail(session: Session, name: str) -> None:
    r"""Treat a resource as failed, to test a failover.

    The cluster terminates the resource and counts a failure. The restart settings of the resource decide if it
    restarts, or if its group moves to another node. The command is refused if the resource is not online.

    \b
    Example:
      quorate resource fail site --reason "failover test"
    """
    session.finish(session.change(api.FAIL_RESOURCE(name)), "treated as failed", "is being treated as failed")


@resource.command()
@click.argument("name", metavar="RESOURCE")
@click.option(
    "--force",
    is_flag=True,
    help="Delete the resource even if other resources depend on it. These resources lose this dependency.",
)
@modifying_command
def delete(session: Session, name: str, force: bool) -> None:
    r"""Delete a resource that is offline.

    The command is refused if the resource is not offline. Without --force, the command is also refused if other
    resources depend on the resource.

    \b
    Example:
      quorate resource delete site
    """
    session.finish(session.change(api.DELETE_RESOURCE(name, drop_dependencies=force)), "deleted")


@resource.command()
@click.argument("name", metavar="RESOURCE")
@click.argument("verb", metavar="VERB")
@click.argument("body", default="null", metavar="[JSON]")
@click.option("--reason", default="", metavar="TEXT", help="Record this reason in the history.")
@read_only_command
def control(session: Session, name: str, verb: str, body: str, reason: str) -> None:
    r"""Call an operation of a custom resource type.

    The method `control` of the type gets VERB and the JSON value, on the node where the resource is online. The command
    prints the result. The history records the call, but not the value.

    \b
    Example:
      quorate resource control cache flush '{"database": 2}'
    """
    try:
        request = ControlVerbRequest(verb=verb, body=decode(body.encode(errors="replace"), object, "JSON"))
    except CorruptData as problem:
        raise Refused([error("control_body_form", problem=problem)]) from None
    try:
        called = session.call(api.CONTROL_RESOURCE(name, body=request, reason=reason))
    except Refused as refused:
        if refused.problems[0].code != "control_failed":
            raise
        session.fail(refused.problems, ExitStatus.FAILED)  # the status of a refusal promises that nothing has changed
    if session.as_json:
        session.print_json(called)
    elif called.result is None or isinstance(called.result, str):
        echo(called.result or f"{called.resource}: {verb} is done")
    else:
        echo_json(called.result, indent=2)


@resource.command("move-to-group")
@click.argument("name", metavar="RESOURCE")
@click.argument("group", metavar="GROUP")
@modifying_command
def move_to_group(session: Session, name: str, group: str) -> None:
    r"""Move a resource to another group.

    Resources that are connected with this resource by dependencies or by --starts-after move, too. All resources that
    move must be offline, and both groups must be on the same node.

    \b
    Example:
      quorate resource move-to-group site shop
    """
    changed = session.change(api.MOVE_TO_GROUP(name, body=MoveResourceRequest(group=group)))
    session.finish(changed, f"is now in group {group}")


@resource.command("list")
@click.argument("text", default="", metavar="[TEXT]")
@read_only_command
def list_resources(session: Session, text: str) -> None:
    r"""List all resources with their states and nodes.

    With TEXT, list only resources whose names contain this text.

    \b
    Examples:
      quorate resource list
      quorate resource list shop
    """
    session.show(session.call(api.LIST_RESOURCES(text=text)))


@resource.command()
@click.argument("name", metavar="RESOURCE")
@click.option("--all", "with_defaults", is_flag=True, help="Also show the properties that have their default values.")
@read_only_command
def show(session: Session, name: str, with_defaults: bool) -> None:
    r"""Show one resource with its properties.

    Properties that have their defaults are left out. If several groups have a resource with this name, write
    GROUP/NAME.

    \b
    Example:
      quorate resource show web/site
    """
    session.show(session.call(api.SHOW_RESOURCE(name, all=with_defaults)))
