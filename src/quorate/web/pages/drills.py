"""The page for failover drills: failures that were injected as a test, and the downtime that they caused."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from typing import Final

from quorate.model.base import LocalValue
from quorate.model.cluster.drills import ACTIVE_DRILL_STATES, DrillKind, DrillState
from quorate.model.text.formatting import capitalize_sentence, format_duration_ms, pluralize
from quorate.output.cluster_summary import ClusterSummary
from quorate.schema import api
from quorate.schema.drills import DrillList, DrillView, NewDrill
from quorate.web.pages.dialog import Dialog, Form, FormField
from quorate.web.pages.pagination import MAX_ROWS_PER_PAGE

DRILL_SETTINGS_URL_SEGMENT: Final = "drill_interval_days,drill_hour,drill_kind"
"""The settings for scheduled drills, as listed in the path of their dialog."""
DRILL_DESCRIPTIONS: Final[Mapping[DrillKind, tuple[str, str]]] = {
    "drain": ("drain a node", "All groups leave the node, as before a maintenance. Then it takes groups again."),
    "crash": ("kill a resource", "Its processes are killed, and the cluster starts the resource again."),
    "kill": ("kill a node", "All processes of the node are killed. Its groups start elsewhere, and the node returns."),
    "isolate": ("isolate a node", "The node does not reach the others for some seconds. Its groups start elsewhere."),
}
"""The short and long description of each kind of drill."""
_ICONS: Final[Mapping[DrillState, str]] = {
    "starting": "wait",
    "running": "half",
    "succeeded": "on",
    "failed": "risk",
    "interrupted": "risk",
    "refused": "no",
}


class DrillRow(LocalValue):
    """A row of the table of failover drills."""

    id: str
    at: str
    what: str
    author: str
    icon: str
    result: str
    recovery: str
    """The time until the whole cluster had recovered, or "" if unknown."""
    groups: str
    """Each group's downtime."""
    is_active: bool


class DrillsPage(LocalValue):
    """The latest drills and the drill schedule."""

    schedule: str
    rows: tuple[DrillRow, ...]


def drills_page(summary: ClusterSummary, found: DrillList) -> DrillsPage:
    """Return the content of the drills page."""
    given = summary.status.properties
    days, hour = int(str(given.get("drill_interval_days") or 0)), int(str(given.get("drill_hour") or 0))
    often = "Every day" if days == 1 else f"Every {pluralize(days, 'day')}"
    schedule = (
        f"{often}, between {hour} and {hour + 1} o'clock: {DRILL_DESCRIPTIONS[_kind(given.get('drill_kind'))][0]}."
    )
    return DrillsPage(
        schedule if days else "No drills are scheduled.", tuple(_row(summary, one) for one in found.drills)
    )


def _kind(given: object) -> DrillKind:
    return next((kind for kind in DRILL_DESCRIPTIONS if kind == given), "drain")


def _row(summary: ClusterSummary, one: DrillView) -> DrillRow:
    return DrillRow(
        id=one.id,
        at=summary.clock.when(one.at),
        what=f"{one.kind} {one.target}",
        author=one.author or "the schedule",
        icon=_ICONS[one.state],
        result=capitalize_sentence(one.summary),
        recovery=format_duration_ms(round(1000 * one.duration_s)) if one.duration_s else "",
        groups=", ".join(f"{group.group} {format_duration_ms(group.downtime_ms)}" for group in one.groups),
        is_active=one.state in ACTIVE_DRILL_STATES,
    )


def drill_dialog(here: str, kind: str, summary: ClusterSummary, form: Form) -> Dialog | None:
    """Return the dialog that starts a drill, or None if there is no such kind of drill."""
    known = next((one for one in DRILL_DESCRIPTIONS if one == kind), None)
    if known is None:
        return None
    words, note = DRILL_DESCRIPTIONS[known]
    if known == "crash":
        names = [resource.full_name for group in summary.status.groups for resource in group.resources][
            :MAX_ROWS_PER_PAGE
        ]
        field = FormField("target", "Resource", form.get("target", next(iter(names), "")), suggestions=tuple(names))
    else:
        names = [node.name for node in summary.status.nodes]
        field = FormField("target", "Node", form.get("target", names[0]), tuple((name, name) for name in names))
    return Dialog(
        title=f"Begin a drill: {words}",
        name="",
        request=api.START_DRILL(body=NewDrill(kind=known, target=field.value)),
        url_path=here,
        return_path="/drills",
        command=shlex.join(("quorate", "drill", known, field.value, "--wait")),
        section="settings",
        fields=(field,),
        note=f"{note} A drill begins only if the whole cluster works, and if no group would stay offline.",
    )
