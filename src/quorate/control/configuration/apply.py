"""Apply a configuration file to the cluster, or compare the two.

All changes are made atomically, in one transaction. Objects that already match the file are not touched.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Iterator, Sequence
from itertools import chain
from typing import Final

from quorate.control.cluster import properties as cluster
from quorate.control.configuration.export import desired_state
from quorate.control.configuration.wanted import ApplyConfigInput, WantedRecords, path_to_name, with_defaults
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, with_audit_record
from quorate.control.execution.clone_rules import clone_problems
from quorate.control.execution.combine import TransactionBuilder
from quorate.control.execution.names import ambiguous_name_error
from quorate.control.execution.per_node_properties import with_node_names
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.execution.secret_values import SecretHolder, missing_secret_warnings
from quorate.control.execution.specs import cached_spec_dict, diff_object, with_missing_objects
from quorate.control.groups.already_running import already_running_problems
from quorate.control.groups.group import start_group, stop_group
from quorate.control.groups.resource_definition import validate_type_properties
from quorate.control.planner import Step, plan, to_transaction
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.references import followed_changes
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.history.changes import FieldChange, JsonObject, ObjectChange
from quorate.model.kinds import CLUSTER, GROUP, KINDS_BY_NAME
from quorate.model.problems import Problem, Refused, Severity, error, has_errors
from quorate.model.resources.names import full_name
from quorate.model.resources.workload import ResourceSpec
from quorate.schema.changes import PropertyChange
from quorate.schema.configuration import Configuration

MAX_OBJECTS_IN_AUDIT_DETAIL: Final = 50
IGNORE_AGENT_OPTION: Final = "--ignore-agent"


def apply_configuration(
    view: ClusterView, given: ApplyConfigInput, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Build the transaction that makes the cluster match the file.

    Raises Refused with the problems of all objects. Each problem's `where` is the path of the value in the file.
    """
    combined, warnings = _plan_file(view, given, change_context)
    if has_errors(warnings):
        raise Refused(one for one in warnings if one.severity is Severity.ERROR)
    spec, found = cluster.cluster_record(view).record, _changed_objects(view, combined)
    done = ChangeResult(id=spec.id, name=spec.name, changed=bool(combined.writes), warnings=warnings, objects=found)
    if not combined.writes:
        return Transaction((), (), done)
    return with_audit_record(
        replace(combined.build(done), result=done),  # the planner's warnings are about the final state already
        change_context,
        verb="apply",
        kind="configuration",
        object_id=spec.id,
        object_name=given.wanted.managed_by or spec.name,
        detail=", ".join(f"{one.action} {one.kind} {one.name}" for one in found[:MAX_OBJECTS_IN_AUDIT_DETAIL]),
        objects=tuple(one.name for one in found),
    )


def compare_configuration(
    view: ClusterView, given: ApplyConfigInput, change_context: ChangeContext
) -> tuple[tuple[ObjectChange, ...], tuple[Problem, ...]]:
    """Dry-run a configuration file: return the changes it would make, and the problems that would prevent them."""
    combined, problems = _plan_file(view, given, replace(change_context, preview=True))
    return _changed_objects(view, combined), tuple(one for one in problems if one.severity is Severity.ERROR)


def validate_resource_properties(
    view: ClusterView, wanted: Configuration, types: TypeCatalogue
) -> dict[str, Sequence[Problem]]:
    """Have the resource types validate the properties of new and changed resources.

    Return the problems by `GROUP/NAME`. This can take seconds, so run it in a thread.
    """
    found = dict[str, Sequence[Problem]]()
    for group_name, group in wanted.groups.items():
        spec = view.find(view.groups, group_name)
        for name, entry in group.resources.items():
            current = view.find_resource(spec.id, name) if spec is not None else None
            if current is None or entry.properties != with_node_names(view, current.properties):
                found[full_name(group_name, name)] = validate_type_properties(
                    types, name, entry.type, entry.properties, current
                )
    return found


