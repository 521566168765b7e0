"""The reference pages match the code: settings, ranges, timings and states. The systemd unit explains its settings."""

from __future__ import annotations

import pkgutil
import re
from importlib import import_module
from pathlib import Path
from typing import get_args, get_type_hints

import pytest

import quorate.schema
from quorate.core.authority.timings import PROFILES
from quorate.model.base import Value
from quorate.model.cluster.drills import DrillState
from quorate.model.cluster.procedures import ProcedureState
from quorate.model.cluster.topology import InterfaceState, NetworkState
from quorate.model.monitoring.incident import IncidentOutcome
from quorate.model.resources.workload import DisplayResourceState, GroupState
from quorate.model.text.formatting import humanize_identifier
from quorate.node.config.settings import SETTING_RANGES, Settings
from quorate.node.sentinel.node_cgroups import NODE_CPU_WEIGHT
from quorate.runtime.command_lines import RESTART_EXIT_STATUS
from quorate.runtime.process_setup import DAEMON_NICE, DAEMON_OOM_SCORE_ADJ
from quorate.schema.checks import CheckDisplayState
from quorate.schema.objects import NodeState
from quorate.schema.readiness import DriftState, ReadinessState
from quorate.schema.resources import JobRunState
from quorate.schema.tokens import TokenState

ROOT = Path(__file__).parents[2]
REFERENCE = ROOT / "docs" / "reference"
UNIT = ROOT / "packaging" / "systemd" / "quorate.service"
WITNESS_UNIT = UNIT.with_name("quorate-witness.service")


def rows(page: str) -> dict[str, list[str]]:
    """Return the cells of every table row of a page, by the first cell."""
    lines = [line for line in (REFERENCE / page).read_text().splitlines() if line.startswith("|")]
    cells = [[cell.strip() for cell in line.strip("|").split("|")] for line in lines]
    return {row[0].strip("`"): row for row in cells}


def test_every_setting_of_node_toml_is_documented_and_no_other() -> None:
    keys = {name for name, row in rows("node-toml.md").items() if row[0].startswith("`")}
    assert keys == set(Settings.__struct_fields__)


@pytest.mark.parametrize("key", Settings.__struct_fields__)
def test_documented_default_of_each_setting_is_correct(key: str) -> None:
    match getattr(Settings(), key):
        case bool(default):
            shown = str(default).lower()
        case str(default):
            shown = default or "empty"
        case default:
            shown = f"{default:g}"
    assert rows("node-toml.md")[key][2] == shown


@pytest.mark.parametrize("key", SETTING_RANGES)
def test_documented_range_of_each_setting_is_correct(key: str) -> None:
    minimum, maximum = SETTING_RANGES[key]
    said = rows("node-toml.md")[key][1]
    assert said == "port" if (minimum, maximum) == (1, 65535) else said.startswith(f"{minimum} to {maximum}")


FIGURES = {
    "heartbeat": "heartbeat_s",
    "S, suspicion": "suspicion_s",
    "L, lease": "lease_s",
    "G, ending": "ending_s",
    "database heartbeat": "store_heartbeat_s",
    "database election": "store_election_s",
    "hang limit": "hang_limit_s",
    "one database read": "store_read_timeout_s",
    "one connection": "connect_timeout_s",
    "one transaction": "store_commit_timeout_s",
    "declaration wait": "declaration_wait_s",
    "takeover bound": "takeover_bound_s",
}


@pytest.mark.parametrize("what", FIGURES)
def test_documented_timings_of_each_profile_are_correct(what: str) -> None:
    table = rows("timings.md")
    for name, cell in zip(table[""][1:4], table[what][1:4], strict=True):
        number, unit = cell.split()
        seconds = float(number) / (1000 if unit == "ms" else 1)
        assert seconds == pytest.approx(getattr(PROFILES[name], FIGURES[what]), abs=0.0006), f"{what} of {name}"


STATES = {
    "states.md": (
        NodeState,
        GroupState,
        DisplayResourceState,
        IncidentOutcome,
        TokenState,
        JobRunState,
        DrillState,
        ProcedureState,
        CheckDisplayState,
    ),
    "../howto/readiness.md": (ReadinessState, DriftState),
    "networks.md": (NetworkState, InterfaceState),
}
"""The states that commands print, by the page that explains them."""


