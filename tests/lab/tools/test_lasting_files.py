"""Files that Quorate has written survive a power loss directly afterwards.

No other program runs on the machine. So no `fsync` of etcd or of a database hides one that is missing.
"""

from __future__ import annotations

import shlex
import sys
from collections.abc import Iterator

import pytest
from real_nodes.made_labs import sync_disk

from quorate.lab import backends
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import LAB_DIRECTORY_ENV_VAR
from quorate.resources.postgresql.replication import stale_data
from quorate.resources.postgresql.server import postmaster as postgresql
from quorate.resources.redis import server as redis
from quorate.resources.server_processes import REDIS_DATASET_ID_FILE

pytestmark = pytest.mark.root


def python(module: str, call: str) -> str:
    start = "from pathlib import Path; from quorate.node.config.paths import FilePaths; root = FilePaths(Path.cwd())"
    return shlex.join((sys.executable, "-c", f"{start}; import quorate.{module} as module; module.{call}"))


def script(text: str, *words: str) -> str:
    return shlex.join(("sh", "-c", text, "sh", *words))


AUTO = "postgresql.auto.conf"
START = script(postgresql.START_SCRIPT, ".", "/nowhere", "", "", "/^fsync/d", "true")
CASES = {
    # what is on the disk before; the change; what must be true after the power loss
    "file of a node": (
        "",
        python("node.config.identity", "write_file_atomically(Path('a/b'), b'new')"),
        "grep new a/b",
    ),
    "identity of an evicted node": (
        "mkdir -p var/lib/quorate",
        python("node.config.retired_state", "archive_state(root, 'node-2')"),
        "test ! -e var/lib/quorate",
    ),
    "record of a witness host that has left": (
        "mkdir cluster; touch cluster/witness.json",
        python("node.witness.files", "archive_directory(module.WitnessDirectory(Path('cluster')))"),
        "test ! -e cluster",
    ),
    "settings of ALTER SYSTEM": (f"mkdir pg_wal; echo own >{AUTO}", f"{START}; sync .", f"grep own {AUTO}"),
    "settings of ALTER SYSTEM beside a forbidden one": (
        f"mkdir pg_wal; printf 'own\\nfsync\\n' >{AUTO}",
        f"{START}; sync .",
        f'test "$(cat {AUTO})" = own',
    ),
    "mark of an older PostgreSQL copy": (
        "",
        script(stale_data.MARK_STANDBY_SCRIPT, "."),
        f"test -e {postgresql.STANDBY_MARKER}",
    ),
    "identity of Redis data": (
        "mkdir appendonlydir",
        script(redis.WRITE_DATASET_ID_SCRIPT, ".", "a"),
        f"grep a {REDIS_DATASET_ID_FILE}",
    ),
}


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    directory = tmp_path_factory.mktemp("lab") / "lab"
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv(LAB_DIRECTORY_ENV_VAR, str(directory))
        try:
            yield Lab.create("lasting", 1, "default", namespaces=True)
        finally:
            destroy_lab(directory)


@pytest.mark.parametrize("case", CASES)
def test_change_of_a_file_survives_a_power_loss(lab: Lab, case: str) -> None:
    def run(command: str) -> None:
        directory = shlex.quote(f"/var/lib/quorate/{case}")
        words = ("sh", "-ec", f"mkdir -p {directory}; cd {directory}; {command}")
        done = backends.run(lab.backend, lab.machine(1), words, timeout_s=60.0, capture=True)
        assert done.returncode == 0, done.stderr

    before, change, afterwards = CASES[case]
    run(before)
    sync_disk(lab, 1)
    run(change)
    lab.power_off(1)
    lab.power_on(1, None)
    run(afterwards)
