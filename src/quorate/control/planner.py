"""Plan the way from the present configuration to a wanted one.

Every command, configuration file, revert and restore builds the wanted records, and gives them to `plan`. So they all
obey the same rules. The rules judge the final state, and all writes go into one transaction, so no order is needed.
"""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, cast

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, delete, put, with_audit
from quorate.control.execution.lookup import find_node
from quorate.control.execution.names import first_names, name_in_use_error, name_problems, unknown_name_error
from quorate.control.execution.specs import diff_specs
from quorate.control.rules.alert_receivers import ALERT_RECEIVER_RULES
from quorate.control.rules.base import Effect, Plan, Rules, changed_properties
from quorate.control.rules.checks import CHECK_RULES
from quorate.control.rules.cluster import CLUSTER_RULES
from quorate.control.rules.fence_devices import FENCE_DEVICE_RULES
from quorate.control.rules.groups import GROUP_RULES, GROUP_SET_RULES
from quorate.control.rules.networks import NETWORK_RULES
from quorate.control.rules.nodes import FAULT_DOMAIN_RULES, NODE_RULES
from quorate.control.rules.quorum import QUORUM_RULES
from quorate.control.rules.resource_types import RESOURCE_TYPE_RULES
from quorate.control.rules.resources import RESOURCE_RULES
from quorate.control.rules.sizes import size_problems
from quorate.core.membership.versions import functional_level_problems
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.references import Target, followed_changes, referrers, target_of, targets_of
from quorate.model import keys
from quorate.model.base import MutableState, Value, encode, field_values, replace, with_fields, with_required_fields
from quorate.model.common_properties import parse_common_properties, to_record_fields
from quorate.model.kinds import KINDS, KINDS_BY_NAME, RESOURCE, Reference, Specs, key_of, kind_of, name_of
from quorate.model.problems import (
    Problem,
    Refused,
    Severity,
    build_capped_problems,
    error,
    has_errors,
    quote_name,
)
from quorate.model.records import Guard, Put, Write, unchanged_guard
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.workload import ResourceSpec

_RULES: Final[tuple[Rules[Any], ...]] = (
    *(Rules(kind) for kind in KINDS),  # a kind needs no rules of its own
    *(CLUSTER_RULES, QUORUM_RULES, FAULT_DOMAIN_RULES, NODE_RULES, NETWORK_RULES, RESOURCE_TYPE_RULES, CHECK_RULES),
    *(GROUP_RULES, RESOURCE_RULES, GROUP_SET_RULES, FENCE_DEVICE_RULES, ALERT_RECEIVER_RULES),
)
RULES: Final = {rules.kind.name: rules for rules in _RULES}


class Step(MutableState):
    """The change of one object. `before` is None for a new object, and `after` for a deleted one."""

    key: str
    before: Value | None
    after: Value | None
    problems: list[Problem] = []
    """Their `where` begins at the object."""
    guards: list[Guard] = []
    writes: list[Write] = []
    is_valid: bool = True
    """False if the record itself has an error. The step then has no writes."""
    follows: bool = False
    """True if the object changes only because it refers to a renamed or deleted one."""

    @property
    def spec(self) -> Value:
        """The wanted record, or the last one of a deleted object."""
        spec = self.after if self.after is not None else self.before
        assert spec is not None, "such a step is never made"
        return spec

    @property
    def rules(self) -> Rules[Any]:
        """The rules of the object's kind."""
        return RULES[kind_of(self.spec).name]

    def add(self, effects: Iterable[Effect]) -> None:
        """Sort what a rule has returned into problems, guards and writes."""
        for one in effects:
            if isinstance(one, Problem):
                self.problems.append(one)
            elif isinstance(one, Write):
                self.writes.append(one)
            else:
                self.guards.append(one)


