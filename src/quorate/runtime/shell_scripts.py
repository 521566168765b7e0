"""Load shell scripts, which are kept in separate files for shellcheck."""

from __future__ import annotations

import re
from pathlib import Path
from typing import NewType

ShellScript = NewType("ShellScript", str)


def read_script(module_file: str, name: str, /, **constants: str | int) -> ShellScript:
    """Return the script `shell/NAME.sh` next to `module_file`, without comments. Call this at import time.

    Keyword arguments replace `@CONSTANT@` placeholders without shell quoting, so they must be trusted values.
    """
    lines = (Path(module_file).parent / "shell" / f"{name}.sh").read_text(encoding="utf-8").splitlines()
    code = "\n".join(line for line in lines if not line.lstrip().startswith("#")).strip()
    return ShellScript(re.sub(r"@([A-Z_]+)@", lambda found: str(constants[found[1]]), code))


def shell_command(script: ShellScript, *arguments: str) -> tuple[str, ...]:
    """Return the argv that runs a script's text with `sh -c`. The script file need not be readable then."""
    return ("/bin/sh", "-c", script, "sh", *arguments)
