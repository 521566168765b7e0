"""The index lists every decision once, and shows which decisions a later one replaces."""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path
from typing import Final

INDEX: Final = Path(__file__).parents[2] / "docs/decisions/README.md"
DECISIONS: Final = {path.name: path.read_text() for path in sorted(INDEX.parent.glob("*.md")) if path != INDEX}
MARK: Final = re.compile(r"^> \*\*(Replaced(?: in part)? by) \[(\d{4})\]\((\S+)\)\.\*\*$", re.MULTILINE)


def index_line(name: str, text: str) -> str:
    """Return the line that the index must have for a decision."""
    title = text.partition("\n")[0].removeprefix(f"# {name[:4]} ")
    marks = "; ".join(f"{words.lower()} {later}" for words, later, _ in MARK.findall(text))
    return f"- [{name[:4]}]({name}) {title}" + (f" (*{marks}*)" if marks else "")


def test_every_decision_has_a_number_of_its_own_in_its_name_and_title() -> None:
    assert [name for name, text in DECISIONS.items() if not text.startswith(f"# {name[:4]} ")] == []
    assert [number for number, count in Counter(name[:4] for name in DECISIONS).items() if count > 1] == []


def test_index_lists_every_decision_once_with_its_title_and_marks() -> None:
    wanted = Counter(index_line(name, text) for name, text in DECISIONS.items())
    listed = Counter(line for line in INDEX.read_text().splitlines() if line.startswith("- "))
    changes = [f"add:    {line}" for line in wanted - listed] + [f"remove: {line}" for line in listed - wanted]
    assert not changes, "\n".join(["change docs/decisions/README.md:", *changes])


def test_every_mark_stands_under_the_title_and_leads_to_a_later_decision() -> None:
    marked = {name: text for name, text in DECISIONS.items() if "**Replaced" in text}
    assert marked
    for name, text in marked.items():
        top = re.split(r"\n\n(?!>)", text, maxsplit=1)[0]
        marks = MARK.findall(top)
        assert len(marks) == text.count("**Replaced"), f"{name}: a mark has another form or place than in 0160"
        for _, later, target in marks:
            assert target in DECISIONS, name
            assert target[:4] == later > name[:4], name