def plan(
    view: ClusterView,
    wanted: Specs,
    change_context: ChangeContext,
    *,
    problems: Mapping[str, Sequence[Problem]] = {},
    followed: Mapping[str, Value] = {},
    restores: bool = False,
    validates: bool = True,
) -> list[Step]:
    """Return a step for each object that differs from its `wanted` record. Other objects stay as they are.

    `problems` has the faults of the request from which a record was built, by key. `followed` is the result of
    `followed_changes`. For `restores`, see `Plan`. Without `validates`, only the rules about what runs now apply: the
    records are then one part of a configuration that has passed as a whole.
    """
    steps = [
        Step(key, view.spec(key), after, list(problems.get(key, ())), follows=key not in wanted)
        for key, after in {**wanted, **followed}.items()
        if view.spec(key) != after or (after is not None and (key in view.corrupt or problems.get(key)))
    ]
    made = Plan(view, view, {step.key for step in steps}, change_context, restores)
    asked = [step for step in steps if not step.follows]
    for step in asked if validates else ():
        _validate(made, step)
    made.wanted = with_specs(view, {step.key: _usable_record(step) for step in steps})
    if validates:
        _check_names(made, asked)
        _check_references(made, asked)
    for step in (one for one in steps if one.is_valid):
        if step.after is not None and not step.follows:
            step.add(step.rules.check(made, step.before, step.after) if validates else ())
            step.add(step.rules.change(made, step.before, step.after))
        elif step.after is None:
            step.add(step.rules.delete(made, step.before))
        if step.before != step.after or step.key in view.corrupt:
            step.add(_record_writes(made, step))
    return steps


def with_specs(view: ClusterView, specs: Specs) -> ClusterView:
    """Return a copy of the view in which these objects have these records."""
    return view.copy_with_writes((key, None if spec is None else encode(spec)) for key, spec in specs.items())


def _usable_record(step: Step) -> Value | None:
    """Return a record that the rules of other objects can read safely. Of an invalid one, only the references count."""
    if step.is_valid:
        return step.after
    spec, kind = step.spec, step.rules.kind
    base: Value = step.before or with_required_fields(kind.spec, field_values(spec))
    return with_fields(base, {one.field: getattr(spec, one.field) for one in kind.references if one.to != "node"})


def _validate(made: Plan, step: Step) -> None:
    if step.after is None:
        return
    found = _record_problems(made, step.rules, step.before, step.after)
    # An old fault must not block the change of another field, and a fault of the request explains a missing value.
    old = list(step.rules.validate(made, step.before)) if found and step.before is not None else []
    explained = {f"{one.where}." for one in step.problems if one.severity is Severity.ERROR}
    new = [one for one in found if one not in old and not any(where.startswith(f"{one.where}.") for where in explained)]
    step.problems = sorted((*step.problems, *new), key=lambda one: one.where != "name")
    step.is_valid = not (has_errors(found) and has_errors(step.problems))


def _record_problems[S: Value](made: Plan, rules: Rules[S], before: S | None, after: S) -> list[Problem]:
    kind, is_renamed = rules.kind, before is None or name_of(before) != name_of(after)
    found = rules.name_problems(name_of(after)) if is_renamed and hasattr(after, "name") else []
    changed = changed_properties(before, after)
    found += parse_common_properties(kind.schema, changed, "common" if kind is RESOURCE else "properties")[1]
    found += () if made.restores else size_problems(before, after)
    return [*found, *functional_level_problems(made.view, kind.noun, changed), *rules.validate(made, after)]


def _unique_name(spec: Value) -> tuple[str, str, str]:
    return kind_of(spec).name, spec.group if isinstance(spec, ResourceSpec) else "", name_of(spec).casefold()


def _check_names(made: Plan, steps: Iterable[Step]) -> None:
    named = [
        step
        for step in steps
        if step.after is not None and (step.before is None or _unique_name(step.before) != _unique_name(step.after))
    ]
    renamed, names = {step.key for step in named}, {name_of(step.spec).casefold() for step in named}
    kinds = dict.fromkeys(step.rules.kind for step in named)
    others = (spec for kind in kinds for spec in made.wanted.named(kind, names) if kind.key(spec) not in renamed)
    holders = {_unique_name(spec): spec for spec in others}
    for step in named:
        if (holder := holders.setdefault(_unique_name(step.spec), step.spec)) is not step.spec:
            name = made.wanted.full_name(holder) if isinstance(holder, ResourceSpec) else name_of(step.spec)
            where = "group" if step.before is not None and name_of(step.before) == name_of(step.spec) else "name"
            step.problems.insert(0, name_in_use_error(step.rules.kind.noun, name, where))


