"""Commands that create, change, delete and show node health checks, such as a gateway ping (decision 0252)."""

from __future__ import annotations

from typing import Any, Final

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
    delete,
    no_change,
    put,
    with_audit,
)
from quorate.control.execution.context import Context
from quorate.control.execution.names import name_in_use_error, name_problems, unknown_name_error
from quorate.control.execution.read_context import cache_freshness, format_rfc3339
from quorate.core.eligibility.checks import groups_requiring_check, node_check_report
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.checks import CHECK_SETTING_RANGES, CheckSpec, parse_target
from quorate.model.problems import Problem, Refused, error, quote_name, warning
from quorate.model.records import unchanged_guard
from quorate.model.resources.health_check import CommandCheck
from quorate.schema.checks import CheckChange, CheckList, CheckSettings, CheckView, NewCheck, NodeCheckResult

MAX_CHECKS: Final = 64
MAX_CHECK_TARGETS: Final = 16
MAX_CHECK_SETTING_CHARS: Final = 1000


def node_check_settings(check: CheckSpec | CheckSettings | CheckChange) -> dict[str, Any]:
    """Return the settings of a node health check as a dict, without those that are None."""
    return {name: value for name in CheckSettings.__struct_fields__ if (value := getattr(check, name)) is not None}


def create_check(view: ClusterView, request: NewCheck, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Create a node health check. All nodes run it, but it affects only groups that list it in `needs_checks`."""
    spec = CheckSpec(name=request.name, **node_check_settings(request))
    problems = node_check_problems(spec)
    if spec.name.casefold() in view.checks:
        problems.append(name_in_use_error("check", spec.name, "name"))
    elif len(view.checks) >= MAX_CHECKS:
        problems.append(error("too_many_checks", where="name", maximum=MAX_CHECKS))
    if problems:
        raise Refused(problems)
    key = keys.SPEC_CHECK + spec.name.casefold()
    change = Transaction((unchanged_guard(key, None),), (put(key, spec),), ChangeResult(id=spec.name, name=spec.name))
    return with_audit(change, change_context, "create", "check")


def node_check_problems(spec: CheckSpec) -> list[Problem]:
    """Validate the name and settings of a node health check, and return the problems."""
    found = name_problems(spec.name, "name")
    if " " in spec.name:
        found = [error("check_name_form", where="name", name=quote_name(spec.name))]
    if not 0 < len(spec.targets) <= MAX_CHECK_TARGETS:
        found.append(error("check_target_count", where="targets", maximum=MAX_CHECK_TARGETS))
    targets = {
        text: parse_target(text) if len(text) <= MAX_CHECK_SETTING_CHARS else None
        for text in spec.targets[:MAX_CHECK_TARGETS]
    }
    found += [
        error("check_target_form", where="targets", target=quote_name(text)) for text, one in targets.items() if not one
    ]
    if not spec.user and any(isinstance(one, CommandCheck) for one in targets.values()):
        found.append(error("check_command_user", where="user"))
    found += [
        error("check_number_range", where=name, setting=name, minimum=minimum, maximum=maximum)
        for name, (minimum, maximum) in CHECK_SETTING_RANGES.items()
        if not minimum <= getattr(spec, name) <= maximum
    ]
    texts = {"user": spec.user, "description": spec.description, "managed_by": spec.managed_by}
    return found + [
        error("check_text_form", where=name, setting=name, maximum=MAX_CHECK_SETTING_CHARS)
        for name, text in texts.items()
        if len(text) > MAX_CHECK_SETTING_CHARS or not text.isprintable()
    ]


def change_check(
    view: ClusterView, name: str, request: CheckChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Change a node health check. Nodes discard its earlier results, but this does not trigger a failover."""
    spec = find_check(view, name)
    changed = replace(spec, **node_check_settings(request))
    if problems := node_check_problems(changed):
        raise Refused(problems)
    result = ChangeResult(id=spec.name, name=spec.name, changed=changed != spec)
    if changed == spec:
        return no_change(result)
    key = keys.SPEC_CHECK + name.casefold()
    change = Transaction((unchanged_guard(key, view.checks[name.casefold()]),), (put(key, changed),), result)
    return with_audit(change, change_context, "set", "check")


def delete_check(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Delete a node health check. Raises Refused if a group still requires it."""
    spec, key = find_check(view, name), keys.SPEC_CHECK + name.casefold()
    if groups := groups_requiring_check(view, name):
        raise Refused(
            [error("check_in_use", where="check", check=spec.name, groups=", ".join(groups), group=groups[0])]
        )
    result = ChangeResult(id=spec.name, name=spec.name)
    change = Transaction((unchanged_guard(key, view.checks[name.casefold()]),), (delete(key),), result)
    return with_audit(change, change_context, "delete", "check")


def find_check(view: ClusterView, name: str) -> CheckSpec:
    """Return the node health check with this name. Raises Refused if there is none."""
    known = view.checks.get(name.casefold())
    if known is None:
        raise Refused([unknown_name_error("check", name, (one.record.name for one in view.checks.values()), "check")])
    return known.record


def list_checks(context: Context) -> CheckList:
    """Return all node health checks, with their result on each node."""
    return CheckList(
        as_of=cache_freshness(context), checks=tuple(show_check(context, name) for name in sorted(context.view.checks))
    )


def show_check(context: Context, name: str) -> CheckView:
    """Return one node health check, with its result on each node. Raises Refused if the name is unknown."""
    view, spec = context.view, find_check(context.view, name)
    nodes = tuple(_result(view, name, node) for node in sorted(view.nodes))
    return CheckView(
        name=spec.name, groups=groups_requiring_check(view, name), nodes=nodes, **node_check_settings(spec)
    )


def _result(view: ClusterView, check: str, node: int) -> NodeCheckResult:
    known, name = node_check_report(view, check, node), node_name(view, node)
    if known is None:
        return NodeCheckResult(node=name, state="unknown")
    return NodeCheckResult(
        node=name, state=known.record.state, since=format_rfc3339(known.record.at_s), problem=known.record.problem
    )


def failed_check_warnings(view: ClusterView) -> list[Problem]:
    """Return a warning for each node health check that has failed on some nodes and not yet recovered."""
    found = []
    for name, known in sorted(view.checks.items()):
        results = (_result(view, name, node) for node in sorted(view.nodes))
        if bad := [one for one in results if one.state in {"failed", "recovering"}]:
            failed, check = [one for one in bad if one.state == "failed"], known.record.name
            nodes = ", ".join(one.node for one in failed or bad)
            why = failed[0].problem if failed else "it succeeds again, but not for long enough"
            found.append(warning("check_fails", where=f"check.{check}", check=check, nodes=nodes, why=why))
    return found
