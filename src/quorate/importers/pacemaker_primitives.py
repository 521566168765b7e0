"""The primitives of a CIB, each resolved with its template and inherited values."""

from __future__ import annotations

from quorate.importers.cib_tree import CibElement
from quorate.importers.cib_values import NvPairs, read_nvpairs
from quorate.importers.report import ImportReport


class Primitive:
    """A Pacemaker primitive. Its own values take precedence over those of its template, group and cluster."""

    def __init__(self, report: ImportReport, cib: CibElement, element: CibElement) -> None:
        self.element, self.id = element, element.take("id")
        self._report, self._defaults = report, cib.first("rsc_defaults")
        wanted = element.take("template")
        templates = [one for one in cib.first("resources").all("template") if one.take("id") == wanted][:1]
        self._sources = [element, *templates]
        described = self._sources[-1]
        described.accept()
        self.resource_class, self.agent = described.take("class"), described.take("type")
        """The resource class, such as `ocf` or `systemd`, and the agent or unit."""
        self.provider = described.take("provider") if self.resource_class == "ocf" else ""
        described.allow("provider", "heartbeat", "pacemaker", "")  # old tools wrote a provider for every class

    def parameters(self) -> NvPairs:
        """Return the instance attributes, which are the agent's parameters."""
        return read_nvpairs(self._report, "instance_attributes", *self._sources)

    def utilization(self) -> NvPairs:
        """Return the utilization attributes: how much of a node's capacity the resource needs."""
        return read_nvpairs(self._report, "utilization", *self._sources)

    def meta(self) -> NvPairs:
        """Return the meta attributes, including inherited ones."""
        around, inherited = self.element.parent, list[CibElement]()
        while around is not None and around.tag != "resources":
            inherited.append(around)
            around = around.parent
        return read_nvpairs(self._report, "meta_attributes", *self._sources, *inherited, self._defaults)

    def operations(self) -> list[CibElement]:
        """Return the operations, the resource's own before its template's."""
        return [one for source in self._sources for one in source.first("operations").all("op")]
