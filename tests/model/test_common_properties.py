"""A property whose values have numbers in WSFC accepts these numbers, too."""

from __future__ import annotations

import pytest

from quorate.model.common_properties import PROPERTY_SCHEMAS, parse_common_properties


@pytest.mark.parametrize(
    ("kind", "name", "choices"),
    [
        ("cluster", "DefaultNetworkRole", ("none", "cluster", "client", "both")),
        ("network", "role", ("none", "cluster", "client", "both")),
        ("resource", "embedded_failure_action", ("none", "log", "recover")),
    ],
)
def test_choices_that_wsfc_numbers_can_be_given_by_number(kind: str, name: str, choices: tuple[str, ...]) -> None:
    definition = next(d for d in PROPERTY_SCHEMAS[kind].settable if name in {d.name, d.reference_alias})
    for number, choice in enumerate(choices):
        for given in (number, str(number), choice):
            assert parse_common_properties(PROPERTY_SCHEMAS[kind], {name: given}, "") == ({definition.name: choice}, [])
    for wrong in (len(definition.choices), -1, True, "x"):
        assert parse_common_properties(PROPERTY_SCHEMAS[kind], {name: wrong}, "")[1]


def test_choices_without_numbers_in_wsfc_are_refused_by_number() -> None:
    assert parse_common_properties(PROPERTY_SCHEMAS["resource"], {"already_running_action": 0}, "")[1]
