"""A test runs each script and each example. Benchmarks get their tests from the list in `bench/all.py`."""

from __future__ import annotations

from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[2]
CALLERS: Final = {
    "tests/lab/tools/test_scripts.py": (
        *("scripts/messages", "scripts/properties", "scripts/type-reference"),
        *("scripts/promise-names", "scripts/simulate", "scripts/console-picture", "scripts/failover-picture"),
        *("scripts/command-reference", "scripts/client-reference", "scripts/openapi"),
    ),
    "tests/packaging/test_first_build.py": ("scripts/on-debian", "packaging/build", "packaging/python"),
    "tests/stored/test_freezing.py": ("scripts/freeze-release",),
    "tests/demo/test_demo.py": ("scripts/restricted",),
    "tests/packaging/test_release.py": ("scripts/release",),
    "tests/helpers/real_nodes/smallest_benchmarks.py": ("bench/all",),
    "packaging/build": ("packaging/from-debian",),  # on a new Debian
    "src/quorate/lab/qemu.py": ("scripts/lab-image",),  # for each test on virtual machines
    "test": ("scripts/setup",),
    "scripts/setup": ("scripts/find-python",),
}
"""The scripts, by the test that runs them, or by the program that runs them for a test."""
PAGES_WITH_PROGRAMS: Final = {
    "generate-a-client.md": "tests/api/test_generated_client.py",
    "python-client.md": "tests/client/test_howto_page.py",
    "use-the-cluster-from-a-program.md": "tests/lab/test_programs_in_the_cluster.py",
    "write-a-resource-type.md": "tests/lab/test_type_check.py",
}


def test_every_script_is_run_by_a_test() -> None:
    files = (path for directory in ("scripts", "packaging", "bench") for path in (ROOT / directory).iterdir())
    scripts = {str(path.relative_to(ROOT)) for path in files if path.is_file() and path.read_bytes()[:2] == b"#!"}
    called = {one for caller, named in CALLERS.items() for one in named if one in (ROOT / caller).read_text()}
    assert scripts == called, "run a new script in tests/lab/tools/test_scripts.py, and add it to CALLERS"


def test_every_page_with_a_python_program_is_read_by_a_test() -> None:
    pages = {path.name for path in (*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")) if "```python" in path.read_text()}
    assert pages == {page for page, test in PAGES_WITH_PROGRAMS.items() if page in (ROOT / test).read_text()}


def test_every_example_is_of_the_kind_that_the_tests_run() -> None:
    """`tests/lab/test_type_check.py` runs each Python file here, and `test_client_example.py` that in `client`."""
    others = {path.name for path in ROOT.glob("docs/examples/[!._]*") if path.suffix != ".py"}
    assert others == {"client", "ruff.toml"}
    assert [path.name for path in ROOT.glob("docs/examples/client/[!._]*")] == ["failover.py"]
