"""`cluster show-database_copy` shows the last known state of the cluster, without a running cluster."""

from __future__ import annotations

import json
from pathlib import Path

from click.testing import CliRunner

from quorate.adapters.backup_files import write_backup
from quorate.cli.main import main
from quorate.control.backup.backup import build_archive
from quorate.model import keys
from quorate.model.base import Value, encode, replace
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.records import KeyValue, StorePosition, StoreSnapshot
from quorate.model.resources.workload import Assignment, GroupIntent, GroupSpec, ResourceSpec
from quorate.model.security.secret import Secret
from quorate.node.config.paths import FilePaths
from quorate.wire.backup_archive import read_archive, serialize_entries, write_archive

CLUSTER = ClusterSpec(name="alpha", id="c1")


def run(root: Path, *words: str, status: int = 0) -> str:
    result = CliRunner().invoke(main, ["cluster", "backup", "--show-snapshot", *words], env={"QUORATE_ROOT": str(root)})
    assert result.exit_code == status, result.output
    return result.output


def write(root: Path) -> Path:
    records: list[tuple[str, Value]] = [
        (keys.SPEC_CLUSTER, CLUSTER),
        (f"{keys.SPEC_NODE}1", NodeSpec(node=1, name="node1", addresses={"a": "10.0.0.1"})),
        (keys.member_key(1), MemberRecord(node=1, state="up", incarnation="1.a")),
        (keys.COORDINATOR, CoordinatorRecord(node=1, epoch=4)),
        (f"{keys.SPEC_GROUP}g", GroupSpec(id="g", name="web")),
        (f"{keys.INTENT_GROUP}g", GroupIntent(persistent_state=True)),
        (f"{keys.ASSIGNMENT}g", Assignment(group="g", owner=1, incarnation="1.a", number=1)),
        (f"{keys.SPEC_RESOURCE}r", ResourceSpec(id="r", name="site", type="generic_application", group="g")),
        (
            f"{keys.SPEC_FENCE_DEVICE}pdu",
            FenceDevice(name="pdu", agent="fence_apc", secrets={"passwd": Secret(key="k", sealed=b"hush")}),
        ),
    ]
    items = [KeyValue(key, encode(record), 9, 9) for key, record in records]
    items.append(KeyValue(f"{keys.SPEC_GROUP}bad", b"{", 9, 9))
    path = FilePaths(root).store_snapshot
    path.parent.mkdir(parents=True)
    archive = build_archive(
        StoreSnapshot(StorePosition(1, 9), tuple(items)), CLUSTER, "node1", "2026-01-01T00:00:00.000Z", "", "copy"
    )
    return write_backup(path, archive.manifest, archive.archive)


def test_show_snapshot_shows_the_last_known_state_of_the_cluster_and_its_time(tmp_path: Path) -> None:
    path = write(tmp_path)
    shown = run(tmp_path)
    for words in ("revision 9, read by node1 at 2026-01-01", "days; later changes are", "node1, epoch 4", "web"):
        assert words in shown
    assert "1 record of the copy cannot be read" in shown
    told = json.loads(run(tmp_path, "--json"))
    assert told["groups"] == [
        {"name": "web", "owner": "node1", "desired_state": "online", "resources": ["site (generic_application)"]}
    ]
    assert told["unreadable"] == ["spec/group/bad"]
    assert "hush" not in json.dumps(told)
    assert json.loads(run(tmp_path / "other", "--file", str(path), "--json"))["revision"] == 9


def test_show_snapshot_fails_if_the_snapshot_is_missing_or_corrupt(tmp_path: Path) -> None:
    assert "[snapshot_missing" in run(tmp_path, status=2)
    path = write(tmp_path)
    data = bytearray(path.read_bytes())
    data[data.index(b"alpha")] ^= 1
    path.write_bytes(data)
    assert "[backup_damaged" in run(tmp_path, status=2)
    path.write_bytes(data[:700])
    assert "backup_damaged" in run(tmp_path, "--json", status=2)


def test_show_snapshot_refuses_a_snapshot_with_an_invalid_time(tmp_path: Path) -> None:
    backup = read_archive(write(tmp_path).read_bytes(), "it")
    for at in ("soon", "2026-01-01"):
        changed = write_archive(replace(backup.manifest, at=at), serialize_entries(backup.entries))
        (tmp_path / "changed").write_bytes(changed)
        assert "the time of the snapshot is not valid" in run(tmp_path, "--file", str(tmp_path / "changed"), status=2)
