"""The `quorate node` commands, except those for the local machine, which are in module `this_machine`."""

from __future__ import annotations

import contextlib
from typing import NoReturn

import click

from quorate.cli.commands.maintenance import node_maintenance
from quorate.cli.prompts import prompt
from quorate.cli.property_commands import PropertyCommandGroup
from quorate.cli.property_values import change_properties
from quorate.cli.session import (
    DAEMON_RESTART_TIMEOUT_S,
    Session,
    modifying_command,
    print_problem,
    read_only_command,
    refuse_options,
    reject_empty,
    require_argument,
)
from quorate.cli.terminal import echo
from quorate.cli.wait_for_stop import has_node_stopped, poll_then_exit
from quorate.client.errors import CallFailed
from quorate.client.modes import run_blocking
from quorate.client.rolling_upgrade import find_obstacles, has_node_restarted
from quorate.model.messages.message import with_node_prefix
from quorate.model.problems import Refused, error, quote_name, warning
from quorate.node.config.paths import FilePaths
from quorate.node.hardening import is_locked
from quorate.runtime import file_status
from quorate.schema import api
from quorate.schema.nodes import ConfirmPowerOffRequest, DrainRequest, EvictRequest, RebuildMemberRequest, ResumeRequest

LAZY_SUBCOMMANDS = {
    "add": "nodes.new_machine:add",
    "check": "nodes.check:check",
    "cleanup": "nodes.this_machine:cleanup",
    "join": "nodes.this_machine:join",
    "renew-certificate": "nodes.this_machine:renew_certificate",
    "replace": "nodes.new_machine:replace_node",
    "run": "nodes.this_machine:run",
    "state": "nodes.this_machine:state",
}
"""The lazily loaded subcommands, each as `MODULE:FUNCTION`."""


@click.group(cls=PropertyCommandGroup, lazy_subcommands=LAZY_SUBCOMMANDS)
def node() -> None:
    """Add, run, pause, drain, stop, restart, replace and evict nodes."""


node.add_command(node_maintenance)


@node.command("list")
@read_only_command
def list_nodes(session: Session) -> None:
    r"""List all nodes with their states.

    \b
    Example:
      quorate node list
    """
    session.show(session.call(api.LIST_NODES()))


@node.command()
@click.argument("name", metavar="NODE")
@click.option("--all", "with_defaults", is_flag=True, help="Also show the properties that have their default values.")
@read_only_command
def show(session: Session, name: str, with_defaults: bool) -> None:
    r"""Show one node: its state, vote, groups and addresses.

    \b
    Example:
      quorate node show node2
    """
    session.show(session.call(api.SHOW_NODE(name, all=with_defaults)))


@node.command()
@click.argument("name", metavar="NODE")
@modifying_command
def pause(session: Session, name: str) -> None:
    r"""Pause (cordon) a node, so that it takes no new groups.

    Groups on the node keep running. `quorate node resume` ends the pause.

    \b
    Example:
      quorate node pause node2
    """
    session.finish(session.change(api.PAUSE_NODE(name)), "paused")


@node.command()
@click.argument("name", metavar="NODE")
@click.option(
    "--failback",
    type=click.Choice(["policy", "immediate"]),
    default="policy",
    show_default=True,
    help="`immediate`: all groups that a drain moved away return to this node now. `policy`: only groups return that "
    "prefer this node and have automatic failback.",
)
@click.option(
    "--from-quarantine", is_flag=True, help="Only clear the node's quarantine and failure count, so that it can rejoin."
)
@modifying_command
def resume(session: Session, name: str, failback: str, from_quarantine: bool) -> None:
    r"""Resume a paused, drained or quarantined node.

    The command also cancels an eviction of the node, as long as the groups have not left the node.

    \b
    Examples:
      quorate node resume node2 --failback immediate
      quorate node resume --from-quarantine node2
    """
    if from_quarantine:
        refuse_options("with --from-quarantine", "failback")
        had_one = session.call(api.SHOW_NODE(name)).quarantined_until
        done = "the quarantine has ended" if had_one else "was not in quarantine; its earlier failures no longer count"
        session.finish(session.change(api.CLEAR_QUARANTINE(name)), done)
    parameters = ResumeRequest(failback=failback)
    session.finish(session.change(api.RESUME_NODE(name, body=parameters)), "takes groups again")


@node.command()
@click.argument("name", metavar="NODE")
@click.option(
    "--to",
    "target",
    default="",
    metavar="NODE",
    callback=reject_empty,
    help="Move all groups to this node. By default, and if this node cannot take a group, the cluster chooses the "
    "best node.",
)
@click.option("--force", is_flag=True, help="Move running groups even to nodes that are not ready for them.")
@modifying_command
def drain(session: Session, name: str, target: str, force: bool) -> None:
    r"""Pause a node and move all its groups away.

    Each group stops, and then starts on another node. A group that no other node can take stays on the node and keeps
    running. `quorate node resume` lets the node take groups again.

    With --wait, the command succeeds only if the groups that were online stay up on their new nodes.

    \b
    Example:
      quorate node drain node2 --wait
    """
    changed = session.change(api.DRAIN_NODE(name, body=DrainRequest(target=target, force=force)))
    session.finish(changed, "drained", "paused; its groups are moving away", failed="paused, but the drain has failed")


