"""Find the executables and scripts that a command line runs, even behind `env`, `nice` or `sh -c`.

Files that a program loads later are not found. Wrappers that change the user, such as `runuser`, are not followed. Use
only the standard library here, because the launcher of resource processes imports this module.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import re
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from quorate.files.paths import read_head

SHELL_PATTERN: Final = re.compile(r"(ba|da|k|z)?sh")
INTERPRETER_PATTERN: Final = re.compile(
    rf"{SHELL_PATTERN.pattern}|(python|pypy|perl|php|ruby|lua|tclsh)[0-9.]*|node(js)?|java"
)
"""The names of programs that execute the file in their first argument."""
WRAPPER_PROGRAMS: Final = {
    "env": r"-i?u|--unset",
    "ionice": r"-t?c|--class",
    "numactl": r"-[iNCmp]|--(interleave|\w+bind|preferred)",
    "stdbuf": r"-[ioe]|--(input|output|error)",
    "time": r"-[a-z]*[of]|--output|--format",
    "timeout": r"-s|--signal",
    **dict.fromkeys(("choom", "chrt", "flock", "nice", "nohup", "prlimit", "setsid", "taskset"), ""),
}
"""Programs that run their arguments as a command, each with a regex of its options that take a non-numeric value."""
MAX_SHEBANG_BYTES: Final = 256
"""Maximum length of a shebang line that the kernel reads."""
MAX_RECURSION_DEPTH: Final = 12
"""Recursion limit, for a script that is its own interpreter."""
_NO_PROGRAM: Final = re.compile(r"-.*|\w+=.*|[0-9][\w.,-]*|exec|", re.DOTALL)
"""Arguments between a wrapper and its program: options, variable assignments and numbers."""
_SIMPLE_COMMAND: Final = re.compile(r"""(?:[^;&|'"\\]|(?<=>)[&|]|&(?=>)|\\.|'[^']*'?|"(?:[^"\\]|\\.)*"?)+""")
_SUBSTITUTION: Final = re.compile(r"\$\([^()]*\)|`[^`]*`")
_EXPANDED: Final = re.compile(r"[$`]|^[~(<>{]")


def read_shebang(program: Path) -> list[str]:
    """Return the interpreter and arguments in a script's shebang line, or [] for other files."""
    with contextlib.suppress(OSError):
        line = os.fsdecode(read_head(str(program), MAX_SHEBANG_BYTES).partition(b"\n")[0])
        if line.startswith("#!"):
            return line[2:].split()
    return []


@dataclass(frozen=True, slots=True)
class ExecutedFileFinder:
    """Finds the files that a command executes, given its working directory `directory` and its PATH."""

    directory: Path
    search_path: str
    depth: int = 0

    def with_path(self, assignment: str) -> ExecutedFileFinder:
        """Return a copy of this finder whose PATH reflects a shell assignment such as `PATH=$PATH:/opt/bin`."""
        directories = assignment.removeprefix("PATH=").replace("${PATH}", "$PATH")
        return replace(self, search_path=directories.replace("$PATH", self.search_path, 1))

    def follow_command(self, arguments: Sequence[str]) -> Iterator[Path]:
        """Yield each file that a command may execute, whether or not it exists. `arguments[0]` must be a path."""
        program, inner = self.directory / arguments[0], replace(self, depth=self.depth + 1)
        yield program
        if self.depth >= MAX_RECURSION_DEPTH:
            return
        if interpreter := read_shebang(program):
            yield from inner.follow_command(interpreter)
        if program.name in WRAPPER_PROGRAMS:
            yield from inner.follow_wrapper(arguments[1:], program.name)
        elif INTERPRETER_PATTERN.fullmatch(program.name):
            yield from inner.follow_interpreter(arguments[1:], program.name)

    def follow_wrapper(self, arguments: Sequence[str], name: str = "") -> Iterator[Path]:
        """Yield the files that a wrapper such as `env` executes. Omit `name` for a plain shell command."""
        search, awaits_lock_file = self, name == "flock"
        for at, (before, word) in enumerate(itertools.pairwise(("", *arguments))):
            if (name, before) in {("env", "-S"), ("flock", "-c")}:
                yield from search.follow_shell_line(" ".join(arguments[at:]))
                return
            if name == "env" and (before in {"-C", "--chdir"} or word.startswith("--chdir=")):
                search = replace(search, directory=search.directory / word.removeprefix("--chdir="))
            elif word.startswith("PATH="):
                search = search.with_path(word)
            elif _NO_PROGRAM.fullmatch(word) or (before and re.fullmatch(WRAPPER_PROGRAMS.get(name, ""), before)):
                continue
            elif awaits_lock_file:
                awaits_lock_file = False
            else:
                yield from search.follow_name(word, arguments[at + 1 :])
                return

    def follow_name(self, name: str, arguments: Sequence[str]) -> Iterator[Path]:
        """Look up a program in PATH, and yield the files that it executes.

        Also yield the missing paths earlier in PATH, because a file there would run instead. Paths in /usr are exempt.
        """
        for directory in ("",) if "/" in name else self.search_path.split(":"):
            if _EXPANDED.search(directory + name):
                return
            program = self.directory / directory / name
            if os.path.exists(program):  # noqa: PTH110 - a name that is too long is no error here
                yield from self.follow_command((str(program), *arguments))
                return
            if not directory.startswith("/usr/"):  # on older Debian systems, the group staff can write to /usr/local
                yield program

    def follow_interpreter(self, arguments: Sequence[str], name: str) -> Iterator[Path]:
        """Yield the script file in an interpreter's arguments. For `sh -c`, yield the command's files."""
        is_shell = SHELL_PATTERN.fullmatch(name)
        with_value = r"-[a-z]*[oO]" if is_shell else r"-[WX]" if name.startswith("py") else ""
        for before, word in itertools.pairwise(("", *arguments)):
            if word.startswith("-") or (before and re.fullmatch(with_value, before)):
                continue
            if is_shell and re.fullmatch(r"-[a-z]*c[a-z]*", before):
                yield from self.follow_shell_line(word)
            elif self.depth > 1 and _EXPANDED.search(word):
                return
            elif re.fullmatch(r"\S*[./]\S*", word) or (
                word and os.path.lexists(self.directory / word)
            ):  # inline code contains spaces
                yield self.directory / word
            return

    def follow_shell_line(self, text: str) -> Iterator[Path]:
        """Yield the files that the first line of a shell script executes. Variables and loops are not evaluated."""
        search, line = self, text.strip().partition("\n")[0]
        for _ in range(MAX_RECURSION_DEPTH):
            line = _SUBSTITUTION.sub("$RESULT", line)
        with contextlib.suppress(ValueError):  # a quoted string continues on the next line
            for command in _SIMPLE_COMMAND.findall(line):
                match shlex.split(command):
                    case ["cd", directory]:
                        search = replace(
                            search, directory=search.directory / ("/" if _EXPANDED.search(directory) else directory)
                        )
                    case [word] | ["export", word] if word.startswith("PATH="):
                        search = search.with_path(word)
                    case ["." | "source", *rest] | [*rest] if "$(" not in command and "`" not in command:
                        yield from search.follow_wrapper(rest)
                    case _:
                        return
