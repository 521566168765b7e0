"""The rules of node checks."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quorate.control.execution.names import name_problems
from quorate.control.rules.base import Plan, Rules
from quorate.model.cluster.checks import CheckSpec, parse_target
from quorate.model.kinds import CHECK
from quorate.model.problems import Problem, error, quote_name
from quorate.model.resources.health_check import CommandCheck

MAX_CHECKS: Final = 64
MAX_CHECK_TARGETS: Final = 16
MAX_CHECK_SETTING_CHARS: Final = 1000


def _name_problems(name: str) -> list[Problem]:
    return (
        [error("check_name_form", where="name", name=quote_name(name))] if " " in name else name_problems(name, "name")
    )


def _validate(_plan: Plan, spec: CheckSpec) -> list[Problem]:
    found = list[Problem]()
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
    texts = {"user": spec.user, "description": spec.description, "managed_by": spec.managed_by}
    return found + [
        error("check_text_form", where=name, setting=name, maximum=MAX_CHECK_SETTING_CHARS)
        for name, text in texts.items()
        if len(text) > MAX_CHECK_SETTING_CHARS or not text.isprintable()
    ]


def _check(plan: Plan, before: CheckSpec | None, _after: CheckSpec) -> Iterator[Problem]:
    if before is None and len(plan.wanted.checks) > MAX_CHECKS:
        yield error("too_many_checks", where="name", maximum=MAX_CHECKS)


CHECK_RULES: Final = Rules(CHECK, _validate, _check, name_problems=_name_problems)
