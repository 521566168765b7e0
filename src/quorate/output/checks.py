"""Formats node checks (tests such as a ping to the gateway) and their results."""

from __future__ import annotations

from collections import Counter
from typing import Final

from quorate.model.base import with_fields
from quorate.model.cluster.checks import CheckSpec
from quorate.model.text.amounts import format_amount
from quorate.model.text.formatting import pluralize
from quorate.output.page import Page, Section, Table
from quorate.output.times import format_utc_time
from quorate.schema.checks import CheckList, CheckView

MAX_NODE_NAMES_PER_ROW: Final = 5


def checks_table(found: CheckList) -> Table:
    """Return a table of node check results, with one row per check and state, and a sample error."""
    rows = []
    for check in found.checks:
        for state, count in sorted(Counter(one.state for one in check.nodes).items()):
            same = [one for one in check.nodes if one.state == state]
            nodes = ", ".join(one.node for one in same) if count <= MAX_NODE_NAMES_PER_ROW else pluralize(count, "node")
            rows.append((check.name, state, nodes, same[0].problem or "-"))
    return Table(("check", "state", "nodes", "last error"), tuple(rows))


def checks_page(found: CheckList) -> Page:
    """Format the results of all node checks."""
    return Page((Section(table=checks_table(found)) if found.checks else Section(sentences=("there are no checks",)),))


def check_page(found: CheckView) -> Page:
    """Format the settings of a node check and its result on each node."""
    spec = with_fields(CheckSpec(name=found.name), found.properties)
    details = (
        ("check", found.name),
        *(("target", target) for target in spec.targets),
        *((name, value) for name in ("user", "description") if (value := getattr(spec, name))),
        (
            "tried",
            f"every {format_amount(spec.interval_ms, 'ms')}, for at most {format_amount(spec.timeout_ms, 'ms')}",
        ),
        ("fails after", f"{pluralize(spec.failures, 'failure')} in a row"),
        ("passes again after", f"{format_amount(spec.recovery_ms, 'ms')} without a failure"),
        ("needed by", ", ".join(found.groups) or "no group"),
    )
    rows = tuple((one.node, one.state, format_utc_time(one.since) or "-", one.problem or "-") for one in found.nodes)
    return Page((Section(details=details), Section(table=Table(("node", "state", "since", "last error"), rows))))
