"""All shell code is in files, and shellcheck finds nothing in them."""

from __future__ import annotations

import ast
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

ROOT: Final = Path(__file__).parents[2]
SHEBANG: Final = r"#!.*\b(?:ba|da)?sh\b"
HERE_DOCUMENT: Final = re.compile(rf"<<'(\w+)'.*\n({SHEBANG}(?s:.*?)\n)\1\n")
UNIT_COMMAND: Final = re.compile(r"(?m)^Exec\w+=.?/bin/sh -c '([^']*)'")
STARTS_SHELL: Final = re.compile(r'"(?:/usr)?(?:/bin/)?(?:ba|da)?sh",\s*"-\w*c\w*"|\bShellScript\(|\bshell=True')
SHELL_CODE: Final = re.compile(rf'^{SHEBANG}|"\$[\w@{{(]|\|\| exit|; done\b|; fi\b|>\s?/dev/null|2>&1')
ALLOWED: Final = {
    "src/quorate/runtime/shell_scripts.py": (2, "runs the files"),
    "src/quorate/cli/failures.py": (1, "is advice, which the user types"),
    "src/quorate/adapters/process/init_process.py": (1, "is Perl"),
    "src/quorate/adapters/process/guard_process.py": (1, "is Perl"),
    "src/quorate/importers/keepalived_checks.py": (1, "passes on a command of the user"),
    "src/quorate/lab/type_check/replicas.py": (2, "runs two commands of the user"),
    "src/quorate/demo/services.py": (1, "runs single commands, as an administrator would"),
    "src/quorate/resources/postgresql/backups/recovery.py": (1, "composes the setting restore_command"),
    "src/quorate/resources/postgresql/backups/repository.py": (1, "composes the line that starts pgBackRest"),
    "bench/pacemaker.py": (1, "gives files their first line"),
    "packaging/postgresql.py": (1, "composes the line that starts pgBackRest"),
}
"""How many lines of a module have shell code or start a shell, and why."""


def repository_files() -> Iterator[Path]:
    """Yield also new files, and work without git."""
    for top in ROOT.iterdir():
        is_generated = top.name in {"build", "dist", "site"} or (top / "pyvenv.cfg").exists()
        if not is_generated and (not top.name.startswith(".") or top.name in {".ci", ".github"}):
            yield from (path for path in (top, *top.rglob("*")) if path.suffix != ".pyc" and path.is_file())


def is_script(path: Path) -> bool:
    with path.open(errors="replace") as file:
        return path.suffix in {".sh", ".bash"} or re.match(SHEBANG, file.readline(100)) is not None


def inner_scripts(path: Path) -> list[str]:
    """Return the scripts that another script writes, or that a systemd unit runs."""
    text = path.read_text()
    first = "#!/bin/sh\n# shellcheck disable=SC2046 # a stop list has several units\n"
    commands = (f"{first}{command.replace('$$', '$')}\n" for command in UNIT_COMMAND.findall(text))
    return [*(script for _, script in HERE_DOCUMENT.findall(text)), *commands]


def lines_with_shell(source: str) -> set[int]:
    lines = {source.count("\n", 0, found.start()) + 1 for found in STARTS_SHELL.finditer(source)}
    if any(sign in source for sign in ("#!", "$", "||", "; done", "; fi", "/dev/null", ">&")):  # parsing is slow
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, ast.Constant) and isinstance(node.value, str) and SHELL_CODE.search(node.value):
                lines.add(node.lineno)
    return lines


@pytest.mark.needs("shellcheck")
def test_shellcheck_finds_nothing(tmp_path: Path) -> None:
    scripts = list(filter(is_script, repository_files()))
    assert {ROOT / "test", ROOT / ".ci/run", ROOT / "src/quorate/runtime/shell/leave-node.sh"} <= set(scripts)
    for path in (*scripts, *ROOT.glob("packaging/systemd/*")):
        for number, script in enumerate(inner_scripts(path), 1):
            (tmp_path / f"{path.name}.{number}").write_text(script)
    assert (tmp_path / "quorate.service.1").exists()
    scripts += tmp_path.iterdir()
    command = ("shellcheck", "--norc", "--external-sources", "--format=gcc", *map(str, scripts))
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_no_shell_script_is_a_string_in_python() -> None:
    modules = (path for directory in ("src", "bench", "packaging") for path in (ROOT / directory).rglob("*.py"))
    found = {str(path.relative_to(ROOT)): lines_with_shell(path.read_text()) for path in modules}
    new = {name: lines for name, lines in found.items() if len(lines) != ALLOWED.get(name, (0, ""))[0]}
    assert not new, f"move the code to shell/NAME.sh, and use quorate.runtime.shell_scripts: {new}"


@pytest.mark.parametrize(
    "source",
    ['run("/bin/sh",\n"-ec", text)', 'ShellScript("rm x")', """X = f'rm "$1/{NAME}"'""", r'X = "#!/bin/sh\nrm x"'],
)
def test_script_in_a_string_is_found(source: str) -> None:
    assert lines_with_shell(source) == {1}


def test_every_script_is_read_by_a_module_beside_it() -> None:
    for directory in (*ROOT.glob("src/**/shell"), ROOT / "bench/shell"):
        source = "".join(path.read_text() for path in directory.parent.glob("*.py"))
        read = set(re.findall(r'read_script\(\s*__file__,\s*"([\w-]+)"', source))
        assert {path.stem for path in directory.iterdir()} == read
