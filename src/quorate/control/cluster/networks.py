"""Commands that change or rename networks and network interfaces."""

from __future__ import annotations

from collections.abc import Mapping

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit
from quorate.control.execution.lookup import find_interface, find_network
from quorate.control.planner import change_object, change_objects, rename_object, with_properties
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import INTERFACE_SCHEMA, NETWORK_SCHEMA, parse_common_properties
from quorate.model.kinds import key_of
from quorate.model.problems import Problem, Refused, error
from quorate.model.resources.properties import PropertyValue
from quorate.schema.changes import PropertyChange, RenameRequest


def change_network(
    view: ClusterView, name: str, request: PropertyChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Change the role, the metric or the description of a network."""
    problems: list[Problem] = []
    if (spec := find_network(view, name, problems)) is None:
        raise Refused((*problems, *parse_common_properties(NETWORK_SCHEMA, request.properties, "properties")[1]))
    wanted = requested_network(spec, request.properties, problems)
    return change_object(view, spec, wanted, change_context, "change", problems=problems)


def requested_network(spec: NetworkSpec, given: Mapping[str, PropertyValue], problems: list[Problem]) -> NetworkSpec:
    """Return the record with these properties, and add their faults to `problems`."""
    wanted = with_properties(spec, given, problems)
    values = parse_common_properties(NETWORK_SCHEMA, {n: v for n, v in given.items() if v is not None}, "")[0]
    if "metric" in values and values.get("auto_metric") is True:
        problems.append(error("metric_contradiction", where="properties.metric"))
    # A metric that is set turns auto_metric off.
    return replace(wanted, auto_metric=False) if "metric" in values else wanted


def rename_network(
    view: ClusterView, name: str, request: RenameRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Rename a network, including in the node and cluster records that refer to it."""
    return rename_object(view, find_network, name, request.name, change_context)


def change_interface(
    view: ClusterView, name: str, request: PropertyChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Change the description of a network interface. Nodes detect all its other properties themselves."""
    problems: list[Problem] = []
    found = find_interface(view, name, problems)
    values, more = parse_common_properties(INTERFACE_SCHEMA, request.properties, "properties")
    problems += more
    if found is None or problems:
        raise Refused(problems)
    network, interface = found
    descriptions = dict(network.interface_descriptions)
    if "description" in values:
        descriptions[interface.node] = str(values["description"])
    wanted = replace(network, interface_descriptions={node: text for node, text in descriptions.items() if text})
    change = change_objects(view, {key_of(network): wanted}, change_context, ChangeResult(id=network.id, name=name))
    return with_audit(change, change_context, "change", "interface") if change.writes else change
