"""The `quorate cluster` commands, which create, configure, upgrade, stop and destroy a cluster."""

from __future__ import annotations

from functools import partial
from typing import NoReturn

import click

from quorate.cli.commands.cluster.backup import backup
from quorate.cli.commands.cluster.create_cluster import create
from quorate.cli.commands.cluster.force_quorum import start
from quorate.cli.commands.cluster.restore import restore
from quorate.cli.commands.maintenance import cluster_maintenance
from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.property_commands import PropertyCommandGroup
from quorate.cli.property_values import change_properties
from quorate.cli.quantities import QuantityType
from quorate.cli.secret_files import read_secret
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
from quorate.client.endpoints import local_socket
from quorate.client.modes import run_blocking
from quorate.client.rolling_upgrade import RUNNING_STATES, UpgradeStopped, find_obstacles, upgrade_order
from quorate.model.problems import Refused, collect_refusal, error, has_errors
from quorate.model.text.formatting import pluralize
from quorate.schema import api
from quorate.schema.changes import ChangeResponse
from quorate.schema.cluster import CustomCertificate, DestroyRequest
from quorate.schema.objects import NodeView

LAZY_SUBCOMMANDS = {
    "fault-domain": "cluster.fault_domain:fault_domain",
    "group-set": "cluster.group_set:group_set",
    "support-bundle": "cluster.support:support_bundle",
}
"""The lazily loaded subcommands, each as `MODULE:FUNCTION`."""


@click.group(cls=PropertyCommandGroup, lazy_subcommands=LAZY_SUBCOMMANDS)
def cluster() -> None:
    """Create, show, change, back up, stop and destroy the cluster."""


cluster.add_command(cluster_maintenance)


@cluster.command("set")
@click.argument("properties", nargs=-1, required=True, metavar="NAME=VALUE...")
@modifying_command
def set_properties(session: Session, properties: tuple[str, ...]) -> None:
    r"""Set properties of the cluster.

    `quorate config show cluster` lists all properties. `NAME=` without a value restores the default.

    \b
    Example:
      quorate cluster set history_keep_days=100
    """
    change_properties(session, "cluster", "NAME=VALUE", properties)


@cluster.command("resume-failover")
@modifying_command
def resume_failover(session: Session) -> None:
    r"""Resume failover after many nodes have failed.

    If many nodes fail within a short time, the cluster suspends failover: the groups of further failed nodes do not
    start on other nodes. The cluster properties expulsion_limit and expulsion_period_s set this limit. Find out why the
    nodes failed before you resume failover.

    \b
    Example:
      quorate cluster resume-failover --reason "switch replaced"
    """
    session.finish(session.change(api.RESUME_FAILOVER()), "failover is resumed")


@cluster.command("replace-keys")
@modifying_command
def replace_keys(session: Session) -> None:
    r"""Rotate the keys that all nodes share.

    The nodes use these keys to authenticate each other and the witness host. Use this command after a witness host has
    left the cluster, so that this host can no longer use the cluster database. Groups keep running. Nodes that are down
    get the new keys when they start. Tokens that nobody has used yet stop working.

    When a node is evicted, the cluster replaces the shared keys automatically. If the disk of a node was stolen, evict
    that node, because this command does not replace the node's own key.

    \b
    Example:
      quorate cluster replace-keys --wait
    """
    changed = session.change(api.REPLACE_KEYS())
    session.finish(changed, "the shared keys are replaced", "the shared keys are being replaced")


@cluster.command("certificate")
@click.argument("certificate", required=False, metavar="[CERTIFICATE]")
@click.argument("key", required=False, metavar="[KEY]")
@click.option("--replace", is_flag=True, help="Replace the certificate by CERTIFICATE and KEY, or with --automatic.")
@click.option("--automatic", is_flag=True, help="With --replace: let the cluster's CA issue the certificate again.")
@modifying_command
def tls_certificate(session: Session, certificate: str | None, key: str | None, replace: bool, automatic: bool) -> None:
    r"""Show or replace the cluster address's TLS certificate.

    CERTIFICATE and KEY are PEM files. Intermediate certificates follow the certificate in its file. The key must not
    have a passphrase. With --json, the output also contains the certificate.

    \b
    Examples:
      quorate cluster certificate
      quorate cluster certificate --replace cluster.pem cluster.key
    """
    if not replace:
        session.mark_read_only("without --replace", "certificate", "key", "automatic")
        return session.show(session.call(api.SHOW_CERTIFICATE()))
    if automatic == (key is not None):
        raise Refused([error("certificate_action_form")])
    if certificate is None or key is None:
        session.finish(session.change(api.RESET_CERTIFICATE()), "the cluster makes its certificate itself")
    texts = ["\n".join(read_secret(name, path)) + "\n" for name, path in (("CERTIFICATE", certificate), ("KEY", key))]
    request = CustomCertificate(certificate=texts[0], key=texts[1])
    session.finish(session.change(api.SET_CERTIFICATE(body=request)), "the certificate is used")


