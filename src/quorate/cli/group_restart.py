"""Runs a rolling restart or a reload of a group, and shows the progress."""

from __future__ import annotations

from typing import NoReturn

from quorate.cli.remote_hosts import echo_progress_line
from quorate.cli.session import Session, print_problem
from quorate.client.group_restart import GroupRestart
from quorate.client.modes import run_blocking
from quorate.model.base import replace
from quorate.schema.objects import GroupView


def restart_in_steps(session: Session, group: GroupView, *, reload: bool, ignore_locked: bool) -> NoReturn:
    """Restart the instances of a cloned group or reload the units of a group, and exit. May raise Refused."""
    restart = GroupRestart(session.connection, group, reason=session.reason, reload=reload, ignore_locked=ignore_locked)
    planned = run_blocking(restart.plan())
    for problem in restart.warnings:
        print_problem(problem)
    if session.preview:
        echo_progress_line(f"the steps would be: {', '.join(step.words for step, _ in planned)}; the first:")
        session.finish(replace(planned[0][1], name=group.name), "")
    try:
        changed = run_blocking(restart.run(session.timeout_s, echo_progress_line))
    except KeyboardInterrupt:
        for problem in restart.unfinished_warnings():
            print_problem(problem)
        raise
    session.finish(changed, "reloaded" if reload else "restarted on all its nodes")
