"""Adapt the objects of a backup to this cluster, and to the corrections of an administrator.

A restore never changes which nodes and networks exist, their names, or anything that decides about votes.
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping
from functools import partial

from quorate.control.backup.restore_contents import BackupContents, with_location
from quorate.control.execution.lookup import find_node, find_nodes
from quorate.control.execution.names import MAX_NAME_CHARS, unknown_name_error, unknown_value_error
from quorate.control.execution.per_node_properties import with_node_numbers
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.planner import with_properties
from quorate.control.rules.base import changed_properties
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys, stored_names
from quorate.model.backup.restore import RestoreRequest
from quorate.model.base import Value, field_types_and_defaults, replace, with_fields
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import find_common_property
from quorate.model.common_properties.parsing import split_list, value_from_text
from quorate.model.kinds import CLUSTER, KINDS, NETWORK, NODE, QUORUM, RESOURCE, Reference, key_of, kind_of, name_of
from quorate.model.problems import Problem, error, suggest_name, warning
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.resources.node_overrides import override_property_name
from quorate.model.resources.properties import parse_property_value
from quorate.model.resources.workload import ResourceSpec


def map_to_cluster(
    view: ClusterView, wanted: BackupContents, map_nodes: Mapping[str, str], *, same_cluster: bool
) -> list[Problem]:
    """Give the backup's nodes and networks the numbers and names that they have here, also in all references.

    `map_nodes` maps the name of a node in the backup to that of a node here. Return errors, and warnings about all that
    is left out.
    """
    problems, nodes = list[Problem](), {str(spec.node): spec.name for spec in wanted.of(NODE)}
    here = _matching_nodes(view, wanted.of(NODE), map_nodes, problems, same_cluster=same_cluster)
    by_name = {name.casefold(): own for own, name in nodes.items()}
    mapped = {by_name[name] for name in map(str.casefold, map_nodes) if name in by_name}
    for key, spec in list(wanted.specs.items()):
        for one in (one for one in kind_of(spec).references if one.to == "node"):
            named = {value: by_name.get(value.casefold()) if one.by_name else value for value in one.targets(spec)}
            moved = [f"{nodes[own]} → {here[own].name}" for own in named.values() if own in mapped and own in here]
            missing = [nodes.get(own, own) for own in named.values() if own is not None and own not in here]
            problems += _reference_warnings(wanted, spec, one, moved, missing)
            spec = wanted.specs[key] = one.translated(spec, partial(_node_here, here, named, one.by_name))
            if named and not getattr(spec, one.field) and one.on_delete == "remove_unless_last":
                problems.append(_without_nodes(wanted, key))
    problems += _replace_nodes(wanted, here, mapped) + _replace_networks(view, wanted) + _quorum_warnings(view, wanted)
    if not same_cluster:
        problems.append(warning("access_not_restored", where="users"))
        for cluster in wanted.of(CLUSTER):
            wanted.specs[keys.SPEC_CLUSTER] = replace(cluster, name=view.cluster_spec.name)
    return problems


def _matching_nodes(
    view: ClusterView,
    nodes: list[NodeSpec],
    map_nodes: Mapping[str, str],
    problems: list[Problem],
    *,
    same_cluster: bool,
) -> dict[str, NodeSpec]:
    """Return the node of this cluster for each number in the backup.

    In the backup's own cluster, nodes are matched by number, because they may have been renamed. Otherwise by name.
    """
    given, names = {old.casefold(): new for old, new in map_nodes.items()}, sorted(spec.name for spec in nodes)
    for old in (one for one in map_nodes if one.casefold() not in map(str.casefold, names)):
        where, near = f"map_nodes.{old}", suggest_name(old, names)
        problems.append(error("backup_node_unknown", where=where, similar=near, node=old, known=", ".join(names)))
    found = dict[str, NodeSpec | None]()
    for spec in nodes:
        if (name := given.get(spec.name.casefold())) is not None:
            found[str(spec.node)] = find_node(view, name, problems, f"map_nodes.{spec.name}")
        elif same_cluster and spec.node in view.nodes:
            found[str(spec.node)] = view.nodes[spec.node].record
        elif not spec.name.isdigit():
            found[str(spec.node)] = find_node(view, spec.name, [])
    return {own: node for own, node in found.items() if node is not None}


def _node_here(here: Mapping[str, NodeSpec], named: Mapping[str, str | None], by_name: bool, value: str) -> str | None:
    node = here.get(named[value] or "")
    if not by_name:
        return str(node.node) if node is not None else None
    return node.name if node is not None and node.name.casefold() != value.casefold() else value


def _reference_warnings(
    wanted: BackupContents, spec: Value, reference: Reference, moved: list[str], missing: list[str]
) -> Iterator[Problem]:
    kind, name, field = kind_of(spec), wanted.name(spec), reference.field.removeprefix("stored_")
    where = f"{name}.{field}"
    if moved and kind is not QUORUM:
        yield warning("node_replaced", where=where, field=field, kind=kind.noun, name=name, nodes=", ".join(moved))
    if missing and kind is not QUORUM:
        yield warning("node_left_out", where=where, field=field, kind=kind.noun, name=name, nodes=", ".join(missing))


def _without_nodes(wanted: BackupContents, key: str) -> Problem:
    name = wanted.name(spec := wanted.specs[key])
    if isinstance(spec, ResourceSpec):
        return error("owners_unknown", where=name, resource=name)
    del wanted.specs[key]
    return warning("fence_left_out", where=name, device=name)


def _replace_nodes(wanted: BackupContents, here: Mapping[str, NodeSpec], mapped: Container[str]) -> list[Problem]:
    """If two nodes of the backup match the same node, keep the one that the administrator has mapped."""
    problems, nodes = list[Problem](), sorted(wanted.of(NODE), key=lambda spec: str(spec.node) not in mapped)
    wanted.specs = {key: spec for key, spec in wanted.specs.items() if not isinstance(spec, NodeSpec)}
    for saved in nodes:
        if (node := here.get(str(saved.node))) is not None and key_of(node) not in wanted.specs:
            wanted.specs[key_of(node)] = replace(saved, node=node.node, name=node.name, weight=node.weight)
            if node.weight != saved.weight:
                problems.append(warning("node_weight_kept", where=node.name, node=node.name, weight=saved.weight))
        elif lost := ", ".join(name for name in changed_properties(None, saved) if name != "weight"):
            problems.append(warning("node_properties_left_out", where=saved.name, node=saved.name, properties=lost))
    return problems


def _replace_networks(view: ClusterView, wanted: BackupContents) -> list[Problem]:
    problems, networks, nodes = list[Problem](), wanted.of(NETWORK), {spec.node for spec in wanted.of(NODE)}
    wanted.specs = {key: spec for key, spec in wanted.specs.items() if not isinstance(spec, NetworkSpec)}
    for saved in networks:
        if (here := view.specs(NETWORK).get(key_of(saved)) or view.find(view.networks, saved.name)) is None:
            problems.append(warning("network_left_out", where=saved.name, network=saved.name))
            continue
        if here.role != saved.role:
            name = here.name
            problems.append(warning("network_role_kept", where=name, network=name, role=here.role, previous=saved.role))
        texts = {node: text for node, text in here.interface_descriptions.items() if node not in nodes}
        texts |= saved.interface_descriptions
        wanted.specs[key_of(here)] = replace(
            saved, id=here.id, name=here.name, role=here.role, interface_descriptions=texts
        )
    return problems


def _quorum_warnings(view: ClusterView, wanted: BackupContents) -> list[Problem]:

    def settings(quorum: QuorumSpec) -> list[str]:
        node = node_name(view, quorum.lower_priority_node) if quorum.lower_priority_node else "none"
        storage = f"{quorum.kind}={quorum.path}" if quorum.path else "storage=none"
        return [
            f"model={quorum.model}",
            storage,
            f"dynamic_votes={quorum.dynamic_votes}",
            f"lower_priority_node={node}",
        ]

    differing = [one for saved in wanted.of(QUORUM) for one in settings(saved) if one not in settings(view.quorum_spec)]
    wanted.specs.pop(keys.SPEC_QUORUM, None)
    return [warning("quorum_settings_kept", where="quorum", settings=", ".join(differing))] if differing else []


def correct(view: ClusterView, wanted: BackupContents, request: RestoreRequest, types: TypeCatalogue) -> list[Problem]:
    """Apply the corrections of a request to the backup's objects, and drop those that it skips. Return the problems."""
    problems, labels = list[Problem](), {wanted.label(spec).casefold(): key for key, spec in wanted.specs.items()}
    for place, text in request.corrections.items():
        dots = (at for at in range(min(len(place), 4 * MAX_NAME_CHARS) - 1, 0, -1) if place[at] == ".")
        if (at := next((at for at in dots if place[:at].casefold() in labels), 0)) == 0:
            problems.append(unknown_name_error("object of the backup", place.partition(".")[0], labels, "corrections"))
            continue
        key, found = labels[place[:at].casefold()], list[Problem]()
        wanted.specs[key] = _corrected(view, wanted.specs[key], place[at + 1 :], text, types, found)
        problems += with_location(place[:at], found)
    for kind in (one for one in KINDS if one.editable is None and request.skip):  # objects that the backup lacks
        for key, spec in view.specs(kind).items():
            name = view.full_name(spec) if isinstance(spec, ResourceSpec) else name_of(spec)
            labels.setdefault(f"{kind.name}/{name}".casefold(), key)
    for label in request.skip:
        if label.casefold() in labels:
            wanted.skipped.add(labels[label.casefold()])
        else:
            problems.append(unknown_name_error("object", label, labels, "skip"))
    for resource in (*wanted.of(RESOURCE), *view.specs(RESOURCE).values()):
        if keys.SPEC_GROUP + resource.group in wanted.skipped:
            wanted.skipped.add(key_of(resource))
    wanted.specs = {key: spec for key, spec in wanted.specs.items() if key not in wanted.skipped}
    return problems