def _plan_file(
    view: ClusterView, given: ApplyConfigInput, change_context: ChangeContext
) -> tuple[TransactionBuilder, tuple[Problem, ...]]:
    """Return the writes that apply a configuration file as far as it is valid, and all errors and warnings."""
    combined, problems = (
        TransactionBuilder(view.copy_with_writes(()), owns_view=True),
        [*_unlisted_secret_problems(given)],
    )

    def run[T](
        path: str, command: Callable[[ClusterView, T, ChangeContext], Transaction[ChangeResult]], request: T
    ) -> None:
        try:
            combined.add(change := command(combined.view, request, change_context))
            problems.extend(_with_file_path(path, one) for one in change.result.warnings)
        except Refused as refused:
            problems.extend(_with_file_path(path, one) for one in refused.problems)

    # The cluster's address creates a group, which the file can list, too.
    if settings := with_defaults(CLUSTER.properties if given.prune else (), given.wanted.cluster):
        run("cluster", cluster.change_cluster, PropertyChange(properties=settings))
    wanted = WantedRecords(combined.view, given, change_context)
    followed = followed_changes(combined.view, wanted.specs)
    steps = plan(combined.view, wanted.specs, change_context, problems=wanted.problems, followed=followed)
    combined.add(to_transaction(steps, ChangeResult(id="", name="")))
    problems += wanted.other_problems
    for step in steps:
        path = wanted.paths.get(step.key, "")
        problems += [
            _with_file_path(path, one) for one in (*step.problems, *_notices(combined.view, given, step, path))
        ]
    groups = {spec.name.casefold(): spec for spec in combined.view.specs(GROUP).values()}
    # Stops come first, because they can free an address for a group that starts.
    for name, entry in sorted(given.wanted.groups.items(), key=lambda item: item[1].state == "online"):
        if (spec := groups.get(name.casefold())) and entry.state not in {None, desired_state(combined.view, spec.id)}:
            run(f"groups.{name}.state", start_group if entry.state == "online" else stop_group, spec.id)
    problems += (
        clone_problems(view, [*combined.writes.values()], change_context.types) if not has_errors(problems) else []
    )
    return combined, tuple(dict.fromkeys(problems))


def _notices(view: ClusterView, given: ApplyConfigInput, step: Step, path: str) -> Iterator[Problem]:
    """Warn of secrets without values, and refuse a new resource that already runs elsewhere."""
    if isinstance(after := step.after, SecretHolder) and isinstance(step.before, SecretHolder | None):
        yield from missing_secret_warnings(view, step.before, after)
    if (
        isinstance(after, ResourceSpec)
        and after.group in view.groups
        and (probe := given.running_on.get(path_to_name(path)))
    ):
        yield from already_running_problems(view, view.groups[after.group].record, after.possible_owners, probe)


def _unlisted_secret_problems(given: ApplyConfigInput) -> Iterator[Problem]:
    wanted = given.wanted
    for holder, secrets in given.secrets.items():
        named = {
            full_name(group, name): entry.secrets
            for group, one in wanted.groups.items()
            for name, entry in one.resources.items()
            if holder in {name, full_name(group, name)}
        }
        if len(named) > 1:
            yield ambiguous_name_error(holder, named, "")
        others = (wanted.fence_devices.get(holder), wanted.alert_receivers.get(holder))
        known = {*chain(*named.values()), *(name for one in others if one is not None for name in one.secrets)}
        yield from (error("secret_not_in_file", secret=name, name=holder) for name in secrets if name not in known)


def _changed_objects(view: ClusterView, combined: TransactionBuilder) -> tuple[ObjectChange, ...]:
    found = list[ObjectChange]()
    names = with_missing_objects(combined.view, ((key, cached_spec_dict(view, key)) for key in combined.writes))
    for key in combined.writes:
        before, after = cached_spec_dict(view, key), cached_spec_dict(combined.view, key)
        if (change := diff_object(names, key, before, after)) is not None:
            found.append(_shorten_diff(change, after or {}))
    for key in combined.writes:
        group = combined.view.groups.get(key.removeprefix(keys.INTENT_GROUP))
        old, new = (desired_state(one, key.removeprefix(keys.INTENT_GROUP)) for one in (view, combined.view))
        if group is not None and old != new:
            state = FieldChange(field="state", before=old, after=new)
            found.append(ObjectChange(action="changed", kind="group", name=group.record.name, key=key, fields=(state,)))
    return tuple(found)


def _shorten_diff(change: ObjectChange, after: JsonObject) -> ObjectChange:
    if change.action == "changed":
        return change
    kind = KINDS_BY_NAME[change.kind]
    names = zip(kind.spec.__struct_fields__, kind.spec.__struct_encode_fields__, strict=True)
    shown = {*after, *(name for name, stored in names if stored in after)} - {"id", "name", *kind.derived}
    return replace(change, fields=tuple(one for one in change.fields if one.field.partition(".")[0] in shown))


def _with_file_path(path: str, problem: Problem) -> Problem:
    where = problem.where.removeprefix("common.").removeprefix("domains.")
    if ".resources." not in path:
        where = where.removeprefix("properties.")
    if where in {"group", "resource", "set", "name"}:
        where = ""
    override = problem.override if problem.override == IGNORE_AGENT_OPTION else None
    if problem.code in {"property_required", "one_property_required"}:
        problem = _for_file(problem, path_to_name(path))
    return replace(problem, where=f"{path}.{where}" if where else path, override=override)


def _for_file(missing: Problem, resource: str) -> Problem:
    option, name = "--secret-file ", missing.where.rpartition(".")[2]
    for_apply, ways = f"{option}{shlex.quote(resource)}/", missing.remedy.removeprefix("give ")
    if secret := re.search(rf"{option}(\S+)=FILE", ways):
        remedy = f"list {secret[1]} under secrets in the file, and give {ways.replace(option, for_apply)}"
    else:
        remedy = "add to the properties in the file: " + ways.replace(f"{name}=", f"{name}: ")
    return replace(missing, what=missing.what.replace(option, for_apply), remedy=remedy)
