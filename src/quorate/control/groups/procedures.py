"""The steps of procedures: "stop, then delete", and the rolling restart of replicas.

Each step is an ordinary command with its ordinary wait condition. The guard on the procedure's record lets any number
of nodes try the next step, and only one of them make it.
"""

from collections.abc import Iterable
from typing import Final, assert_never

from quorate.control.execution import wait
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.control.execution.clone_rules import clone_problems
from quorate.control.execution.group_state import is_group_offline
from quorate.control.execution.lookup import find_group, find_or_refuse
from quorate.control.groups.group import delete_group, stop_group
from quorate.control.groups.move import move_group
from quorate.control.groups.replicas import restart_replica, until_replica_recovered
from quorate.core.explain.replicas import ReplicaDescription, describe_replicas
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.procedures import Procedure, ProcedureState, ProcedureStep, ProcedureVerb
from quorate.model.problems import Problem, Refused, error, has_errors, warning
from quorate.model.records import Delete, unchanged_guard
from quorate.model.resources.workload import GroupSpec, should_group_be_online
from quorate.model.text.formatting import join_names
from quorate.schema.groups import MoveRequest, ReplicaActionRequest

_TRANSITIONAL_ROLES: Final = frozenset({"answered", "silent", "catching_up"})


def begin_deletion(
    view: ClusterView, name: str, change_context: ChangeContext, *, ignore_locked: bool = False
) -> Transaction[ChangeResult]:
    """Stop a group, and delete it with its resources when it is offline. Raise Refused if either would be refused."""
    spec = find_or_refuse(find_group, view, name)
    if problems := clone_problems(view, [Delete(keys.SPEC_GROUP + spec.id)], change_context.types):
        raise Refused(problems)
    stop, steps = stop_group(view, spec.id, change_context, ignore_locked=ignore_locked), [ProcedureStep(kind="delete")]
    try:
        first = delete_group(view, spec.id, change_context, with_resources=True)
    except Refused as refused:
        others = [one for one in refused.problems if one.code != "group_not_offline"]
        if is_group_offline(view, spec.id) or has_errors(others):
            raise Refused(others) from None
        first = stop if stop.writes else with_audit(stop, change_context, "offline", "group")
        steps.insert(0, ProcedureStep(kind="stop"))
    return _begin(view, spec, "delete", steps, first, change_context)