@node.command()
@click.argument("name", metavar="NODE")
@modifying_command
def stop(session: Session, name: str) -> None:
    r"""Stop a node after its groups have moved away.

    Groups that no other node can take go offline. The node stays a member of the cluster. To start the node again, use
    `quorate node run` or `systemctl start quorate` on its machine.

    \b
    Example:
      quorate node stop node2 --wait
    """
    _warn_of_obstacles(session, name)
    changed = session.change(api.STOP_NODE(name))
    if session.wait_s is not None and changed.outcome == "accepted":
        # The stopping node itself has responded, so it cannot report that it has stopped.
        here = _is_this_machine(name)
        poll_then_exit(session, changed, "stopped", lambda: has_node_stopped(session, here=here))
    session.finish(changed, "stopped", "is stopping; its groups move away first")


@node.command()
@click.argument("name", metavar="[NODE]", required=False)
@modifying_command
def upgrade(session: Session, name: str | None) -> None:
    r"""Upgrade a node in place, while its groups keep running.

    Without NODE, the node of this machine is upgraded. The installed version must first prove that it can take over.
    Otherwise the node keeps its version, and the status says why. Several nodes are upgraded one at a time.

    \b
    Example:
      quorate node upgrade node2 --wait
    """
    session.retry_for(DAEMON_RESTART_TIMEOUT_S)  # the responding daemon may be the one that is replaced
    changed = session.change(api.UPGRADE_NODE(name or _local_node_name()))
    session.finish(changed, "upgraded", "is being upgraded; its groups run on")


@node.command()
@click.argument("name", metavar="NODE")
@modifying_command
def restart(session: Session, name: str) -> None:
    r"""Restart a node after its groups have moved away.

    The node starts with the version that is installed on its machine, and takes groups again. Groups return to
    the node only if they have automatic failback. Groups that no other node can take are offline during the restart.

    \b
    Example:
      quorate node restart node2 --wait
    """
    previous = session.call(api.SHOW_NODE(name)).incarnation
    _warn_of_obstacles(session, name)
    changed = session.change(api.RESTART_NODE(name))
    if session.wait_s is not None and changed.outcome == "accepted":  # the node itself has responded
        poll_then_exit(
            session, changed, "restarted", lambda: run_blocking(has_node_restarted(session.connection, name, previous))
        )
    session.finish(changed, "restarted", "is restarting; its groups move away first")


@node.command()
@click.argument("name", metavar="NODE")
@click.option(
    "--force", is_flag=True, help="Evict the node even if no other node can take its groups. These groups go offline."
)
@modifying_command
def evict(session: Session, name: str, force: bool) -> None:
    r"""Remove a node from the cluster permanently.

    If the node is up, its groups move to other nodes first. When the groups have moved, the node stops, and its files
    are kept under another name. If the node is down, it is removed immediately.

    The command is refused if the cluster needs the vote of the node, or if no other node can take its groups. As long
    as the groups have not left the node, `quorate node resume` cancels the eviction.

    \b
    Example:
      quorate node evict node3 --wait
    """
    here = _is_this_machine(name)
    changed = session.change(api.EVICT_NODE(name, body=EvictRequest(force=force)))
    if here and session.wait_s is not None and changed.outcome == "accepted":
        poll_then_exit(session, changed, "evicted", _is_evicted)
    session.finish(changed, "evicted", "is being evicted; its groups move away first")


@node.command("set")
@click.argument("name", metavar="NODE")
@click.argument("properties", nargs=-1, required=True, metavar="NAME=VALUE...")
@modifying_command
def set_properties(session: Session, name: str, properties: tuple[str, ...]) -> None:
    r"""Set properties of a node.

    `quorate config show node` lists all properties. For example, `site` is the place of the node, and `weight=0` means
    that the node never votes. `NAME=` without a value restores the default.

    \b
    Example:
      quorate node set node3 site=berlin
    """
    change_properties(session, "node", "NAME=VALUE", properties, name)


@node.command("rebuild-member")
@click.argument("name", metavar="NODE")
@click.option("--force", is_flag=True, help="Rebuild the node's etcd member even if it is not corrupt.")
@modifying_command
def rebuild_member(session: Session, name: str, force: bool) -> None:
    r"""Rebuild the etcd member of a node.

    Use this command if its data are corrupt. The node gets all data from the other voters. Without this node, the other
    voters must still have a majority of all votes. The corrupt files are kept under another name. Groups on the node
    keep running.

    \b
    Example:
      quorate node rebuild-member node2 --wait
    """
    changed = session.change(api.REBUILD_MEMBER(name, body=RebuildMemberRequest(force=force)))
    session.finish(changed, "its database member is rebuilt", "its database member is being rebuilt")


