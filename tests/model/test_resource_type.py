"""All errors in given properties are reported, not only the first one."""

from __future__ import annotations

import pytest

from quorate.model.problems import Refused
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind, PropertyValue
from quorate.model.resources.resource_type import (
    Manifest,
    TypeCharacteristic,
    check_manifest,
    check_properties,
    resolve_properties,
)
from quorate.resources import generic_application, ip_address

MANIFEST = Manifest(
    name="example",
    display_name="Example",
    description="For tests.",
    characteristics=0x80,
    properties=(
        PropertyDefinition(
            name="path",
            kind=PropertyKind.STRING,
            form=PropertyForm.ABSOLUTE_PATH,
            path_use=PathUse.USER_ONLY,
            required=True,
            words="p",
        ),
        PropertyDefinition(
            name="count", kind=PropertyKind.INTEGER, default=3, minimum=1, maximum=5, unit="s", words="c"
        ),
        PropertyDefinition(name="mode", kind=PropertyKind.STRING, choices=("a", "b"), default="a", words="m"),
        PropertyDefinition(name="pid", kind=PropertyKind.INTEGER, read_only=True, words="r"),
        PropertyDefinition(name="words", reference_alias="WordList", kind=PropertyKind.STRINGS, default=[], words="w"),
    ),
)


def codes(given: dict[str, PropertyValue]) -> list[str]:
    return [problem.code for problem in check_properties(MANIFEST, given)]


def test_all_errors_in_the_properties_of_a_resource_are_reported_at_once() -> None:
    given: dict[str, PropertyValue] = {"count": 9, "mode": "c", "pid": 1, "nonsense": True}
    assert codes(given) == [
        "property_range",
        "property_choice",
        "property_read_only",
        "type_property_unknown",
        "property_required",
    ]
    assert all(problem.where and problem.remedy for problem in check_properties(MANIFEST, given))


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({"path": "/x"}, []),
        ({"PATH": "/x", "wordlist": ["a"]}, []),
        ({"path": "x"}, ["property_form"]),
        ({"path": ""}, ["property_required"]),
        ({"path": "/x", "count": True}, ["property_kind"]),
        ({"path": "/x", "count": 2.5}, ["property_kind"]),
        ({"path": "/x", "words": [1]}, ["property_kind"]),
        ({"path": "/x", "words": ["a"], "WordList": ["b"]}, ["property_given_twice"]),
    ],
)
def test_property_is_accepted_under_either_name_and_refused_with_a_wrong_value(
    given: dict[str, PropertyValue], expected: list[str]
) -> None:
    assert codes(given) == expected


@pytest.mark.parametrize(
    ("form", "text", "right"),
    [
        (PropertyForm.IPV4_ADDRESS, "192.0.2.1", True),
        (PropertyForm.IPV4_ADDRESS, "255.255.255.255", False),
        (PropertyForm.IPV4_ADDRESS, "0.0.0.0", False),
        (PropertyForm.IPV4_ADDRESS, "224.0.0.1", False),
        (PropertyForm.IPV4_ADDRESS, "1.2.3", False),
        (PropertyForm.IPV4_MASK, "255.255.255.0", True),
        (PropertyForm.IPV4_MASK, "255.0.255.0", False),
        (PropertyForm.IPV4_MASK, "255.255.255.255", False),
        (PropertyForm.COMMAND_LINE, "a 'b c'", True),
        (PropertyForm.COMMAND_LINE, "a 'b", False),
        (PropertyForm.COMMAND_LINE, "a \0b", False),
        (PropertyForm.ANY, "a\0", False),
        (PropertyForm.COMMAND_LINE, "cd /x && python3 y > z", False),
        (PropertyForm.COMMAND_LINE, "cd /x", False),
        (PropertyForm.COMMAND_LINE, "python3 y 2>&1", False),
        (PropertyForm.COMMAND_LINE, "a; b", False),
        (PropertyForm.COMMAND_LINE, "a | b", False),
        (PropertyForm.COMMAND_LINE, "/bin/sh -c 'cd /x && python3 y > z; b'", True),
        (PropertyForm.COMMAND_LINE, "curl http://a/?b=1&c=2 '&&' x;y #1", True),
        (PropertyForm.COMMAND_LINE, "  ", False),
        (PropertyForm.DNS_NAME, "www.example.com", True),
        (PropertyForm.DNS_NAME, "_a-b.example.com.", True),
        (PropertyForm.DNS_NAME, "www..example.com", False),
        (PropertyForm.DNS_NAME, "www example", False),
        (PropertyForm.DNS_NAME, "www\nsend", False),
        (PropertyForm.DNS_NAME, "a." * 127 + "a", False),
        (PropertyForm.ENVIRONMENT, "A=b", True),
        (PropertyForm.ENVIRONMENT, "=b", False),
        (PropertyForm.ENVIRONMENT, "A", False),
    ],
)
def test_property_value_is_accepted_only_in_the_form_of_its_definition(
    form: PropertyForm, text: str, right: bool
) -> None:
    definition = PropertyDefinition(name="x", kind=PropertyKind.STRING, form=form, words="x")
    manifest = Manifest(name="x", display_name="X", description="", properties=(definition,))
    assert (check_properties(manifest, {"x": text}) == ()) is right


