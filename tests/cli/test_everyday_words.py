"""The words that administrators type: times and sizes, verbs of other programs, completion, and a check for Nagios."""

from __future__ import annotations

import re

import pytest
from click.testing import CliRunner
from command_tree import COMMANDS
from in_memory.command_line import CommandLine

from quorate.cli.failures import UNKNOWN_COMMAND_SUGGESTIONS
from quorate.cli.main import main
from quorate.core.membership.quarantine import quarantine_threshold
from quorate.model import keys
from quorate.model.cluster.membership import MemberRecord, NodeFailureHistory
from quorate.model.text.amounts import format_amount, parse_amount


@pytest.mark.parametrize(
    ("text", "unit", "amount"),
    [
        ("5s", "ms", 5000),
        ("1.5 h", "s", 5400),
        ("15m", "ms", 900_000),
        ("250", "ms", 250),
        ("1500ms", "s", 1.5),
        ("2GiB", "MiB", 2048),
        ("2G", "bytes", 1 << 31),
        *((text, "ms", None) for text in ("", "s", "-1s", "5 seconds", "2GiB", "1e3s", "٣s")),
        ("5s", "bits", None),
    ],
)
def test_times_and_sizes_are_read_with_their_units(text: str, unit: str, amount: float | None) -> None:
    assert parse_amount(text, unit) == amount


@pytest.mark.parametrize(
    ("amount", "unit", "text"),
    [
        (3_600_000, "ms", "1 h"),
        (1400, "ms", "1400 ms"),
        (0, "s", "0 s"),
        (2048, "MiB", "2 GiB"),
        (24, "bits", "24 bits"),
    ],
)
def test_amount_is_shown_in_the_largest_unit_that_keeps_it_exact(amount: int, unit: str, text: str) -> None:
    assert format_amount(amount, unit) == text


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("node remove n2", "node evict"),
        ("node standby n2", "node drain"),
        ("resource enable web", "resource start"),
        ("resource cleanup web", "resource start"),
        ("resource move web", "group move GROUP --to NODE"),
        ("group online web", "group start"),
        ("group rm web", "group delete"),
        ("token remove 1", "token revoke"),
        ("cluster" + " status", "status"),
        ("cluster setup", "cluster create"),
        ("stop web", "group stop GROUP"),
        ("stonith", "fence list"),
        ("switchover db", "group move GROUP --to NODE"),
        ("failover db", "group move GROUP --to NODE"),
        ("backup", "cluster backup --to FILE, or quorate postgresql backup GROUP"),
        ("version", "--version"),
        ("property set a=1", "cluster set NAME=VALUE"),
        ("property set maintenance-mode=true", "cluster maintenance"),
        ("property set maintenance-mode=false", "cluster maintenance --off"),
    ],
)
def test_verb_of_another_program_gets_the_right_command_as_a_suggestion(typed: str, meant: str) -> None:
    assert f"did you mean quorate {meant}?" in CliRunner().invoke(main, typed.split(), prog_name="quorate").stderr


@pytest.mark.parametrize(("typed", "shell"), [("completion", "bash"), ("completion zsh", "zsh")])
def test_completion_gets_the_line_that_enables_it_as_a_suggestion(typed: str, shell: str) -> None:
    said = CliRunner().invoke(main, typed.split(), prog_name="quorate").stderr
    assert f'did you mean eval "$(_QUORATE_COMPLETE={shell}_source quorate)"?' in said


