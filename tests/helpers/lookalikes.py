"""Processes that have the executable, the name or the arguments of a server, and only wait."""

from __future__ import annotations

import contextlib
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path


@contextlib.contextmanager
def lookalike(
    executable: str, directory: Path, *words: str, name: str = "", script: str = "", user: int | None = None
) -> Iterator[subprocess.Popen[bytes]]:
    """Run a copy of the shell in `directory`. Its file is deleted, as after an upgrade of the package."""
    with tempfile.TemporaryDirectory() as programs:
        Path(programs).chmod(0o755)
        file = Path(programs, executable)
        shutil.copy("/bin/sh", file)
        if name:
            (file := file.with_name(name)).symlink_to(executable)
        command = (str(file), "-c", f"{script}\necho; read line", *words)
        child = subprocess.Popen(command, cwd=directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE, user=user)
    with child:
        assert child.stdout is not None
        child.stdout.readline()
        try:
            yield child
        finally:
            child.kill()
