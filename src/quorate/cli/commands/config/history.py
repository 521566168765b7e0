"""The commands `quorate history`, which show and revert changes."""

from __future__ import annotations

import click

from quorate.cli.session import Session, modifying_command, print_problem, read_only_command, reject_empty
from quorate.cli.terminal import echo, print_page
from quorate.model.history.changes import PastChangeView, RevertRequest
from quorate.model.problems import quote_name, warning
from quorate.model.text.formatting import format_duration_ms, humanize_identifier, pluralize
from quorate.output.changed_objects import changed_object_sections
from quorate.output.changes import batch_text
from quorate.output.page import Page, Section, Table
from quorate.schema import api
from quorate.schema.history import PastChange


@click.group()
def history() -> None:
    """Show and revert past changes of the configuration.

    The history records who made a change, when and why.
    """


@history.command("list")
@click.option(
    "--limit",
    default=50,
    show_default=True,
    type=click.IntRange(1, 10_000),
    metavar="N",
    help="Show only the newest N changes.",
)
@click.option(
    "--object",
    "about",
    default="",
    callback=reject_empty,
    metavar="NAME|ID",
    help="Show only changes of the object with this name or ID, also if it is deleted. A group includes its resources.",
)
@read_only_command
def list_changes(session: Session, limit: int, about: str) -> None:
    r"""List past changes of the configuration, newest first.

    \b
    Example:
      quorate history list --object web --limit 20
    """
    found = session.call(api.LIST_HISTORY(limit=limit, object=about))
    if session.as_json:
        return session.print_json(found)
    rows = tuple(_row(change) for change in found.changes)
    print_page(Page((Section(table=Table(("revision", "at", "by", "change", "detail", "reason"), rows)),)))
    if found.damaged:
        print_problem(warning("records_unreadable", records=pluralize(len(found.damaged), "record"), source="history"))
    if found.total > len(found.changes):
        echo(f"{len(found.changes)} of {found.total} changes are shown; --limit shows more", err=True)
    if about and not found.total:
        echo(f"no change in the history names {quote_name(about)}; check the name: quorate history list", err=True)


def _row(change: PastChange) -> tuple[str, ...]:
    record = change.record
    what = batch_text(record) if record.objects else f"{record.verb} {record.kind} {record.object_name}".strip()
    return (str(change.revision), record.at, record.author, what, change.result or record.detail, record.reason)


@history.command("show")
@click.argument("change", metavar="REVISION|ID")
@read_only_command
def show(session: Session, change: str) -> None:
    r"""Show one change with all previous and new values.

    Give the revision or the ID of the change. `quorate history list` shows the revisions.

    \b
    Example:
      quorate history show 1742
    """
    found = session.call(api.SHOW_CHANGE(change))
    if session.as_json:
        return session.print_json(found)
    facts = (
        ("change", found.what),
        ("revision", str(found.revision)),
        ("id", found.id),
        ("at", found.at),
        ("by", found.author),
        *((("reason", found.reason),) if found.reason else ()),
        *((("detail", found.detail),) if found.detail else ()),
    )
    sections = [Section(details=facts), *changed_object_sections(found.objects)]
    if found.moved_groups:
        sections.append(_moved_groups(found))
    elif not found.values_kept:
        sections.append(
            Section(sentences=("this change has no previous values, because it did not change the configuration",))
        )
    print_page(Page(tuple(sections)))


@history.command("revert")
@click.argument("change", metavar="REVISION|ID")
@click.option(
    "--force",
    is_flag=True,
    help="Revert the change even if the same fields were changed later. The later changes are lost.",
)
@modifying_command
def revert(session: Session, change: str, force: bool) -> None:
    r"""Revert one change.

    The fields that were changed get their previous values. Later changes of other fields stay. Groups and resources
    that were deleted come back offline. The revert is recorded as a new change, so you can revert it, too.

    The command is refused if the same fields were changed later, except with --force. The revert is also refused if the
    ordinary command for the same change would be refused.

    \b
    Example:
      quorate history revert 1742 --reason "wrong address"
    """
    changed = session.change(api.REVERT_CHANGE(change, body=RevertRequest(force=force)))
    session.finish(changed, "change reverted")


def _moved_groups(found: PastChangeView) -> Section:
    more = (f"and {pluralize(found.more_moved_groups, 'more group')}",) if found.more_moved_groups else ()
    rows = tuple(
        (
            one.group,
            one.previous_owner,
            one.owner,
            humanize_identifier(one.outcome),
            format_duration_ms(one.duration_ms),
            one.why or "-",
        )
        for one in found.moved_groups
    )
    return Section("Moved groups", sentences=more, table=Table(("group", "from", "to", "outcome", "took", "why"), rows))
