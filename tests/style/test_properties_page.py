"""The page of properties matches the definitions, and the definitions match the records."""

from __future__ import annotations

import pytest
from pages.properties_page import PAGE, page

from quorate.model.base import Value
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import PROPERTY_SCHEMAS, to_property_values, to_record_fields
from quorate.model.common_properties.cluster import CLUSTER_ADDRESS_PROPERTY
from quorate.model.resources.properties import check_property_value
from quorate.model.resources.workload import GroupSpec, ResourceSpec

FRESH: dict[str, Value] = {
    "cluster": ClusterSpec(name="alpha", id="c"),
    "node": NodeSpec(node=1, name="one"),
    "group": GroupSpec(id="g", name="web"),
    "resource": ResourceSpec(id="r", name="site", type="t", group="g"),
    "network": NetworkSpec(id="n", name="lan", prefixes=("10.0.0.0/8",)),
}
OF_THE_TYPE = {"looks_alive_poll_interval_ms", "is_alive_poll_interval_ms", "stop_failure_action", "separate_monitor"}


def test_published_page_of_properties_is_current() -> None:
    assert PAGE.read_text() == page(), "run scripts/properties"


@pytest.mark.parametrize("kind", FRESH)
def test_every_common_property_is_a_field_of_its_record_with_the_same_default(kind: str) -> None:
    definitions = tuple(
        definition for definition in PROPERTY_SCHEMAS[kind].settable if definition is not CLUSTER_ADDRESS_PROPERTY
    )
    found = to_property_values(FRESH[kind], definitions)
    assert {d.name: d.default for d in definitions if d.name not in OF_THE_TYPE} == {
        name: value for name, value in found.items() if name not in OF_THE_TYPE
    }
    fields = to_record_fields(PROPERTY_SCHEMAS[kind], {d.name: d.default for d in definitions if d.default is not None})
    assert {name: getattr(FRESH[kind], name) for name in fields} == fields


@pytest.mark.parametrize("kind", PROPERTY_SCHEMAS)
def test_every_common_property_has_a_unique_name_a_description_and_a_valid_default(kind: str) -> None:
    definitions = (*PROPERTY_SCHEMAS[kind].settable, *PROPERTY_SCHEMAS[kind].read_only)
    names = [name.casefold() for d in definitions for name in {d.name, d.reference_alias.casefold()} if name]
    assert len(names) == len(set(names)), "a name means one thing"
    for definition in definitions:
        assert definition.words
        if definition.default is not None:
            assert check_property_value(definition, definition.default, "x") == []
