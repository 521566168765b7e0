"""Read the named values of a CIB, with the precedence that Pacemaker gives them."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from quorate.importers.cib_tree import Element
from quorate.importers.report import ImportReport
from quorate.model.problems import warning

ALWAYS: Final = 1_000_000
"""The score that means always in Pacemaker (INFINITY)."""
TRUE: Final = ("true", "on", "yes", "y", "1")
FALSE: Final = ("false", "off", "no", "n", "0")


class Pair(NamedTuple):
    """A name with its value, and their element. The report lists the element unless somebody accepts it."""

    name: str
    value: str
    part: Element

    @property
    def truth(self) -> bool | None:
        """The value as a truth value, or None if it is none."""
        return read_truth(self.value)


Pairs = dict[str, Pair]


def pairs(report: ImportReport, tag: str, *holders: Element) -> Pairs:
    """Return the values in the sets of this kind, by name. Sets that depend on a rule are reported.

    If a name occurs several times, the first holder wins. Within a holder, the first set with the highest score wins.
    """
    found: Pairs = {}
    for holder in holders:
        for one in sorted(holder.all(tag), key=lambda one: -_precedence(report, one)):
            if one.all("rule"):
                report.left_out(one, warning("import_attribute_rule", name=f"{one.title} of {one.holder}"))
                continue
            for part in one.all("nvpair"):
                pair = Pair(part.take("name"), part.take("value"), part)
                if pair.name in found:
                    part.state = "overridden" if part.state == "unread" else part.state
                elif pair.name and pair.value != "#default":
                    found[pair.name] = pair
    return found


def _precedence(report: ImportReport, values: Element) -> int:
    score = read_score(values.take("score", "0"))
    if score is None:
        report.differs(values, warning("import_setting", setting=f"score={values.take('score')}", name=values.title))
    return score or 0


def read_truth(text: str) -> bool | None:
    """Return a truth value of Pacemaker. Return None for other texts."""
    return True if text.lower() in TRUE else False if text.lower() in FALSE else None


def read_score(text: str) -> int | None:
    """Return a score of Pacemaker as a number between -ALWAYS and ALWAYS. Return None for other texts."""
    found = re.fullmatch(r"([+-]?)(INFINITY|[0-9]{1,15})", text)
    if found is None:
        return None
    size = ALWAYS if found[2] == "INFINITY" else min(int(found[2]), ALWAYS)
    return -size if found[1] == "-" else size
