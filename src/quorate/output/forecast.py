"""Formats what-if results: the preview of an operation, and the forecast of each possible failure."""

from __future__ import annotations

from quorate.model.text.formatting import format_duration_ms, pluralize
from quorate.output.page import Page, Section, Table
from quorate.schema.previews import FailureImpactView, Forecast, PredictedStepView, Preview, UnavailableGroupView


def preview_page(found: Preview) -> Page:
    """Format the preview of an operation: the predicted stops, starts and moves, and their effects."""
    outcome = "nothing was changed" if found.has_changes else "no change needed"
    head = [f"preview: {found.of}; {outcome}"]
    if not found.keeps_majority and found.keeps_running:
        head.append(
            "the cluster would lose its majority: no group could start or move, but the other nodes keep theirs running"
        )
    elif not found.keeps_majority:
        head.append(
            "the cluster would lose its majority: no group could start or move, and a node that cannot renew its lease"
            " stops its groups"
        )
    elif found.further_losses is not None:
        head.append(f"the cluster would keep its majority; {_further_losses_text(found.further_losses)}")
    if found.keeps_running and found.steps:
        head.append("groups fail over only after their node is fenced")
    head += found.fence_problems
    if not found.settled:
        head.append("this list is not complete: more steps would follow")
    steps = tuple(step_sentence(step) for step in found.steps) or ("no resource stops, starts or moves",)
    left = tuple(offline_group_sentence(one) for one in found.unserved if one.why or one.group not in found.needs_proof)
    proof = tuple(f"group {g} cannot start until it is confirmed that the lost node is off" for g in found.needs_proof)
    sections = [Section(sentences=tuple(head)), Section("Steps", sentences=steps)]
    if left or proof:
        sections.append(Section("Not online afterwards", sentences=(*proof, *left)))
    if found.commits_wait:
        sections.append(Section("Where clients would wait", sentences=tuple(map(_commits_wait, found.commits_wait))))
    if found.waiting:
        waits = tuple(f"group {one.group} stays on {one.node}: {'; '.join(one.why)}" for one in found.waiting)
        sections.append(Section("Groups that would have to wait", sentences=waits))
    return Page(tuple(sections))


def _commits_wait(group: str) -> str:
    return f"commits in group {group} wait, because too few replicas are left for required_standbys"


def _further_losses_text(count: int) -> str:
    if count < 1:
        return "no further voter could fail"
    return f"{pluralize(count, 'more voter')} could fail"


def step_sentence(step: PredictedStepView) -> str:
    """Describe one predicted step, such as a group's move, in a sentence."""
    why = f": {'; '.join(step.why)}" if step.why else ""
    anyway = " (this happens in any case)" if step.anyway else ""
    away = f"about {format_duration_ms(step.downtime_ms)}" if step.downtime_ms else ""
    named, many = ", ".join(step.resources), len(step.resources) > 1
    match step.what:
        case "place":
            text = f"group {step.group} gets the owner {step.target}"
        case "move":
            text = f"group {step.group} moves from {step.source} to {step.target}"
            text += f", and is away for {away}" if away else ""
        case "hold":
            text = f"group {step.group} is put on hold on {step.target}"
        case "stay":
            text = f"group {step.group} stays on {step.target}"
        case "stop":
            text = f"group {step.group}: {named} {'go' if many else 'goes'} offline on {step.target}"
        case "start":
            text = f"group {step.group}: {named} {'come' if many else 'comes'} online on {step.target}"
            text += f" after {away}" if away else ""
        case _:
            text = f"group {step.group}: {step.what} {step.target}"
    return text + anyway + why + "".join(f"; but {caveat}" for caveat in _caveats(step))


def _caveats(step: PredictedStepView) -> tuple[str, ...]:
    unready = (f"it would not start on {step.target}: {step.not_ready}",) if step.not_ready else ()
    return *unready, *(("; ".join(step.delays),) if step.delays else ())


def offline_group_sentence(one: UnavailableGroupView) -> str:
    """Return a sentence that names a group that would end up offline, and the reasons."""
    why = f": {'; '.join(one.why)}" if one.why else ""
    return f"group {one.group}{' (not online now either)' if one.before else ''}{why}"


def forecast_page(found: Forecast) -> Page:
    """Format the forecast: a row with the effects of each possible failure, and why groups could not move."""
    rows = tuple(
        (
            loss.kind,
            loss.lost,
            "kept" if loss.keeps_majority else "lost",
            str(loss.further_losses) if loss.keeps_majority else "-",
            ", ".join(_group_result(step) for step in loss.moves) or "-",
            ", ".join(one.group for one in loss.unserved) or "-",
        )
        for loss in found.losses
    )
    table = Table(
        ("loss of", "name", "majority", "more voters may fail", "groups that move", "groups without failover target"),
        rows,
    )
    text = tuple(line for loss in found.losses for line in _no_target_sentences(loss))
    sections = [Section("Effect of each loss", table=table)]
    if text:
        sections.append(Section("Why these groups have no failover target", sentences=text))
    if unready := tuple(
        f"without {loss.lost}: group {step.group} moves, but {_caveats(step)[0]}"
        for loss in found.losses
        for step in loss.moves
        if step.not_ready
    ):
        sections.append(Section("Where no ready node is left", sentences=unready))
    delays = tuple(
        f"without {loss.lost}: group {step.group} moves, but {delay}"
        for loss in found.losses
        for step in loss.moves
        for delay in step.delays
    ) + tuple(f"without {loss.lost}: {_commits_wait(group)}" for loss in found.losses for group in loss.commits_wait)
    if delays:
        sections.append(Section("Where clients would wait", sentences=delays))
    return Page(tuple(sections))


def _group_result(step: PredictedStepView) -> str:
    match step.what:
        case "hold":
            return f"{step.group} on hold on {step.target}"
        case "stop":
            return f"{step.group} offline on {step.target}"
        case "start":
            return f"{step.group} online on {step.target}"
        case "stay":
            return f"{step.group} stays on {step.target}"
        case _:
            return f"{step.group} to {step.target}" + (" (not ready)" if step.not_ready else "")


def _no_target_sentences(loss: FailureImpactView) -> tuple[str, ...]:
    proof = (
        f"without {loss.lost}: group {g} cannot start until it is confirmed that {loss.lost} is off"
        for g in loss.needs_proof
    )
    kept = {one.group for one in loss.unserved} - set(loss.needs_proof)
    if not loss.keeps_majority and kept:
        return (
            *proof,
            f"without {loss.lost}, the cluster has no majority, so these groups are offline: {', '.join(sorted(kept))}",
        )
    return (
        *proof,
        *(f"without {loss.lost}: {offline_group_sentence(one)}" for one in loss.unserved if one.group in kept),
    )
