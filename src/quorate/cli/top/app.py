"""The screen of `quorate top`."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from datetime import UTC, datetime
from operator import itemgetter
from typing import ClassVar, Final, override

from textual import on
from textual.app import App, ComposeResult
from textual.binding import Binding, BindingType
from textual.content import Content
from textual.widgets import Footer, Input, Static

from quorate.cli.top.dialogs import ActionMenu, ChangeDialog, TextDialog, format_dialog_problem
from quorate.cli.top.feed import ClusterFeed
from quorate.cli.top.row_list import RowList
from quorate.cli.top.rows import STATE_ICONS, ViewScope, build_rows
from quorate.client import AsyncCluster, CallFailed
from quorate.client.async_transport import AsyncTransport
from quorate.client.connection import Connection
from quorate.client.endpoints import find_endpoints
from quorate.model.base import Value
from quorate.model.problems import Refused
from quorate.model.text.formatting import join_names, pluralize, printable_text
from quorate.output.actions import ACTIONS, ObjectKind
from quorate.output.changes import recent_activity
from quorate.output.cluster_summary import (
    ClusterSummary,
    StatusIndicator,
    availability_indicator,
    checks_indicator,
    risk_indicator,
)
from quorate.output.possible_actions import find_object, possible_actions, replaced_maintenance
from quorate.output.render import plain_lines
from quorate.output.views import to_page
from quorate.schema import api
from quorate.schema.api_operation import ApiOperation, NoInput
from quorate.schema.changes import ChangeResponse
from quorate.schema.objects import GroupView, ResourceView

DATA_AGE_REDRAW_INTERVAL_S: Final = 1.0
LOG_LINES: Final = 100
WIDE_LAYOUT_MIN_COLUMNS: Final = 120
TALL_LAYOUT_MIN_LINES: Final = 30
EXPLANATIONS: Final[dict[ObjectKind, ApiOperation[NoInput, Value]]] = {
    "groups": api.EXPLAIN_GROUP,
    "nodes": api.EXPLAIN_NODE,
    "resources": api.EXPLAIN_RESOURCE,
}
KEY_HELP_TEXT: Final = """\
↑ ↓           select a row (also j and k)
Tab           go to the nodes, or to the groups
Enter         show a group's resources and replicas, a node's groups, or why a resource is in its state
Esc           go back, or show all rows again
Page up/down  scroll, also in the consequences of an act
a             show what can be done with the selected object
m             move the selected group
e             explain the selected object
l             show the log of the selected group or resource
/             show only rows that contain a text
?             show this list
q             end

With the mouse: click a row to select it, and click it twice to open it. The right button shows what can be done.

