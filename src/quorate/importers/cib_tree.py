"""Read the XML of a Pacemaker configuration (CIB), with the line of each element.

The file can come from anybody. Document types and entities are refused, because they could make a small file huge, or
read other files. The tree has a limited depth.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final
from xml.parsers import expat

from quorate.importers.report import Tracked
from quorate.model.problems import Refused, error
from quorate.model.secret_rule import is_secret_name, secrets_in_text

MAX_DEPTH: Final = 40
"""The largest depth of elements in each other. A CIB has about 12."""
CONTAINERS: Final = frozenset(
    {
        *("configuration", "crm_config", "nodes", "resources", "constraints", "fencing-topology", "alerts", "acls"),
        *("tags", "rsc_defaults", "op_defaults", "operations"),
        *("cluster_property_set", "instance_attributes", "meta_attributes", "utilization"),
    }
)
"""The elements that mean nothing by themselves. The report names what is in them."""
WITHOUT_EFFECT: Final = frozenset({"id", "description"})
"""The attributes that every element can have, and that change nothing."""


class Element(Tracked):
    """One element of the CIB. It remembers which of its attributes the importer has asked for."""

    def __init__(self, tag: str, attributes: dict[str, str], line: int, parent: Element | None = None) -> None:
        super().__init__(line)
        self.tag, self.parent = tag, parent
        self.children: list[Element] = []
        self._attributes, self._asked = attributes, set(WITHOUT_EFFECT)
        if tag in CONTAINERS:
            self.accept()

    def take(self, name: str, default: str = "") -> str:
        """Return an attribute. The caller must handle every value that the attribute can have."""
        self._asked.add(name)
        return self._attributes.get(name, default)

    def allow(self, name: str, *values: str) -> None:
        """Accept an attribute if it has one of these values. With another value, it is reported."""
        if self._attributes.get(name) in values:
            self._asked.add(name)

    def all(self, *tags: str) -> list[Element]:
        """Return the children with one of these tags."""
        return [child for child in self.children if child.tag in tags]

    def first(self, tag: str) -> Element:
        """Return the first child with this tag, or an empty element."""
        return next(iter(self.all(tag)), Element(tag, {}, self.line, self))

    def walk(self) -> Iterator[Element]:
        """Yield the element and everything inside it."""
        yield self
        for child in self.children:
            yield from child.walk()

    @property
    def title(self) -> str:
        """The tag and the name of the element, or NAME=VALUE."""
        given = self._attributes
        if self.tag == "nvpair" and "name" in given:
            return _shown(given["name"], given.get("value", ""))
        if self.tag == "op":
            return f"operation {given.get('name', '')}".rstrip()
        return f"{self.tag} {given.get('uname') or given.get('id') or given.get('id-ref', '')}".rstrip()

    @property
    def holder(self) -> str:
        """The title of the nearest element around this one that is no container."""
        around = self.parent
        if around is None or around.tag == "configuration":
            return "the cluster"
        if around.tag in {"rsc_defaults", "op_defaults"}:
            return around.tag
        return around.holder if around.tag in CONTAINERS else around.title

    def parts(self) -> Sequence[Element]:
        """Return the children."""
        return self.children

    def unread_details(self) -> list[str]:
        """Return the attributes that nobody has taken or allowed."""
        return [_shown(name, value) for name, value in self._attributes.items() if name not in self._asked]


def _shown(name: str, value: str) -> str:
    return name if is_secret_name(name) or any(secrets_in_text(value)) else f"{name}={value}"


class _Unsafe(Exception):
    """Raised for XML that no CIB contains."""


def read_cib(data: bytes) -> Element:
    """Return the element `configuration` of a CIB. Raise Refused if the file is no CIB."""
    parser = expat.ParserCreate()
    root = Element("", {}, 0)
    stack = [root]

    def start(tag: str, attributes: dict[str, str]) -> None:
        if len(stack) > MAX_DEPTH:
            raise _Unsafe("too many elements are inside each other")
        stack.append(Element(tag, attributes, parser.CurrentLineNumber, stack[-1]))
        stack[-2].children.append(stack[-1])

    def end(tag: str) -> None:
        del tag
        stack.pop()

    def refuse(*_: object) -> None:
        raise _Unsafe("it has a document type or entities")

    parser.StartElementHandler, parser.EndElementHandler = start, end
    parser.StartDoctypeDeclHandler = parser.EntityDeclHandler = refuse
    try:
        parser.Parse(data, True)
    except (expat.ExpatError, _Unsafe, UnicodeError, ValueError) as problem:
        where = f"line {parser.CurrentLineNumber}"
        raise Refused([error("import_not_xml", where=where, problem=problem)]) from problem
    cib = next((one for one in root.walk() if one.tag == "configuration"), None)
    if cib is None:
        raise Refused([error("import_not_cib")])
    return cib
