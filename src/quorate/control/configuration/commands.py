"""Translate a configuration file into ordinary commands, and run them in sequence on a copy of the cluster state.

Each change is thus validated like a manual change. This module collects the writes and problems, but commits nothing.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final
from uuid import UUID, uuid5

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.combine import TransactionBuilder
from quorate.control.execution.secret_values import add_secret_placeholders
from quorate.control.execution.specs import cached_spec
from quorate.control.groups.already_running import RunningProbeResult
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue, replace
from quorate.model.cluster.checks import CheckSpec
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.common_properties import PropertySchema, find_common_property
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.problems import Problem, Refused, error, quote_name
from quorate.model.resources.names import full_name
from quorate.model.resources.workload import GroupSetSpec, GroupSpec, ResourceSpec
from quorate.model.security.secret import Secret
from quorate.schema.configuration import Configuration, Settings

ManagedSpec = GroupSpec | ResourceSpec | GroupSetSpec | FenceDevice | AlertReceiver | CheckSpec
MANAGED_BY_LABEL: Final = "managed_by"
"""The name of the label that says which configuration file manages an object."""
IGNORE_AGENT_OPTION: Final = "--ignore-agent"


class ApplyConfigInput(LocalValue):
    """The input of `quorate apply`: the parsed configuration file, its secrets, and preflight results."""

    wanted: Configuration
    is_complete: bool = True
    """False if parts of the file could not be parsed. Then nothing is deleted, and the run only collects problems."""
    secrets: Mapping[str, Mapping[str, tuple[str, ...]]] = {}
    """The lines of each supplied secret, by object name and secret name."""
    violations: Mapping[str, Sequence[Problem]] = {}
    """The problems that resource types found in the file's properties, by `GROUP/NAME`."""
    absent_agents: frozenset[str] = frozenset()
    """The fence agents that this node does not have."""
    running_on: Mapping[str, RunningProbeResult] = {}
    """The nodes on which new resources are already running, by `GROUP/NAME`."""


class ApplyCommandRunner:
    """Runs the commands for a configuration file, and collects their writes, problems and warnings."""

    def __init__(self, view: ClusterView, given: ApplyConfigInput, change_context: ChangeContext) -> None:
        self.combined = TransactionBuilder(view)
        self.given = given
        self.types = change_context.types
        self.problems: list[Problem] = []
        self.warnings: list[Problem] = []
        self.undeletable: list[str] = []
        """The store keys of objects that are no longer in the file, but cannot be deleted now."""
        self._change_context = change_context
        self._failed: set[str] = set()

    @property
    def view(self) -> ClusterView:
        """Return the cluster state with the writes of all commands so far applied."""
        return self.combined.view

    def run(self, path: str, command: Callable[..., Transaction[ChangeResult]], *given: object, part: str = "") -> bool:
        """Run a command for the object at `path` in the configuration file. Return False if it was refused.

        A new object's id is derived from `path` and `part`. To create several objects at one path, vary `part`.
        """
        own = str(uuid5(UUID(self._change_context.id), path + part))
        try:
            change = command(self.view, *given, replace(self._change_context, id=own))
        except Refused as refused:
            self.problems += [_with_file_path(path, one) for one in refused.problems if not self._is_consequence(one)]
            return False
        if change.writes:
            self.combined.add(change)
        self.warnings += [_with_file_path(path, one) for one in change.result.warnings]
        return True

    def create(self, name: str, path: str, command: Callable[..., Transaction[ChangeResult]], *given: object) -> bool:
        """Run a command that creates object `name`. If that fails, suppress follow-up "unknown name" errors."""
        if self.run(path, command, *given):
            return True
        self._failed.add(name)
        return False

    def run_avoiding_cycles(self, changes: Iterable[Callable[[], None]]) -> None:
        """Apply changes of dependencies. A change that would create a cycle is retried after the other changes."""
        waiting = list(changes)
        while waiting:
            later, found = list[Callable[[], None]](), list[Problem]()
            for change in waiting:
                before = len(self.problems)
                change()
                if any(one.code == "circular_dependency" for one in self.problems[before:]):
                    found += self.problems[before:]
                    del self.problems[before:]
                    later.append(change)
            if len(later) == len(waiting):
                self.problems += found
                return
            waiting = later

    def _is_consequence(self, problem: Problem) -> bool:
        return problem.code == "name_unknown" and any(quote_name(name) in problem.what for name in self._failed)

    def with_managed_by(self, path: str, kind: str, settings: Settings, current: ManagedSpec | None) -> Settings:
        """Add the `managed_by` label, which names the owning configuration file, to an object's settings.

        If another file already owns the object, record a problem and return the settings with the existing label.
        """
        label = str(settings.get(MANAGED_BY_LABEL) or self.given.wanted.managed_by)
        if current is not None and current.managed_by not in {"", label}:
            label = current.managed_by
            self.problems.append(error("managed_by_other", where=path, kind=kind, name=current.name, label=label))
        return {
            **{n: v for n, v in settings.items() if n != MANAGED_BY_LABEL},
            **({MANAGED_BY_LABEL: label} if label else {}),
        }

    def supplied_secrets(self, name: str, listed: Iterable[str]) -> dict[str, str]:
        """Return the first line of each `listed` secret that the user has supplied for object `name`."""
        given = self.given.secrets.get(name, {})
        return {own: given[own][0] for own in listed if own in given}

    def add_secret_placeholders(self, path: str, key: str, names: Iterable[str]) -> None:
        """Add empty placeholders for an object's secrets that have no value yet, and warn that they must be set."""
        known = cached_spec(self.view, key)
        missing = {name: Secret() for name in names if known is not None and name not in known.record.secrets}
        if missing:
            self.run(path, lambda view, _: add_secret_placeholders(view, known, key, missing))


def reset_omitted_settings(kind: PropertySchema, settings: Settings) -> Settings:
    """Return the settings with None added for each omitted property. None means: reset to the default."""
    given = {found.name for name in settings if (found := find_common_property(kind.settable, name)) is not None}
    return {d.name: None for d in kind.settable if d.name not in given} | settings


def _with_file_path(path: str, problem: Problem) -> Problem:
    where = problem.where.removeprefix("common.")
    if ".resources." not in path:
        where = where.removeprefix("properties.")
    if where in {"group", "resource", "set", "name"}:
        where = ""
    override = problem.override if problem.override == IGNORE_AGENT_OPTION else None
    if problem.code in {"property_required", "one_property_required"}:
        problem = _for_file(problem, full_name(*path.removeprefix("groups.").partition(".resources.")[::2]))
    return replace(problem, where=f"{path}.{where}" if where else path, override=override)


def _for_file(missing: Problem, resource: str) -> Problem:
    option, name = "--secret-file ", missing.where.rpartition(".")[2]
    for_apply, ways = f"{option}{shlex.quote(resource)}/", missing.remedy.removeprefix("give ")
    if secret := re.search(rf"{option}(\S+)=FILE", ways):
        remedy = f"list {secret[1]} under secrets in the file, and give {ways.replace(option, for_apply)}"
    else:
        remedy = "add to the properties in the file: " + ways.replace(f"{name}=", f"{name}: ")
    return replace(missing, what=missing.what.replace(option, for_apply), remedy=remedy)
