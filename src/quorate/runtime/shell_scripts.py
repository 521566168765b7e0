"""Load and run shell scripts. They are kept in files so that shellcheck can check them (decision 0309).

Standard library only: the sentinel loads this module.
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
    """Return the argv that runs a script with `sh -c`, so that the target user needs no access to its file."""
    return ("/bin/sh", "-c", script, "sh", *arguments)
