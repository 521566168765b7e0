"""Clusters that several test files share, one file after the other. So not every file waits for a new one.

The first file that asks for a kind of cluster creates it. The cluster is removed after the last file in a row that uses
it, and after a file with a failed test: the next file then gets a new one. `TOGETHER` in `tests/conftest.py` lists the
files that share a cluster.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Callable, Generator, Iterator
from contextlib import AbstractContextManager
from typing import Any

import pytest
from real_nodes.made_labs import namespaced, on_loopback, quorate, quorate_output
from real_nodes.under_watch import PREFERRED_NODE, Cluster, until

from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV, Scenario

TIMEOUT_S = 60.0


class Shared:
    """The cluster that is shared now. A worker has one at a time."""

    def __init__(self) -> None:
        self.kind = ""
        self.failures_before = 0
        """How many tests had failed when this cluster was created."""
        self._made: Any = None
        self._cleanup = contextlib.ExitStack()

    def get(self, kind: str, make: Callable[[], AbstractContextManager[object]]) -> Any:
        """Return the cluster of this kind. Create it if there is no cluster or one of another kind."""
        if self.kind != kind:
            self.close()
            self._made = self._cleanup.enter_context(make())
            self.kind = kind
        return self._made

    def close(self) -> None:
        """Remove the present cluster."""
        self.kind = ""
        self._cleanup.close()


SHARED = Shared()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None]:
    """Remove a shared cluster if the next test does not use it, or if a test of the last file failed."""
    try:
        yield
    finally:
        is_used = SHARED.kind in getattr(nextitem, "fixturenames", ())
        has_failure = item.session.testsfailed > SHARED.failures_before
        if not is_used or (has_failure and nextitem is not None and nextitem.path != item.path):
            SHARED.close()
            SHARED.failures_before = item.session.testsfailed


@pytest.hookimpl(wrapper=True)
def pytest_sessionfinish() -> Generator[None]:
    """Remove the cluster after an interrupt, too, and also if the end of a fixture fails then."""
    try:
        yield
    finally:
        SHARED.close()


@pytest.fixture(scope="module")
def three_nodes() -> Lab:
    """Three nodes on loopback that vote, without groups."""
    return _reset_lab(SHARED.get("three_nodes", lambda: _voting("d-three", 3)))


@pytest.fixture(scope="module")
def two_nodes() -> Lab:
    """Two nodes on loopback that vote, without groups."""
    return _reset_lab(SHARED.get("two_nodes", lambda: _voting("d-both", 2, console=True)))


@pytest.fixture(scope="module")
def three_machines() -> Cluster:
    """Three nodes in namespaces that vote, and a group with an address and a web server on its preferred owner."""
    made: Cluster = SHARED.get("three_machines", _with_web_server)
    made.until_complete()
    return made


@contextlib.contextmanager
def _voting(name: str, count: int, *, console: bool = False) -> Iterator[Lab]:
    with on_loopback(name, count, console=console) as lab:
        lab.bootstrap(lambda _: None, CLI_ARGV).bring_up()
        yield lab


@contextlib.contextmanager
def _with_web_server() -> Iterator[Cluster]:
    with namespaced("d-machines", 3) as scenario:
        scenario.create_group(PREFERRED_NODE)
        yield Cluster(scenario)


def _reset_lab(lab: Lab) -> Lab:
    """Wait until every node votes, and delete the groups and failures of the last file."""
    names = [machine.name for machine in lab.plan.node_machines]
    until("all nodes vote", lambda: _voters(lab) == names, TIMEOUT_S)
    Scenario(lab, print).reset_failures()
    for group in json.loads(quorate_output(lab, 1, "group", "list", "--json"))["groups"]:
        quorate_output(lab, 1, "group", "delete", "--stop", group["name"], "--yes")
    return lab


def _voters(lab: Lab) -> list[str]:
    done = quorate(lab, 1, "status", "--json")
    return sorted(json.loads(done.stdout)["store"]["voters_up"]) if done.returncode == 0 else []
