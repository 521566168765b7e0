"""Read and write YAML configuration files (decision 0191).

Only maps, lists, strings, numbers, booleans and null are read. YAML 1.1's implicit types do not apply: `no` and `12:30`
are strings. The parser constructs no Python objects from tags and does not recurse, so it is safe for untrusted files.
It records each value's line number for error messages.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any, Final

from quorate.model.base import MutableState, Value, decode, encode
from quorate.model.kinds import KINDS
from quorate.model.problems import Problem, error, quote_name
from quorate.schema.configuration import Configuration

MAX_NESTING_DEPTH: Final = 10
"""Maximum nesting depth of maps and lists. A valid configuration has at most 7."""
MAX_VALUES_PER_FILE: Final = 150_000
"""Maximum number of values in a file. A value with a long path is charged one extra per
`PATH_CHARS_COUNTED_AS_VALUE`."""
PATH_CHARS_COUNTED_AS_VALUE: Final = 200
MAX_REPORTED_PROBLEMS: Final = 50
TAB: Final = "\t"
MAX_INLINE_LIST_CHARS: Final = 90

_WORDS: Final[dict[str, object]] = {
    **dict.fromkeys(("", "~", "null", "Null", "NULL"), None),
    **dict.fromkeys(("true", "True", "TRUE"), True),
    **dict.fromkeys(("false", "False", "FALSE"), False),
}
_INTEGER: Final = re.compile(r"[-+]?(0|[1-9][0-9]{0,17})")
_NUMBER: Final = re.compile(r"[-+]?(0|[1-9][0-9]{0,17})\.[0-9]{1,18}([eE][-+]?[0-9]{1,2})?")


class ParsedConfigurationFile(MutableState):
    """A parsed file: its data, the line of each value, and its problems."""

    data: dict[str, Any] = {}
    lines: dict[str, int] = {}
    """The number of the line on which a value begins, by its path, such as `groups.web.priority`."""
    problems: list[Problem] = []
    is_whole: bool = True
    """False if the rest of the file could not be read after a problem."""

    def line(self, path: str) -> int:
        """Return the line number of the value at a dotted path, or of its nearest parent; 0 if there is none."""
        while path and path not in self.lines:
            path = path.rpartition(".")[0]
        return self.lines.get(path, 0)

    def location(self, path: str) -> str:
        """Format the line and path of a value for an error message."""
        line = self.line(path)
        return f"line {line}: {path}" if line else path


class _OpenContainer(MutableState):
    path: str
    items: dict[str, Any] | list[Any]
    key: str | None = None


def parse_configuration_file(text: str) -> ParsedConfigurationFile:
    """Parse a configuration file, collecting as many problems as possible."""
    from yaml import CSafeLoader, MarkedYAMLError, YAMLError, parse  # type: ignore[import-untyped]

    content = ParsedConfigurationFile()
    reader = _Reader(content)
    try:
        for event in parse(text, CSafeLoader):
            reader.take(event)
            if len(content.problems) >= MAX_REPORTED_PROBLEMS or reader.too_much:
                content.is_whole = False
                break
    except YAMLError as fault:
        mark = fault.problem_mark if isinstance(fault, MarkedYAMLError) else None
        where = f"line {mark.line + 1}" if mark is not None else ""
        why = fault.problem if isinstance(fault, MarkedYAMLError) else str(fault).splitlines()[0]
        content.problems += _tab_indent_problems(text) or [error("file_not_yaml", where=where, problem=why)]
        content.is_whole = False
    return content


def _tab_indent_problems(text: str) -> list[Problem]:
    starts = enumerate((line[: len(line) - len(line.lstrip())] for line in text.splitlines()), 1)
    places = [f"line {number}, column {start.index(TAB) + 1}" for number, start in starts if TAB in start]
    return [error("file_has_tab", where=place) for place in places[:MAX_REPORTED_PROBLEMS]]


class _Reader:
    def __init__(self, content: ParsedConfigurationFile) -> None:
        self._content = content
        self._problems = content.problems
        self._open: list[_OpenContainer] = []
        self._documents = 0
        self._values = 0
        self.too_much = False

    def take(self, event: Any) -> None:  # noqa: ANN401 - the library has no types
        line = event.start_mark.line + 1
        if getattr(event, "anchor", None) or getattr(event, "tag", None):
            self._problems.append(
                error("file_feature_unsupported", where=f"line {line}", feature="anchors, aliases and tags")
            )
        match type(event).__name__:
            case "DocumentStartEvent":
                self._documents += 1
                if self._documents == 2:
                    self._problems.append(
                        error("file_feature_unsupported", where=f"line {line}", feature="several documents in one file")
                    )
            case "ScalarEvent":
                self._add(event.value if event.style else _resolve_plain_scalar(event.value), event.value, line)
            case "AliasEvent":
                self._add(None, "", line)
            case "MappingStartEvent":
                self._begin({}, line)
            case "SequenceStartEvent":
                self._begin([], line)
            case "MappingEndEvent" | "SequenceEndEvent":
                self._open.pop()
            case _:
                pass

    def _begin(self, items: dict[str, Any] | list[Any], line: int) -> None:
        if self._open and isinstance(inner := self._open[-1].items, dict) and isinstance(items, dict):
            previous = inner.get(self._open[-1].key or "")
            items = previous if isinstance(previous, dict) else items  # duplicate key: merge, to validate both parts
        self._open.append(_OpenContainer(self._add(items, None, line), items))
        if len(self._open) > MAX_NESTING_DEPTH:
            self.too_much = True
            self._problems.append(error("file_too_deep", where=f"line {line}", maximum=MAX_NESTING_DEPTH))

    def _add(self, value: object, name: str | None, line: int) -> str:
        if not self._open:
            if isinstance(value, dict) and self._documents == 1:
                self._content.data = value
            elif value is not None:
                self._problems.append(error("file_not_a_map", where=f"line {line}"))
            return ""
        inner = self._open[-1]
        if isinstance(inner.items, list) or inner.key is None:  # a key and its value count as one
            self._values += 1 + len(inner.path) // PATH_CHARS_COUNTED_AS_VALUE
        if self._values > MAX_VALUES_PER_FILE:
            self.too_much = True
            self._problems.append(error("file_too_many_values", where=f"line {line}", maximum=MAX_VALUES_PER_FILE))
        if isinstance(inner.items, list):
            path = f"{inner.path}.{len(inner.items)}"
            inner.items.append(value)
            self._content.lines[path] = line
            return path
        if inner.key is None:
            if name is None:
                self._problems.append(error("file_name_unusable", where=f"line {line}"))
            inner.key = name or ""
            path = f"{inner.path}.{inner.key}".lstrip(".")
            if inner.key in inner.items:
                first = self._content.lines[path]
                self._problems.append(
                    error("file_name_twice", where=f"line {line}", name=quote_name(inner.key), first=first)
                )
            self._content.lines[path] = line
            return path
        path = f"{inner.path}.{inner.key}".lstrip(".")
        inner.items[inner.key], inner.key = value, None
        return path


def _resolve_plain_scalar(text: str) -> object:
    if text in _WORDS:
        return _WORDS[text]
    if _INTEGER.fullmatch(text):
        return int(text)
    return float(text) if _NUMBER.fullmatch(text) else text


def serialize_configuration(configuration: Configuration, comments: Iterable[str] = ()) -> str:
    """Serialize a configuration as YAML. The output is deterministic."""
    from yaml import CSafeDumper, dump

    class Dumper(CSafeDumper):  # type: ignore[misc]
        pass

    def write_list(dumper: Any, items: list[Any]) -> Any:  # noqa: ANN401 - the library has no types
        is_short = sum(len(str(item)) + 2 for item in items) < MAX_INLINE_LIST_CHARS
        return dumper.represent_sequence("tag:yaml.org,2002:seq", items, flow_style=is_short)

    Dumper.add_representer(list, write_list)
    plain = {name: _entries(name, value) for name, value in _without_defaults(configuration).items()}
    text = dump(plain, Dumper=Dumper, sort_keys=False, allow_unicode=True, width=4096, default_flow_style=False)
    return "".join(f"# {line}\n" if line else "#\n" for line in comments) + (text if plain else "{}\n")


def _without_defaults(value: Value) -> dict[str, Any]:
    plain: dict[str, Any] = decode(encode(value), dict[str, Any])
    return plain


def _entries(section: str, value: Any) -> Any:  # noqa: ANN401 - JSON is what it is
    if section not in {"resources", *(kind.section for kind in KINDS)} or not isinstance(value, dict):
        return value
    return {name: _with_settings(entry) for name, entry in value.items()}


def _with_settings(entry: dict[str, Any]) -> dict[str, Any]:
    kind: dict[str, Any] = {name: entry[name] for name in ("type", "state") if name in entry}
    rest = {name: _entries(name, value) for name, value in entry.items() if name not in {*kind, "settings"}}
    return {**kind, **entry.get("settings", {}), **rest}
