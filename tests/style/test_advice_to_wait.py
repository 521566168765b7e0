"""Each advice to wait says how long, or what to do if the state lasts."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

SOURCE: Final = Path(__file__).parents[2] / "src/quorate"
ADVICE: Final = re.compile(
    r"(^|[;:.,] (then )?|, or |\{steps:)wait([;:,]| (until|for|again|up to|an?|\d+)\b)"
    r"|(try again|repeat the \w+) later|^Wait until|\. Wait (until|for)\b"
)
LIMIT: Final = re.compile(
    r"(\d|\}) (s|min|minutes)\b|\b(a|an|a few|some) (seconds?|minutes?|hour)\b"  # how long
    r"|[;.] [Ii]f |; otherwise|(,|;|\.) [Oo]r (?!wait)"  # what to do instead
)
NO_ADVICE: Final = {"api/query_parameters.py", "output/actions.py", "web/pages/settings.py"}
"""These modules describe options that wait."""


def placeholder(value: ast.expr) -> str:
    """Return what stands for a value of an f-string. A formatted time span includes its unit."""
    return "{} s" if ast.unparse(value).startswith("{format_time_span(") else "{}"


def texts(node: ast.AST) -> Iterator[str]:
    """Yield each string below `node`, with `{}` for its values. Skip docstrings, help texts, causes and log lines."""
    if isinstance(node, ast.JoinedStr):
        yield "".join(str(part.value) if isinstance(part, ast.Constant) else placeholder(part) for part in node.values)
    elif isinstance(node, ast.Constant):
        yield str(node.value)
    elif isinstance(node, ast.BoolOp) and ast.unparse(node.values[-1]) == "'wait'":
        yield "wait;"
    elif not (
        (isinstance(node, ast.Expr) and (isinstance(node.value, ast.Constant) or ".log_rule(" in ast.unparse(node)))
        or (isinstance(node, ast.keyword) and node.arg in {"help", "cause"})
    ):
        for child in ast.iter_child_nodes(node):
            yield from texts(child)


@pytest.mark.slow
def test_no_advice_lets_somebody_wait_for_ever() -> None:
    sources = {str(file.relative_to(SOURCE)): file.read_text() for file in SOURCE.rglob("*.py")}
    advice = [
        (name, text)
        for name, source in sources.items()
        if name not in NO_ADVICE and re.search(r"[Ww]ait\b|later", source)
        for text in texts(ast.parse(source))
        if ADVICE.search(text)
    ]
    assert len(advice) > 30
    assert not [f"{name}: {text}" for name, text in advice if not LIMIT.search(text)]
