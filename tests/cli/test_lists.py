"""The commands that list objects can leave out what nobody needs."""

from __future__ import annotations

import json

from in_memory.command_line import CommandLine

from quorate.model import keys
from quorate.model.monitoring.incident import Incident


def test_groups_and_resources_are_listed_by_a_part_of_their_names(line: CommandLine) -> None:
    for name in ("web", "Shop"):
        line.run("group", "create", name)
        line.run(
            *("resource", "create", f"{name}-app", "--group", name, "--type", "generic_application"),
            *("--set", "command_line=x", "--set", "user=root"),
        )
    for kind in ("group", "resource"):
        assert "web" in line.run(kind, "list")
        found = line.run(kind, "list", "sho")
        assert "Shop" in found
        assert "web" not in found


def test_only_the_newest_incidents_are_listed_with_a_limit(line: CommandLine) -> None:
    for number in (1, 2):
        incident = Incident(id=str(number), cause="node_lost", began_s=1.0, duration_ms=1, nodes=(1,), summary="x")
        line.do(line.world.put((f"{keys.INCIDENT}{number}", incident)))
    found = json.loads(line.run("incident", "list", "--limit", "1", "--json"))
    assert ([one["id"] for one in found["incidents"]], found["total"]) == (["2"], 2)
    assert "1 of 2 incidents are shown" in line.run("incident", "list", "--limit", "1")