@cluster.command()
@click.argument("operation_id", metavar="[ID]", required=False)
@click.option("--cancel", is_flag=True, help="Cancel the operation with this ID.")
@modifying_command
def operations(session: Session, operation_id: str | None, cancel: bool) -> None:
    r"""List the operations in progress, or cancel one.

    These are moves, drains, evictions, deletions of groups, rolling restarts of replicas, rolling updates, and rebuilds
    of etcd members, oldest first. The result of a deletion or a rolling restart is listed for an hour.

    You can cancel a move, a drain, a rolling update, or an eviction whose node still has groups. A group that has
    begun to move returns to its node. A drained node takes groups again. A cancelled deletion or rolling restart begins
    no further step.

    \b
    Examples:
      quorate cluster operations
      quorate cluster operations --cancel 01KCZ5W3G0Q8Z4N6T1X2Y3V4W5
    """
    if cancel:
        changed = session.change(api.CANCEL_OPERATION(require_argument(operation_id, "ID")))
        session.finish(changed, "the operation is cancelled")
    session.mark_read_only("without --cancel", "operation_id")
    session.show(session.call(api.LIST_OPERATIONS()))


@cluster.command()
@click.option(
    "--command",
    required=True,
    callback=reject_empty,
    metavar="COMMAND",
    help="Run this command on this machine, once for each node. `{node}` stands for the name of the node, and "
    "`{address}` for its address. No shell runs the command. For `|` or `&&`, write: sh -c '...'",
)
@click.option(
    "--reboot", callback=reject_empty, metavar="COMMAND", help="Also reboot the machine of each node with this command."
)
@click.option(
    "--reboot-if",
    callback=reject_empty,
    metavar="COMMAND",
    help="Reboot only if this command exits with 0. Exit status 1 means that the node needs no reboot.",
)
@click.option(
    "--in-place",
    is_flag=True,
    help="Restart no node. Each node continues with the installed version, while its groups keep running.",
)
@click.option("--no-restart", is_flag=True, help="Only run the command. The nodes keep their version for now.")
@click.option("--node", "nodes", multiple=True, callback=reject_empty, metavar="NODE", help="Upgrade only this node.")
@click.option("--take-over", is_flag=True, help="Continue an open update although its command may still be running.")
@click.option("--accept-outage", is_flag=True, help="Continue even if groups are offline meanwhile.")
@click.option("--no-failback", is_flag=True, help="Do not move the groups back to an updated node.")
@click.option(
    "--trial",
    "trial_s",
    type=QuantityType("s", 86_400),
    default="30s",
    show_default=True,
    help="How long the groups must stay online on the first updated node, before the next node begins.",
)
@click.option("--dry-run", "is_dry_run", is_flag=True, help="Show the order of the nodes and all obstacles.")
@click.option(
    "--timeout",
    "limit_s",
    type=QuantityType("s", 86_400),
    default="15min",
    show_default=True,
    help="Timeout for each step.",
)
@read_only_command
def upgrade(
    session: Session,
    command: str,
    reboot: str | None,
    reboot_if: str | None,
    in_place: bool,
    no_restart: bool,
    nodes: tuple[str, ...],
    take_over: bool,
    accept_outage: bool,
    no_failback: bool,
    trial_s: int,
    is_dry_run: bool,
    limit_s: int,
) -> None:
    r"""Update or patch the nodes, one at a time (rolling upgrade).

    For each node, the command waits until the cluster can do without it, and moves its groups away. Then it runs your
    command, restarts or reboots the node, and moves the groups back. With --in-place, the groups stay and keep running.

    If a step fails, the update stops there. Repeat the same command, on any machine, to continue. If you run it on a
    node, that node comes last, and the cluster resumes it after its reboot.

    \b
    Examples:
      quorate cluster upgrade --in-place --command "ssh {node} sudo apt-get install --yes quorate"
      quorate cluster upgrade --command "ssh {node} sudo apt-get install --yes quorate"
      quorate cluster upgrade --command "ssh {node} sudo apt-get upgrade --yes" --reboot "ssh {node} sudo reboot"
    """
    from quorate.cli.upgrade_commands import ask_for_reboot, command_problems, own_boot_id, run_install, run_reboot

    if no_restart:
        refuse_options("with --no-restart", "reboot", "in_place", "no_failback", "trial_s")
    if in_place:
        refuse_options("with --in-place", "reboot", "no_failback", "trial_s")
    if reboot is None:
        refuse_options("without --reboot", "reboot_if")
    problems = command_problems({"--command": command, "--reboot": reboot, "--reboot-if": reboot_if})
    with collect_refusal(problems):
        upgrade_order(session.call(api.SHOW_CLUSTER()), nodes, "")
    if has_errors(problems):
        raise Refused(problems)
    for problem in problems:
        print_problem(problem)
    if is_dry_run:
        return _show_upgrade_plan(session, nodes, own_boot_id())
    session.retry_for(DAEMON_RESTART_TIMEOUT_S)  # the responding daemon may be the one that is replaced

    def say(text: str) -> None:
        echo(text, err=True)

    rebooting = list[str]()

    def reboot_node(node: NodeView) -> None:
        run_reboot(reboot or "", node)
        rebooting[:] = [node.name] if node.boot_id and node.boot_id == own_boot_id() else []

    try:
        upgraded = session.cluster.upgrade(
            partial(run_install, command, say),
            reboot=reboot_node if reboot else None,
            needs_reboot=partial(ask_for_reboot, reboot_if, say) if reboot_if else None,
            in_place=in_place,
            no_restart=no_restart,
            nodes=nodes,
            take_over=take_over,
            accept_outage=accept_outage,
            failback=not no_failback,
            trial_s=trial_s,
            key=repr((command, reboot, reboot_if)),
            own_boot_id=own_boot_id(),
            timeout_s=limit_s,
            progress=say,
        )
    except UpgradeStopped as stopped:
        session.fail(stopped.problems, ExitStatus.FAILED)
    if session.as_json:
        return session.print_json({"upgraded": upgraded})
    if rebooting:
        rest = f"{rebooting[0]} is still rebooting; see the end with: quorate cluster operations"
        return echo(f"{pluralize(len(upgraded) - 1, 'node')}: done; {rest}")
    return echo(f"{pluralize(len(upgraded), 'node')}: done")


