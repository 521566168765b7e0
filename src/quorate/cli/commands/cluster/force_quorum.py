"""The command `quorate cluster start --force-quorum`, for a cluster that has permanently lost its quorum.

The user must confirm the consequences first. `node.setup.force_quorum` does the work.
"""

from __future__ import annotations

import os
from datetime import UTC, datetime

import click

from quorate.cli.prompts import prompt
from quorate.cli.session import Session, local_command, print_problem, reject_empty
from quorate.cli.terminal import echo
from quorate.model.messages.message import with_node_prefix
from quorate.model.problems import Refused, error, quote_name, warning
from quorate.node.config.paths import FilePaths
from quorate.runtime.command_lines import start_command_hint


@click.command("start")
@click.option(
    "--force-quorum",
    is_flag=True,
    help="Confirm that this node continues alone, with its own data.",
)
@click.option(
    "--without",
    multiple=True,
    callback=reject_empty,
    metavar="VOTER",
    help="Declare this voter lost: a node, or `quorum` for the quorum storage or witness. Repeat the option for every "
    "voter except this node.",
)
@click.option(
    "--cluster",
    "confirmed",
    default="",
    callback=reject_empty,
    metavar="NAME",
    help="Name of the cluster, as a confirmation. By default, the command asks for the name.",
)
@click.option(
    "--without-other-sites",
    is_flag=True,
    help="Confirm that nobody has forced quorum at the sites that this node does not hear, so that it stops waiting "
    "for them. This forces nothing: the cluster still needs a majority.",
)
@local_command
def start(
    session: Session, force_quorum: bool, without: tuple[str, ...], confirmed: str, without_other_sites: bool
) -> None:
    r"""Start a cluster that has permanently lost its quorum.

    Run this command on the node with the newest data; `quorate status` names it. This node must be stopped. Changes
    that only the lost voters have are lost.

    First make sure that the lost nodes are off. If a lost node still runs, there are two clusters, and groups may run
    twice (split brain). After the command, start this node: `systemctl start quorate`. A lost node that returns
    discards its own data and joins again.

    If a majority can still be started, do not force quorum: the cluster starts when its nodes start. If it waits for
    another site after a power loss, use `--without-other-sites` instead, while this node runs.

    \b
    Example:
      quorate cluster start --force-quorum --without node2 --without node3
    """
    import asyncio

    from quorate.node.setup.force_quorum import force_quorum as force
    from quorate.node.setup.force_quorum_plan import build_force_quorum_plan

    if without_other_sites:
        if force_quorum or without or confirmed:
            raise Refused([error("site_option_not_alone")])
        return _stop_waiting_for_sites(session)
    if not force_quorum:
        raise Refused([error("force_quorum_missing")])
    file_paths = FilePaths.from_environment()
    plan = build_force_quorum_plan(file_paths, without)
    name = plan.identity.cluster_name
    data_at = datetime.fromtimestamp(plan.data_at_s, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    if not (confirmed and session.as_json):
        lost = ", ".join(plan.lost_names) or "none"
        others = ", ".join(spec.name for spec in plan.saved_cluster.nodes if spec != plan.local_node) or "none"
        print_problem(
            warning(
                "voters_declared_lost", node=plan.local_node.name, cluster=name, voters=lost, at=data_at, others=others
            )
        )
        if plan.saved_cluster.keeps_running:
            print_problem(warning("lost_nodes_may_serve", nodes=others))
        if plan.saved_cluster.quorum.kind == "fence_devices":
            print_problem(warning("pair_peer_may_continue", node=others))
        if plan.light_lost:
            print_problem(warning("light_witness_record_stays"))
    if not confirmed:
        confirmed = prompt("Type the name of the cluster to confirm that the absent nodes are off", f"--cluster {name}")
    if confirmed != name:
        raise Refused([error("cluster_name_differs", given=quote_name(confirmed), cluster=name)])
    at = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%f")[:-3] + "Z"
    author = os.environ.get("SUDO_USER") or "root"

    def report(text: str) -> None:
        if not session.as_json:
            echo(text)

    revision = asyncio.run(force(file_paths, plan, author=author, at=at, report=report))
    if session.as_json:
        return session.print_json(
            {
                "cluster": name,
                "node": plan.local_node.name,
                "without": plan.lost_names,
                "revision": revision,
                "data_at": data_at,
            }
        )
    echo(f"cluster {name} now uses the data of {with_node_prefix(plan.local_node.name)}, at revision {revision}")
    echo(f"next: start this node: {start_command_hint()}")
    echo("the other nodes set their own data aside and join as soon as they hear this node")
    echo("start a lost node only while it can reach this node; otherwise it may run the groups a second time")


def _stop_waiting_for_sites(session: Session) -> None:
    marker = FilePaths.from_environment().without_other_sites
    try:
        marker.touch()
    except OSError as problem:
        raise Refused([error("site_wait_not_ended", file=marker, problem=problem.strerror)]) from problem
    if session.as_json:
        return session.print_json({"without_other_sites": True})
    echo("this node does not wait for other sites until its next reboot; the cluster starts once it has a majority")
