"""The real command line parses each `quorate` command in pages and remedies.

`tests/web/test_commands_of_dialogs.py` does the same for the console.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

import pytest
from named_commands import GAP, fault_of, in_sentence, in_shell
from needs import PROGRAMS

ROOT: Final = Path(__file__).parents[2]
Named = tuple[str, bool]
"""The words of a command, and whether people should be able to run it as it is."""


def in_page(text: str) -> Iterator[Named]:
    """Yield the commands of a page. Outside blocks of code, they may lack arguments."""
    text = re.sub(r"(?m)(\$ |`|^    )lab ", r"\1quorate lab ", re.sub(r"alias lab=.*", "", text))
    text = re.sub(r"\[(--[^]]+|[A-Z][A-Z []+)\]+", lambda optional: optional[1].replace("[", ""), text)
    for number, part in enumerate(text.replace("\\\n", " ").split("```")):
        for line in part.splitlines():
            if number % 2 or (line.startswith("    ") and "`" not in line):
                yield from ((words, True) for words in in_shell(line) or in_sentence(line.partition(": ")[2]))
        for code in re.findall(r"`([^`]+)`", part):
            yield from ((words, False) for words in in_shell(" ".join(code.replace("\\|", "|").split())))


def texts_of(node: ast.AST) -> Iterator[str]:
    """Yield the texts of a module, without its docstrings. `tests/cli/test_help_texts.py` checks the help."""
    match node:
        case ast.Expr(value=ast.Constant()):
            pass
        case ast.Constant(value=str(text)):
            yield re.sub(r"\{\w*(?:!\w)?(?::([^{}]+))?\}", lambda gap: gap[1] or GAP, text)  # a gap can have an example
        case ast.JoinedStr(values=parts):
            yield "".join(str(part.value) if isinstance(part, ast.Constant) else GAP for part in parts)
        case _:
            for child in ast.iter_child_nodes(node):
                yield from texts_of(child)


def in_module(source: str) -> Iterator[Named]:
    """Yield the commands in the texts of a module. A command after a colon must be whole."""
    for text in texts_of(ast.parse(source)) if "quorate " in source else ():
        yield from in_text(text)


def in_text(text: str) -> Iterator[Named]:
    for words in in_sentence(text):
        yield words, f": quorate {words}" in text


def in_template(text: str) -> Iterator[Named]:
    return in_text(re.sub(r'\{\{ \$.*?\}\}|" ~ [\w.]+(?: ~ ")?', GAP, text).replace("<", "\n"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("files", "commands_in", "minimum"),
    [
        ("*.md", in_page, 10),
        ("docs/**/*.md", in_page, 900),
        ("src/**/*.py", in_module, 350),
        ("src/**/*.html", in_template, 5),
        ("packaging/monitoring/*", in_template, 10),
        ("packaging/[bd]*/*", in_text, 1),
        ("tests/decisions/outputs/*", in_text, 100),
    ],
)
def test_command_line_accepts_every_command(
    files: str, commands_in: Callable[[str], Iterator[Named]], minimum: int
) -> None:
    paths = (path for path in ROOT.glob(files) if path.name != "CHANGELOG.md")  # it names commands that have gone
    named = [(path.relative_to(ROOT), *one) for path in paths for one in commands_in(path.read_text())]
    assert len(named) >= minimum, "the search misses commands"
    faults = [(path, words, fault_of(words, is_whole=is_whole)) for path, words, is_whole in named]
    assert [f"{path}: quorate {words}: {fault}" for path, words, fault in faults if fault] == []


@pytest.mark.parametrize(
    "page",
    [
        "Run `quorate group\nonline web`.",
        "Run `quorate group move --too NODE`.",
        "    sudo quorate group move",
        "    lab power-of 2",
        "    lab power-off 2",
        "Run `quorate group destroy`.",
        "    quorate group move web --preview",
        "    quorate group move web node2 node3",
        "    quorate group move web \\\n      --timeout soon",
        "```\n$ quorate status | quorate network set a --role all\n```",
        "    quorate lab exec 1 -- quorate state",
    ],
)
def test_wrong_command_is_found(page: str) -> None:
    assert any(fault_of(words, is_whole=is_whole) for words, is_whole in in_page(page))


def test_pages_name_only_scripts_and_options_that_exist() -> None:
    """The changelog may name previous ones."""
    readers = {
        "./demo": "src/quorate/demo/__main__.py",
        "./test": "tests/helpers/runner/__main__.py",
        "bench/all": "bench/all.py",
        "scripts/simulate": "tests/helpers/simulator/command.py",
    }
    pages = {*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")} - {ROOT / "CHANGELOG.md"}
    call = r"(?<![\w/.])(\./demo|\./test|(?:scripts|packaging|bench)/[\w-]+(?:\.py)?)(?=[\s`])((?: [\w,-]+)*)"
    calls = {found for page in pages for found in re.findall(call, page.read_text())}
    assert ("./demo", " --keep") in calls
    for script, words in calls:
        assert (ROOT / script).exists()
        for option in re.findall(r"--[\w-]+", words):
            assert re.search(rf"{option}(?![\w-])", (ROOT / readers.get(script, script)).read_text()), script + words
        assert script != "scripts/setup" or set(words.split()) <= PROGRAMS.keys()
