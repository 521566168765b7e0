"""The commands `quorate quorum`, which show and change the quorum configuration."""

from __future__ import annotations

import sys
from typing import get_args

import click

from quorate.cli.session import (
    Session,
    modifying_command,
    read_only_command,
    refuse_options,
    reject_empty,
    require_argument,
)
from quorate.cli.terminal import echo
from quorate.model.quorum.configuration import QuorumModel
from quorate.schema import api
from quorate.schema.quorum import QuorumRequest


@click.group()
def quorum() -> None:
    """Show which nodes vote, and change the quorum model."""


@quorum.command()
@click.argument("voters", nargs=-1, metavar="[VOTER]...")
@click.option("--without", is_flag=True, help="Only check if the cluster would keep its quorum without the VOTERs.")
@read_only_command
def show(session: Session, voters: tuple[str, ...], without: bool) -> None:
    r"""Show the voters, and if the cluster survives their loss.

    VOTER is a node, or `quorum` for the quorum storage or witness host. With --without, the exit status is 0 if the
    quorum would be kept, and 1 if it would be lost.

    \b
    Examples:
      quorate quorum show
      quorate quorum show --without node2 node3
    """
    if not without:
        refuse_options("unless you add --without", "voters")
        session.warns_if_outdated = False  # the response describes this problem itself
        return session.show(session.call(api.SHOW_QUORUM()))
    answer = session.call(api.CHECK_QUORUM_WITHOUT(without=",".join(require_argument(voters or None, "VOTER"))))
    if session.as_json:
        session.print_json(answer)
    else:
        echo(f"without {', '.join(voters)} the quorum would be {answer.quorum}")
    sys.exit(answer.answer)


@quorum.command("set")
@click.argument("model", required=False, type=click.Choice(get_args(QuorumModel)), metavar="[MODEL]")
@click.option(
    "--directory",
    default=None,
    metavar="PATH",
    help="Use this shared directory as quorum storage. Every node must reach the directory under the same path.",
)
@click.option(
    "--device",
    default=None,
    metavar="PATH",
    help="Use this shared disk as quorum storage. The disk must support SCSI-3 persistent reservations.",
)
@click.option(
    "--witness",
    default=None,
    metavar="ADDRESS:PORT",
    help="Let this witness host vote. `quorate witness join` prints its address and port.",
)
@click.option(
    "--share",
    default=None,
    metavar="PATH",
    help="Keep the record of the light witness in this directory, on a share that both nodes mount.",
)
@click.option(
    "--s3",
    default=None,
    metavar="URL",
    help="Keep the record of the light witness in this S3 bucket: s3://BUCKET/PREFIX?region=NAME&endpoint=URL.",
)
@click.option(
    "--azure",
    default=None,
    metavar="URL",
    help="Keep the record of the light witness in this Azure container: azure://CONTAINER/PREFIX?account=NAME.",
)
@click.option(
    "--dynamic/--no-dynamic",
    "dynamic",
    default=None,
    help="Take the vote of a lost node away if that lets the cluster survive more failures.",
)
@click.option(
    "--lower-priority",
    default=None,
    callback=reject_empty,
    metavar="NODE",
    help="With node_majority and an even number of voters, this node does not vote. `-`: no such node.",
)
@modifying_command
def set_model(
    session: Session,
    model: str | None,
    directory: str | None,
    device: str | None,
    witness: str | None,
    share: str | None,
    s3: str | None,
    azure: str | None,
    dynamic: bool | None,
    lower_priority: str | None,
) -> None:
    r"""Change the quorum model, its storage or its witness.

    \b
    MODEL is one of these:
      node_majority           Only nodes vote.
      node_and_disk_majority  Nodes vote, and so does a quorum storage
                              or a witness host.
      disk_only               Only the quorum storage votes.
      light_witness           Two nodes vote. If one is lost, a record on a
                              share or in a bucket lets the other continue.
      fenced_pair             Two nodes vote. If one is lost, the other
                              fences it, and continues.

    Without MODEL, the model stays the same. Groups keep running. With --wait, the command exits when all votes have
    changed.

    The command is refused if the cluster could then lose its majority. To replace the storage or witness, first set
    node_majority.

    \b
    Example:
      quorate quorum set node_and_disk_majority --directory /srv/quorum --wait
    """
    request = QuorumRequest(
        model=model,
        directory=directory,
        device=device,
        witness=witness,
        share=share,
        s3=s3,
        azure=azure,
        dynamic_votes=dynamic,
        lower_priority_node="" if lower_priority == "-" else lower_priority,
    )
    session.finish(
        session.change(api.SET_QUORUM(body=request)),
        f"the model is {model} now" if model else "quorum configuration changed",
        "quorum configuration saved; the votes are being changed",
    )
