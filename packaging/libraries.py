"""Copy the locked libraries out of this Python's environment: python libraries.py REQUIREMENTS DIRECTORY.

Each installed library must have the locked version, and each of its files the hash that its list of files names. So
a library that somebody has changed for a test does not get into a package.
"""

from __future__ import annotations

import base64
import hashlib
import re
import sys
from importlib import metadata
from pathlib import Path


def copy_libraries(requirements: str, directory: Path) -> None:
    """Copy each library that `requirements` names with its version. Exit if one does not fit."""
    for name, version in re.findall(r"^([\w.-]+)==(\S+)", requirements, re.MULTILINE):
        library = metadata.distribution(name)
        if library.version != version:
            sys.exit(f"{name} {library.version} is installed, but {version} is required; run scripts/setup")
        for file in library.files or ():
            if file.hash is None or ".." in file.parts:  # compiled code, and commands that no module needs
                continue
            content = file.read_binary()
            found = base64.urlsafe_b64encode(hashlib.new(file.hash.mode, content).digest()).decode().rstrip("=")
            if found != file.hash.value:
                sys.exit(f"{file.locate()} was changed after its installation; delete .venv and run scripts/setup")
            target = directory / file
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(content)


if __name__ == "__main__":
    copy_libraries(Path(sys.argv[1]).read_text(), Path(sys.argv[2]))
