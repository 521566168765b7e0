"""Writes the OpenAPI document into the manual."""

from __future__ import annotations

import json
import sys
import tomllib
from pathlib import Path
from typing import Final

from quorate.api.openapi.document import build_openapi_document

ROOT: Final = Path(__file__).parents[3]
FILE: Final = ROOT / "docs/reference/openapi.json"


def text() -> str:
    """Return the document that a node of this version serves, indented so that a diff is readable."""
    version = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
    return json.dumps(build_openapi_document(version), indent=1, ensure_ascii=False) + "\n"


def main() -> None:
    """Write or check the file."""
    if "--check" not in sys.argv[1:]:
        FILE.write_text(text())
    elif not FILE.exists() or FILE.read_text() != text():
        sys.exit("docs/reference/openapi.json is not current; run scripts/openapi")


if __name__ == "__main__":
    main()