def _show_upgrade_plan(session: Session, names: tuple[str, ...], own_boot_id: str) -> None:
    status = session.call(api.SHOW_CLUSTER())
    name_of, update = {node.number: node.name for node in status.nodes}, status.rolling_update
    order = upgrade_order(status, names, own_boot_id) if update is None else update.progress.remaining
    plan = {
        name_of[node]: run_blocking(find_obstacles(session.connection, name_of[node]))
        for node in order
        if node in name_of
    }
    if session.as_json:
        return session.print_json({"order": list(plan), "obstacles": plan, "continues": update is not None})
    if update is not None:
        echo(f"the update that {update.author} began is open; with the same commands and options, it continues so:")
    down = {node.name for node in status.nodes if node.state not in RUNNING_STATES}
    for number, (name, obstacles) in enumerate(plan.items(), 1):
        notes = ["is not up, so your command must reach its machine and start it"] * (name in down)
        notes += [f"would wait, because {'; '.join(obstacles)}"] * bool(obstacles)
        echo(f"{number}. {name}: {'; '.join(notes) or 'no obstacles'}")
    return echo("nothing was changed")


@cluster.command("upgrade-level")
@modifying_command
def upgrade_level(session: Session) -> None:
    r"""Raise the functional level after an upgrade.

    This enables the features of the new release. Every node must be up and run that release. Groups keep running. You
    cannot undo this command: afterwards, nodes with an older release cannot take part in the cluster.

    \b
    Example:
      quorate cluster upgrade-level --dry-run
    """
    session.finish(session.change(api.UPGRADE_LEVEL()), "all functions of the installed release are enabled")


@cluster.command()
@modifying_command
def stop(session: Session) -> None:
    r"""Stop all nodes of the cluster.

    Every node takes its groups offline, and then stops. To start the cluster again, start its nodes with `quorate node
    run` or `systemctl start quorate`. When a majority of the voters is up, the groups that were online start again.

    \b
    Example:
      quorate cluster stop --wait
    """
    changed = session.change(api.STOP_CLUSTER())
    report_shutdown_and_exit(session, changed, "stopped", "is stopping; every node takes its groups offline first")


@cluster.command()
@click.option("--yes", is_flag=True, help="Confirm that you want to destroy the cluster. Required.")
@modifying_command
def destroy(session: Session, yes: bool) -> None:
    r"""Destroy the cluster permanently.

    All groups go offline and all nodes stop. The machines of the nodes then belong to no cluster, and the files of the
    nodes are kept under another name. If a node is down now, run `quorate node cleanup --yes` on its machine later.

    \b
    Example:
      quorate cluster destroy --yes --wait
    """
    changed = session.change(api.DESTROY_CLUSTER(body=DestroyRequest(force=yes)))
    report_shutdown_and_exit(
        session, changed, "destroyed", "is being destroyed; every node takes its groups offline and stops"
    )


def report_shutdown_and_exit(session: Session, changed: ChangeResponse, done: str, begun: str) -> NoReturn:
    """Report the result of stopping or destroying the cluster, and exit.

    With --wait, first poll until the contacted node has stopped, because a node cannot report its own shutdown.
    """
    if session.wait_s is None or changed.outcome == "pending":
        session.finish(changed, done, begun)
    here = local_socket(session.endpoint) is not None
    poll_then_exit(session, changed, done, lambda: has_node_stopped(session, here=here))


for _command in (create, start, backup, restore):
    cluster.add_command(_command)
