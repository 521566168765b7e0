"""MkDocs hook that trims the manual's search index, so that users find the how-to guides first."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from mkdocs.config.defaults import MkDocsConfig

FOR_CONTRIBUTORS: Final = ("contributing/", "decisions/", "behaviours/", "conformance/", "howto/simulate/")
CONTENTS: Final = ""
COMMANDS: Final = "reference/commands/"
MESSAGES: Final = "reference/messages/"
CODE: Final = re.compile(r"^- \*\*`(\w+_\w+)`", re.MULTILINE)
"""A code in messages.md. Codes of one word, such as `failback`, would match ordinary searches."""

Entry = dict[str, str]
"""A page or one of its sections in the index: `location`, `title` and `text`."""


def trim(entries: Iterable[Entry], codes: set[str]) -> Iterator[Entry]:
    """Drop the pages for contributors and the table of contents, and demote the two long generated pages.

    lunr ranks a match in a short title highest. So headings such as "Quorum" or "quorate alert list" would push the
    how-to guides down. Commands stay searchable by their text, and messages by their codes.
    """
    for entry in entries:
        page, _, anchor = entry["location"].partition("#")
        if page.startswith(FOR_CONTRIBUTORS) or (page == CONTENTS and anchor):
            continue
        if page == COMMANDS and anchor.startswith("quorate-"):
            yield entry | {"title": "Command", "text": f"{entry['title']} {entry['text']}"}
        elif page != MESSAGES:
            yield entry
        elif not anchor:
            yield entry | {"text": "All errors, warnings and events, by code."}
        elif found := [word for word in entry["text"].split() if word in codes]:
            yield entry | {"title": "Messages", "text": " ".join(found)}


def on_post_build(config: MkDocsConfig) -> None:
    """Rewrite the index. MkDocs runs hooks after plugins, so the search plugin has already written it."""
    path = Path(config.site_dir, "search/search_index.json")
    index = json.loads(path.read_text())
    codes = set(CODE.findall(Path(config.docs_dir, "reference/messages.md").read_text()))
    index["docs"] = list(trim(index["docs"], codes))
    path.write_text(json.dumps(index))