def test_completed_properties_have_their_standard_names_and_defaults() -> None:
    complete = resolve_properties(MANIFEST, {"Path": "/x", "WordList": ["a"]})
    assert complete == {"path": "/x", "count": 3, "mode": "a", "pid": None, "words": ["a"]}
    with pytest.raises(Refused) as refused:
        resolve_properties(MANIFEST, {})
    assert [problem.code for problem in refused.value.problems] == ["property_required"]


def test_remedy_for_a_missing_secret_is_an_option_that_the_command_line_accepts() -> None:
    secrets = tuple(
        PropertyDefinition(name=name, kind=PropertyKind.STRING, secret=True, required=name == "key", words="s")
        for name in ("key", "users")
    )
    guests = PropertyDefinition(name="guests", kind=PropertyKind.STRING, words="g")
    manifest = Manifest(
        name="x", display_name="X", description="", properties=(*secrets, guests), one_of=(("users", "guests"),)
    )
    assert [problem.remedy for problem in check_properties(manifest, {})] == [
        "give --secret-file key=FILE",
        "give --secret-file users=FILE or guests",
    ]


def test_characteristics_of_a_resource_type_are_read_from_its_flags() -> None:
    assert MANIFEST.has(TypeCharacteristic.SINGLE_GROUP_INSTANCE)
    assert not MANIFEST.has(TypeCharacteristic.QUORUM)


def test_all_errors_in_the_manifest_of_a_resource_type_are_reported() -> None:
    wrong = Manifest(
        name="x",
        display_name="X",
        description="",
        properties=(
            PropertyDefinition(name="Bad", kind=PropertyKind.STRING, words="x"),
            PropertyDefinition(name="n", kind=PropertyKind.INTEGER, default="x", words="x"),
            PropertyDefinition(name="n", kind=PropertyKind.INTEGER, words=""),
        ),
    )
    found = {problem.code for problem in check_manifest(wrong)}
    assert found == {"property_name_form", "property_defined_twice", "property_kind", "description_missing"}


@pytest.mark.parametrize(
    ("given", "codes"),
    [
        ({}, ["one_property_required"]),
        ({"mask": ""}, ["one_property_required"]),
        ({"bits": 24}, []),
        ({"mask": "m"}, []),
    ],
)
def test_resource_is_refused_if_none_of_its_alternative_properties_is_given(
    given: dict[str, PropertyValue], codes: list[str]
) -> None:
    manifest = Manifest(
        name="t",
        display_name="T",
        description="d",
        properties=(
            PropertyDefinition(name="mask", kind=PropertyKind.STRING, default="", words="w"),
            PropertyDefinition(name="bits", kind=PropertyKind.INTEGER, default=0, words="w"),
        ),
        one_of=(("bits", "mask"),),
    )
    problems = check_properties(manifest, given)
    assert [problem.code for problem in problems] == codes
    assert all("bits or mask" in problem.remedy for problem in problems)


@pytest.mark.parametrize("address", ["255.255.255.255", "0.0.0.0", "224.0.0.1", "ff02::1", "192.0.2"])
def test_an_address_that_no_interface_can_have_is_refused(address: str) -> None:
    found = check_properties(ip_address.MANIFEST, {"address": address, "prefix_length": 24})
    assert [problem.code for problem in found] == ["property_form"]


@pytest.mark.parametrize("directory", ["srv/web", "./web", "~/web", "$HOME/web", "%HOME%"])
def test_a_working_directory_that_is_relative_or_a_variable_is_refused(directory: str) -> None:
    found = check_properties(
        generic_application.MANIFEST, {"command_line": "x", "user": "nobody", "CurrentDirectory": directory}
    )
    assert [problem.code for problem in found] == ["property_form"]
