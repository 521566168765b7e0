"""The work of an import grows with the size of its file, and no faster."""

from __future__ import annotations

import sys

import pytest
from foreign_configurations import installed_type

from quorate.importers.keepalived import import_keepalived
from quorate.importers.pacemaker import import_pacemaker
from quorate.model.problems import Refused


def lines_executed(services: int) -> int:
    """Count the work of an import. Unlike a time, this does not depend on the load of the machine."""
    resources = "".join(f'<primitive id="r{n}" class="systemd" type="u{n}"/>' for n in range(2 * services))
    constraints = "".join(
        f'<rsc_location id="l{n}" rsc="r{n}" node="n1" score="-INFINITY"/>'
        f'<rsc_colocation id="c{n}" rsc="r{n}" with-rsc="r{n + 1}" score="INFINITY"/>'
        f'<rsc_order id="o{n}" first="r{max(n - 1, 1)}" then="r{n}"/>'
        for n in range(0, 2 * services, 2)
    )
    nodes = '<node id="1" uname="n1"/><node id="2" uname="n2"/>'
    cib = f"<configuration><nodes>{nodes}</nodes><resources>{resources}</resources><constraints>{constraints}"
    count, previous = 0, sys.gettrace()

    def trace(frame: object, *_: object) -> object:
        nonlocal count
        count += 1
        return trace if "/importers/" in frame.f_code.co_filename else None

    sys.settrace(trace)
    try:
        import_pacemaker(f"{cib}</constraints></configuration>".encode(), "it", installed_type)
    finally:
        sys.settrace(previous)
    return count


def test_four_times_the_services_are_four_times_the_work() -> None:
    lines_executed(1)  # loads the modules
    assert lines_executed(200) < 4.2 * lines_executed(50)


@pytest.mark.parametrize(
    ("text", "told"),
    [("a {\n" * 21, "more than 20 blocks"), (f"$A={'x' * 100_000}\n" + "a $A\n" * 400, "more than 32 MiB")],
    ids=["depth", "variables"],
)
def test_refusal_names_the_limit(text: str, told: str) -> None:
    with pytest.raises(Refused, match=told):
        import_keepalived(text, "it")


def test_converted_cib_can_still_declare_its_former_encoding() -> None:
    cib = '<?xml version="1.0" encoding="ISO-8859-1"?><configuration><für/></configuration>'
    assert "für" in import_pacemaker(cib.encode(), "it", installed_type).text