def _check_references(made: Plan, steps: Sequence[Step]) -> None:
    for step in (one for one in steps if one.after is not None):
        step.add(step.rules.check_references(made, step.before, step.after))
        if unknown := _unknown_targets(made, step):
            step.problems += build_capped_problems(unknown, lambda one: _unknown_error(made, *one))
            step.is_valid = False
    deleted = {target: step for step in steps if step.after is None for target in targets_of(step.spec)}
    users = dict[str, list[tuple[Value, Reference]]]()
    for _, spec, reference in referrers(made.wanted, deleted, {}):
        for value in reference.targets(spec) if reference.on_delete == "refuse" else ():
            target = target_of(reference, value)
            if target in deleted and not _exists(made, target):  # another object can take the name
                users.setdefault(deleted[target].key, []).append((spec, reference))
    for step in steps:
        step.problems += [_in_use_error(made.wanted, step.spec, users[step.key])] if step.key in users else []


def _exists(made: Plan, target: Target) -> bool:
    name, by_name, value = target
    kind, view = KINDS_BY_NAME[name], made.wanted
    if not by_name:
        return view.known(kind.prefix + value) is not None
    return value in made.once(("names", name), lambda: {name_of(one).casefold() for one in view.specs(kind).values()})


def _unknown_targets(made: Plan, step: Step) -> list[tuple[Reference, str]]:
    """Return the new references that have no target. A field can refer to several kinds."""
    references = [one for one in step.rules.kind.references if not one.may_be_missing]
    unknown = dict[tuple[str, str], Reference]()
    for one in references:
        old = set(one.targets(step.before)) if step.before is not None else set()
        alternatives = [other for other in references if other.field == one.field]
        for value in one.targets(step.spec):
            if value not in old and not any(_exists(made, target_of(to, value)) for to in alternatives):
                unknown.setdefault((one.field, value), one)
    return [(reference, value) for (_, value), reference in unknown.items()]


def _unknown_error(made: Plan, reference: Reference, value: str) -> Problem:
    kind, field = KINDS_BY_NAME[reference.to], reference.field.removeprefix("stored_")
    if reference.by_name:
        return unknown_name_error(
            kind.noun, value, map(name_of, made.wanted.specs(kind).values()), f"properties.{field}"
        )
    return error("reference_unknown", where=field, field=field, kind=kind.noun, id=quote_name(value))


def _in_use_error(view: ClusterView, spec: Value, users: Sequence[tuple[Value, Reference]]) -> Problem:
    described = sorted((view.display_name(user), kind_of(user).noun, one.field, one.release) for user, one in users)
    first, *_, release = described[0]
    return error(
        "still_in_use",
        kind=kind_of(spec).noun,
        name=name_of(spec),
        users=first_names([f"{noun} {name} ({field})" for name, noun, field, _ in described]),
        command=release.format(shlex.quote(first)),
    )


def _record_writes(made: Plan, step: Step) -> Iterator[Effect]:
    yield unchanged_guard(step.key, made.view.known(step.key))
    yield delete(step.key) if step.after is None else put(step.key, step.after)
    kind = step.rules.kind
    if not kind.has_name_index:
        return
    own, index = kind.id_of(step.spec).encode(), made.view.name_index
    old, new = (keys.name_index_key(kind.name, name_of(one)) if one else "" for one in (step.before, step.after))
    if new and new != old:
        yield from (unchanged_guard(new, index.get(new)), Put(new, own))
    if old and new != old and old in index and index[old].record == own:
        yield delete(old)


def to_transaction[A: Value](steps: Sequence[Step], result: A) -> Transaction[A]:
    """Return one transaction with the guards and writes of all steps."""
    writes = {one.key: one for step in steps for one in step.writes}
    # One object can take over the name that another gives up.
    writes |= {one.key: one for step in steps for one in step.writes if isinstance(one, Put)}
    return Transaction(
        tuple(dict.fromkeys(one for step in steps for one in step.guards)), tuple(writes.values()), result
    )


def change_objects(
    view: ClusterView,
    wanted: Specs,
    change_context: ChangeContext,
    done: ChangeResult,
    *,
    problems: Mapping[str, Sequence[Problem]] = {},
    renamed: Mapping[Target, str] = {},
    force: bool = False,
    restores: bool = False,
) -> Transaction[ChangeResult]:
    """Return the transaction that leads to the `wanted` records, without an audit record. Raises Refused.

    The objects that refer to a renamed or deleted one change, too. The result `done` gets the diff of all existing
    objects beside its own. For the other parameters, see `plan` and `followed_changes`.
    """
    followed = followed_changes(view, wanted, renamed, force=force)
    steps = plan(view, wanted, change_context, problems=problems, followed=followed, restores=restores)
    found = tuple(dict.fromkeys(one for step in steps for one in step.problems))
    if has_errors(found):
        raise Refused(found)
    steps = [step for step in steps if step.before != step.after or step.key in view.corrupt]
    others = diff_specs(view, {step.key: step.after for step in steps if _is_side_effect(step, done.id)})
    return to_transaction(steps, replace(done, changed=bool(steps), warnings=found, objects=others))


