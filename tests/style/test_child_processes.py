"""No process of a node passes its whole environment on. Lint limits who may start a process at all."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

SOURCE = Path(__file__).parents[2] / "src/quorate"
ALLOWED = {
    "runtime/process_setup.py": "it chooses the environments",
    "node/sentinel/next_program.py": "the sentinel replaces its own program",
    "node/validation/session.py": "it runs ssh for a person",
    **dict.fromkeys(("cli/", "start.py", "lab/", "demo/"), "a person runs it"),
}
STARTS = re.compile(r"subprocess\.(run|call|check_\w+|Popen)|asyncio\.create_subprocess_\w+|os\.(exec|spawn)[lv]p?")
CHANGES = re.compile(r'preexec_fn|os\.(nice|setpriority|set\w*uid)\(|--reuid|/oom_score_adj"\)')
MAY_CHANGE = {
    "runtime/process_setup.py": "it chooses identity and priority",
    "demo/": "a person runs it",
    **dict.fromkeys(("adapters/process/", "resources/postgresql/validation.py"), "the properties of a resource choose"),
    **dict.fromkeys(
        (
            "node/hardening.py",
            "node/sentinel/privileges.py",
            "resource_host/node_check.py",
            "resources/probe_server.py",
        ),
        "a process changes only itself",
    ),
}


def inheriting(source: str) -> Iterator[int]:
    """Yield the lines that use the environment as a whole, or that start a program without choosing one."""
    for node in ast.walk(ast.parse(source)):
        called = ast.unparse(node.func) if isinstance(node, ast.Call) else ""
        if isinstance(node, ast.Call) and (
            called == "full_environment"
            or (STARTS.fullmatch(called) and all(one.arg != "env" for one in node.keywords))
        ):
            yield node.lineno
        reads_one = isinstance(node, ast.Subscript | ast.Compare) or getattr(node, "attr", "") == "get"
        if not reads_one and called != "find_binary":
            parts = ast.iter_child_nodes(node)
            yield from (one.lineno for one in parts if isinstance(one, ast.Attribute) and one.attr == "environ")


def test_every_child_process_gets_a_chosen_environment() -> None:
    texts = {str(path.relative_to(SOURCE)): path.read_text() for path in SOURCE.rglob("*.py")}
    found = [
        f"{name}:{line}"
        for name, text in texts.items()
        if not name.startswith(tuple(ALLOWED)) and ("environ" in text or STARTS.search(text))
        for line in inheriting(text)
    ]
    assert not found, "take an environment from quorate.runtime.process_setup"


@pytest.mark.parametrize("code", ["f({**os.environ})", "os.environ.copy()", "subprocess.run(a)", "os.execv(a, b)"])
def test_inherited_environment_is_found(code: str) -> None:
    assert list(inheriting(code)) == [1]


def test_no_further_module_chooses_the_identity_or_priority_of_a_process() -> None:
    files = (*SOURCE.rglob("*.py"), *SOURCE.rglob("*.sh"))
    found = (str(path.relative_to(SOURCE)) for path in files if CHANGES.search(path.read_text()))
    assert [name for name in found if not name.startswith(tuple(MAY_CHANGE))] == [], "use process_setup.wrapper_argv"
