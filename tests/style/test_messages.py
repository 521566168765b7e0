"""The code names messages of the catalogue, with exactly the values that their gaps need.

This holds for errors and warnings, reasons, events, and the steps of incidents.
"""

from __future__ import annotations

import ast
import re
import string
from collections import Counter
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import get_args

import pytest
from pages.messages_page import EVENTS_BY_CATEGORY, REASONS_BY_CATEGORY

from quorate.core.view.reasons import reason_phrase
from quorate.model.cluster.membership import StopProof
from quorate.model.cluster.topology import NetworkState
from quorate.model.messages.catalogue import (
    HTTP_STATUS_PRECEDENCE,
    PROBLEMS_BY_AREA,
    get_message,
    http_status,
)
from quorate.model.messages.events import EVENTS as ALL_EVENTS
from quorate.model.messages.events import TIMELINE_ENTRIES
from quorate.model.messages.reasons import ASSIGNMENT_CAUSES, STOP_PROOFS
from quorate.model.messages.reasons import REASONS as ALL_REASONS
from quorate.model.resources.workload import Reason

SOURCE = Path(__file__).resolve().parents[2] / "src/quorate"
REPORTERS = {"error", "warning", "LabError"}
"""Functions and exceptions that get the code of a message, and the values for its gaps."""
NOT_VALUES = {"where", "override", "similar"}


def gaps(template: str) -> frozenset[str]:
    """Return the names of the gaps in a template."""
    return frozenset(name for _, name, _, _ in string.Formatter().parse(template) if name is not None)


@cache
def parsed() -> dict[Path, ast.Module]:
    """Return the source of every module."""
    return {path: ast.parse(path.read_text()) for path in sorted(SOURCE.rglob("*.py"))}


def reported() -> Iterator[tuple[str, ast.Call]]:
    """Return the place and the call of every error and warning in the source."""
    for path, tree in parsed().items():
        for node in ast.walk(tree):
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id in REPORTERS:
                yield f"{path.relative_to(SOURCE)}:{node.lineno}", node


def faults(call: ast.Call) -> Iterator[str]:
    """Return what is wrong with a call."""
    codes = [node.value for node in ast.walk(call.args[0]) if isinstance(node, ast.Constant)] if call.args else []
    if len(call.args) != 1 or len(codes) != 1 or not isinstance(codes[0], str):
        yield "must name one code, and no text"
        return
    try:
        found = get_message(codes[0])
    except KeyError:
        yield f"{codes[0]} is not in the catalogue"
        return
    given = {str(keyword.arg) for keyword in call.keywords} - NOT_VALUES
    if given != (needed := gaps(found.text) | gaps(found.remedy)):
        yield f"{codes[0]} has the gaps {sorted(needed)}, and gets {sorted(given)}"


def test_code_names_messages_of_the_catalogue_with_their_values() -> None:
    assert [f"{place}: {fault}" for place, call in reported() for fault in faults(call)] == []


@pytest.mark.parametrize("area", [*PROBLEMS_BY_AREA, *REASONS_BY_CATEGORY, *EVENTS_BY_CATEGORY])
def test_every_message_has_a_text_and_a_cause(area: str) -> None:
    messages = (PROBLEMS_BY_AREA | REASONS_BY_CATEGORY | EVENTS_BY_CATEGORY)[area]
    assert [code for code, found in messages.items() if not (found.text and found.cause)] == []


def test_no_code_has_two_messages() -> None:
    codes = Counter(code for area in PROBLEMS_BY_AREA.values() for code in area)
    assert [code for code, times in codes.items() if times > 1] == []


@pytest.mark.no_cover
def test_every_message_is_used() -> None:
    used = {node.value for _, call in reported() for node in ast.walk(call) if isinstance(node, ast.Constant)}
    assert [code for area in PROBLEMS_BY_AREA.values() for code in area if code not in used] == []


# ---------------------------------------------------------------- reasons and events


@cache
def calls_in(path: Path) -> list[tuple[ast.AST, ast.Call]]:
    """Return every call in a module, with the function in which it stands."""
    functions = (one for one in ast.walk(parsed()[path]) if isinstance(one, ast.FunctionDef | ast.AsyncFunctionDef))
    return [(function, node) for function in functions for node in ast.walk(function) if isinstance(node, ast.Call)]


def calls_of(directory: str, name: str) -> Iterator[tuple[ast.AST, ast.Call]]:
    """Return every call of this function or method below a directory, with the function in which it stands."""
    for path in parsed():
        for function, call in calls_in(path) if path.is_relative_to(SOURCE / directory) else ():
            if name in {getattr(call.func, "id", ""), getattr(call.func, "attr", "")}:
                yield function, call


def words_in(*nodes: ast.AST) -> set[str]:
    """Return all constant texts in this code."""
    found = (part.value for node in nodes for part in ast.walk(node) if isinstance(part, ast.Constant))
    return {value for value in found if isinstance(value, str)}


