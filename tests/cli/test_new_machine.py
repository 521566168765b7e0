"""`node add`, `node replace` and `cluster create --from` list all obstacles first. The soak runs them with real ssh."""

from __future__ import annotations

import json
import shlex
import sys
from pathlib import Path

import pytest
from in_memory.command_line import CommandLine

from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.membership import MemberRecord
from quorate.node.setup.local_status import LocalState

pytestmark = pytest.mark.slow
NO_ROUTE = ("--ssh", "sh -c 'echo no route >&2' --")


def machine_of(line: CommandLine, node: int, cluster_id: str = "") -> tuple[str, str]:
    """Return the `--ssh` option for a machine that has joined as this node. It logs all other commands."""
    cluster_id = cluster_id or json.loads(line.run("status", "--json"))["id"]
    state = LocalState(state="running", value=0, description="", cluster_id=cluster_id, number=node, node="other")
    answer = shlex.quote(encode(state).decode())
    script = f'shift 2; case "$*" in *"node state"*) echo {answer};; *) echo "$*" >>{line.root}/commands;; esac'
    return "--ssh", shlex.join(("sh", "-c", script, "sh"))


def test_add_names_the_unreachable_machine_and_the_bad_name(line: CommandLine) -> None:
    said = line.run("node", "add", "root@ghost", "--node-name", "bad name", *NO_ROUTE, status=2)
    assert "no route" in said
    assert "at node_name]" in said


def test_replace_names_the_unreachable_machine_and_the_unknown_node(line: CommandLine) -> None:
    said = line.run("node", "replace", "node9", "root@ghost", *NO_ROUTE, status=2)
    assert "no route" in said
    assert "name_unknown" in said


def test_replace_names_the_machine_of_another_node_and_the_node_that_runs(line: CommandLine) -> None:
    said = line.run("node", "replace", "node3", "root@n2", *machine_of(line, 2), "--dry-run", status=2)
    assert "machine_is_other_node" in said
    assert said.count("error:") == 2
    assert "machine_is_other_node" in line.run("node", "add", "root@n2", *machine_of(line, 2, "other"), status=2)


@pytest.mark.parametrize("words", [("add", "root@n2"), ("replace", "node2", "root@n2")])
def test_machine_that_has_joined_is_only_started(line: CommandLine, words: tuple[str, ...]) -> None:
    assert "nothing was changed" in line.run("node", *words, *machine_of(line, 2), "--dry-run")
    assert not (line.root / "commands").exists()
    assert "node2 is up" in line.run("node", *words, *machine_of(line, 2))
    assert "already" in line.printed[-1]
    (command,) = (line.root / "commands").read_text().splitlines()
    assert "systemctl" in command


def test_rebuild_names_the_wrong_option_the_missing_backup_and_the_unreachable_machine(line: CommandLine) -> None:
    words = ("cluster", "create", "beta", "root@ghost", "--from", "/missing.tar", "--map-node", "x", *NO_ROUTE)
    said = line.run(*words, status=2)
    for part in ("pair_form", "/missing.tar", "no route"):
        assert part in said


def test_rebuild_names_a_node_of_the_backup_that_does_not_exist(line: CommandLine, tmp_path: Path) -> None:
    line.run("cluster", "backup", "--to", str(backup := tmp_path / "alpha.tar"))
    (there := tmp_path / "there").mkdir()
    ssh = shlex.join(("sh", "-c", f'shift 2; QUORATE_ROOT={there} exec {sys.executable} -m "$@"', "sh"))
    words = ("cluster", "create", "beta", "root@new", "--from", str(backup), "--ssh", ssh, "--no-check", "--no-fabric")
    assert "backup_node_unknown" in line.run(*words, "--map-node", "node7=new", status=2)


def test_node_that_does_not_come_up_is_a_failure_with_the_reason(line: CommandLine) -> None:
    line.do(line.world.put((keys.member_key(2), MemberRecord(node=2, state="down", incarnation="2.a"))))
    said = line.run("node", "add", "root@n2", *machine_of(line, 2), "--timeout", "1s", status=1)
    assert "new_node_not_up" in said
    assert "node2 is down" in said
