"""`quorate resource type check --lab` with PostgreSQL and Valkey: clusters fail in many ways, while clients write.

Each run of the soak draws other failures. For hundreds of them at once, use the command with `--rounds`.
"""

from __future__ import annotations

import os
import random
import signal
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest
from promises import check_nothing_lost
from servers.postgresql_programs import INSTALLER, programs_of
from test_replicated_database import COMMANDS, OPTIONS, PSQL

from quorate.lab.plan import default_directory
from quorate.lab.scenario import CLI_ARGV
from quorate.lab.type_check.replicas import ClientCommands, check_replicas
from quorate.model.base import replace
from quorate.resources.loading.custom_types import load_type_class
from quorate.resources.postgresql.config.manifest import MANIFEST
from quorate.resources.redis.manifest import MANIFEST as REDIS

pytestmark = [pytest.mark.root, pytest.mark.soak, pytest.mark.needs("postgresql")]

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


def _new_seed() -> int:
    print(f"seed {(seed := random.randrange(10**6))}")
    return seed


def test_no_acknowledged_commit_is_lost_if_each_kind_of_failure_happens_twice() -> None:
    checks = check_replicas(MANIFEST, None, OPTIONS, COMMANDS, 2 * KINDS, _new_seed(), print)
    check_nothing_lost([check for check in checks if "changes are missing" in check.fault])
    assert [check for check in checks if check.fault] == []
    assert len(checks) == KINDS


def test_no_acknowledged_commit_is_lost_with_postgresql_16() -> None:
    """The other supported versions run in `test_database_in_use.py`, and as those of Debian 12 and 13."""
    options = (*OPTIONS, "--set", f"bin_directory={programs_of('16')}")
    commands = replace(COMMANDS, read=f"{PSQL} 'SHOW server_version' | grep -q '^16' && {COMMANDS.read}")
    checks = check_replicas(MANIFEST, None, options, commands, KINDS, _new_seed(), print)
    assert [check for check in checks if check.fault] == []


@pytest.mark.needs("redis")
def test_valkey_serves_again_after_each_kind_of_failure(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    programs = subprocess.check_output([sys.executable, INSTALLER, "valkey"], text=True).strip()
    monkeypatch.setenv("PATH", f"{programs}:{os.environ['PATH']}")
    (tmp_path / "password").write_text("word")
    options = ("--secret-file", f"password={tmp_path}/password")
    client = "REDISCLI_AUTH=word timeout 5 valkey-cli -e -h $ADDRESS"
    commands = ClientCommands(
        write=f"{client} SADD written $NUMBER",
        read=f"{client} INFO server | grep -q valkey_version && {client} SMEMBERS written",
    )
    checks = check_replicas(REDIS, None, options, commands, KINDS, _new_seed(), print)
    assert [check for check in checks if check.fault and not check.advice] == [], "only the last writes may be lost"


def test_check_notices_a_type_that_acknowledges_too_early(tmp_path: Path) -> None:
    file = tmp_path / "careless.py"
    file.write_text(CARELESS)
    checks = check_replicas(load_type_class(file).manifest, file, OPTIONS, COMMANDS, 70, 1, print)
    (fault,) = (check.fault for check in checks if check.fault)
    assert "acknowledged changes are missing" in fault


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