def codes_of(function: ast.AST, given: ast.expr) -> set[str]:
    """Return the codes that an argument can have. Those of an f-string are patterns."""
    if isinstance(given, ast.JoinedStr):
        return {"".join(re.escape(str(p.value)) if isinstance(p, ast.Constant) else ".+" for p in given.values)}
    if isinstance(given, ast.IfExp):
        return codes_of(function, given.body) | codes_of(function, given.orelse)
    if isinstance(given, ast.Constant):
        return {re.escape(str(given.value))}
    found: set[str] = set()
    for node in ast.walk(function):
        match node:
            case ast.Assign(targets=[ast.Name() as target], value=value) if target.id == ast.unparse(given):
                found |= codes_of(function, value)
            case ast.For(target=target, iter=value) if ast.unparse(given) in ast.unparse(target):
                found |= words_in(value)
    return found


@pytest.mark.no_cover
def test_reasons_of_the_source_are_those_of_the_catalogue() -> None:
    given = (
        codes_of(function, keyword.value)
        for function, call in calls_of("core", "Reason")
        for keyword in call.keywords
        if keyword.arg == "code"
    )
    assert set().union(*given) == ALL_REASONS.keys()


def test_causes_and_proofs_of_the_source_are_those_of_the_catalogue() -> None:
    place_of = {"build_stop_assignment": 2, "build_run_assignment": 3, "hold_or_preempt": 3}
    given = [
        *(words_in(call.args[at]) for name, at in place_of.items() for _, call in calls_of("core/failover", name)),
        *(words_in(k.value) for _, call in calls_of("core", "Assignment") for k in call.keywords if k.arg == "cause"),
        *(words_in(k.value) for _, call in calls_of("core", "replace") for k in call.keywords if k.arg == "cause"),
    ]
    assert set().union(*given) == ASSIGNMENT_CAUSES.keys()
    assert {*get_args(StopProof), "evicted", "replaced"} == STOP_PROOFS.keys()


@pytest.mark.parametrize("code", ALL_REASONS)
def test_every_reason_is_complete_with_and_without_details(code: str) -> None:
    for reason in (Reason(code=code), Reason(code=code, node=2, subject="web", detail="x")):
        words = reason_phrase(reason, str)
        assert "{" not in words
        assert words == words.strip()


def test_events_of_the_source_are_those_of_the_catalogue_with_their_values() -> None:
    used: set[str] = set()
    for function, call in calls_of("control/events", "ClusterEvent"):
        for pattern in codes_of(function, call.args[0]):
            named = {code for code in ALL_EVENTS if re.fullmatch(pattern, code)}
            assert named, f"{pattern} is not in the catalogue"
            used |= named
            for code in named if "+" not in pattern else ():
                assert gaps(ALL_EVENTS[code].text) <= {"name"} | words_in(function), code
    assert used == ALL_EVENTS.keys()


def test_every_change_of_a_specification_or_network_has_an_event() -> None:
    changed = {"cluster", "node", "group", "resource", "set", "fence_device", "quorum"}
    named, made = {"cluster", "node", "group", "resource", "set"}, {"group", "resource", "set", "fence_device"}
    codes = {
        *(f"{kind}_changed" for kind in changed),
        *(f"{kind}_renamed" for kind in named),
        *(f"{kind}_{what}" for kind in made for what in ("created", "deleted")),
        *(f"network_state.{state}" for state in get_args(NetworkState)),
    }
    assert codes <= ALL_EVENTS.keys()


def test_steps_of_incidents_are_those_of_the_catalogue_with_their_values() -> None:
    used: set[str] = set()
    for _, call in calls_of("core/incidents", "add"):
        if len(call.args) == 3:
            (code,) = words_in(call.args[2])
            assert gaps(TIMELINE_ENTRIES[code].text) == {keyword.arg for keyword in call.keywords}, code
            used.add(code)
    assert "loses_lease" in words_in(parsed()[SOURCE / "control/queries/incidents.py"])  # added when it is shown
    assert gaps(TIMELINE_ENTRIES["loses_lease"].text) == {"why"}
    used.add("loses_lease")
    of_groups = TIMELINE_ENTRIES.keys() - used
    assert of_groups <= words_in(parsed()[SOURCE / "core/incidents/timeline.py"])
    assert all(gaps(TIMELINE_ENTRIES[code].text) <= {"group", "to"} for code in of_groups)


def test_every_message_has_a_known_http_status_and_the_most_important_one_is_sent() -> None:
    assert {found.status for area in PROBLEMS_BY_AREA.values() for found in area.values()} == set(
        HTTP_STATUS_PRECEDENCE
    )
    assert http_status(["name_unknown"]) == 404
    assert http_status(["name_unknown", "code_of_a_newer_release"]) == 422
    assert http_status(["name_form", "group_locked_from_moving"]) == 409
    assert http_status(["cluster_in_maintenance", "not_allowed"]) == 403
