"""Commands that change the cluster's properties, name and compatibility version."""

from __future__ import annotations

from quorate.control.cluster.core_group import change_cluster_address, update_dns_names
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.control.execution.combine import TransactionBuilder
from quorate.control.execution.names import unusable_type_error
from quorate.control.execution.specs import diff_specs
from quorate.control.groups.resource_definition import type_defaults
from quorate.control.planner import change_object, describe_properties, plan, to_transaction, with_properties
from quorate.control.rules.heartbeat_settings import (
    with_previous_timing_profile,
)
from quorate.core.authority.authority_view import Versioned
from quorate.core.membership.expulsion_limit import node_down_rate_limit
from quorate.core.membership.versions import functional_level, reported_software
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace, with_fields
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.common_properties import CLUSTER_SCHEMA, RESOURCE_TYPE_SCHEMA, parse_common_properties
from quorate.model.common_properties.cluster import CLUSTER_ADDRESS_PROPERTY
from quorate.model.common_properties.type_defaults import timeouts_set_for, with_timeouts
from quorate.model.kinds import RESOURCE
from quorate.model.problems import Problem, Refused, error, has_errors, warning
from quorate.model.records import unchanged_guard
from quorate.model.resources.resource_type import UINT32_MAX
from quorate.schema.changes import PropertyChange, RenameRequest


def cluster_record(view: ClusterView) -> Versioned[ClusterSpec]:
    """Return the cluster's record. Raises Refused if this node has not read the store yet."""
    if view.cluster is not None:
        return view.cluster
    raise Refused([error("cluster_not_formed")])


def change_cluster(
    view: ClusterView, request: PropertyChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Set cluster properties, after validating that the new values are consistent."""
    spec, problems = cluster_record(view).record, list[Problem]()
    changed = with_previous_timing_profile(spec, with_properties(spec, request.properties, problems))
    combined, own = (
        TransactionBuilder(view),
        change_object(view, spec, changed, change_context, "set", problems=problems),
    )
    combined.add(own)
    if changed.type_defaults != spec.type_defaults:
        combined.add(_follow_type_defaults(view, combined.view, change_context))
    done = own.result
    address = parse_common_properties(CLUSTER_SCHEMA, request.properties, "")[0].get(CLUSTER_ADDRESS_PROPERTY.name)
    if address is not None:
        made = change_cluster_address(combined.view, str(address), change_context)
        combined.add(made)
        done = replace(done, operation=made.result.operation, warnings=done.warnings + made.result.warnings)
    if not combined.writes:
        return no_change(done)
    detail = describe_properties(spec, request.properties)
    return with_audit(combined.build(replace(done, changed=True)), change_context, "set", "cluster", detail)


def change_type(
    view: ClusterView, name: str, request: PropertyChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Set the default timeouts and check intervals of a resource type. None restores the value of its manifest."""
    values, problems = parse_common_properties(RESOURCE_TYPE_SCHEMA, request.properties, "properties")
    manifest, entries = change_context.types.find(name), view.cluster_spec.type_defaults
    if manifest is None and not timeouts_set_for(entries, name):  # the values of a former type can be removed
        problems.insert(0, unusable_type_error(change_context.types, name, "name"))
    if has_errors(problems):
        raise Refused(problems)
    # As for a resource, this interval means "the default of the type".
    values |= {key: None for key in values if key.endswith("_poll_interval_ms") and values[key] == UINT32_MAX}
    wanted = with_timeouts(entries, manifest.name if manifest else name, values)
    return change_cluster(view, PropertyChange(properties={"type_defaults": [*wanted]}), change_context)


def _follow_type_defaults(
    before: ClusterView, after: ClusterView, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Give each resource that has a previous default of its type the new one."""
    wanted = {}
    for key, spec in after.specs(RESOURCE).items():
        if (manifest := change_context.types.find(spec.type)) is not None:
            old, new = type_defaults(before, manifest), type_defaults(after, manifest)
            wanted[key] = with_fields(spec, {name: new[name] for name in new if getattr(spec, name) == old[name]})
    steps = plan(after, wanted, change_context)
    if has_errors(problems := [problem for step in steps for problem in step.problems]):
        raise Refused(problems)
    objects = diff_specs(after, {step.key: step.after for step in steps})
    return to_transaction(steps, ChangeResult(id="", name="", objects=objects))


def resume_failover(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Resume automatic failover. The cluster pauses it when too many nodes have been declared down.

    This resets the count of such nodes to zero.
    """
    known = cluster_record(view)
    done = ChangeResult(id=known.record.id, name=known.record.name)
    found = node_down_rate_limit(view, change_context.at_s)
    if found is None or not found.used:
        return no_change(replace(done, changed=False))
    released = replace(known.record, failover_resumed_at_s=change_context.at_s)
    return write_cluster_spec(
        known, released, change_context, "resume-failover", f"nodes that had been declared down: {found.used}"
    )


def rename_cluster(
    view: ClusterView, request: RenameRequest, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Rename the cluster. Its DNS names are updated within a few seconds."""
    known = cluster_record(view)
    renamed = change_object(view, known.record, replace(known.record, name=request.name), change_context, "rename")
    if not renamed.writes:
        return renamed
    published = update_dns_names(view, known.record.name, request.name, change_context)
    names = published.result.name
    later = (warning("name_being_published", where="name", names=names),) if names else ()
    combined = TransactionBuilder(view)
    combined.add(renamed)
    combined.add(published)
    done = ChangeResult(id=known.record.id, name=request.name, warnings=later)
    return with_audit(combined.build(done), change_context, "rename", "cluster", f"it was {known.record.name}")


def write_cluster_spec(
    known: Versioned[ClusterSpec],
    changed: ClusterSpec,
    change_context: ChangeContext,
    verb: str,
    detail: str = "",
    warnings: tuple[Problem, ...] = (),
) -> Transaction[ChangeResult]:
    """Build the transaction that writes the cluster's record, guarded against concurrent changes."""
    change = Transaction(
        guards=(unchanged_guard(keys.SPEC_CLUSTER, known),),
        writes=(put(keys.SPEC_CLUSTER, changed),),
        result=ChangeResult(id=changed.id, name=changed.name, warnings=warnings),
    )
    return with_audit(change, change_context, verb, "cluster", detail)


def upgrade_functional_level(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Raise the cluster's functional level (its compatibility version) to the release that every node runs.

    This cannot be undone. Afterwards, nodes with an older release cannot join.
    """
    known = cluster_record(view)
    level = functional_level(view)
    target = max((reported_software(view, node).release for node in view.nodes), default=level)
    problems = _upgrade_problems(view, target)
    if problems:
        raise Refused(problems)
    if target <= level:
        return no_change(ChangeResult(id=known.record.id, name=known.record.name, changed=False))
    raised = replace(known.record, functional_level=target)
    change = write_cluster_spec(known, raised, change_context, "upgrade-level", f"{level} to {target}")
    if not change_context.preview:
        return change
    level_warning = warning("level_would_rise", where="cluster", level=level, target=target)
    return Transaction(change.guards, change.writes, replace(change.result, warnings=(level_warning,)))


def _upgrade_problems(view: ClusterView, target: int) -> list[Problem]:
    found: list[Problem] = []
    for node in sorted(view.nodes):
        name, software = node_name(view, node), reported_software(view, node)
        if node not in view.authority.up():
            found.append(error("node_down_during_upgrade", where=f"node.{name}", node=name))
        elif software.release < target:
            found.append(
                error(
                    "node_of_previous_release",
                    where=f"node.{name}",
                    node=name,
                    release=software.release,
                    version=software.version,
                    newest=target,
                )
            )
    return found
