"""The sentinel confirms the end of an OCF agent only after the agent's own `stop` has succeeded."""

from __future__ import annotations

import fcntl
import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.under_watch import until

from quorate.model.base import replace
from quorate.node.config.paths import FilePaths
from quorate.node.sentinel.agent_stop import AgentStopper, stop_leftovers
from quorate.node.sentinel.handles import HandleRegistry
from quorate.resource_host.facilities.start_markers import StartMarkerStore
from quorate.resources.ocf.metadata import OCF_ROOT
from quorate.wire.handles import OtherHandle
from quorate.wire.host_channel import Open

AGENT = """#!/bin/sh
case $1 in
  meta-data) echo '<resource-agent name="agent"><parameters><parameter name="at"/></parameters><actions>
    <action name="start"/><action name="stop"/><action name="monitor"/></actions></resource-agent>' ;;
  stop) cd "$OCF_RESKEY_at" && . ./stop ;;
  *) test -e "$OCF_RESKEY_at/change" || exit 7 ;;
esac
"""


class Node:
    """The handles of a node whose resource r has changed more than processes."""

    def __init__(self, directory: Path) -> None:
        self.directory, self.paths = directory, FilePaths(directory)
        self.paths.hosts.mkdir(parents=True)
        self.paths.start_markers.parent.mkdir(parents=True, exist_ok=True)
        self.agents = AgentStopper(self.paths)
        self.handles = HandleRegistry(self.paths.handles, "boot", self.agents)
        self.handles.add(OtherHandle("r"), "shared", "r")

    def start(self, type_name: str, stop: str, timeout_ms: int = 60_000, *, may_use_disk: bool = False) -> None:
        (self.directory / "change").touch()
        (self.directory / "stop").write_text(stop)
        spec = Open("r", type_name, "link", {"at": str(self.directory)}, may_use_disk=False)
        notes = StartMarkerStore(self.paths.start_markers, self.paths.hosts, "shared")
        notes.write(spec, 1, changes_more=True)
        notes.update(replace(spec, may_use_disk=may_use_disk), set())  # the disk is added later, and removed again
        notes.update(
            replace(spec, stored_properties={"at": "/changed", "stop_timeout_ms": timeout_ms}), {"stop_timeout_ms"}
        )

    def has_ended(self) -> bool:
        if (handle := self.handles.terminate(OtherHandle("r"))) >= 0:
            os.close(handle)
        return handle < 0

    def attempt(self) -> bool:
        """Let one attempt run to its end. Return True if the handle is gone."""
        until("an attempt begins", lambda: not self.has_ended() and bool(self.agents.children.running()))
        until("the attempt ends", lambda: self.agents.has_stopped("r") or not self.agents.children.running(), 60.0)
        return self.agents.has_stopped("r") and self.has_ended()

    @property
    def log(self) -> str:
        return (self.paths.log / "agent-stop.log").read_text()


@pytest.fixture
def type_name() -> Iterator[str]:
    provider = Path(tempfile.mkdtemp(prefix="test", dir=OCF_ROOT / "resource.d"))
    (provider / "agent").write_text(AGENT)
    (provider / "agent").chmod(0o755)
    yield f"ocf:{provider.name}:agent"
    shutil.rmtree(provider)


def test_changes_of_a_type_that_is_no_agent_never_count_as_ended(tmp_path: Path) -> None:
    node = Node(tmp_path)
    assert not node.attempt()
    assert "only a reboot undoes" in node.log


@pytest.mark.root
def test_stop_leaves_no_process_and_proves_nothing_about_the_next_start(tmp_path: Path, type_name: str) -> None:
    node = Node(tmp_path)
    node.start(type_name, "rm change; exec 9>lock; flock 9; setsid sleep 600 >/dev/null 2>&1 &")
    assert node.attempt(), node.log
    with (tmp_path / "lock").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    node.handles.forget_stops(has_hosts=True)
    assert not node.has_ended()


@pytest.mark.root
@pytest.mark.parametrize(
    ("stop", "timeout_ms", "cause"),
    [
        ("rm change; exit 1", 60_000, "when it was called with stop"),
        ("rm change; sleep 600", 200, "stop_timeout_ms=200"),
        ("exit 0", 60_000, "still finds the service"),
    ],
)
def test_stop_that_fails_hangs_or_lies_is_no_proof(
    tmp_path: Path, type_name: str, stop: str, timeout_ms: int, cause: str
) -> None:
    node = Node(tmp_path)
    node.start(type_name, stop, timeout_ms)
    assert not node.attempt()
    assert cause in node.log


@pytest.mark.root
def test_stop_is_no_proof_if_the_agent_may_have_lost_its_files_with_a_disk(tmp_path: Path, type_name: str) -> None:
    node = Node(tmp_path)
    node.start(type_name, "rm change", may_use_disk=True)
    assert not node.attempt()
    assert "a disk of the cluster" in node.log


@pytest.mark.root
def test_machine_that_leaves_stops_what_an_agent_has_left_or_says_that_it_cannot(
    tmp_path: Path, type_name: str, capfd: pytest.CaptureFixture[str]
) -> None:
    node = Node(tmp_path)
    node.start(type_name, "exit 1", may_use_disk=True)
    stop_leftovers(node.paths)
    assert "OCF resources that did not stop: 1" in capfd.readouterr().err
    assert "link does not stop" in node.log

    (tmp_path / "stop").write_text("rm change")
    stop_leftovers(node.paths)

    assert not (tmp_path / "change").exists()
    assert "did not stop" not in capfd.readouterr().err
