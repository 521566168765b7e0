"""Renders a group's dependencies in DOT, for Graphviz.

Each resource is a box above its dependencies, and shows its state by a word, a color and a border style. Edges to
several required dependencies pass through an *and* vertex, and edges to alternatives through an *or* vertex. A dotted
edge is an ordering constraint without a dependency (`starts_after`).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from quorate.model.resources.dependency import transitive_closure
from quorate.model.resources.workload import DisplayResourceState
from quorate.model.text.formatting import humanize_identifier, printable_text
from quorate.schema.dependencies import DependencyView, GroupDependencies

_FAILED: Final = 'fillcolor="#fce8e6", color="#b3261e", penwidth=2.4'
_CHANGING: Final = 'fillcolor="#e8f0fe", color="#1a56b0", style="rounded,filled,dashed"'
_STYLES: Final[Mapping[DisplayResourceState, str]] = {
    "online": 'fillcolor="#e6f4ea", color="#1e7a3c"',
    "offline": 'fillcolor="#f1f3f4", color="#5f6368", style="rounded,filled,dotted"',
    "failed": _FAILED,
    "unable_to_stop": _FAILED,
    "starting": _CHANGING,
    "stopping": _CHANGING,
    "suspended": _CHANGING,
}
_JUNCTION: Final = "shape=ellipse, style=solid, fontsize=11, width=0, height=0, margin=0.03"
_ESCAPES: Final = str.maketrans({"\\": "\\\\", '"': '\\"', "&": "&amp;"})
r"""Graphviz expands sequences such as `\N` and `&lt;` in a label."""


def dependency_graph(found: GroupDependencies, about: str = "") -> str:
    """Return a group's dependencies as DOT.

    If `about` names a resource, the graph highlights it and shows only what is connected to it.
    """
    shown = {one.resource: one for one in found.resources}
    title = f"group {found.group}" if shown else f"group {found.group} has no resources"
    if about in shown:
        shown, title = _connected(shown, about), f"dependencies of {about} in group {found.group}"
    statements = [
        f'graph [label={_quoted(title)}, labelloc=t, fontname="sans-serif"]',
        'node [shape=box, style="rounded,filled", fontname="sans-serif"]',
    ]
    for name, one in shown.items():
        emphasis = ", peripheries=2" if name == about else ""
        statements.append(
            f"{_quoted(name)} [label={_quoted(name, humanize_identifier(one.state))}, {_STYLES[one.state]}{emphasis}]"
        )
    statements += [statement for one in shown.values() for statement in _edges(one, shown)]
    return "digraph dependencies {\n" + "".join(f"  {statement}\n" for statement in statements) + "}\n"


def _connected(members: Mapping[str, DependencyView], about: str) -> dict[str, DependencyView]:
    linked: dict[str, set[str]] = {name: set() for name in members}
    for name, one in members.items():
        for other in (*one.depends_on, *one.starts_after):
            if other in linked:
                linked[name].add(other)
                linked[other].add(name)
    kept = transitive_closure(about, linked.__getitem__)
    return {name: one for name, one in members.items() if name in kept}


def _edges(one: DependencyView, shown: Mapping[str, DependencyView]) -> Iterator[str]:
    """Yield the DOT statements for one resource's edges, including the *and* and *or* vertices that they need."""
    resource = needs_all = _quoted(one.resource)
    if len(one.parts) > 1:
        needs_all = _quoted(one.resource, "and")
        yield f'{needs_all} [label="and", {_JUNCTION}]'
        yield f"{resource} -> {needs_all} [arrowhead=none]"
    for number, part in enumerate(one.parts):
        needs_one = needs_all
        if len(part) > 1:
            needs_one = _quoted(one.resource, f"or {number}")
            yield f'{needs_one} [label="or", {_JUNCTION}]'
            yield f"{needs_all} -> {needs_one} [arrowhead=none]"
        yield from (f"{needs_one} -> {_quoted(other)}" for other in part if other in shown)
    yield from (f"{resource} -> {_quoted(other)} [style=dotted]" for other in one.starts_after if other in shown)


def _quoted(*lines: str) -> str:
    return '"' + "\\n".join(printable_text(line).translate(_ESCAPES) for line in lines) + '"'
