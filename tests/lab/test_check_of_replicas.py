"""`quorate resource type check --lab` with PostgreSQL: whole clusters fail in many ways, while clients write.

Each run of the soak draws other failures. For hundreds of them at once, use the command with `--rounds`.
"""

from __future__ import annotations

import os
import random
import signal
import subprocess
from pathlib import Path
from typing import Final

import pytest
from promises import check_nothing_lost
from test_replicated_database import COMMANDS, OPTIONS

from quorate.lab.plan import default_directory
from quorate.lab.scenario import CLI_ARGV
from quorate.lab.type_check.replicas import check_replicas
from quorate.resources.loading.custom_types import load_type_class
from quorate.resources.postgresql.config.manifest import MANIFEST

pytestmark = [pytest.mark.root, pytest.mark.soak, pytest.mark.timeout(600), pytest.mark.needs("postgresql")]

KINDS: Final = 9
CARELESS: Final = '''
from quorate.model.base import replace
from quorate.resources.postgresql.resource import Postgresql

class Careless(Postgresql):
    """Says that a replica must have each commit, but does not wait for it."""

    manifest = replace(Postgresql.manifest, name="careless")

    async def online(self):
        self.promotion = replace(self.promotion, members=(), copies=0)
        await super().online()

    async def acknowledge_by(self, members, copies):
        return await super().acknowledge_by((), 0)
'''


def test_no_acknowledged_commit_is_lost_if_each_kind_of_failure_happens_twice() -> None:
    seed = random.randrange(10**6)
    print(f"seed {seed}")
    checks = check_replicas(MANIFEST, None, OPTIONS, COMMANDS, 2 * KINDS, seed, print)
    check_nothing_lost([check for check in checks if "changes are missing" in check.fault])
    assert [check for check in checks if check.fault] == []
    assert len(checks) == KINDS


def test_check_notices_a_type_that_acknowledges_too_early(tmp_path: Path) -> None:
    file = tmp_path / "careless.py"
    file.write_text(CARELESS)
    checks = check_replicas(load_type_class(file).manifest, file, OPTIONS, COMMANDS, 70, 1, print)
    assert "acknowledged changes are missing" in checks[-1].fault


def test_interrupted_check_removes_its_machines_and_prints_no_traceback() -> None:
    labs = default_directory("type-")
    before = set(labs.parent.glob(f"{labs.name}*"))
    words = (
        "resource",
        "type",
        "check",
        "postgresql",
        "--lab",
        "--write",
        COMMANDS.write,
        "--read",
        COMMANDS.read,
        *OPTIONS,
    )
    with subprocess.Popen((*CLI_ARGV, *words), stderr=subprocess.PIPE, text=True, start_new_session=True) as check:
        assert check.stderr is not None
        assert any(line.startswith("2 of ") for line in check.stderr)
        os.killpg(check.pid, signal.SIGINT)  # as a terminal does
        assert "Traceback" not in check.stderr.read()
    assert check.returncode == 130
    assert set(labs.parent.glob(f"{labs.name}*")) <= before
