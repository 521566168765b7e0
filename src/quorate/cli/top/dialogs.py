"""The modal dialogs of `quorate top`: a text viewer, the action menu, and the preview of an action."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Callable, Iterable
from typing import ClassVar, Final, override

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical, VerticalScroll
from textual.content import Content
from textual.screen import ModalScreen
from textual.widgets import Button, Input, Label, OptionList, Select, Static
from textual.widgets.option_list import Option

from quorate.cli.top.rows import STATE_ICONS
from quorate.client import AsyncCluster, CallFailed
from quorate.model.problems import Problem, Refused, error
from quorate.model.text.formatting import printable_text
from quorate.output.actions import ACTIONS, ActionEffects, ObjectKind, action_effects, command_line
from quorate.schema.changes import ChangeResponse

MAX_DIALOG_COLUMNS: Final = 120
DIALOG_MARGIN_COLUMNS: Final = 8


def wrap_text(text: str, width: int) -> str:
    """Wrap long lines, with a hanging indent for table rows and list items."""
    found = list[str]()
    for line in text.splitlines():
        start = re.match(r"(?:.*\S {2,}| *- | *)", line)
        indent = " " * min(start.end() if start is not None else 0, width // 2)
        found += textwrap.wrap(line, width, subsequent_indent=indent, drop_whitespace=True) or [""]
    return "\n".join(found)


def format_dialog_problem(problem: Problem) -> Content:
    """Format an error or warning, with its remedies, for a dialog."""
    what = Content.assemble((f"{STATE_ICONS['risk'][0]} {printable_text(problem.what)}", "$warning"))
    return Content("\n").join([what, *(Content(f"  → {printable_text(remedy)}") for remedy in problem.remedies)])


class Dialog[R](ModalScreen[R]):
    """The base class of modal dialogs that return a result."""

    def close(self, result: R) -> None:
        """Dismiss the dialog with a result."""
        _ = self.dismiss(result)  # a dialog cannot await its own dismissal


class TextDialog(Dialog[None]):
    """A modal dialog that shows a scrollable text."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,enter,q,e,question_mark", "close")]

    def __init__(self, title: str, text: str) -> None:
        super().__init__()
        self._title, self._text = title, text

    @override
    def compose(self) -> ComposeResult:
        """Yield the widgets of the dialog."""
        with Vertical(classes="dialog") as box:
            box.border_title, box.border_subtitle = Content(self._title), Content("Esc: close")
            with VerticalScroll():
                yield Static(
                    Content(wrap_text(self._text, min(self.app.size.width, MAX_DIALOG_COLUMNS) - DIALOG_MARGIN_COLUMNS))
                )

    def action_close(self) -> None:
        """Close the dialog."""
        self.close(None)


