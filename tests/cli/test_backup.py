"""The commands `cluster backup` and `cluster restore`, with a cluster of fakes."""

from __future__ import annotations

import json
from pathlib import Path

from in_memory.command_line import CommandLine

from quorate.control.execution.secret_values import decrypt_secrets
from quorate.model import keys
from quorate.model.cluster.fencing import FenceDevice
from quorate.wire.backup_archive import read_archive


def test_backup_holds_every_key_of_the_store_at_one_revision(line: CommandLine, tmp_path: Path) -> None:
    line.run("group", "create", "web")
    line.do(line.world.store.commit((), ()))
    told = json.loads(line.run("cluster", "backup", "--to", str(tmp_path), "--reason", "before the change", "--json"))
    path = Path(told["path"])
    kept = read_archive(path.read_bytes(), "it")
    snapshot = line.do(line.world.store.read(prefixes=("",)))
    assert [(entry.key, entry.value) for entry in kept.entries] == [(i.key, i.value) for i in snapshot.items]
    manifest = kept.manifest
    assert (manifest.revision, manifest.cluster_name) == (snapshot.position.revision, "alpha")
    assert (manifest.reason, manifest.node) == ("before the change", "node1")
    assert "complete and undamaged backup of cluster alpha" in line.run("cluster", "backup", "--check", str(path))
    assert "back up cluster alpha" in line.run("history", "list"), "whoever reads everything is in the history"


def test_backup_command_refuses_an_unusable_target_and_a_damaged_file(line: CommandLine, tmp_path: Path) -> None:
    for target in (f"{tmp_path}/none/b.tar", f"{tmp_path}/none/"):
        assert "[backup_directory_missing" in line.run("cluster", "backup", "--to", target, status=2)
    assert "give either --to" in line.run("cluster", "backup", status=2)
    assert "[backup_unreadable" in line.run("cluster", "backup", "--check", str(tmp_path / "none"), status=2)
    whole = tmp_path / "b.tar"
    line.run("cluster", "backup", "--to", str(whole))
    data = bytearray(whole.read_bytes())
    data[data.index(b"alpha")] ^= 1
    whole.write_bytes(data)
    assert "[backup_damaged" in line.run("cluster", "backup", "--check", str(whole), status=2)


def test_restore_has_a_preview_and_is_refused_while_other_nodes_are_up(line: CommandLine, tmp_path: Path) -> None:
    line.run("group", "create", "web")
    path = str(tmp_path / "b.tar")
    line.run("cluster", "backup", "--to", path)
    line.run("group", "delete", "web")
    refused = line.run("cluster", "restore", path, status=2)
    assert ("[cluster_node_up at cluster]" in refused, "use --yes" in refused, "--force" in refused) == (
        True,
        True,
        False,
    )
    shown = line.run("cluster", "restore", path, "--dry-run")
    assert "added    group     web" in shown
    assert "1 object would change; nothing was changed" in shown
    answer = json.loads(line.run("cluster", "restore", path, "--yes", "--json"))
    assert [(item["action"], item["name"]) for item in answer["items"]] == [("added", "web")]
    assert "no change needed" in line.run("cluster", "restore", path, "--yes")
    assert "write NAME=VALUE" in line.run("cluster", "restore", path, "--map-node", "x", status=2)
    assert "[backup_unreadable" in line.run("cluster", "restore", path + "x", status=2)
    (tmp_path / "bad").write_bytes(b"no archive")
    assert "[backup_damaged" in line.run("cluster", "restore", str(tmp_path / "bad"), status=2)


def test_confirmed_restore_stops_no_group_without_force(line: CommandLine, tmp_path: Path) -> None:
    line.run("add", "web", "--program", "/bin/sleep 9", "user=nobody", "--timeout", "0", status=3)
    line.run("cluster", "backup", "--to", path := str(tmp_path / "b.tar"))
    line.run("resource", "set", "server", "command_line=/bin/sleep 8")
    refused = line.run("cluster", "restore", path, "--yes", status=2)
    assert ("restore_needs_group_offline" in refused, "cluster_node_up" in refused) == (True, False)
    assert json.loads(line.run("resource", "show", "server", "--json"))["desired_state"] == "online"


def test_backup_check_names_objects_that_no_command_would_create(line: CommandLine, tmp_path: Path) -> None:
    device = FenceDevice(name="pdu\x1b]0;x\x07", agent="../../tmp/x", plugs={"1": "7"})
    line.do(line.world.put((keys.SPEC_FENCE_DEVICE + device.name, device)))
    path = str(tmp_path / "b.tar")
    line.run("cluster", "backup", "--to", path)
    told = line.run("cluster", "backup", "--check", path, status=2)
    assert "[name_form at fence_device/pdu\\x1b]0;x\\x07.name]" in told
    assert "[fence_agent_form at fence_device/" in told


def test_secrets_are_in_a_backup_and_restored_if_a_passphrase_is_given(line: CommandLine, tmp_path: Path) -> None:
    path, word, pin = str(tmp_path / "b.tar"), tmp_path / "phrase", tmp_path / "pin"
    word.write_text("correct horse\n")
    pin.write_text("hush\n")
    line.run("fence", "create", "pdu", "--agent", "fence_ipdu", "--node", "node2=2", "--secret-file", f"pin={pin}")
    assert "not in the backup: pin of fence device pdu" in line.run("cluster", "backup", "--to", path)
    line.run("cluster", "backup", "--to", path, "--passphrase-file", str(word))
    assert "need its passphrase" in line.run("cluster", "backup", "--check", path)
    line.run("fence", "delete", "pdu")
    line.run("cluster", "restore", path, "--yes", "--passphrase-file", str(word))
    assert "(set)" in line.run("fence", "list", "pdu")
    line.run("fence", "set", "pdu", "--secret-file", f"pin={pin}")
    assert decrypt_secrets(line.world.view.fence_devices["pdu"].record, line.world.secret_keys) == {"pin": "hush"}


def test_preview_of_a_restore_knows_systemd_units(line: CommandLine, tmp_path: Path) -> None:
    line.run("group", "create", "web")
    line.run("resource", "create", "server", "--group", "web", "--type", "systemd:nginx", "--ignore-agent")
    line.run("cluster", "backup", "--to", path := str(tmp_path / "b.tar"))
    problems = json.loads(line.run("cluster", "restore", path, "--dry-run", "--json"))["problems"]
    assert [(one["code"], one["severity"]) for one in problems] == [("cluster_node_up", "warning")]
