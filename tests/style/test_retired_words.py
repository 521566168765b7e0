"""No name, text or page uses retired words: they were hard to understand, or the glossary has another word."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[2]
FILES: Final = [
    *ROOT.glob("*.md"),
    *(path for folder in ("src", "tests", "bench", "docs") for path in (ROOT / folder).rglob("*.*")),
]
RETIRED: Final = {
    *("aftermath", "befall", "blindly", "bury", "chronicle", "desk", "door", "dues", "essence", "foresight"),
    *("forgiving", "forsworn", "founding", "happening", "heed", "heeded", "heedless", "homeless", "injure"),
    *("injured", "oath", "oaths", "occasion", "owed", "pictured", "pursuit", "retiring", "soundness", "spared"),
    *("swear", "swore", "sworn", "tangle", "telling", "unheard", "untold", "verdict", "whys", "wish", "wished"),
}
"""Whole words, also within names: `OldChronicle` and `old_chronicle` contain "chronicle"."""
REPLACED: Final = {
    "wait a few seconds": "a limit, and what to do after it",
    "wait some seconds": "a limit, and what to do after it",
    "continue alone": "go on alone",
    "dead node": "lost node",
    "helper process": "process helper",
    "lease guard": "address guard",
    "membership record": "member record",
    "placeholder member": "temporary member",
    "quorum process": "storage process",
    "ways out": "remedies",
}
"""Former terms, each with the term of the glossary for the same idea. Each idea has one term."""
WORD: Final = r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])"
EXEMPT = re.compile(r"^docs/(decisions|behaviours)/|^tests/style/test_retired_words\.py$")
"""Decisions keep the words of their time, and the behaviours those of their source."""


def words_of(line: str) -> set[str]:
    """Return the words of a line in lower case. Names are split at underscores and capitals."""
    return {word.lower() for word in re.findall(WORD, line)}


def test_no_retired_word_is_used() -> None:
    found = [
        f"{path}:{number}: {', '.join(sorted(used))}"
        for path in FILES
        if path.suffix in {".py", ".md"} and not EXEMPT.match(str(path.relative_to(ROOT)))
        for number, line in enumerate(path.read_text().splitlines(), 1)
        if (used := words_of(line) & RETIRED)
    ]
    assert found == []


def test_no_text_uses_a_former_term_for_an_idea_of_the_glossary() -> None:
    """A term can begin on one line and end on the next, so the words of the whole file are compared."""
    found = [
        f"{path}: write {new!r} instead of {old!r}"
        for path in FILES
        if path.suffix in {".py", ".md"} and not EXEMPT.match(str(path.relative_to(ROOT)))
        for text in [" ".join(re.findall(WORD, path.read_text())).lower()]
        for old, new in REPLACED.items()
        if re.search(rf"\b{old}s?\b", text)
    ]
    assert found == []