class ActionMenu(Dialog[str]):
    """A menu of actions on a node, group or resource. Returns the chosen action's name, or "" if canceled."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,a,q", "close")]

    def __init__(self, kind: ObjectKind, name: str, verbs: Iterable[str]) -> None:
        super().__init__()
        self._kind, self._object, self._verbs = kind, name, tuple(verbs)

    @override
    def compose(self) -> ComposeResult:
        """Yield the widgets of the menu."""
        with Vertical(classes="dialog menu") as box:
            box.border_title, box.border_subtitle = Content("Choose"), Content("Enter: see what would happen")
            yield OptionList(
                *(
                    Option(Content(f"{action.title.replace('{}', self._object)}…"), verb)
                    for verb in self._verbs
                    # An irreversible action needs the typed name, for which this dialog does not ask.
                    if not (action := ACTIONS[self._kind, verb]).is_irreversible
                ),
                compact=True,
            )

    @on(OptionList.OptionSelected)
    def choose(self, event: OptionList.OptionSelected) -> None:
        """Close the menu, with the name of the chosen action as the result."""
        self.close(event.option_id or "")

    def action_close(self) -> None:
        """Close the dialog without a choice."""
        self.close("")


class ChangeDialog(Dialog[ChangeResponse | None]):
    """A dialog that previews an action, and executes it if the user confirms.

    If the preview is outdated when the user confirms, the dialog shows a new preview and executes nothing.
    """

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "close"),
        Binding("pageup", "page(-1)"),
        Binding("pagedown", "page(1)"),
    ]

    def __init__(
        self,
        cluster: AsyncCluster,
        kind: ObjectKind,
        name: str,
        verb: str,
        other_nodes: tuple[str, ...],
        replaced: Callable[[], str],
    ) -> None:
        """`replaced` describes the maintenance that the action would replace now."""
        super().__init__()
        self._replaced, self._replaced_at_first = replaced, replaced()
        self._cluster, self._kind, self._object, self._verb = cluster, kind, name, verb
        self._action = ACTIONS[kind, verb]
        self._choices = self._action.choices(other_nodes)
        self._preview_digest = ""
        self._is_applying = False

    @override
    def compose(self) -> ComposeResult:
        """Yield the widgets of the dialog."""
        title = self._action.title.replace("{}", self._object)
        with Vertical(classes="dialog change") as box:
            box.border_title, box.border_subtitle = Content(title), Content("Tab: next field   Esc: change nothing")
            if self._action.note:
                yield Static(Content(self._action.note), classes="note")
            for choice in self._choices:
                with Horizontal(classes="field"):
                    yield Label(Content(choice.label))
                    values = [(words, value) for value, words in choice.values]
                    yield Select(values, id=choice.name, allow_blank=False, compact=True)
            with Horizontal(classes="field"):
                yield Label("Reason")
                yield Input(
                    id="reason",
                    placeholder="needed for this change" if self._action.needs_reason else "kept in the history",
                    compact=True,
                )
            yield Static("CONSEQUENCES", classes="heading")
            with VerticalScroll(can_focus=False):
                yield Static(id="consequences")
            yield Static(id="command")
            with Horizontal(classes="buttons"):
                yield Button(Content(f"[ {title} ]"), id="apply", disabled=True, compact=True)
                yield Button(Content("[ Cancel ]"), id="cancel", compact=True)

    @on(Select.Changed)
    @on(Input.Changed)
    def refresh_preview(self) -> None:
        """Fetch a new preview of the action's effects."""
        if not self._is_applying:
            self.run_worker(self._load_preview, exclusive=True)  # type: ignore[arg-type] # it takes a coroutine function

    @on(Input.Submitted)
    def leave_reason(self) -> None:
        """Focus the confirm button, so that a second Enter executes the action."""
        self.query_one("#apply").focus()

    @on(Button.Pressed, "#apply")
    def apply(self) -> None:
        """Execute the action that the dialog previews."""
        self.query_one("#apply").disabled, self._is_applying = True, True
        self.run_worker(self._apply(), exclusive=True)

    @on(Button.Pressed, "#cancel")
    def action_close(self) -> None:
        """Close the dialog without a change."""
        if self._is_applying:
            title = self._action.title.replace("{}", self._object)
            self.notify(f"{title}: the cluster has not responded yet", markup=False)
        self.close(None)

    def action_page(self, step: int) -> None:
        """Scroll the preview by one page."""
        part = self.query_one(VerticalScroll)
        part.scroll_relative(y=step * part.size.height, animate=False)

    def on_mount(self) -> None:
        """Fetch the preview for the default options."""
        self.refresh_preview()

    @property
    def _form(self) -> dict[str, str]:
        chosen = {str(select.id): str(select.value) for select in self.query(Select)}
        return {**chosen, "reason": self.query_one("#reason", Input).value.strip()}

    async def _send(self, form: dict[str, str], *, wait_s: float | None = None, if_preview: str = "") -> ChangeResponse:
        if (now := self._replaced()) != self._replaced_at_first:
            raise Refused([error("maintenance_changed", before=self._replaced_at_first, now=now)])
        request = self._action.request(self._object, form)
        change = await self._cluster.change(
            request, reason=form["reason"], dry_run=wait_s is None, wait_s=wait_s, if_preview=if_preview
        )
        return change.response

    async def _load_preview(self, notice: str = "") -> None:
        form = self._form
        command = command_line(self._kind, self._object, self._verb, self._action, form)
        self.query_one("#command", Static).update(Content.assemble(("The same as a command: ", "dim"), command))
        try:
            answer = await self._send(form)
        except (CallFailed, Refused) as failure:
            self._show_problems(failure.problems)
            return
        self._show_preview(answer, notice)

    async def _apply(self) -> None:
        form = self._form
        try:
            self.close(await self._send(form, wait_s=1.0, if_preview=self._preview_digest))
        except (CallFailed, Refused) as failure:
            if any(problem.code == "preview_outdated" for problem in failure.problems):
                await self._load_preview("The cluster has changed meanwhile. Nothing was done. Look again.")
            else:
                self._show_problems(failure.problems)
        finally:
            self._is_applying = False

    def _show_preview(self, answer: ChangeResponse, notice: str) -> None:
        if answer.preview is None:
            return
        self._preview_digest = answer.preview.digest
        parts = [Content.assemble((notice, "bold $warning"))] if notice else []
        width = min(self.app.size.width, MAX_DIALOG_COLUMNS) - DIALOG_MARGIN_COLUMNS
        parts += [_consequences(action_effects(answer.preview), width), *map(format_dialog_problem, answer.warnings)]
        self.query_one("#consequences", Static).update(Content("\n").join(parts))
        self.query_one("#apply").disabled = False

    def _show_problems(self, problems: tuple[Problem, ...]) -> None:
        self._preview_digest = ""
        lines = [Content.assemble(("This is not possible now:", "bold")), *map(format_dialog_problem, problems)]
        self.query_one("#consequences", Static).update(Content("\n").join(lines))
        self.query_one("#apply").disabled = True


def _consequences(found: ActionEffects, width: int) -> Content:
    character, style = STATE_ICONS["risk" if found.is_bad else "on"]
    lines = [Content.assemble((f"{character} ", style), (printable_text(found.summary), "bold"))]
    for row in found.rows:
        lines.append(Content.assemble(f"  {row.group}: ", (row.effect, "bold $warning" if row.is_bad else "bold")))
        lines += [Content.assemble((wrap_text(f"    {printable_text(row.why)}", width), "dim"))] if row.why else []
    lines += [Content(f"  {name}: {words}") for name, words in found.details]
    return Content("\n").join(lines)
