"""Parses a keepalived.conf into statements, keeping each statement's line number."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from quorate.importers.report import MAX_IMPORT_BYTES, BaseSourceItem
from quorate.model.problems import Refused, error
from quorate.model.security.secret_rule import secrets_in_text

MAX_BLOCK_DEPTH: Final = 20
"""Maximum nesting depth of blocks. keepalived itself has at most 5."""
_TOKEN: Final = re.compile(r'"[^"\n]*"|\'[^\'\n]*\'|[{}]|[^\s{}"\']+|["\']')
_VARIABLE: Final = re.compile(r"\$(\w+)=(.*)")
_USE: Final = re.compile(r"\$\{?(\w+)\}?")


class Statement(BaseSourceItem):
    """A keepalived.conf statement with its arguments and nested block. It tracks which arguments were read."""

    def __init__(self, name: str, line: int, parent: Statement | None = None) -> None:
        super().__init__(line)
        self.name, self.parent = name, parent
        self.arguments: list[str] = []
        """The arguments after the name."""
        self.children: list[Statement] = []
        self._taken: set[int] = set()

    def take(self) -> str:
        """Return the first argument or "", and mark it as handled so that the import report does not list it."""
        self._taken.add(0)
        return next(iter(self.arguments), "")

    def take_after(self, keyword: str) -> str:
        """Return the argument after a keyword, such as `eth0` in `dev eth0`, or ""."""
        if keyword not in self.arguments[:-1]:
            return ""
        place = self.arguments.index(keyword)
        self._taken |= {place, place + 1}
        return self.arguments[place + 1]

    def take_all(self) -> list[str]:
        """Return the statement's name and arguments as one list, and mark them all as handled."""
        self._taken.update(range(len(self.arguments)))
        return [self.name, *self.arguments]

    def all(self, *names: str) -> list[Statement]:
        """Return the statements in the block with one of these names."""
        return [one for one in self.children if one.name in names]

    def last(self, name: str) -> Statement | None:
        """Return the last statement in the block with this name."""
        return next(reversed(self.all(name)), None)

    def entries(self, *names: str) -> list[Statement]:
        """Return the statements inside the nested blocks with these names, and mark those blocks as handled."""
        for block in self.all(*names):
            block.accept()
        return [one for block in self.all(*names) for one in block.children]

    @property
    def title(self) -> str:
        """The statement's text for the import report, with secrets masked."""
        return _join_without_secrets([self.name, *self.arguments])

    @property
    def parent_title(self) -> str:
        """The label of the enclosing block in the import report."""
        return self.parent.title if self.parent is not None and self.parent.name else "keepalived"

    def parts(self) -> Sequence[Statement]:
        """Return the statements in the block."""
        return self.children

    def unread_details(self) -> list[str]:
        """Return a list with one string that joins all arguments not yet imported, or [] if there are none."""
        rest = [word for place, word in enumerate(self.arguments) if place not in self._taken]
        return [_join_without_secrets(rest)] if rest else []


def _join_without_secrets(words: list[str]) -> str:
    """Join the tokens with secrets masked. Omit everything after `auth_pass`, because that is a password."""
    words = ["***" if any(secrets_in_text(word)) else word for word in words]
    return " ".join(words[: words.index("auth_pass") + 1] if "auth_pass" in words else words)


def parse_statements(text: str) -> Statement:
    """Parse the file into a root statement. Raise Refused if braces do not match."""
    root = Statement("", 0)
    blocks, variables, expanded = [root], dict[str, str](), 0
    for number, line in _lines(text):
        found = _VARIABLE.fullmatch(line)
        if found is not None:
            variables[found[1]] = found[2].strip()
            continue
        expanded += sum(len(variables.get(name, "")) for name in _USE.findall(line))
        if expanded > MAX_IMPORT_BYTES:
            raise _syntax_error(number, f"its variables expand to more than {MAX_IMPORT_BYTES >> 20} MiB")
        line = _USE.sub(lambda use: variables.get(use[1], use[0]), line)
        current: Statement | None = None
        for word in _TOKEN.findall(line):
            if word in {'"', "'"}:
                raise _syntax_error(number, "a quotation mark has no partner")
            if word == "{":
                # The brace can be on the line after the block's name.
                opened = current or (blocks[-1].children[-1] if blocks[-1].children else None)
                if opened is None:
                    raise _syntax_error(number, "a block has no name")
                if len(blocks) > MAX_BLOCK_DEPTH:
                    raise _syntax_error(number, f"more than {MAX_BLOCK_DEPTH} blocks are inside each other")
                blocks.append(opened)
                current = None
            elif word == "}":
                if len(blocks) == 1:
                    raise _syntax_error(number, "a closing bracket has no partner")
                blocks.pop()
                current = None
            elif current is None:
                current = Statement(_unquoted(word), number, blocks[-1])
                blocks[-1].children.append(current)
            else:
                current.arguments.append(_unquoted(word))
    if len(blocks) > 1:
        raise _syntax_error(blocks[-1].line, "this block does not end")
    return root


def _unquoted(word: str) -> str:
    return word[1:-1] if word[0] in "\"'" else word


def _syntax_error(line: int, problem: str) -> Refused:
    return Refused([error("import_not_keepalived", where=f"line {line}", problem=problem)])


def _lines(text: str) -> Iterator[tuple[int, str]]:
    for number, line in enumerate(text.splitlines(), 1):
        kept, quote = [], ""
        for place, character in enumerate(line):
            if character in "#!" and not quote and (place == 0 or line[place - 1].isspace()):
                break
            if character in "\"'":
                quote = "" if quote == character else quote or character
            kept.append(character)
        if clean := "".join(kept).strip():
            yield number, clean
