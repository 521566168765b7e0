"""The one way to run shell code. It is kept in files, so that shellcheck sees it (decision 0309).

The sentinel loads this module, so this module uses only Python's standard library.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import NewType

ShellScript = NewType("ShellScript", str)


def read_script(module_file: str, name: str, /, **constants: str | int) -> ShellScript:
    """Return the script `shell/NAME.sh` beside a module, without its comment lines. Call this when the module loads.

    Each `@CONSTANT@` is replaced without quoting. So pass everything that comes from outside to `shell_command`.
    """
    lines = (Path(module_file).parent / "shell" / f"{name}.sh").read_text(encoding="utf-8").splitlines()
    code = "\n".join(line for line in lines if not line.lstrip().startswith("#")).strip()
    return ShellScript(re.sub(r"@([A-Z_]+)@", lambda found: str(constants[found[1]]), code))


def shell_command(script: ShellScript, *arguments: str) -> tuple[str, ...]:
    """Return the command that runs a script. It contains the code, so its user needs no access to the file."""
    return ("/bin/sh", "-c", script, "sh", *arguments)
