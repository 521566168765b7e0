"""Other units see the mounts of a resource, unless the unit of the node has its own mount namespace.

There is no systemd here. `unshare` makes what systemd makes: shared mounts for the machine. A unit with an option such
as PrivateTmp= gets a copy of them. This unit sees new mounts of the machine, but the machine does not see mounts of
this unit.
"""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from real_nodes.host_under_test import BELOW_A_SENTINEL, HostUnderTest, bring_online

from quorate.wire.host_channel import Offline, Open, ReportedState

pytestmark = pytest.mark.root

OWN_MOUNTS = ("unshare", "--mount", "--propagation", "slave")


@contextmanager
def running(*words: str) -> Iterator[int]:
    """Run a process with these namespaces, and kill it at the end."""
    ready = ("sh", "-c", "echo; exec sleep 86400")
    with subprocess.Popen((*words, *ready), stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout is not None
            process.stdout.readline()
            yield process.pid
        finally:
            process.kill()


@pytest.mark.parametrize(("unit", "seen"), [((), True), (OWN_MOUNTS, False)], ids=["as_it_is", "with_own_mounts"])
def test_other_units_see_mounts_of_a_resource_unless_the_node_has_own_mounts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, unit: tuple[str, ...], *, seen: bool
) -> None:
    place = tmp_path / "disk"
    place.mkdir()
    monkeypatch.setenv("QUORATE_TEST_MOUNT_POINT", str(place))
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[1] / "helpers"))
    with running("unshare", "--mount", "--propagation", "shared") as machine:
        here = ("nsenter", "--target", str(machine), "--mount")
        sentinel = (*here, *unit, *BELOW_A_SENTINEL, str(tmp_path))
        with running(*here, *OWN_MOUNTS) as other_unit, HostUnderTest(tmp_path, prefix=sentinel) as host:
            data = Path(f"/proc/{other_unit}/root{place}/data")
            service = host.connect()
            bring_online(service, Open("r", "mounting_type:Mounted", "disk", {}))
            assert data.exists() == seen
            service.send(Offline("r", 1))
            service.state(ReportedState.OFFLINE)
            assert not data.exists()
    assert list(place.iterdir()) == []
