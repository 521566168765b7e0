"""Evaluates the rules of Pacemaker location constraints, and converts the ping agent into a node check.

A rule may test a node's name, its permanent attributes, and the attribute that the ping agent sets. Rules on other
transient attributes are not supported.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Mapping
from typing import Any, Final

from quorate.importers.cib_tree import CibElement
from quorate.importers.cib_values import SCORE_INFINITY, NvPairs, parse_score
from quorate.importers.drafts import DraftConfiguration, check_entry, parse_duration_ms, parse_unsigned, sanitize_name
from quorate.importers.pacemaker_primitives import Primitive
from quorate.model.base import MutableState
from quorate.model.cluster.checks import CheckSpec, parse_target
from quorate.model.problems import warning

_COMPARISONS: Final[dict[str, Callable[[Any, Any], bool]]] = {
    **{name: getattr(operator, name) for name in ("eq", "ne", "lt", "gt")},
    "lte": operator.le,
    "gte": operator.ge,
}
_TUNING: Final = ("attempts", "timeout", "interval", "debug")
"""The ping parameters for which a check has its own values."""


class NodeAttributes(MutableState):
    """The Pacemaker node attributes that location rules can test."""

    stored: dict[str, NvPairs]
    """The attributes in the CIB, by node."""
    pings: dict[str, tuple[str, int]] = {}
    """For each ping attribute: its check, and its value if all hosts respond."""
    labels: dict[str, list[str]] = {}
    """The labels that groups need, each with its nodes."""

    def add_ping(self, drafts: DraftConfiguration, element: CibElement, primitive: Primitive) -> None:
        """Convert an `ocf:pacemaker:ping` resource into a node check. `element` is the primitive or its clone."""
        report, given = drafts.report, primitive.parameters()
        hosts = given["host_list"].value.replace(",", " ").split() if "host_list" in given else []
        targets = tuple(f"ping://{host}" for host in hosts if parse_target(f"ping://{host}"))
        if len(targets) < len(hosts) or not hosts:
            report.mark_skipped(element, warning("import_ping_names", name=element.title))
            return
        name = drafts.check_names.preserve(primitive.id, report, primitive.element)
        factor = parse_unsigned(given["multiplier"].value) if "multiplier" in given else 1
        delay_ms = parse_duration_ms(given["dampen"].value) if "dampen" in given else None
        usual = CheckSpec(name=name)
        failures = min(max((delay_ms or 0) // usual.interval_ms, usual.failures), 100)
        drafts.checks[name] = check_entry([*targets], failures=failures)
        self.pings[given["name"].value if "name" in given else "pingd"] = name, (factor or 1) * len(hosts)
        for pair in (*given.values(), *primitive.meta().values()):
            if pair.name in {"host_list", "name", "multiplier", "dampen"}:
                pair.part.accept()
            elif pair.name in {*_TUNING, "interleave", "globally-unique", "clone-node-max"} or pair.value == "Started":
                report.mark_unneeded(pair.part)
        for operation in primitive.operations():
            report.mark_unused(operation, f"which check {name} does not need")
        element.accept()
        report.mark_imported(primitive.element, f"check {name}")

    def equivalent_ping_check(self, rule: CibElement) -> str:
        """If a location rule only tests ping connectivity, return the name of the equivalent node check; else ""."""
        for attribute, (check, best) in self.pings.items():
            if rule.take("score-attribute") == attribute:
                sign, wanted = 1, {(False, True), (True, True)}
            else:
                sign = parse_score(rule.take("score")) or 0
                wanted = {(False, True) if sign > 0 else (True, False)}
            found = {
                (self._evaluate(rule, node, {attribute: "0"}), self._evaluate(rule, node, {attribute: str(best)}))
                for node in self.stored
            }
            if sign and found <= wanted:
                return check
        return ""

    def matching_nodes(self, rule: CibElement) -> list[str] | None:
        """Return the nodes that match a rule, or None if the CIB alone cannot tell."""
        found = {node: self._evaluate(rule, node, {}) for node in self.stored}
        return None if None in found.values() else [node for node, holds in found.items() if holds]

    def referenced_by(self, rule: CibElement) -> list[str]:
        """Return the names of the CIB's permanent node attributes that a rule tests."""
        referenced = {one.take("attribute") for one in rule.walk() if one.tag == "expression"}
        return sorted(name for name in referenced if any(name in pairs for pairs in self.stored.values()))

    def equivalent_label(self, rule: CibElement, banned: list[str]) -> str:
        """If a location rule limits a resource to nodes with one attribute value, return a label for them; else ""."""
        allowed = [node for node in self.stored if node not in banned]
        for one in rule.all("expression") if parse_score(rule.take("score")) == -SCORE_INFINITY else ():
            name, value = one.take("attribute"), one.take("value").casefold()
            nodes = [n for n, pairs in self.stored.items() if name in pairs and pairs[name].value.casefold() == value]
            label = sanitize_name(f"{name}-{value}")
            if nodes and nodes == allowed and self.labels.setdefault(label, nodes) == nodes:
                return label
        return ""

    def _evaluate(self, rule: CibElement, node: str, more: Mapping[str, str]) -> bool | None:
        combine = {"and": all, "or": any}.get(rule.take("boolean-op", "and"))
        values = {name: pair.value for name, pair in self.stored[node].items()} | {"#uname": node, "#kind": "cluster"}
        known = {*values, *more, *self.referenced_by(rule)}
        results = [
            self._evaluate(one, node, more) if one.tag == "rule" else _compare(one, {**values, **more}, known)
            for one in rule.children
        ]
        rule.accept()
        return None if combine is None or not results or None in results else combine(results)


def _compare(expression: CibElement, values: Mapping[str, str], known: set[str]) -> bool | None:
    """Evaluate a Pacemaker rule expression against a node's attribute `values`. Return None if unsupported."""
    name, operation, wanted = (expression.take(word) for word in ("attribute", "operation", "value"))
    kind = expression.take("type", "string" if operation in {"eq", "ne"} else "integer")
    is_plain = expression.tag == "expression" and expression.take("value-source", "literal") == "literal"
    if not is_plain or name not in known or kind not in {"string", "integer", "number"}:
        return None
    expression.accept()
    if operation in {"defined", "not_defined"}:
        return (name in values) == (operation == "defined")
    if (compare := _COMPARISONS.get(operation)) is None:
        return None
    if name not in values:
        return compare(0, 1)
    if kind == "string":
        return compare(values[name].casefold(), wanted.casefold())
    numbers = parse_unsigned(values[name]), parse_unsigned(wanted)
    return None if None in numbers else compare(*numbers)
