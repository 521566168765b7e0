"""Whatever is added to a configuration or changed in it, the import either uses it or reports it."""

from __future__ import annotations

from collections.abc import Iterator
from xml.etree import ElementTree as ET

import pytest
from foreign_configurations import USUAL_CIB, USUAL_KEEPALIVED, Result, from_pacemaker

from quorate.importers.keepalived import import_keepalived

NEW = "novelty"
SETS = {"cluster_property_set", "instance_attributes", "meta_attributes", "utilization"}
WITHOUT_EFFECT = {"id", "dc-version", "router_id", "virtual_router_id", "auth_type", "auth_pass"}
WITHOUT_EFFECT |= {"priority", "password"}  # the report asks for these, whatever their values are
"""The names whose values change neither the file nor the report."""


def places_in_cib() -> Iterator[tuple[ET.Element, ET.Element]]:
    """Yield each element of the configuration, in a new copy of the CIB, after the root of this copy."""
    for number, _ in enumerate(ET.fromstring(USUAL_CIB)[0].iter()):
        root = ET.fromstring(USUAL_CIB)
        yield root, list(root[0].iter())[number]


def imported(root: ET.Element) -> Result:
    return from_pacemaker(ET.tostring(root, encoding="unicode"))


def outcome(result: Result) -> tuple[object, set[str]]:
    return result.configuration, {one.what for one in result.imported.not_carried_over}


def is_noticed(before: Result, after: Result) -> bool:
    """Return True if the addition is a part of the new file, or if the report has a new problem."""
    return NEW in repr(after.configuration) or bool(outcome(after)[1] - outcome(before)[1])


@pytest.mark.needs("ocf")
def test_the_usual_configurations_have_no_part_that_is_left_out() -> None:
    """Otherwise, the other tests could not see what happens inside this part."""
    differences = {"secret", "domain", "postgresql", "redis", "replicated_agent", "apart", "group_order", "alert_data"}
    assert from_pacemaker(USUAL_CIB).codes == differences | {"mount_options"}
    assert Result.of(import_keepalived(USUAL_KEEPALIVED, "it")).codes == {"priorities", "check", "majority"}


@pytest.mark.needs("ocf")
@pytest.mark.slow
@pytest.mark.parametrize("addition", ["attribute", "element", "value"])
def test_an_unknown_addition_anywhere_in_a_cib_is_reported(addition: str) -> None:
    before, lost = from_pacemaker(USUAL_CIB), []
    for root, element in places_in_cib():
        if addition == "attribute":
            element.set(NEW, "1")
        elif addition == "element":
            ET.SubElement(element, NEW)
        else:
            holder = element if element.tag in SETS else ET.SubElement(element, "meta_attributes")
            ET.SubElement(holder, "nvpair", name=NEW, value="1")
        if not is_noticed(before, imported(root)):
            lost.append(f"{element.tag} {element.attrib}")
    assert lost == []


@pytest.mark.needs("ocf")
def test_an_unknown_value_anywhere_in_a_cib_changes_the_file_or_is_reported() -> None:
    before, lost = from_pacemaker(USUAL_CIB), []
    for root, element in places_in_cib():
        for name, value in list(element.attrib.items()):
            element.set(name, NEW)
            if not {name, element.get("name")} & WITHOUT_EFFECT and not is_noticed(before, imported(root)):
                lost.append(f"{name} of {element.tag} {element.attrib}")
            element.set(name, value)
    assert lost == []


def changed_lines() -> Iterator[tuple[int, str]]:
    """Yield the number of each line of the file of keepalived, with each text that could stand in its place."""
    for number, line in enumerate(USUAL_KEEPALIVED.splitlines()):
        words, bracket, _ = line.partition("{")
        yield number, f"{line}\n{NEW} 1"
        if "}" in line:
            continue
        yield number, f"{words} {NEW} {bracket}"
        yield number, f"@{NEW} {line}"
        if not bracket:
            yield number, f"{line} {{ {NEW} }}"
        if line.split()[0] not in WITHOUT_EFFECT:
            yield number, f"{words.split()[0]} {NEW} {bracket}"


def test_an_unknown_statement_or_word_anywhere_in_a_file_of_keepalived_is_reported() -> None:
    before, lost = Result.of(import_keepalived(USUAL_KEEPALIVED, "it")), []
    for number, text in changed_lines():
        lines = USUAL_KEEPALIVED.splitlines()
        lines[number] = text
        after = Result.of(import_keepalived("\n".join(lines), "it"))
        assert "hunter2" not in after.imported.text
        if not is_noticed(before, after):
            lost.append(text)
    assert lost == []