def begin_rolling_restart(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Restart the standbys one at a time, and then do a switchover. Raise Refused if any step is not possible now."""
    spec = find_or_refuse(find_group, view, name)
    if not (replicas := _replicas(view, spec.id)):
        raise Refused([error("nothing_replicated", where="group", group=spec.name)])
    if (known := view.procedures.get(spec.id)) is not None and known.record.state == "running":
        raise Refused([error("procedure_under_way", where="group", group=spec.name, id=known.record.id)])
    if stalled := [one for one in replicas if one.role == "stalled"]:
        raise Refused(
            error("restart_with_stalled_replica", group=spec.name, node=one.node, why=one.detail) for one in stalled
        )
    standbys = [one.node for one in replicas if one.role not in {"primary", "node_down"}]
    steps = [*(ProcedureStep(kind="restart-replica", node=node) for node in standbys), ProcedureStep(kind="switchover")]
    changes = [_command(view, spec.id, step, change_context) for step in steps]
    warnings = [*dict.fromkeys(one for change in changes for one in change.result.warnings)]
    if change_context.preview:  # only the switchover has effects that a preview can show
        warnings.insert(0, warning("replicas_would_restart", where="group", nodes=join_names(standbys)))
    first = changes[-1 if change_context.preview else 0]
    first = replace(first, result=replace(first.result, warnings=tuple(warnings)))
    return _begin(view, spec, "rolling-restart", steps, first, change_context)


def _begin(
    view: ClusterView,
    spec: GroupSpec,
    verb: ProcedureVerb,
    steps: Iterable[ProcedureStep],
    first: Transaction[ChangeResult],
    change_context: ChangeContext,
) -> Transaction[ChangeResult]:
    own, author, reason = change_context.audit_id, change_context.author, change_context.reason
    made = Procedure(id=own, verb=verb, group=spec.id, name=spec.name, author=author, reason=reason, steps=(*steps,))
    change = _with_step(view, made, first, change_context)
    return replace(change, result=replace(first.result, changed=True, operation=own))


def step_result(procedure: Procedure) -> ChangeResult:
    """Return the result of the command of the current step."""
    return ChangeResult(id=procedure.group, name=procedure.name, operation=procedure.operation, left=procedure.left)


def step_outcome(view: ClusterView, procedure: Procedure) -> wait.WaitOutcome:
    """Return whether the current step of a running procedure has taken effect."""
    group, kind = procedure.group, procedure.steps[procedure.current].kind
    match kind:
        case "stop" | "delete":
            return "failed" if is_overruled(view, procedure) else wait.until_group_offline(group)(view)
        case "restart-replica":
            return until_replica_recovered(view, step_result(procedure))(view)
        case "switchover":
            moved = wait.until_group_moved(group, procedure.operation, procedure.left.__ne__)(view)
            is_settled = moved != "done" or all(one.role not in _TRANSITIONAL_ROLES for one in _replicas(view, group))
            return moved if is_settled else "pending"
        case _:
            assert_never(kind)


def is_overruled(view: ClusterView, procedure: Procedure) -> bool:
    """Return True if somebody has started or moved a group after the request to delete it."""
    intent = view.intent(procedure.group)
    is_wanted = should_group_be_online(intent) or intent.clear_failures != procedure.starts
    return procedure.verb == "delete" and procedure.group in view.groups and is_wanted


def next_step(view: ClusterView, procedure: Procedure, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Begin the step after the current one, which has taken effect, or record the success. May raise Refused."""
    if step_outcome(view, procedure) != "done":
        return no_change(step_result(procedure))
    steps = procedure.steps
    if steps[procedure.current].kind == "switchover":
        # A replica can lower a limit such as max_connections only after the primary has done so.
        again = (one for one in _replicas(view, procedure.group) if one.pending)
        following = (one.node for one in again if one.role in {"complete", "asynchronous"})
        steps += tuple(ProcedureStep(kind="restart-replica", node=node) for node in following)
    if procedure.current + 1 == len(steps) or procedure.group not in view.groups:
        return end_procedure(view, procedure, "done", (), change_context)
    change = _command(view, procedure.group, steps[procedure.current + 1], change_context)
    return _with_step(view, replace(procedure, steps=steps, current=procedure.current + 1), change, change_context)


def end_procedure(
    view: ClusterView,
    procedure: Procedure,
    state: ProcedureState,
    problems: Iterable[Problem],
    change_context: ChangeContext,
) -> Transaction[ChangeResult]:
    """Record the end of a procedure. The history keeps why one has not succeeded."""
    ended = replace(procedure, state=state, problems=tuple(problems), ended_s=change_context.at_s)
    change = _with_record(view, ended, no_change(ChangeResult(id=procedure.group, name=procedure.name)))
    detail = "; ".join(one.what for one in ended.problems)
    return change if state == "done" else with_audit(change, change_context, "give-up", "group", detail)


def cancelled_problem(procedure: Procedure, why: str) -> Problem:
    """Return the problem with which a procedure ends before its last step."""
    what = "deletion" if procedure.verb == "delete" else "rolling restart"
    return error("procedure_cancelled", where=f"group.{procedure.name}", what=what, group=procedure.name, why=why)


def describe_step(procedure: Procedure) -> str:
    """Return the progress of a procedure, such as `step 1 of 3: restarting the replica on n2`."""
    step = procedure.steps[procedure.current]
    words = {
        "stop": f"stopping {procedure.name}",
        "delete": f"deleting {procedure.name}",
        "restart-replica": f"restarting the replica on {step.node}",
        "switchover": "moving the primary to another node",
    }
    return f"step {procedure.current + 1} of {len(procedure.steps)}: {words[step.kind]}"


def _command(
    view: ClusterView, group: str, step: ProcedureStep, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    match step.kind:
        case "stop":
            return stop_group(view, group, change_context)
        case "delete":
            return delete_group(view, group, change_context, with_resources=True)
        case "restart-replica":
            return restart_replica(view, group, ReplicaActionRequest(node=step.node), change_context)
        case "switchover":
            return move_group(view, group, MoveRequest(), change_context)
        case _:
            assert_never(step.kind)


def _with_step(
    view: ClusterView, procedure: Procedure, change: Transaction[ChangeResult], change_context: ChangeContext
) -> Transaction[ChangeResult]:
    done, starts = change.result, view.intent(procedure.group).clear_failures
    procedure = replace(procedure, operation=done.operation, left=done.left, starts=starts)
    if procedure.steps[procedure.current].kind == "delete":  # it takes effect with its commit
        procedure = replace(
            procedure, state="done", ended_s=change_context.at_s, warnings=done.warnings, objects=done.objects
        )
    return _with_record(view, procedure, change)


def _with_record(
    view: ClusterView, procedure: Procedure, change: Transaction[ChangeResult]
) -> Transaction[ChangeResult]:
    key = keys.PROCEDURE + procedure.group
    guard = unchanged_guard(key, view.procedures.get(procedure.group))
    return replace(change, guards=(*change.guards, guard), writes=(*change.writes, put(key, procedure)))


def _replicas(view: ClusterView, group: str) -> tuple[ReplicaDescription, ...]:
    found = describe_replicas(view, group) if group in view.groups else None
    return found.replicas if found is not None else ()
