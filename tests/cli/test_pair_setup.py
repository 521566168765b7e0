"""`cluster create` with two hosts explains the choices, and leads through the setup of a fenced pair."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from click.testing import CliRunner
from in_memory.command_line import CommandLine, command_line
from in_memory.fenced_nodes import remove_third_node

from quorate.cli import pair_setup, prompts
from quorate.cli.cluster_setup import SetupStepFailed
from quorate.cli.main import main
from quorate.control.queries.objects import list_nodes
from quorate.core.fencing.targets import configured_levels, level_fingerprint
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.fencing import FenceHistory
from quorate.runtime.child_programs import ProgramResult

DEVICE = ("fence_ipmilan", "1", "ip=10.0.0.9 username=admin", "hunter22")


@dataclass
class Terminal:
    """Answers the questions, and runs the commands on a cluster in memory. Only the devices are faked."""

    line: CommandLine
    answers: list[str] = field(default_factory=list)
    powered_off: list[str] = field(default_factory=list)
    fails: bool = False

    def run(self, machine: str, words: Sequence[str], given: bytes) -> ProgramResult:
        assert "hunter22" not in str(words)
        if "--power-off" in words:
            if self.fails:
                return ProgramResult(1, b"", b"error: wrong plug", "")
            node, world = int(words[5][-1]), self.line.world
            self.powered_off.append(f"{words[5]} from {machine}")
            proven = {level_fingerprint(configured_levels(world.view, node)[0], node): 1}
            self.line.do(world.put((keys.fencing_history_key(node), FenceHistory(proven_ms=proven))))
        if words[2] == "test":
            is_typo = self.line.world.view.fence_devices[words[3]].record.agent != DEVICE[0]
            return ProgramResult(int(is_typo), b"", b"the agent cannot be run" * is_typo, "")
        argv = [word for word in words[1:] if word != "--wait"]
        done = CliRunner().invoke(main, argv, input=given, env={"QUORATE_ROOT": str(self.line.root)})
        assert done.exit_code == 0, done.output
        return ProgramResult(0, done.stdout_bytes, b"", "")

    def offer(self, *answers: str) -> str:
        """Return the quorum model afterwards."""
        self.answers += answers
        nodes = [replace(node, boot_id=node.name) for node in list_nodes(self.line.world).nodes]
        with pytest.raises(SetupStepFailed) if self.fails else contextlib.nullcontext():
            pair_setup.offer_two_node_choices(nodes, {"node1": "m1", "node2": "m2"}, self.run, may_ask=True)
        assert not self.answers
        return self.line.world.view.quorum_spec.model


@pytest.fixture
def terminal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Terminal]:
    with command_line(tmp_path) as line:
        line.do(remove_third_node(line.world))
        made = Terminal(line)
        monkeypatch.setattr(prompts, "is_interactive", lambda: bool(made.answers))
        monkeypatch.setattr(prompts, "prompt", lambda *_, **__: made.answers.pop(0))
        yield made


@pytest.mark.parametrize("answers", [(), ("no",)])
def test_choices_are_only_printed_without_a_terminal_or_consent(
    terminal: Terminal, capsys: pytest.CaptureFixture[str], answers: tuple[str, ...]
) -> None:
    assert terminal.offer(*answers) == "node_majority"
    assert any(line.startswith("  - A witness") for line in capsys.readouterr().out.splitlines())
    assert not terminal.line.world.view.fence_devices


def test_pair_begins_only_after_both_tests_and_a_second_run_continues(terminal: Terminal) -> None:
    assert (
        terminal.offer("yes", *DEVICE, *DEVICE[:2], "password=hunter22", *DEVICE[2:], "node1", "no") == "node_majority"
    )
    assert terminal.powered_off == ["node1 from m2"]
    assert terminal.offer("yes", "node2") == "fenced_pair"
    assert terminal.powered_off == ["node1 from m2", "node2 from m1"]
    assert {node.state for node in list_nodes(terminal.line.world).nodes} == {"up"}


def test_device_that_does_not_work_is_asked_for_again(terminal: Terminal, capsys: pytest.CaptureFixture[str]) -> None:
    assert terminal.offer("yes", "fence_ipmilam", *DEVICE[1:], *DEVICE, *DEVICE, "node1", "node2") == "fenced_pair"
    assert "the agent cannot be run" in capsys.readouterr().out


def test_command_does_not_power_off_its_own_machine(
    terminal: Terminal, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pair_setup, "own_boot_id", lambda: "node1")
    assert terminal.offer("yes", *DEVICE, *DEVICE, "node2") == "node_majority"
    assert terminal.powered_off == ["node2 from m1"]
    assert capsys.readouterr().out.splitlines()[-4:] == [
        "  on node2: quorate node drain node1 --wait",
        "  on node2: quorate fence test fence-node1 --power-off node1",
        "  on node2: quorate node resume node1",
        "  on node2: quorate quorum set fenced_pair --wait",
    ]


def test_failed_test_ends_the_setup_with_the_remaining_commands(
    terminal: Terminal, capsys: pytest.CaptureFixture[str]
) -> None:
    terminal.fails = True
    assert terminal.offer("yes", *DEVICE, *DEVICE, "node1") == "node_majority"
    assert "remain:\n  on node2: quorate fence test fence-node1 --power-off node1" in capsys.readouterr().out
