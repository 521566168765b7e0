"""Parses the XML of a Pacemaker configuration (CIB), keeping each element's line number.

The file is untrusted. DTDs and entities are rejected, because they allow entity expansion attacks and reading other
files. The nesting depth is limited.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final
from xml.parsers import expat

from quorate.importers.report import BaseSourceItem
from quorate.model.problems import Refused, error
from quorate.model.security.secret_rule import is_secret_name, secrets_in_text

MAX_XML_DEPTH: Final = 40
"""Maximum nesting depth. A CIB has about 12 levels."""
CIB_WRAPPER_TAGS: Final = frozenset(
    {
        *("configuration", "crm_config", "nodes", "resources", "constraints", "fencing-topology", "alerts", "acls"),
        *("tags", "rsc_defaults", "op_defaults", "operations"),
        *("cluster_property_set", "instance_attributes", "meta_attributes", "utilization"),
    }
)
"""Elements with no meaning of their own. The report lists their contents instead."""
IGNORED_ATTRIBUTES: Final = frozenset({"id", "description"})


class CibElement(BaseSourceItem):
    """One element of the CIB. It tracks which of its attributes the importer has read."""

    def __init__(self, tag: str, attributes: dict[str, str], line: int, parent: CibElement | None = None) -> None:
        super().__init__(line)
        self.tag, self.parent = tag, parent
        self.children: list[CibElement] = []
        self._by_tags: dict[tuple[str, ...], list[CibElement]] = {}
        self._attributes, self._read = attributes, set(IGNORED_ATTRIBUTES)
        if tag in CIB_WRAPPER_TAGS:
            self.accept()

    def take(self, name: str, default: str = "") -> str:
        """Return an XML attribute, and mark it as handled so that the import report does not list it."""
        self._read.add(name)
        return self._attributes.get(name, default)

    def allow(self, name: str, *values: str) -> None:
        """Mark the XML attribute `name` as handled if its value is in `values`, so that the import report omits it."""
        if self._attributes.get(name) in values:
            self._read.add(name)

    def all(self, *tags: str) -> list[CibElement]:
        """Return the children with one of these tags. Call this only when the whole file is parsed."""
        if tags not in self._by_tags:  # each primitive looks for templates among all resources
            self._by_tags[tags] = [child for child in self.children if child.tag in tags]
        return [*self._by_tags[tags]]

    def first(self, tag: str) -> CibElement:
        """Return the first child with this tag, or an empty element."""
        return next(iter(self.all(tag)), CibElement(tag, {}, self.line, self))

    def walk(self) -> Iterator[CibElement]:
        """Yield the element and all its descendants."""
        yield self
        for child in self.children:
            yield from child.walk()

    @property
    def title(self) -> str:
        """The element's label in the import report: its tag and ID, or NAME=VALUE for an nvpair."""
        given = self._attributes
        if self.tag == "nvpair" and "name" in given:
            return _shown(given["name"], given.get("value", ""))
        if self.tag == "op":
            return f"operation {given.get('name', '')}".rstrip()
        return f"{self.tag} {given.get('uname') or given.get('id') or given.get('id-ref', '')}".rstrip()

    @property
    def parent_title(self) -> str:
        """The label of the enclosing CIB object in the import report, skipping wrappers such as `operations`."""
        around = self.parent
        if around is None or around.tag == "configuration":
            return "the cluster"
        if around.tag in {"rsc_defaults", "op_defaults"}:
            return around.tag
        return around.parent_title if around.tag in CIB_WRAPPER_TAGS else around.title

    def parts(self) -> Sequence[CibElement]:
        """Return the child elements."""
        return self.children

    def unread_details(self) -> list[str]:
        """Return the XML attributes that the importer has not handled, for the import report."""
        return [_shown(name, value) for name, value in self._attributes.items() if name not in self._read]


def _shown(name: str, value: str) -> str:
    return name if is_secret_name(name) or any(secrets_in_text(value)) else f"{name}={value}"


class _Unsafe(Exception):
    """Raised if the XML contains a DTD or an entity, or is nested too deeply."""


def parse_cib(data: bytes) -> CibElement:
    """Parse a CIB and return its `configuration` element. Raise Refused if the file is not a CIB."""
    parser = expat.ParserCreate("utf-8")  # a converted file can still declare its former encoding
    root = CibElement("", {}, 0)
    stack = [root]

    def start(tag: str, attributes: dict[str, str]) -> None:
        if len(stack) > MAX_XML_DEPTH:
            raise _Unsafe(f"more than {MAX_XML_DEPTH} elements are inside each other")
        stack.append(CibElement(tag, attributes, parser.CurrentLineNumber, stack[-1]))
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
