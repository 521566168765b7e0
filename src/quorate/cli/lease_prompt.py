"""Prompts the user for the lease duration. A longer lease lets groups survive longer network outages."""

from __future__ import annotations

import sys

from quorate.cli.prompts import prompt
from quorate.cli.session import Session
from quorate.cli.terminal import echo
from quorate.model.base import replace
from quorate.model.problems import Refused
from quorate.schema import api
from quorate.schema.changes import ChangeResponse, PropertyChange


def prompt_for_lease(session: Session, changed: ChangeResponse) -> ChangeResponse:
    """Prompt an interactive user for a lease duration if the API response `changed` warns that none is set.

    Return `changed`. If the user has chosen a duration, the warning is removed.
    """
    others = tuple(one for one in changed.warnings if one.code != "lease_not_chosen")
    if others == changed.warnings or session.as_json or session.preview:
        return changed
    if not (sys.stdin and sys.stdin.isatty() and sys.stderr.isatty()):
        return changed
    choices = {str(number): one for number, one in enumerate(session.call(api.SHOW_CLUSTER()).lease_choices, 1)}
    echo("A group with a disk is killed if a network outage outlasts the lease. The cluster has one lease:", err=True)
    for number, choice in choices.items():
        echo(f"  {number}) {choice.words}", err=True)
    try:
        chosen = choices[prompt("Choose 1 or 2, or type 'later'", "").strip()]
    except KeyError, Refused:
        return changed
    session.change(api.CHANGE_CLUSTER(body=PropertyChange(properties={"lease_ms": chosen.lease_ms})))
    echo(f"the cluster now has lease_ms={chosen.lease_ms}")
    return replace(changed, warnings=others)
