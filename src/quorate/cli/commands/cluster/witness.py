"""The `quorate witness` commands, which make this machine a witness host.

A witness host is a machine that has a quorum vote in one or more clusters, but runs no resources.
"""

from __future__ import annotations

import os
import socket
import sys
from typing import TYPE_CHECKING

import click

from quorate.cli.secret_files import read_join_token, token_options
from quorate.cli.session import Session, local_command, reject_empty
from quorate.cli.terminal import echo, print_page
from quorate.model.quorum.witness_host import WitnessJoinRequest, WitnessJoinResponse
from quorate.node.config.paths import FilePaths
from quorate.output.page import Page, Section, Table
from quorate.runtime.command_lines import start_command_hint

if TYPE_CHECKING:
    from quorate.wire.join_token import JoinToken


@click.group()
def witness() -> None:
    """Make this machine a witness host, which gives a cluster one vote.

    A witness host runs no groups, and must not be a node of the same cluster. One witness host can serve several
    clusters.
    """


@witness.command()
@token_options
@click.option(
    "--address",
    required=True,
    metavar="ADDRESS",
    help="IP address of this machine that all nodes of the cluster can reach.",
)
@click.option(
    "--name",
    default=lambda: socket.gethostname().partition(".")[0],
    metavar="NAME",
    help="Name of this machine in the cluster. Default: the host name of this machine.",
)
@click.option(
    "--port",
    type=click.IntRange(1, 65534),
    default=None,
    metavar="PORT",
    help="Use this port and the next one for the cluster database. Default: the first free pair from 7422 on.",
)
@click.option("--no-check", is_flag=True, help="Accept the address even if this machine does not have it yet.")
@local_command
def join(
    session: Session,
    token: str | None,
    token_file: str | None,
    address: str,
    name: str,
    port: int | None,
    no_check: bool,
) -> None:
    r"""Make this machine a witness host of a cluster.

    First create a token with `quorate token create --witness` on a node of the cluster. Write `-` instead of TOKEN, so
    that the command asks for the token. Do not write the token itself, because every user of this machine can read
    command lines.

    After the command, follow the steps that it prints. The witness host votes only after these steps. If the connection
    is lost, repeat the same command.

    \b
    Example:
      quorate witness join - --address 10.77.9.200
    """
    from quorate.node.setup.join_witness import join_as_witness

    word = read_join_token(token, token_file)
    record = join_as_witness(FilePaths.from_environment(), word, name, address, port, _enrol, check=not no_check)
    if session.as_json:
        return session.print_json(record)
    echo(f"{record.name} is a witness host of cluster {record.cluster_name} at {record.address}:{record.peer_port}")
    echo(
        "next: start the witness host on this machine: "
        f"{start_command_hint('quorate-witness', 'quorate witness serve')}"
    )
    echo("then let it vote, on a node of the cluster:")
    echo(f"  quorate quorum set node_and_disk_majority --witness {record.address}:{record.peer_port}")


def _enrol(token: JoinToken, request: WitnessJoinRequest) -> WitnessJoinResponse:
    from quorate.client.joining import enroll_witness

    return enroll_witness(token, request)


@witness.command()
@click.option(
    "--etcd",
    default="",
    callback=reject_empty,
    metavar="PATH",
    help="Use this etcd binary for the cluster database. Default: the installed one.",
)
@local_command
def serve(session: Session, etcd: str) -> None:
    r"""Run the witness host in the foreground.

    The witness host serves all clusters that this machine has joined. The command exits after SIGTERM or Ctrl+C. The
    systemd unit `quorate-witness` runs this command.

    \b
    Example:
      quorate witness serve
    """
    import asyncio

    from quorate.node.witness.witness_host import serve as serve_all

    del session
    os.umask(0o077)
    sys.exit(asyncio.run(serve_all(FilePaths.from_environment(), etcd)))


@witness.command("list")
@local_command
def list_witnesses(session: Session) -> None:
    r"""List the clusters of this witness host, with their states.

    \b
    Example:
      quorate witness list
    """
    import asyncio

    from quorate.node.witness.status import witness_states

    found = asyncio.run(witness_states(FilePaths.from_environment()))
    if session.as_json:
        return session.print_json(found)
    rows = tuple(
        (
            state.cluster_name,
            f"{state.address}:{state.peer_port}" if state.address else "",
            state.state,
            ", ".join(state.nodes),
        )
        for state in found.clusters
    )
    empty = (
        ("this machine is no witness host yet; join a cluster: quorate witness join - --address ADDRESS",)
        if not rows
        else ()
    )
    damaged = tuple(f"{state.cluster_name}: {state.problem}" for state in found.clusters if state.problem)
    print_page(Page((Section(sentences=empty + damaged, table=Table(("cluster", "address", "state", "nodes"), rows)),)))


@witness.command()
@click.argument("cluster")
@click.option(
    "--force",
    is_flag=True,
    help="Leave even if it is unknown whether the witness host still has a vote in the cluster.",
)
@local_command
def leave(session: Session, cluster: str, force: bool) -> None:
    r"""Stop being a witness host of a cluster.

    First take the vote away from this witness host: run `quorate quorum set node_majority --wait` on a node. The
    command is refused while the witness host has a vote. The data of the cluster are kept under another name.

    After the command, run `quorate cluster replace-keys` on a node. Until then, this machine can still use the cluster
    database.

    \b
    Example:
      quorate witness leave alpha
    """
    import asyncio

    from quorate.node.witness.status import leave_cluster

    kept = asyncio.run(leave_cluster(FilePaths.from_environment(), cluster, force=force))
    if session.as_json:
        session.print_json(kept)
    else:
        echo(
            f"this machine is no longer a witness host of cluster {kept.cluster_name}; its data are kept in {kept.kept}"
        )