def _is_side_effect(step: Step, subject: str) -> bool:
    """Return True if the step changes or deletes another object than the one with the id or name `subject`."""
    kind = step.rules.kind
    is_subject = kind.is_single or subject in {kind.id_of(step.spec), getattr(step.spec, "id", name_of(step.spec))}
    return step.follows or not (step.before is None or is_subject)


def change_object[S: Value](
    view: ClusterView,
    before: S | None,
    after: S | None,
    change_context: ChangeContext,
    verb: str,
    detail: str = "",
    *,
    problems: Sequence[Problem] = (),
    together: Mapping[str, Value | None] = {},
    force: bool = False,
    restores: bool = False,
) -> Transaction[ChangeResult]:
    """Return the transaction that creates, changes or deletes one object, with its audit record. Raises Refused.

    `verb` and `detail` are for the history. `problems` has the faults of the request. `together` has other objects that
    the command changes with this one. For the other parameters, see `change_objects`.
    """
    spec = after if after is not None else before
    assert spec is not None, "a command has an object"
    kind, key = kind_of(spec), key_of(spec)
    if before is None and view.known(key) is not None:
        problems = (name_in_use_error(kind.noun, name_of(spec), "name"), *problems)
    own = name_of(spec) if kind.id_of(spec) == name_of(spec).casefold() else kind.id_of(spec)
    done = ChangeResult(id=getattr(spec, "id", own or kind.name), name=view.display_name(spec))
    change = change_objects(
        view, {key: after, **together}, change_context, done, problems={key: problems}, force=force, restores=restores
    )
    return with_audit(change, change_context, verb, kind.name, detail) if change.writes else change


def rename_object(
    view: ClusterView,
    find: Callable[[ClusterView, str, list[Problem]], Value | None],
    old: str,
    new: str,
    change_context: ChangeContext,
) -> Transaction[ChangeResult]:
    """Return the transaction that renames an object, also in all objects that refer to it. Raises Refused.

    `find` looks up the `old` name.
    """
    problems = list[Problem]()
    if (spec := find(view, old, problems)) is None:
        raise Refused((*problems, *name_problems(new, "name", host=find is find_node)))
    return change_object(
        view, spec, with_fields(spec, {"name": new}), change_context, "rename", f"it was {name_of(spec)}"
    )


def with_properties[S: Value](
    spec: S, given: Mapping[str, PropertyValue], problems: list[Problem], where: str = "properties"
) -> S:
    """Return the record with these properties set. None resets one. Add the invalid ones to `problems`."""
    kind = kind_of(spec)
    values, faults = parse_common_properties(kind.schema, given, where)
    problems += faults
    stored = {one.name for one in kind.properties}
    return with_fields(spec, to_record_fields(kind.schema, {n: v for n, v in values.items() if n in stored}))


def describe_properties(spec: Value, given: Mapping[str, PropertyValue]) -> str:
    """Return the properties that a request sets, for the history."""
    values = parse_common_properties(kind_of(spec).schema, given, "")[0]
    return ", ".join(f"{name}={value}" for name, value in sorted(values.items()))


def restored_record[S: Value](view: ClusterView, saved: S, change_context: ChangeContext) -> S | None:
    """Return the record that brings back an object from the history or from a backup.

    Fields that only the cluster sets keep their present values, so no way back changes keys, votes or membership.
    Return None for an object that only the cluster can create, such as an evicted node.
    """
    kind = kind_of(saved)
    current = cast("S | None", view.spec(kind.key(saved)))
    if kind.editable is not None:
        if current is None:
            return None
        names = (*kind.editable, *(one.name for one in kind.properties))
        saved = with_fields(current, {name: getattr(saved, name) for name in names})
    rules: Rules[S] = RULES[kind.name]
    return rules.derive(change_context, current, saved)
