"""The command `quorate status`."""

from __future__ import annotations

import sys

import click

from quorate.cli.failures import classify_exception
from quorate.cli.session import Session, read_only_command, refuse_options
from quorate.cli.terminal import echo
from quorate.model.problems import Severity
from quorate.output.views import status_page
from quorate.schema import api


@click.command()
@click.option(
    "--check",
    is_flag=True,
    help="For monitoring: print one line, and exit with 0 (OK), 1 (WARNING), 2 (CRITICAL) or 3 (UNKNOWN), as a "
    "plugin of Nagios does.",
)
@click.option("-v", "--verbose", is_flag=True, help="Also show the epoch, the revision and the network metrics.")
@read_only_command
def status(session: Session, check: bool, verbose: bool) -> None:
    r"""Show the problems, nodes and groups of the cluster.

    \b
    Examples:
      quorate status
      quorate status --check
    """
    session.warns_if_outdated = False  # the status lists this problem itself
    if not check:
        return session.show(session.call(api.SHOW_CLUSTER()), lambda found: status_page(found, verbose=verbose))
    refuse_options("with --check", "verbose")
    code, summary = _nagios_status(session)
    word = ("OK", "WARNING", "CRITICAL", "UNKNOWN")[code]
    if session.as_json:
        session.print_json({"state": word, "summary": summary})
    else:
        echo(f"QUORATE {word} - {summary}")
    sys.exit(code)


def _nagios_status(session: Session) -> tuple[int, str]:
    try:
        found = session.call(api.SHOW_CLUSTER())
    except Exception as failure:
        if (known := classify_exception(failure)) is None:
            raise
        return 3, known[0][0].what
    errors = [one for one in found.problems if one.severity is Severity.ERROR]
    if worst := errors or found.problems:
        more = f" (and {len(found.problems) - 1} more)" if len(found.problems) > 1 else ""
        return 2 if errors else 1, worst[0].what + more
    up, online = sum(one.state == "up" for one in found.nodes), sum(one.state == "online" for one in found.groups)
    return 0, f"{up} of {len(found.nodes)} nodes up, {online} of {len(found.groups)} groups online"
