"""The `quorate drill` commands, which inject failures to test failover."""

from __future__ import annotations

import contextlib
from typing import NoReturn

import click

from quorate.cli.session import Session, modifying_command, read_only_command
from quorate.client.errors import ChangeFailed, NotFinished
from quorate.output.page import Page, Section, Table
from quorate.output.times import format_utc_time
from quorate.schema import api
from quorate.schema.drills import DrillList, NewDrill


@click.group()
def drill() -> None:
    """Inject failures to see how the cluster handles them.

    A drill begins only if the whole cluster works, and if no group would stay offline. The groups concerned are
    interrupted for a moment.
    """


@drill.command()
@click.argument("node", metavar="NODE")
@modifying_command
def drain(session: Session, node: str) -> None:
    r"""Move all groups away from a node, as for maintenance.

    Afterwards, the node takes groups again.

    \b
    Example:
      quorate drill drain node2 --wait
    """
    _start(session, "drain", node)


@drill.command()
@click.argument("resource", metavar="RESOURCE")
@modifying_command
def crash(session: Session, resource: str) -> None:
    r"""Kill the processes of a resource.

    The cluster starts the resource again.

    \b
    Example:
      quorate drill crash site --wait
    """
    _start(session, "crash", resource)


@drill.command()
@click.argument("node", metavar="NODE")
@modifying_command
def kill(session: Session, node: str) -> None:
    r"""Kill all processes of a node.

    Its groups start on other nodes. The node starts again by itself.

    \b
    Example:
      quorate drill kill node2 --dry-run
    """
    _start(session, "kill", node)


@drill.command()
@click.argument("node", metavar="NODE")
@modifying_command
def isolate(session: Session, node: str) -> None:
    r"""Partition a node from the others for some seconds.

    Its groups start on other nodes. The kernel of the node removes the partition in any case. Clients and you still
    reach the machine.

    \b
    Example:
      quorate drill isolate node2 --wait --timeout 120
    """
    _start(session, "isolate", node)


@drill.command()
@click.argument("drill_id", metavar="ID")
@modifying_command
def stop(session: Session, drill_id: str) -> None:
    r"""Stop a running drill, and undo it.

    \b
    Example:
      quorate drill stop 01KD0ZQ4T8V4M9N5S7XJ2B6C3A
    """
    session.finish(session.change(api.STOP_DRILL(drill_id)), "stops")


@drill.command("list")
@read_only_command
def list_drills(session: Session) -> None:
    r"""List the last drills and their results.

    \b
    Example:
      quorate drill list
    """
    session.show(session.call(api.LIST_DRILLS()), _drills_page)


def _start(session: Session, kind: str, target: str) -> NoReturn:
    body = NewDrill(kind=kind, target=target)  # type: ignore[arg-type]
    change = session.cluster.change(api.START_DRILL(body=body), reason=session.reason, dry_run=session.preview)
    if session.wait_s is not None:
        # The drill can kill the node that this command talks to. `wait` reconnects when the node is back.
        with contextlib.suppress(ChangeFailed, NotFinished):
            change.wait(session.wait_s)
    session.finish(
        change.response, "the drill has succeeded", "the drill begins; its result will be in: quorate drill list"
    )


def _drills_page(found: DrillList) -> Page:
    if not found.drills:
        return Page((Section(sentences=("there was no drill yet",)),))
    rows = tuple(
        (one.id, format_utc_time(one.at), one.author, f"{one.kind} {one.target}", one.summary) for one in found.drills
    )
    return Page((Section(table=Table(("id", "requested (UTC)", "by", "drill", "result"), rows)),))