@pytest.mark.slow
@pytest.mark.parametrize(
    ("typed", "said"),
    [
        ("resource set server looks_alive_poll_interval=5s", "did you mean looks_alive_poll_interval_ms?"),
        ("resource set server restart_treshold=5", "did you mean restart_threshold?"),
        ("add b --program /bin/true user=root restart_delay=5s", "did you mean restart_delay_ms?"),
        ("resource set server comand_line=/bin/true", "did you mean command_line?"),
        ("group move shop node2", "did you mean --to node2?"),
        ("group start shop node2 --wait", "did you mean --to node2?"),
        ("cluster set maintenance-mode=true", "did you mean the command quorate cluster maintenance?"),
        (
            "resource set server restart_action=x",
            "one of these values: 'nothing', 'restart', 'restart, then fail over'",
        ),
        ("resource set server restart_action=7", "(0: nothing; 1: restart; 2: restart, then fail over)"),
        ("group set shop auto_failback_type=yes", "one of these values: 'never', 'automatic'"),
        ("resource set server stop_failure_action=x", "one of these values: hold, end, fence"),
    ],
)
def test_near_miss_gets_the_right_words_as_a_suggestion(line: CommandLine, typed: str, said: str) -> None:
    line.run("add", "shop", "--program", "/bin/true", "user=root", "--no-start")
    assert said in line.run(*typed.split(), status=2)


@pytest.mark.parametrize(
    "path", sorted(path for path in COMMANDS if path.endswith(" set") and path not in {"quorum set", "config set"})
)
def test_usage_of_a_command_that_sets_properties_shows_their_form(path: str) -> None:
    assert "NAME=VALUE" in CliRunner().invoke(main, [*path.split(), "--help"]).output.splitlines()[0]


def test_suggestions_lead_from_commands_that_do_not_exist_to_those_that_do() -> None:
    assert not UNKNOWN_COMMAND_SUGGESTIONS.keys() & COMMANDS.keys()
    assert {re.split(r" [A-Z-]", meant)[0] for meant in UNKNOWN_COMMAND_SUGGESTIONS.values()} <= COMMANDS.keys()


def test_no_option_has_a_unit_in_its_name() -> None:
    """Options take `5s` or `2GiB`, through `cli.quantities.QuantityType`."""
    shown = (one for command in COMMANDS.values() for one in command.params if not getattr(one, "hidden", False))
    assert [name for one in shown for name in one.opts if name.endswith(("-s", "-ms", "-mb", "-hours", "-days"))] == []


@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("group move ", ["web", "wiki"]),
        ("group move WE", ["web"]),
        ("group move web --to ", ["node1", "node2", "node3"]),
        ("explain node node2", ["node2"]),
        ("resource type show ip", ["ip_address"]),
        ("fence test ", []),
        ("node check delete ", ["uplink"]),
        ("group create w", []),
    ],
)
def test_shell_completes_the_names_of_objects(line: CommandLine, typed: str, offered: list[str]) -> None:
    for group in ("web", "wiki"):
        line.run("group", "create", group)
    line.run("node", "check", "create", "uplink", "ping://192.0.2.1")
    words = {"COMP_WORDS": f"quorate {typed}", "COMP_CWORD": str(typed.count(" ") + 1)}
    environment = {"QUORATE_ROOT": str(line.root), "_QUORATE_COMPLETE": "bash_complete", **words}
    shown = CliRunner().invoke(main, env=environment, prog_name="quorate").output
    assert [entry.removeprefix("plain,") for entry in shown.split()] == offered


def test_check_of_the_status_has_the_exit_statuses_of_a_plugin_of_nagios(line: CommandLine) -> None:
    assert line.run("status", "--check") == "QUORATE OK - 3 of 3 nodes up, 0 of 0 groups online\n"
    line.run("node", "maintenance", "node2", "--reason", "a new cable")
    assert line.run("status", "--check", status=1).startswith("QUORATE WARNING - ")
    assert line.run("status", "--check", "--endpoint", "unix:/none", status=3).startswith("QUORATE UNKNOWN - no ")


def test_clear_quarantine_says_if_there_was_none(line: CommandLine) -> None:
    line.do(
        line.world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a", proof="lease_over")))
    )
    for count, said in (
        (1, "was not in quarantine"),
        (quarantine_threshold(line.world.view), "the quarantine has ended"),
    ):
        failures = NodeFailureHistory(last_counted="3.a", failures=(line.world.now_s,) * count)
        line.do(line.world.put((f"{keys.NODE_FAILURES}3", failures)))
        assert said in line.run("node", "resume", "--from-quarantine", "node3")
