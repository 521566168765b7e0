"""Converts keepalived's track_script and track_interface entries into health checks of nodes."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from typing import Final

from quorate.importers.drafts import DraftConfiguration, check_entry, parse_duration_ms, parse_unsigned
from quorate.importers.keepalived_tree import Statement
from quorate.importers.report import ImportReport
from quorate.model.cluster.checks import parse_target
from quorate.model.common_properties import CHECK_SCHEMA
from quorate.model.problems import warning
from quorate.model.resources.health_check import COMMAND_CHECK_PREFIX
from quorate.schema.configuration import Entry

LINK_CHECK_INTERVAL_MS: Final = 500
"""keepalived detects a lost link immediately, so the check polls often."""
_QUOTED: Final = re.compile(r"'[^']*'|\"[^\"]*\"")
_SHELL_SYNTAX: Final = re.compile(r"[|&;<>()$`*?#~\\'\"]")
_SHELL_BUILTINS: Final = {"exit", "exec", "eval", "cd", ".", ":", "!", "[[", "source", "command", "type"}
_READS_COMMAND_LINES: Final = re.compile(r"\b(?:pgrep|pkill|ps)\s")


class CheckBuilder:
    """Converts keepalived's track_script and track_interface entries into node checks, without duplicates."""

    def __init__(self, drafts: DraftConfiguration, scripts: dict[str, Statement], user: str) -> None:
        """`scripts` holds the vrrp_script blocks by name. `user` is the default user that runs the scripts."""
        self._drafts, self._scripts, self._user = drafts, scripts, user
        self._names: dict[str, str] = {}

    def add(self, block: Statement, group: str) -> None:
        """Make `group` require a node check for each script and interface that the VRRP `block` tracks."""
        report = self._drafts.report
        for entry in block.entries("track_script"):
            source = self._scripts.get(entry.name)
            if source is None or not _is_usable(report, entry, source.last("weight")):
                continue
            if (settings := _read_script(report, source, self._user)) is not None:
                self._need(group, entry, entry.name, settings)
                report.mark_changed(source, warning("import_check", name=entry.name, user=settings.settings["user"]))
        for entry in block.entries("track_interface"):
            if _is_usable(report, entry, None):
                self.add_link(group, entry, entry.name)

    def add_link(self, group: str, source: Statement, interface: str) -> None:
        """Make `group` require a link check on `interface`, unless the group has a virtual IP on that interface."""
        members = (self._drafts.resources[member] for member in self._drafts.groups[group].members)
        if any(one.properties.get("network") == interface for one in members):
            source.accept()
        elif parse_target(target := f"link:{interface}") is not None:
            self._need(group, source, target, check_entry([target], interval_ms=LINK_CHECK_INTERVAL_MS, failures=1))
        else:
            self._drafts.report.mark_skipped(source)

    def _need(self, group: str, source: Statement, key: str, settings: Entry) -> None:
        if key not in self._names:
            self._names[key] = self._drafts.check_names.allocate(key)
        self._drafts.checks[self._names[key]] = settings
        self._drafts.groups[group].require("needs_checks", self._names[key])
        self._drafts.report.mark_imported(source, f"check {self._names[key]}, which the group needs")


def _is_usable(report: ImportReport, entry: Statement, weight: Statement | None) -> bool:
    """Return True if a keepalived track entry can be imported: it does not use `reverse`. Warn about weights."""
    if "reverse" in (*entry.arguments, *(weight.arguments if weight else ())):
        report.mark_skipped(entry)
        return False
    of_script = weight.take() if weight is not None else "0"
    if weight is not None:
        weight.accept()
    if (points := entry.take_after("weight") or of_script) != "0":
        report.mark_changed(entry, warning("import_weight", name=entry.name, weight=points))
    return True


def _read_script(report: ImportReport, source: Statement, user: str) -> Entry | None:
    command, name = source.last("script"), source.take()
    if command is None or not (text := command.take()):
        return None
    command.accept()
    if not (argv := _plain_argv(text)):
        # Pass the command in the environment: in the shell's arguments, `pgrep -f` would always match itself. Use Bash,
        # because keepalived's samples use /dev/tcp.
        argv = [f"SCRIPT={text}", "/bin/bash", "-c", 'eval "$SCRIPT"']
        report.mark_changed(command, warning("import_script_shell", name=name))
        if _READS_COMMAND_LINES.search(text):
            report.mark_changed(command, warning("import_script_processes", name=name))
    if (own_user := source.last("user")) is not None and own_user.take():
        user = own_user.take()
        own_user.accept()
    interval_ms = _read_number(source.last("interval"), parse_duration_ms, *CHECK_SCHEMA.limits("interval_ms")) or 1000
    timeout_ms = (
        _read_number(source.last("timeout"), parse_duration_ms, *CHECK_SCHEMA.limits("timeout_ms")) or interval_ms
    )
    rise = _read_number(source.last("rise"), parse_unsigned, *CHECK_SCHEMA.limits("failures")) or 1
    return check_entry(
        [COMMAND_CHECK_PREFIX + shlex.join(argv if argv[0].startswith("/") else ["/usr/bin/env", *argv])],
        user=user,
        interval_ms=interval_ms,
        timeout_ms=min(timeout_ms, CHECK_SCHEMA.limits("timeout_ms")[1]),
        failures=_read_number(source.last("fall"), parse_unsigned, *CHECK_SCHEMA.limits("failures")) or 1,
        recovery_ms=min(rise * interval_ms, CHECK_SCHEMA.limits("recovery_ms")[1]),
    )


def _plain_argv(command: str) -> list[str]:
    try:
        argv = shlex.split(command)
    except ValueError:
        return []
    return [] if _SHELL_SYNTAX.search(_QUOTED.sub("", command)) or _SHELL_BUILTINS.intersection(argv[:1]) else argv


def _read_number(
    statement: Statement | None, read: Callable[[str], int | None], minimum: int, maximum: int
) -> int | None:
    """Parse a statement's number. Return None if it is missing, invalid or out of range."""
    if statement is None or (number := read(statement.take())) is None or not minimum <= number <= maximum:
        return None
    statement.accept()
    return number