@node.command()
@click.argument("name", metavar="NODE")
@click.option("--yes", is_flag=True, help="Do not ask for the name of the node as a confirmation.")
@modifying_command
def fence(session: Session, name: str, yes: bool) -> None:
    r"""Fence a node: power it off with its fence device.

    Its groups fail over as after a power loss. The command first shows what would happen, and asks for the name of the
    node. For a planned stop, use `quorate node stop`.

    \b
    Example:
      quorate node fence node2
    """
    found = session.change(api.FENCE_NODE(name), dry_run=True)
    # A fenced pair without its cluster database has no forecast.
    if found.preview is not None and (session.preview or not (yes or session.as_json)):
        session.show(session.call(api.PREVIEW_NODE_LOSS(found.name)))
    if session.preview:
        return
    if (
        not yes
        and (typed := prompt(f"To switch {with_node_prefix(found.name)} off, type its name", "--yes")) != found.name
    ):
        raise Refused([error("fence_not_confirmed", given=quote_name(typed), node=found.name)])
    session.wait_s = session.timeout_s
    session.finish(session.change(api.FENCE_NODE(name)), "fenced", failed="not fenced")


@node.command("confirm-off")
@click.argument("name", metavar="[NODE]", required=False)
@click.option(
    "--old-cluster", is_flag=True, help="After `cluster create --from`: confirm that all old machines are off."
)
@click.option("--yes", is_flag=True, help="Do not ask for the name of the node as a confirmation.")
@modifying_command
def confirm_off(session: Session, name: str | None, old_cluster: bool, yes: bool) -> None:
    r"""Confirm that an unreachable node is powered off.

    The groups of the node can then start on other nodes without further delay. Check the machine first. If it still
    runs, the groups run twice (split brain) and can corrupt their data.

    The command is refused if another node still receives heartbeats from the node, or if the cluster does not suspect
    that the node has failed.

    \b
    Examples:
      quorate node confirm-off node2
      quorate node confirm-off --old-cluster
    """
    known = yes or session.preview
    if old_cluster:
        refuse_options("with --old-cluster", "name")
        _confirm_old_cluster_off(session, is_confirmed=known)
    name = require_argument(name, "NODE")
    if name.isdecimal():
        name = session.call(api.SHOW_NODE(name)).name
    if not known:  # refuse before the question
        session.change(api.CONFIRM_OFF(name, body=ConfirmPowerOffRequest(name=name)), dry_run=True)
    again = name if known else prompt(f"If {with_node_prefix(name)} is certainly off, type its name", "--yes")
    changed = session.change(api.CONFIRM_OFF(name, body=ConfirmPowerOffRequest(name=again)))
    session.finish(changed, "declared down; its groups can start on other nodes", "confirmed off")


def _confirm_old_cluster_off(session: Session, *, is_confirmed: bool) -> NoReturn:
    status = session.call(api.SHOW_CLUSTER())
    for hold in (one for one in status.problems if one.code == "rebuild_unconfirmed" and not is_confirmed):
        echo(hold.what, err=True)
        if (typed := prompt("If they are certainly off, type the name of the cluster", "--yes")) != status.name:
            raise Refused([error("old_cluster_not_confirmed", given=quote_name(typed), cluster=status.name)])
    session.finish(session.change(api.CONFIRM_OLD_CLUSTER_OFF()), "groups, alerts and backups are enabled")


def _is_evicted() -> bool:
    """Return True if the local node has been evicted: it has stopped, and its identity file is gone."""
    file_paths = FilePaths.from_environment()
    return not file_status.exists(file_paths.identity) and not is_locked(file_paths.sentinel_lock)


def _local_node_name() -> str:
    from quorate.node.setup.local_status import local_state

    here = local_state(FilePaths.from_environment())
    if not here.number:
        raise Refused([error("node_not_given", where="node")])
    return here.node


def _warn_of_obstacles(session: Session, name: str) -> None:
    """Print why a rolling update would wait before this node. They never prevent a stop, which a repair may need."""
    with contextlib.suppress(Refused, CallFailed):  # the stop itself reports these
        # A node that stops can give up its vote, unlike one that fails. The response to the stop warns about votes.
        for why in run_blocking(find_obstacles(session.connection, name, checks_majority=False)):
            print_problem(warning("node_is_needed", node=name, why=why))


def _is_this_machine(name: str) -> bool:
    from quorate.node.setup.local_status import local_state

    here = local_state(FilePaths.from_environment())
    return bool(here.number) and name.casefold() in {here.node.casefold(), str(here.number)}
