"""MkDocs hook that trims the manual's search index, so that users find the how-to guides first."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from mkdocs.config.defaults import MkDocsConfig

FOR_CONTRIBUTORS: Final = ("internals/", "howto/simulate/")
CONTENTS: Final = ""
COMMANDS: Final = "reference/commands/"
MESSAGES: Final = "reference/messages/"
CODE: Final = re.compile(r"^- \*\*`(\w+_\w+)`", re.MULTILINE)
"""A code in messages.md. Codes of one word, such as `failback`, would match ordinary searches."""
SUMMARY_CHARACTERS: Final = 200
"""How much of the text a search result shows."""
GUIDES: Final = ("howto/", "explanation/concepts/", "explanation/quorum/", "explanation/authority/")
GUIDE_BOOST: Final = 8
BACKGROUND: Final = {
    "explanation/threats/": "Threat model",
    "explanation/weaknesses/": "Guarantees and limits",
    "reference/rest-routes/": "REST reference",
    "reference/type-reference/": "SDK reference",
}
"""Long pages that touch every subject, with the title under which the search shows their sections."""
SYNONYMS: Final = {
    "configuration": "config",
    "postgresql": "postgres",
    "fencing": "stonith",
    "virtual ip": "vip floating",
    "witness": "qdevice tiebreaker",
    "drain": "standby",
    "failback": "stickiness",
    "timeout": "token",
}
"""For words of titles: what people type instead."""

Entry = dict[str, str]
"""A page or one of its sections in the index: `location`, `title` and `text`."""


def trim(entries: Iterable[Entry], codes: set[str]) -> Iterator[Entry]:
    """Drop the pages for contributors and the table of contents, and demote the long pages.

    lunr ranks a match in a short title highest. So headings such as "Quorum" or "quorate alert list" would push the
    how-to guides down. Commands stay searchable by their text, and messages by their codes.
    """
    for entry in entries:
        page, _, anchor = entry["location"].partition("#")
        if page.startswith(FOR_CONTRIBUTORS) or (page == CONTENTS and anchor):
            continue
        if page in BACKGROUND and anchor:
            yield entry | {"title": BACKGROUND[page], "text": f"{entry['title']} {entry['text']}"}
        elif page == COMMANDS and anchor.startswith("quorate-"):
            yield entry | {"title": "Command", "text": f"{entry['title']} {entry['text']}"}
        elif page != MESSAGES:
            yield entry
        elif not anchor:
            yield entry | {"text": "All errors, warnings and events, by code."}
        elif found := [word for word in entry["text"].split() if word in codes]:
            yield entry | {"title": "Messages", "text": " ".join(found)}


def without_duplicates(entries: Iterable[Entry]) -> Iterator[Entry]:
    """Drop the first section of each page. It has the page's title, so it would take a second place in the results."""
    title = ""
    for entry in entries:
        if "#" not in entry["location"]:
            title = entry["title"]
        elif entry["title"] == title:
            continue
        yield entry


def boosted(entry: Entry) -> Entry:
    """Repeat the title and its synonyms after the visible text. The search of MkDocs has no other way to boost."""
    title = entry["title"].casefold()
    synonyms = "".join(f" {others}" for word, others in SYNONYMS.items() if word in title)
    times = GUIDE_BOOST if entry["location"].startswith(GUIDES) else 1
    times *= 1 if "#" in entry["location"] else 4  # a whole page has more text, which dilutes each word
    return entry | {"text": entry["text"].ljust(SUMMARY_CHARACTERS) + f" {title}{synonyms}" * times}


def on_post_build(config: MkDocsConfig) -> None:
    """Rewrite the index. MkDocs runs hooks after plugins, so the search plugin has already written it."""
    path = Path(config.site_dir, "search/search_index.json")
    index = json.loads(path.read_text())
    codes = set(CODE.findall(Path(config.docs_dir, "reference/messages.md").read_text()))
    index["docs"] = [boosted(entry) for entry in trim(without_duplicates(index["docs"]), codes)]
    path.write_text(json.dumps(index))
