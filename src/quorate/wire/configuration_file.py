"""Read and write YAML configuration files.

Only maps, lists, strings, numbers, booleans and null are read. YAML 1.1's implicit types do not apply: `no` and `12:30`
are strings, and so is every number that would not keep its spelling, such as `1.10`. So the reader of a value can still
get its text. The parser constructs no Python objects from tags and does not recurse, so it is safe for untrusted files.
It records each value's line number for error messages.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any, Final

from quorate.model.base import MutableState, Value, decode, encode
from quorate.model.kinds import KINDS
from quorate.model.problems import Problem, error, quote_name
from quorate.model.text.amounts import format_size
from quorate.model.text.scalars import guess_scalar
from quorate.schema.configuration import MAX_CONFIGURATION_BYTES, Configuration

MAX_NESTING_DEPTH: Final = 10
"""Maximum nesting depth of maps and lists. A valid configuration has at most 7."""
MAX_VALUES_PER_FILE: Final = 150_000
"""Maximum number of values in a file. A value with a long path is charged one extra per
`PATH_CHARS_COUNTED_AS_VALUE`."""
PATH_CHARS_COUNTED_AS_VALUE: Final = 200
MAX_REPORTED_PROBLEMS: Final = 50
TAB: Final = "\t"
MAX_INLINE_LIST_CHARS: Final = 90

_NO_BREAK_SPACE: Final = re.compile(r"(^ *+-?|:)\xa0", re.MULTILINE)
_NULLS: Final = frozenset({"", "~", "null", "Null", "NULL"})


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

    data, content = text.encode(), ParsedConfigurationFile()
    if len(data) > MAX_CONFIGURATION_BYTES:
        too_large = error("file_too_large", source="the file", maximum=format_size(MAX_CONFIGURATION_BYTES))
        return ParsedConfigurationFile(problems=[too_large], is_whole=False)
    reader = _Reader(content, text.splitlines())
    try:
        for event in parse(data, CSafeLoader):
            reader.take(event)
            if len(content.problems) >= MAX_REPORTED_PROBLEMS or reader.too_much:
                content.is_whole = False
                break
    except YAMLError as fault:
        mark = fault.problem_mark if isinstance(fault, MarkedYAMLError) else None
        line = mark.line if mark is not None else data.count(b"\n", 0, getattr(fault, "position", 0))
        why = fault.problem if isinstance(fault, MarkedYAMLError) else str(fault).splitlines()[0]
        content.problems += _invisible_problems(text) or [error("file_not_yaml", where=f"line {line + 1}", problem=why)]
        content.is_whole = False
    if not reader.has_map and not content.problems:
        return ParsedConfigurationFile(problems=[error("file_empty")], is_whole=False)
    return content


def _invisible_problems(text: str) -> list[Problem]:
    """Name the tabs and no-break spaces that stand where YAML needs spaces, because an editor does not show them."""
    if found := _NO_BREAK_SPACE.search(text):
        return [error("file_has_no_break_space", where=f"line {text.count('\n', 0, found.end()) + 1}")]
    starts = enumerate((line[: len(line) - len(line.lstrip())] for line in text.splitlines()), 1)
    places = [f"line {number}, column {start.index(TAB) + 1}" for number, start in starts if TAB in start]
    return [error("file_has_tab", where=place) for place in places[:MAX_REPORTED_PROBLEMS]]


class _Reader:
    def __init__(self, content: ParsedConfigurationFile, source: list[str]) -> None:
        self._content, self._source = content, source
        self._problems = content.problems
        self._open: list[_OpenContainer] = []
        self._values = 0
        self.has_map = self.too_much = False

    def take(self, event: Any) -> None:  # noqa: ANN401 - the library has no types
        line = event.start_mark.line + 1
        if getattr(event, "anchor", None) or getattr(event, "tag", None):
            self._problems.append(
                error("file_feature_unsupported", where=f"line {line}", feature="anchors, aliases and tags")
            )
        match type(event).__name__:
            case "ScalarEvent":
                text = event.value
                self._add(text if event.style else None if text in _NULLS else guess_scalar(text), text, line)
                if self._folds_continuation(event):
                    self._problems.append(error("file_continuation_folded", where=f"line {line}"))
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

    def _folds_continuation(self, event: Any) -> bool:  # noqa: ANN401 - the library has no types
        """Return True if YAML has made a space of the line break after a backslash. A shell would keep that space."""
        if event.style == '"' or "\\ " not in event.value:  # in double quotes, YAML itself joins such lines
            return False
        written = "\n".join(self._source[event.start_mark.line : event.end_mark.line])
        written = written.rstrip() if event.style in {"|", ">"} else f"{written}\n"
        return bool(written.count("\\\n") > event.value.count("\\\n"))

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
            if value is not None and self.has_map:  # a last line `---` begins a document, but an empty one
                self._problems.append(
                    error("file_feature_unsupported", where=f"line {line}", feature="several documents in one file")
                )
            elif isinstance(value, dict):
                self._content.data, self.has_map = value, True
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
    text = dump(plain, Dumper=Dumper, sort_keys=False, allow_unicode=True, width=-1, default_flow_style=False)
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