def _corrected(
    view: ClusterView, spec: Value, path: str, text: str, types: TypeCatalogue, problems: list[Problem]
) -> Value:
    kind, (field, _, entry) = kind_of(spec), path.partition(".")
    name = entry if field in {"properties", "common"} else path
    if isinstance(spec, ResourceSpec) and field == "properties":
        manifest, own = types.find(spec.type), override_property_name(entry)
        if manifest and own in stored_names.PROPERTIES.get(spec.type, ()):  # the record would take it for its own
            problems.append(unknown_value_error("property", own, (one.name for one in manifest.properties), path))
            return spec
        value = value_from_text(definition := manifest.find(own) if manifest else None, text)
        given = {
            next(iter(with_node_numbers(view, {entry: None})), entry): parse_property_value(definition, value)
            if definition
            else value
        }
        return replace(spec, stored_properties={n: v for n, v in {**spec.properties, **given}.items() if v is not None})
    if (definition := find_common_property(kind.properties, name)) is not None:
        return with_properties(spec, {name: value_from_text(definition, text)}, problems)
    if name in {"preferred_owners", "possible_owners"} and hasattr(spec, name):
        return with_fields(spec, {name: find_nodes(view, split_list(text), problems, name)})
    if name == "name" and kind.key(renamed := with_fields(spec, {name: text} if name_of(spec) else {})) == kind.key(
        spec
    ):
        return renamed
    if isinstance(spec, FenceDevice) and field == "parameters":
        return replace(spec, parameters={n: v for n, v in {**spec.parameters, entry: text}.items() if v})
    if not text and name in (defaults := field_types_and_defaults(kind.spec)):
        return with_fields(spec, {name: defaults[name][1]})
    problems.append(unknown_value_error("property", name, (one.name for one in kind.properties), path))
    return spec
