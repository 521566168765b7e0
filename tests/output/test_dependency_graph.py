"""The graph of dependencies, as the real program `dot` of Graphviz reads and draws it."""

from __future__ import annotations

import itertools
import json
import subprocess
from typing import Any, get_args

import pytest

from quorate.model.resources.workload import DisplayResourceState
from quorate.model.text.formatting import humanize_identifier
from quorate.output.dependency_graph import dependency_graph
from quorate.schema.dependencies import DependencyView, GroupDependencies


def one(
    name: str, *parts: tuple[str, ...], after: tuple[str, ...] = (), state: DisplayResourceState = "online"
) -> DependencyView:
    return DependencyView(
        resource=name, group="shop", expression="", expression_by_id="", provides_for=(), starts_after=after,
        depends_on=tuple(dict.fromkeys(itertools.chain(*parts))), parts=parts, state=state,
    )  # fmt: skip


def drawn(*members: DependencyView, about: str = "", group: str = "shop") -> Any:
    """Return what `dot` draws, in its format JSON. It must have no warning."""
    graph = dependency_graph(GroupDependencies(group=group, resources=members), about)
    ended = subprocess.run(["dot", "-Tjson"], input=graph.encode(), check=True, capture_output=True)
    assert b"Warning" not in ended.stderr
    return json.loads(ended.stdout)


def words(part: Any) -> list[str]:
    """Return the lines of text that are drawn in a box, or as the title."""
    return [step["text"] for step in part["_ldraw_"] if step["op"] == "T"]


def names(picture: Any) -> list[str]:
    return [words(box)[0] for box in picture["objects"]]


SHOP = (
    one("site", ("server",), ("address4", "address6")),
    one("server", ("address4", "address6")),
    one("address4"),
    one("address6", state="failed"),
    one("mailer", ("server",), after=("site",), state="starting"),
    one("probe", state="offline"),
)


@pytest.mark.needs("graphviz")
def test_graph_distinguishes_and_or_and_start_order_and_its_lines_go_down() -> None:
    picture = drawn(*SHOP)
    name, height = names(picture), [float(box["pos"].split(",")[1]) for box in picture["objects"]]
    lines = [f"{name[line['tail']]} {line.get('style', 'needs')} {name[line['head']]}" for line in picture["edges"]]
    assert sorted(lines) == sorted(
        [
            *("site needs and", "and needs server", "and needs or", "or needs address4", "or needs address6"),
            *("server needs or", "or needs address4", "or needs address6"),
            *("mailer needs server", "mailer dotted site"),
        ]
    )
    assert sorted(name) == sorted([*(member.resource for member in SHOP), "and", "or", "or"])
    assert all(height[line["tail"]] > height[line["head"]] for line in picture["edges"])


@pytest.mark.needs("graphviz")
def test_graph_of_one_resource_has_only_connected_resources_and_emphasises_it() -> None:
    picture = drawn(*SHOP, about="address4")
    assert set(names(picture)) == {"site", "server", "address4", "address6", "mailer", "and", "or"}
    assert [words(box)[0] for box in picture["objects"] if box.get("peripheries") == "2"] == ["address4"]
    assert words(picture) == ["dependencies of address4 in group shop"]


@pytest.mark.needs("graphviz")
def test_graph_of_a_group_without_resources_says_so() -> None:
    assert words(drawn()) == ["group shop has no resources"]


@pytest.mark.needs("graphviz")
def test_graph_shows_every_state_of_a_resource_as_words() -> None:
    states = get_args(DisplayResourceState)
    picture = drawn(*(one(state, state=state) for state in states))
    assert [words(box) for box in picture["objects"]] == [[state, humanize_identifier(state)] for state in states]


@pytest.mark.needs("graphviz")
def test_graph_shows_names_unchanged_even_if_they_mean_something_in_dot() -> None:
    odd = ("node", "a b", 'a" -> "b', "ends with \\", r"\N", r"top\nand", "<b>&lt;</b>", "ü" * 60)
    picture = drawn(*map(one, odd), one("two\nlines"), one("top", *((name,) for name in odd)), group='a"\\G')
    assert names(picture) == [*odd, r"two\nlines", "top", "and"]
    assert len(picture["edges"]) == len(odd) + 1
    assert words(picture) == ['group a"\\G']
