"""Reads the name-value pairs of a CIB, with Pacemaker's precedence rules."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from quorate.importers.cib_tree import CibElement
from quorate.importers.report import ImportReport
from quorate.model.problems import warning

SCORE_INFINITY: Final = 1_000_000
TRUE_VALUES: Final = ("true", "on", "yes", "y", "1")
FALSE_VALUES: Final = ("false", "off", "no", "n", "0")


class NvPair(NamedTuple):
    """The name, value and XML element of a CIB nvpair."""

    name: str
    value: str
    part: CibElement

    @property
    def as_bool(self) -> bool | None:
        """The value as a boolean, or None if it is not one."""
        return parse_bool(self.value)


NvPairs = dict[str, NvPair]


def read_nvpairs(report: ImportReport, tag: str, *holders: CibElement) -> NvPairs:
    """Return the nvpairs by name from the attribute sets of `holders`. `tag` is, e.g., `meta_attributes`.

    If a name occurs twice, earlier `holders` take precedence. Within one holder, sets with a higher score take
    precedence. Sets that contain a rule are skipped, with a warning in `report`.
    """
    found: NvPairs = {}
    for holder in holders:
        for one in sorted(holder.all(tag), key=lambda one: -_precedence(report, one)):
            if one.all("rule"):
                report.mark_skipped(one, warning("import_attribute_rule", name=f"{one.title} of {one.parent_title}"))
                continue
            for part in one.all("nvpair"):
                pair = NvPair(part.take("name"), part.take("value"), part)
                if pair.name in found:
                    part.state = "overridden" if part.state == "unread" else part.state
                elif pair.name and pair.value != "#default":
                    found[pair.name] = pair
    return found


def _precedence(report: ImportReport, values: CibElement) -> int:
    score = parse_score(values.take("score", "0"))
    if score is None:
        report.mark_changed(
            values, warning("import_setting", setting=f"score={values.take('score')}", name=values.title)
        )
    return score or 0


def parse_bool(text: str) -> bool | None:
    """Parse a Pacemaker boolean. Return None if it is invalid."""
    return True if text.lower() in TRUE_VALUES else False if text.lower() in FALSE_VALUES else None


def parse_score(text: str) -> int | None:
    """Parse a Pacemaker score, clamped to ±`SCORE_INFINITY`. Return None if it is invalid."""
    found = re.fullmatch(r"([+-]?)(INFINITY|[0-9]{1,15})", text)
    if found is None:
        return None
    size = SCORE_INFINITY if found[2] == "INFINITY" else min(int(found[2]), SCORE_INFINITY)
    return -size if found[1] == "-" else size
