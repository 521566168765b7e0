"""Tell the author of a resource type where its code has raised an error."""

from __future__ import annotations

import sys
import traceback
from pathlib import Path


def describe_error(problem: BaseException, source: type | Path | str) -> str:
    """Return an error's class and text, and the innermost line of the type that it passed: `… (my_type.py, line 7)`.

    `source` is the class of the type, or its file.
    """
    file = str(getattr(sys.modules.get(source.__module__), "__file__", "") if isinstance(source, type) else source)
    lines = [line for frame, line in traceback.walk_tb(problem.__traceback__) if frame.f_code.co_filename == file]
    return f"{type(problem).__name__}: {problem}" + (f" ({Path(file).name}, line {lines[-1]})" if lines else "")
