"""A cluster that is rebuilt from a backup does nothing outside itself until the old machines are confirmed off."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

import click
import pytest
from in_memory.command_line import CommandLine, command_line

from control.backup.test_restore import elsewhere
from quorate.cli.cluster_rebuild import read_rebuild
from quorate.client import open_cluster
from quorate.core.alerts.cluster_alerts import alert_for_problem, due_notifications
from quorate.core.failover.batch import decide_batch
from quorate.core.fencing.targets import fence_levels
from quorate.core.validation.measurements import Measurements
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.versions import PROTOCOL_RELEASE
from quorate.model.problems import Refused, error
from quorate.model.resources.database_jobs import DatabaseJobRequest
from quorate.node.setup.local_status import LocalState
from quorate.runtime.child_programs import ProgramResult
from quorate.schema import api
from quorate.schema.validation import MachineInventory

PROGRAM = "--type generic_application --set user=root --set command_line=/bin/true"
SETUP = (
    "group create web",
    f"resource create site --group web {PROGRAM} --possible-owner node3",
    "group create proxy --instances all",
    f"resource create server --group proxy {PROGRAM}",
    "group create idle",
    "group create db",
    "resource create data --group db --type postgresql",
    *(f"group start {name}" for name in ("web", "proxy", "db")),
    "fence create pdu --agent fence_ipdu --node node2=2 --secret-file password={root}/phrase",
    "alert create ops --webhook https://ops.example/hook",
    "cluster backup --to {root}/alpha.tar --passphrase-file {root}/phrase",
)


@pytest.fixture(scope="module")
def backup(tmp_path_factory: pytest.TempPathFactory) -> Path:
    root = tmp_path_factory.mktemp("old")
    (root / "phrase").write_text("a long enough passphrase\n")
    with command_line(root) as old:
        for command in SETUP:
            old.run(*command.format(root=root).split())
    return root / "alpha.tar"


@pytest.fixture
def line(tmp_path: Path, backup: Path) -> Iterator[CommandLine]:
    with command_line(tmp_path) as made:
        made.run("cluster", "restore", str(backup), "--rebuild")
        yield made


def placed(line: CommandLine) -> set[str]:
    view = line.world.view
    batch = decide_batch(view, view.stored_groups, DecisionTime(line.world.now_s), take=lambda *_: True)
    return {view.group_name(one.assignment.group).partition("@")[0] for one in batch.decisions}


def test_nothing_starts_and_no_alert_is_sent_until_the_confirmation(
    line: CommandLine, backup: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    world = line.world
    line.run("cluster", "restore", str(backup), "--rebuild")  # as after an interruption
    assert "rebuild_unconfirmed" in line.run("group", "start", "idle", "--json")
    line.run("cluster", "maintenance", "--reason", "look around")
    line.run("cluster", "maintenance", "--off")
    line.do(world.put((keys.ALERT + "a", alert_for_problem(error("cluster_not_formed"), "a", world.now_s + 1))))
    assert (placed(line), list(due_notifications(world.view, world.now_s))) == (set(), [])
    assert "may still run: node1 (127.0.1.1, 127.0.2.1), node2" in " ".join(line.run("status").split())
    assert "quorate node confirm-off --old-cluster" in " ".join(line.run("explain", "web").split())
    assert "group_without_owner" in line.run("postgresql", "backup", "--take-repository", "db", "--yes", status=2)
    monkeypatch.setenv("QUORATE_ROOT", str(line.root))
    with open_cluster() as cluster, pytest.raises(Refused, match="may still run"):
        cluster.call(api.RUN_DATABASE_JOB("node1", body=DatabaseJobRequest(group="db", id="1", action="take")))

    line.run("node", "confirm-off", "--old-cluster", "--yes")
    assert "group db stays stopped" in line.printed[-1]
    assert placed(line) == {"web", "proxy", "db", "idle"}
    started = {name for name in placed(line) if world.view.intent(world.group_id(name)).persistent_state}
    assert (started, len(list(due_notifications(world.view, world.now_s)))) == ({"web", "proxy", "idle"}, 1)
    assert "rebuild_needs_new_cluster" in line.run("cluster", "restore", str(backup), "--rebuild", status=2)


def test_fence_device_counts_only_after_a_test_that_follows_the_confirmation(line: CommandLine, backup: Path) -> None:
    line.run("fence", "set", "pdu", "--secret-file", f"password={backup.with_name('phrase')}")
    line.world.agents.plugs = {"2": True}
    line.run("fence", "test", "pdu")  # the plug may be that of an old machine which is still on
    line.run("node", "confirm-off", "--old-cluster", "--yes")
    assert not fence_levels(line.world.view, 2)
    line.run("fence", "test", "pdu")
    assert fence_levels(line.world.view, 2)


def test_fence_device_from_the_backup_of_another_cluster_counts_only_after_a_test(tmp_path, backup) -> None:
    """It points at a machine of that cluster, which may be in production."""
    (foreign := tmp_path / "foreign.tar").write_bytes(elsewhere(backup.read_bytes()))
    with command_line(tmp_path) as line:
        line.run("fence", "create", "own", "--agent", "fence_ipdu", "--node", "node1=1")
        restore = ("cluster", "restore", str(foreign), "--yes", "--skip", "fence_device/own")
        line.run(*restore, "--passphrase-file", str(backup.with_name("phrase")))
        assert fence_levels(line.world.view, 1)
        assert not fence_levels(line.world.view, 2)
        line.world.agents.plugs = {"2": True}
        line.run("fence", "test", "pdu")
        assert fence_levels(line.world.view, 2)


@pytest.mark.slow
def test_wrong_passphrase_and_missing_machines_are_found_before_a_cluster_exists(backup: Path, tmp_path: Path) -> None:
    def codes(passphrase: Path | None, **map_nodes: str) -> set[str]:
        names = ("node1", "node2", "new")
        machines = {name: MachineInventory(host_name=name, release=PROTOCOL_RELEASE) for name in names}
        with click.Context(click.Command("create")):
            rebuild = read_rebuild(str(backup), map_nodes, str(passphrase) if passphrase else None, ask=False)
        return {one.code for one in rebuild.problems(Measurements(machines=machines))}

    (wrong := tmp_path / "wrong").write_text("another passphrase\n")
    assert codes(wrong, node9="new") == {
        "passphrase_wrong", "secret_not_restored", "backup_node_unknown",
        "backup_node_without_machine", "owners_unknown",
    }  # fmt: skip
    assert codes(None, node3="new") == {"rebuild_without_secrets"}
    assert codes(backup.with_name("phrase"), node3="new") == set()


@pytest.mark.slow
def test_node_of_a_cluster_in_use_is_refused_but_that_of_an_interrupted_rebuild_is_not(
    backup: Path, line: CommandLine
) -> None:
    with click.Context(click.Command("create")):
        rebuild = read_rebuild(str(backup), {}, None, ask=False)

    def is_refused(cluster_id: str = "new") -> bool:
        def run(_machine: str, words: Sequence[str], _given: bytes) -> ProgramResult:
            state = LocalState(state="running", value=0, description="", cluster_id=cluster_id)
            return ProgramResult(0, line.run(*words[1:]).encode() if "status" in words else encode(state), b"", "")

        return bool(rebuild.used_cluster_problems(run, ["node1"]))

    assert (is_refused(), is_refused(rebuild.backup.manifest.cluster_id)) == (False, True)
    line.run("node", "confirm-off", "--old-cluster", "--yes")
    assert is_refused()
