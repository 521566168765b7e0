"""A user who may not touch this machine's files is told so, without a traceback."""

from __future__ import annotations

import errno

import click
from click.testing import CliRunner

from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.session import Session, local_command


@click.command()
@local_command
def touch(session: Session) -> None:
    raise PermissionError(errno.EACCES, "Permission denied", "/run/quorate/sentinel.lock")


def test_a_file_that_a_user_may_not_touch_is_named() -> None:
    done = CliRunner().invoke(touch)
    assert done.exit_code == ExitStatus.REFUSED
    assert "/run/quorate/sentinel.lock: Permission denied" in done.output
    assert "run this command as root" in done.output