● as it should be   ○ offline by request   ◐ under way   ◆ waits
▲ at risk           × lost                 ■ not served  ‖ paused
"""


class TopApp(App[None]):
    """The Textual application of `quorate top`."""

    ENABLE_COMMAND_PALETTE = False
    CSS = """
    #title, #answers, #latest { height: auto; padding: 0 1; }
    #detail { height: 2; padding: 0 1; }
    #title { text-style: bold; }
    #title.is-old { text-style: bold reverse; color: $error; }
    RowList { height: 1fr; margin-top: 1; scrollbar-size-vertical: 1; }
    RowList.is-old { text-style: dim; }
    #filter { display: none; }
    #filter.is-open { display: block; }
    ModalScreen { align: center middle; }
    .dialog { width: 100%; max-width: 120; height: auto; max-height: 90%; border: round $primary; padding: 0 1; }
    .dialog VerticalScroll { height: auto; max-height: 100%; }
    .change VerticalScroll { max-height: 40vh; }
    .menu { width: 60; }
    .field { height: 1; }
    .field Label { width: 24; }
    .field Select, .field Input { width: 1fr; }
    .heading { text-style: bold; margin-top: 1; }
    .dialog Button:focus, .dialog Select:focus SelectCurrent, .dialog Input:focus { text-style: reverse; }
    .buttons { height: 1; margin-top: 1; }
    .buttons Button, .buttons Button:disabled { border: none; height: 1; margin-right: 2; }
    """
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("a", "act", "Actions"),
        Binding("m", "move", "Move"),
        Binding("e", "explain", "Explain"),
        Binding("l", "log", "Log"),
        Binding("slash", "filter", "Filter", key_display="/"),
        Binding("question_mark", "keys", "Keys", key_display="?"),
        Binding("escape", "return", "Back"),
        Binding("q", "quit", "Quit"),
        Binding("ctrl+c", "quit", show=False, priority=True),
    ]

    def __init__(self, endpoint: str) -> None:
        super().__init__(ansi_color=True)  # use the terminal's colors, even with a light background
        self.theme = "ansi-dark"
        self._connection = Connection(find_endpoints(endpoint), AsyncTransport, 0.0)
        self._cluster = AsyncCluster(self._connection)
        self._feed = ClusterFeed(self._cluster, self._show)
        self._scope = ViewScope()
        self._shown_position = (0, 0)
        """The generation and revision of the cluster database that the screen shows."""

    @override
    def compose(self) -> ComposeResult:
        """Yield the widgets of the screen."""
        yield Static(Content("Connecting…"), id="title")
        yield Static(id="answers")
        yield RowList()
        yield Input(placeholder="Show only rows that contain this text", id="filter", compact=True)
        yield Static(id="detail")
        yield Static(id="latest")
        yield Footer(compact=True, show_command_palette=False)

    def on_mount(self) -> None:
        """Start fetching the cluster's state in the background."""
        self.run_worker(self._feed.run())
        self.set_interval(DATA_AGE_REDRAW_INTERVAL_S, self._show_title)

    async def on_unmount(self) -> None:
        """Close the connection to the cluster."""
        await self._connection.close()

    # ---------------------------------------------------------------- display

    def _show(self) -> None:
        self._show_title()
        summary = self._feed.summary()
        if summary is None or not self.is_running:
            return
        self._show_rows()
        as_of = summary.status.as_of
        if self._shown_position != (as_of.generation, as_of.revision):
            self._shown_position = as_of.generation, as_of.revision
            if isinstance(self.screen, ChangeDialog):
                self.screen.refresh_preview()
        changes = self._feed.changes
        if changes is not None:
            lines = recent_activity(summary.clock, changes, summary.incidents)[
                : 3 if self.size.height < TALL_LAYOUT_MIN_LINES else 6
            ]
            latest = [Content.assemble(("LATEST", "bold"))]
            latest += [Content(printable_text(f"{one.at}  {one.what}  {one.details}")) for one in lines]
            self.query_one("#latest", Static).update(Content("\n").join(latest))

    def _show_title(self) -> None:
        summary = self._feed.summary()
        if summary is None or not self.is_running:  # the widgets are removed while the screen closes
            return
        title = self.query_one("#title", Static)
        title.update(Content(self._title(summary)))
        title.set_class(summary.is_stale, "is-old")
        self.query_one(RowList).set_class(summary.is_stale, "is-old")
        self.query_one("#answers", Static).update(self._indicators(summary))

    def _title(self, summary: ClusterSummary) -> str:
        status, as_of = summary.status, summary.status.as_of
        if self._feed.problems:
            return f"{as_of.answered_by} does not respond. As of {summary.age_s:.0f} s ago. Connecting again…"
        if summary.is_stale:
            kept = " Its groups keep running." if as_of.answered_by in status.store.keeps_running else ""
            return f"{as_of.answered_by} has no majority, and what you see is {summary.age_s:.0f} s old.{kept}"
        counts = f"{pluralize(len(status.nodes), 'node')}, {pluralize(len(status.groups), 'group')}"
        where = f"{status.name} / {self._scope.name}" if self._scope.name else f"{status.name}   {counts}"
        return printable_text(f"{where}   {summary.freshness}")

    def _indicators(self, summary: ClusterSummary) -> Content:
        calm = (
            StatusIndicator("off", "Nothing else at risk")
            if summary.down_group_count
            else StatusIndicator("on", "Nothing at risk")
        )
        risk = risk_indicator(summary.forecast) or calm
        if self._feed.forecast is None:
            risk = StatusIndicator("half", "Looking for risks…")
        last = summary.last_failure or StatusIndicator("on", "No failures yet")
        parts = list[Content]()
        for one in (availability_indicator(summary.status), checks_indicator(summary.status) or risk, last):
            character, style = STATE_ICONS["old" if summary.is_stale else one.icon]
            words = printable_text(f"{one.name} {one.text}".strip())
            parts.append(Content.assemble((character, style), f" {words}"))
        gap, width = Content("   "), self.size.width - 2
        if self.size.width >= WIDE_LAYOUT_MIN_COLUMNS:
            return gap.join(parts).truncate(width, ellipsis=True)
        # The number of lines depends on the width alone, so that the rows below stay where they are.
        lines = [gap.join([parts[0], parts[2]]), parts[1]]
        return Content("\n").join(line.truncate(width, ellipsis=True) for line in lines)

    def _show_rows(self, *, from_above: bool = False) -> None:
        if (summary := self._feed.summary()) is not None:
            text = self.query_one("#filter", Input).value
            self.query_one(RowList).show(build_rows(summary, self._scope, text), from_above=from_above)

    # ---------------------------------------------------------------- user input

    @on(RowList.Selected)
    def show_detail(self) -> None:
        """Show the description of the selected row in the detail line."""
        if not self.is_running:
            return
        row = self.query_one(RowList).selected
        self.query_one("#detail", Static).update(Content(row.detail if row is not None else ""))

    @on(RowList.Opened)
    def open(self) -> None:
        """Drill down: show a node's groups, a group's resources, or a resource's explanation."""
        row = self.query_one(RowList).selected
        if row is None or row.kind is None:
            return
        if row.kind == "resources":
            self.action_explain()
        else:
            self._go_to(ViewScope(row.kind, row.name))

    def _go_to(self, place: ViewScope) -> None:
        self._scope = place
        self.query_one("#filter", Input).value = ""
        self._show_rows(from_above=True)

    def action_return(self) -> None:
        """Remove the filter, or show the whole cluster again."""
        field = self.query_one("#filter", Input)
        if field.has_class("is-open"):
            field.value = ""
            field.remove_class("is-open")
            self.query_one(RowList).focus()
        elif self._scope != ViewScope():
            self._go_to(ViewScope())

    def action_filter(self) -> None:
        """Open the input field that filters the rows."""
        field = self.query_one("#filter", Input)
        field.add_class("is-open")
        field.focus()

    @on(Input.Changed, "#filter")
    def filter(self) -> None:
        """Apply the text of the filter field to the rows."""
        self._show_rows()

    @on(Input.Submitted, "#filter")
    def leave_filter(self) -> None:
        """Move the focus back to the rows, and keep the filter."""
        self.query_one(RowList).focus()

    async def action_keys(self) -> None:
        """Show the key bindings."""
        await self.push_screen(TextDialog("Keys", KEY_HELP_TEXT))

    def action_explain(self) -> None:
        """Show why the selected node, group or resource is in its state."""
        row = self.query_one(RowList).selected
        if row is not None and row.kind is not None:
            self.run_worker(self._explain(row.kind, row.name), exclusive=True, group="explain")

    async def _explain(self, kind: ObjectKind, name: str) -> None:
        try:
            found = await self._cluster.call(EXPLANATIONS[kind](name))
        except (CallFailed, Refused) as failure:
            await self.push_screen(
                TextDialog(name, "\n".join(format_dialog_problem(one).plain for one in failure.problems))
            )
            return
        await self.push_screen(TextDialog(f"Explanation of {kind[:-1]} {name}", "\n".join(plain_lines(to_page(found)))))

    @on(RowList.MenuRequested)
    async def action_act(self) -> None:
        """Open the action menu for the selected node, group or resource."""
        row = self.query_one(RowList).selected
        if row is not None and row.kind is not None and (verbs := self._possible_verbs(row.kind, row.name)):
            kind, name = row.kind, row.name
            await self.push_screen(
                ActionMenu(kind, name, verbs), lambda verb: self._open_action_dialog(kind, name, verb or "")
            )

    def _possible_verbs(self, kind: ObjectKind, name: str) -> Collection[str]:
        summary = self._feed.summary()
        if summary is None or (found := find_object(summary.status, kind, name)) is None:
            return ()
        if not (verbs := possible_actions(found, summary)):
            self.notify(f"The role {summary.me.role} cannot change anything.", markup=False)
        return verbs

    def action_log(self) -> None:
        """Show the newest log lines of the selected resource, or of all resources of the selected group."""
        row, summary = self.query_one(RowList).selected, self._feed.summary()
        found = find_object(summary.status, row.kind, row.name) if summary and row and row.kind else None
        if isinstance(found, GroupView | ResourceView):
            resources = found.resources if isinstance(found, GroupView) else (found,)
            self.run_worker(self._show_log(found.name, resources), exclusive=True, group="explain")

    async def _show_log(self, name: str, resources: Iterable[ResourceView]) -> None:
        lines, unreachable = list[tuple[int, str]](), set[str]()
        try:
            for one in resources:
                log = await self._cluster.call(api.READ_RESOURCE_LOG(one.full_name, limit=LOG_LINES))
                unreachable.update(log.unreachable)
                lines += (
                    (
                        line.at_us,
                        f"{datetime.fromtimestamp(line.at_us / 1e6, UTC):%T} {line.node} {one.name}: {line.text}",
                    )
                    for line in log.lines
                )
            text = "\n".join(printable_text(line) for _, line in sorted(lines, key=itemgetter(0))[-LOG_LINES:][::-1])
            if unreachable:
                text = f"No response from {join_names(sorted(unreachable))}.\n{text}"
        except (CallFailed, Refused) as failure:
            text = "\n".join(format_dialog_problem(one).plain for one in failure.problems)
        await self.push_screen(TextDialog(f"Log of {name}, the newest line first (UTC)", text or "There are no lines."))

    def action_move(self) -> None:
        """Open the dialog that moves the selected group."""
        row = self.query_one(RowList).selected
        if row is not None and row.kind == "groups":
            self._open_action_dialog(row.kind, row.name, "move")

    def _open_action_dialog(self, kind: ObjectKind, name: str, verb: str) -> None:
        summary = self._feed.summary()
        if not verb or summary is None:
            return
        others = tuple(node.name for node in summary.status.nodes if node.state == "up" and node.name != name)
        title = ACTIONS[kind, verb].title.replace("{}", name)
        dialog = ChangeDialog(
            self._cluster,
            kind,
            name,
            verb,
            others,
            lambda: replaced_maintenance(self._feed.summary() or summary, verb, kind, [name]),
        )
        _ = self.push_screen(dialog, lambda answer: self._notify_outcome(title, answer))

    def _notify_outcome(self, title: str, answer: ChangeResponse | None) -> None:
        if answer is None:
            return
        words = {"done": "done", "accepted": "begun", "pending": "begun, and not complete yet", "failed": "failed"}
        found = "nothing had to be changed" if not answer.changed else words.get(answer.outcome, answer.outcome)
        problems = [one.what for one in (*answer.problems, *answer.warnings)]
        text = printable_text("; ".join([f"{title}: {found}", *problems]))
        self.notify(text, severity="warning" if problems else "information", markup=False)
