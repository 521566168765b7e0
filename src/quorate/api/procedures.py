"""Carries out procedures. A request does that while it waits, and a background task does it in any case."""

import asyncio
from collections.abc import Callable
from typing import Final

from quorate.api.call import ApiCall, Command
from quorate.api.failure_reasons import failure_reasons, pending_reasons
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change
from quorate.control.execution.context import Context
from quorate.control.execution.executor import ChangeOutcomeUnknown, TemporarilyRefused, execute, new_change_context
from quorate.control.execution.stable_start import wait_until_stable
from quorate.control.execution.wait import WaitOutcome
from quorate.control.groups import procedures
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.cluster.procedures import Procedure, ProcedureVerb
from quorate.model.history.change_id import change_id_time_s
from quorate.model.problems import Problem, Refused, error, quote_name, warning
from quorate.schema.api_operation import NoInput
from quorate.schema.changes import ChangeResponse

RETRY_DELAY_S: Final = 0.5


async def run_procedure(
    call: ApiCall[NoInput], verb: ProcedureVerb, begin: Command, wait_s: float | None
) -> ChangeResponse:
    """Commit the first step of a procedure. With `wait_s`, wait until the last one has taken effect."""
    response, context = await call.run_change(begin, None), call.context
    if wait_s is None:
        return response
    await carry_out(context, response.id, verb, wait_s)
    known = context.view.procedures.get(response.id)
    if known is None or known.record.verb != verb:  # it has ended long ago, or another one has replaced it
        if verb == "delete" and response.id not in context.view.groups:
            return replace(response, outcome="done")
        lost = error("operation_not_under_way", where="id", id=quote_name(call.query.get("change_id", "")))
        return replace(response, outcome="failed", problems=(lost,))
    procedure = known.record
    response = replace(response, operation=procedure.id, objects=procedure.objects)
    if procedure.state == "running":
        waits_for = pending_reasons(context, procedures.step_result(procedure))
        return replace(response, outcome="pending", problems=(_continues(procedure), *waits_for))
    return replace(
        response,
        outcome="done" if procedure.state == "done" else "failed",
        problems=procedure.problems,
        warnings=tuple(dict.fromkeys((*response.warnings, *procedure.warnings))),
    )


def _continues(procedure: Procedure) -> Problem:
    where, group = f"group.{procedure.name}", procedure.name
    if procedure.verb == "delete":
        return warning("group_not_deleted", where=where, group=group, id=procedure.id)
    step = procedures.describe_step(procedure)
    return warning("restart_unfinished", where=where, group=group, step=step, id=procedure.id)


async def carry_out(context: Context, group: str, verb: ProcedureVerb, timeout_s: float) -> None:
    """Begin each step of a group's procedure when the previous one has taken effect, for at most `timeout_s`."""
    now = asyncio.get_running_loop().time
    end_s = now() + timeout_s
    while (known := context.view.procedures.get(group)) and (known.record.verb, known.record.state) == (
        verb,
        "running",
    ):
        try:
            if not await _advance(context, known.record, max(end_s - now(), 0.0)):
                return
        except Refused, TemporarilyRefused, ChangeOutcomeUnknown:  # these errors would claim that nothing was changed
            if now() >= end_s:
                return
            await asyncio.sleep(RETRY_DELAY_S)


async def _advance(context: Context, procedure: Procedure, timeout_s: float) -> bool:
    """Wait for the current step, and commit what follows. Return False on a timeout."""

    def is_current(view: ClusterView) -> bool:
        return (known := view.procedures.get(procedure.group)) is not None and known.record == procedure

    def outcome(view: ClusterView) -> WaitOutcome:
        return procedures.step_outcome(view, procedure) if is_current(view) else "failed"

    async def commit(command: Callable[[ClusterView, ChangeContext], Transaction[ChangeResult]]) -> None:
        await execute(
            context,
            lambda view, at: command(view, at) if is_current(view) else no_change(procedures.step_result(procedure)),
            new_change_context(context, procedure.author, procedure.reason),
        )

    started = {procedure.group} if procedure.steps[procedure.current].kind == "switchover" else set()
    if (found := await wait_until_stable(context, started, outcome, timeout_s)) == "pending":
        return False
    if not is_current(context.view):
        return True
    if procedures.is_overruled(context.view, procedure):
        why = [procedures.cancelled_problem(procedure, "somebody has started or moved the group")]
        await commit(lambda view, at: procedures.end_procedure(view, procedure, "cancelled", why, at))
        return True
    began_s = change_id_time_s(procedure.operation or procedure.id) or 0.0
    try:
        if found == "failed":
            raise Refused(failure_reasons(context, procedures.step_result(procedure), began_s))  # noqa: TRY301
        await commit(lambda view, at: procedures.next_step(view, procedure, at))
    except Refused as refused:
        why = [*refused.problems, procedures.cancelled_problem(procedure, "a step has failed")]
        await commit(lambda view, at: procedures.end_procedure(view, procedure, "failed", why, at))
    return True
