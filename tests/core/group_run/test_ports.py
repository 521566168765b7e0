"""A new owner notices a port that the resource had on its previous owner."""

from __future__ import annotations

from typing import Any

import pytest
from in_memory.small_views import Cluster

from quorate.control.queries.unserved_clients import unserved_client_problems
from quorate.core.group_run.start_order import StartOrder
from quorate.core.view.dirty_groups import DirtyGroups
from quorate.model.base import decode
from quorate.model.records import Put
from quorate.model.resources.workload import GroupStatus, ListeningPort, ProcessObservation, ResourceFlags
from quorate.node.daemon.decisions.group_owner import LocalGroupManager


class Moving(Cluster):
    """A group with the resource r, and the real decisions of its owner."""

    def __init__(self, **spec: Any) -> None:
        super().__init__()
        self.group()
        self.resource("r", **spec)
        self.number, self.now = 0, 0.0

    def start_on(self, node: int) -> None:
        self.number += 1
        self.assigned(node, number=self.number)
        self.restart_daemon()

    def restart_daemon(self) -> None:
        self.owner = LocalGroupManager(self.view.assignments["g"].record.owner, self.view, DirtyGroups(), lambda: 0.0)

    def listens(self, *ports: str, is_complete: bool = True, hang: str = "") -> list[str]:
        """Report that r is online with these ports. Return the problems in the status."""
        found = tuple(ListeningPort(address=one.split()[0], port=int(one.split()[1])) for one in ports)
        seen = ProcessObservation(ports=found, is_complete=is_complete, hang=hang)
        self.owner.on_resource_state("g", "r", "online", "", ResourceFlags(processes=seen))
        self.now += 1
        self.owner.run("g", self.now, f"{self.owner.node}.a", StartOrder(self.view, 0.0), lease_valid=True, up=True)
        request = self.owner.report_status(self.now)
        for write in request.writes if request is not None else ():
            assert isinstance(write, Put)
            self.put(write.key, decode(write.value, GroupStatus))
        return [one.what for one in unserved_client_problems(self.view, 0.0)]


def missing(ports: str, node: int = 2) -> list[str]:
    return [f"resource r is online on node n{node}, but does not listen at {ports}, as it did on node n1"]


def test_missing_port_is_reported_after_the_start_and_on_later_owners_until_it_is_back() -> None:
    cluster = Moving()
    cluster.start_on(1)
    assert cluster.listens(":: 80", ":: 443") == []
    cluster.start_on(2)
    assert cluster.listens(":: 80", is_complete=False) == []
    assert cluster.listens(":: 80") == missing("[::]:443")
    cluster.restart_daemon()
    assert cluster.listens(":: 80") == missing("[::]:443")
    cluster.start_on(3)
    assert cluster.listens() == missing("[::]:80 and [::]:443", 3)
    assert cluster.listens(":: 80", ":: 443") == []


@pytest.mark.parametrize(
    ("before", "after", "problems"),
    [
        ("10.0.0.1 80", "10.0.0.2 80", []),
        ("127.0.0.1 80", "::1 80", []),
        ("0.0.0.0 80", "127.0.0.1 80", missing("0.0.0.0:80")),
        ("0.0.0.0 80", "0.0.0.0 81", missing("0.0.0.0:80")),
    ],
)
def test_address_may_differ_unless_only_loopback_is_left(before: str, after: str, problems: list[str]) -> None:
    cluster = Moving()
    cluster.start_on(1)
    cluster.listens(before)
    cluster.start_on(2)
    assert cluster.listens(after) == problems


@pytest.mark.parametrize("spec", [{"type": "scheduled_job"}, {"stored_properties": {"port": 80, "port@2": 81}}])
def test_ports_that_can_differ_by_design_are_not_compared(spec: dict[str, Any]) -> None:
    cluster = Moving(**spec)
    cluster.start_on(1)
    cluster.listens(":: 80")
    cluster.start_on(2)
    assert cluster.listens(":: 81") == []


def test_intended_change_gives_no_warning_or_ends_it() -> None:
    cluster = Moving()
    cluster.start_on(1)
    cluster.listens(":: 80")
    assert cluster.listens(":: 81") == [], "on the same node"
    cluster.resource("r", stored_properties={"port": 82})
    cluster.start_on(2)
    assert cluster.listens(":: 82") == [], "with other properties"
    cluster.start_on(3)
    assert cluster.listens(":: 83")
    cluster.resource("r", stored_properties={"port": 82}, ignored_ports=("80-82",))
    assert cluster.listens(":: 83") == []
    cluster.resource("r", stored_properties={"port": 82})
    assert cluster.listens(":: 83") == [], "the port is forgotten"


def test_hang_is_reported_and_an_unchanged_observation_is_not_written() -> None:
    cluster = Moving()
    cluster.start_on(1)
    cluster.listens(":: 80", is_complete=False)
    revision = cluster.revision
    assert (cluster.listens(":: 80"), cluster.revision) == ([], revision)
    assert cluster.listens(":: 80", hang="it is stopped") == ["resource r is online on node n1, but it is stopped"]