@pytest.mark.parametrize("page", STATES)
def test_reference_explains_the_states_that_commands_print_and_no_others(page: str) -> None:
    """Before you add a word, look for the word that other commands use for the same state."""
    section = (REFERENCE / page).read_text().partition("## States\n")[2].partition("\n## ")[0]
    explained = set(re.findall(r"^\| `?([a-z][a-z ]*)`? \|", section, re.MULTILINE))
    assert explained == {humanize_identifier(word) for states in STATES[page] for word in get_args(states)}


def test_every_state_in_responses_of_the_api_is_in_the_reference() -> None:
    known = [states for page in STATES.values() for states in page]
    modules = [
        import_module(f"quorate.schema.{module.name}") for module in pkgutil.iter_modules(quorate.schema.__path__)
    ]
    answers = {kind for module in modules for kind in vars(module).values() if isinstance(kind, type)}
    states = {kind.__name__: get_type_hints(kind).get("state") for kind in answers if issubclass(kind, Value)}
    del states["GroupEntry"]  # a configuration file has the desired state
    assert len([state for state in states.values() if state is not None]) > 5
    assert [name for name, state in states.items() if state is not None and state not in known] == []


def test_states_become_text_in_one_place() -> None:
    """`humanize_identifier` gives people the word of the API. Other code must not choose words of its own."""
    sources = (ROOT / "src").rglob("*.py")
    found = [path.name for path in sources if re.search(r"""replace\(["']_["'], ["'] ["']\)""", path.read_text())]
    assert found == ["formatting.py"]


def test_systemd_waits_longer_than_a_clean_stop_of_a_node_takes() -> None:
    found = re.search(r"^TimeoutStopSec=(\d+)s$", UNIT.read_text(), re.MULTILINE)
    assert found is not None
    assert int(found.group(1)) > Settings().shutdown_limit_s + 5


def test_systemd_unit_starts_a_node_again_that_restarts_itself() -> None:
    assert f"\nRestartForceExitStatus={RESTART_EXIT_STATUS}\n" in UNIT.read_text()
    assert "node run --can-restart\n" in UNIT.read_text()


def test_every_group_of_settings_in_the_systemd_unit_has_a_comment() -> None:
    """A group of settings begins after an empty line."""
    body = UNIT.read_text().partition("[Service]\n")[2].partition("[Install]")[0]
    for block in body.strip().split("\n\n"):
        assert block.startswith("#"), block


KNOWN_IN_THE_UNIT = {
    *("Type", "ExecStart", "ExecReload", "KillMode", "TimeoutStopSec", "ExecStopPost", "Restart", "RestartSec"),
    *("RestartPreventExitStatus", "RestartForceExitStatus", "SuccessExitStatus"),
    *("Delegate", "OOMPolicy", "NotifyAccess", "RuntimeDirectory", "RuntimeDirectoryMode", "RuntimeDirectoryPreserve"),
    *(
        "LimitMEMLOCK",
        "LimitNOFILE",
        "TasksMax",
        "OOMScoreAdjust",
    ),  # programs inherit these settings, but lose no right by them
}
"""These settings create no mount namespace, and take no right from programs of resources."""


def test_systemd_unit_takes_no_rights_from_programs_of_resources() -> None:
    body = UNIT.read_text().partition("[Service]\n")[2].partition("[Install]")[0]
    assert set(re.findall(r"^(\w+)=", body, re.MULTILINE)) <= KNOWN_IN_THE_UNIT


def test_systemd_unit_gives_a_witness_host_the_priority_that_nodes_have() -> None:
    found = dict(re.findall(r"^(Nice|OOMScoreAdjust|CPUWeight)=(.+)$", WITNESS_UNIT.read_text(), re.MULTILINE))
    assert {name: int(value) for name, value in found.items()} == {
        "Nice": DAEMON_NICE,
        "OOMScoreAdjust": DAEMON_OOM_SCORE_ADJ,
        "CPUWeight": NODE_CPU_WEIGHT,
    }


LINK = re.compile(r"\]\(([^)#]+)(#[^)]*)?\)")


def test_links_of_the_pages_outside_the_manual_lead_to_files_that_exist() -> None:
    targets = {target for page in ROOT.glob("*.md") for target, _ in LINK.findall(page.read_text())}
    assert [target for target in targets if "://" not in target and not (ROOT / target).exists()] == []
