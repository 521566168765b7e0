"""The dependency language: what it accepts, what it refuses, and its error messages."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorate.model.resources.dependency import (
    DependencyExpression,
    find_cycle,
    format_dependency,
    optional_dependencies,
    parse_dependency,
    referenced_resources,
)

names = st.from_regex(r"[A-Za-z0-9][A-Za-z0-9 ._-]{0,8}[A-Za-z0-9]", fullmatch=True)
parts = st.lists(names, min_size=1, max_size=3, unique=True).map(tuple)


@given(st.lists(parts, max_size=4).map(tuple))
def test_formatted_dependency_is_parsed_to_the_same_expression(expression: DependencyExpression) -> None:
    assert parse_dependency(format_dependency(expression)) == (expression, ())


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("", ()),
        ("[a]", (("a",),)),
        ("([a] or [b]) and [c]", (("a", "b"), ("c",))),
        (" ( [ a ] OR [b] )AND[c] ", (("a", "b"), ("c",))),
        ("([a])", (("a",),)),
        ("([a] or [a])", (("a",),)),
        ("[IP Address and more]", (("IP Address and more",),)),
    ],
)
def test_dependency_can_combine_alternatives_with_and(text: str, expected: DependencyExpression) -> None:
    assert parse_dependency(text) == (expected, ())


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (
            "([a] and [b]) or [c]",
            ["`or` or `)` is expected at character 6", "`and` is expected at character 15", "not 'or'"],
        ),
        ("[a] or [b] and [c]", ["`and` is expected at character 5 of the dependency, not 'or'"]),
        ("[a] [b]", ["`and` is expected"]),
        ("[a] and", ["a name is expected at character 8 of the dependency, not the end"]),
        ("(([a]))", ["a name is expected at character 2 of the dependency, not '('"]),
        ("([a] or [b]", ["`or` or `)` is expected at character 12 of the dependency, not the end"]),
        ("[]", ["a name is expected at character 1 of the dependency, not '[]'"]),
        ("a b", ["`and` is expected at character 3 of the dependency, not 'b'"]),
        ("a,,b", ["a name is expected at character 3 of the dependency, not ','"]),
        ("[a", ["a name is expected at character 1 of the dependency, not '['"]),
        ("[a] and ()", ["a name is expected at character 10 of the dependency, not ')'"]),
    ],
)
def test_invalid_dependency_is_refused_with_the_position_of_each_error(text: str, words: list[str]) -> None:
    expression, problems = parse_dependency(text)
    told = "; ".join(problem.what for problem in problems)
    assert expression == ()
    assert {problem.code for problem in problems} == {"dependency_form"}
    assert all(word in told for word in words), told


@given(st.text(alphabet="[]() abandor", max_size=30))
def test_every_dependency_text_gives_an_expression_or_an_error(text: str) -> None:
    expression, problems = parse_dependency(text)
    assert bool(problems) or bool(expression) or not text.strip()
    assert all(part for part in expression)


def test_dependency_cycle_is_named_in_order() -> None:
    assert find_cycle({"a": ["b"], "b": ["c"], "c": []}) == ()
    assert find_cycle({"a": ["b"], "b": ["c"], "c": ["b"], "d": ["a"]}) == ("b", "c", "b")
    assert find_cycle({"a": ["a"]}) == ("a", "a")
    wide = {str(at): [str(at + 1), str(at + 2)] for at in range(200)}  # no path is searched twice
    assert find_cycle(wide) == ()


def test_each_provider_of_a_dependency_is_listed_once() -> None:
    assert referenced_resources((("a", "b"), ("b", "c"))) == ("a", "b", "c")


def test_alternatives_need_no_parentheses_if_there_is_no_and() -> None:
    assert parse_dependency("[a] OR [b] or [c]") == ((("a", "b", "c"),), ())


def test_resource_is_an_alternative_if_nothing_but_alternatives_need_it() -> None:
    names = {"north-name": (("north",), ("disk",)), "south-name": (("south",), ("disk",))}
    found = optional_dependencies({**names, "web": (("north-name", "south-name"), ("disk",))})
    assert found == {"north-name", "south-name", "north", "south"}
