"""The disk of a lab machine loses what a real one loses, and ends with its machine."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import LAB_DIRECTORY_ENV_VAR
from quorate.lab.shared_disks import SharedDisks, disk_path

pytestmark = pytest.mark.root

WRITE = """
echo old >changed; echo kept >synced; sync changed synced .
echo lost >unsynced; echo lost >new; mv new renamed; sync .
echo new >>changed; touch unnamed
"""
"""The names `unsynced` and `renamed` reach the disk, but not their data."""
AFTERWARDS = "changed: old\nrenamed: \nsynced: kept\nunsynced: \n"
READ = 'for file in *; do [ -d "$file" ] || echo "$file: $(cat "$file")"; done'


@pytest.fixture
def directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    monkeypatch.setenv(LAB_DIRECTORY_ENV_VAR, str(tmp_path / "lab"))
    yield tmp_path / "lab"
    destroy_lab(tmp_path / "lab")


def shell(lab: Lab, script: str) -> str:
    done = backends.run(lab.backend, lab.machine(1), ("sh", "-ec", script), timeout_s=60.0, capture=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def loop_devices(directory: Path) -> list[str]:
    listed = subprocess.check_output(("losetup", "--list", "--noheadings", "--output", "BACK-FILE"), text=True)
    return [line for line in listed.splitlines() if line.startswith(f"{directory}/")]


@pytest.mark.parametrize(
    ("systemd", "place"),
    [
        (False, "/var/lib/quorate"),
        (False, "/var/lib/database"),
        pytest.param(True, "/srv/test", marks=pytest.mark.soak),
    ],
)
def test_power_loss_keeps_synced_data_and_loses_the_rest(directory: Path, systemd: bool, place: str) -> None:
    lab = Lab.create("disk", 1, "default", namespaces=True, systemd=systemd)
    if systemd:  # its journal would sync the last name
        shell(lab, "kill -STOP $(systemctl show --value -p MainPID systemd-journald)")
    shell(lab, f"mkdir -p {place} /var/log/quorate; cd {place}; {WRITE} echo last >/var/log/quorate/test.log")
    lab.power_off(1)
    assert systemd or (directory / "node1/log/test.log").read_text() == "last\n"
    lab.power_on(1, None)
    assert shell(lab, f"cd {place}; {READ}") == AFTERWARDS


def test_power_loss_drops_unsynced_data_of_a_shared_disk(directory: Path) -> None:
    lab = Lab.create("disk", 1, "default", namespaces=True)
    disks, mount = SharedDisks(lab, ["one"]), f"mount --mkdir -o commit=600 {disk_path('one')} /run/one; cd /run/one"
    disks.attach(1)
    shell(lab, f"{mount}; {WRITE}")
    disks.power_off(1)
    lab.power_on(1, None)
    disks.attach(1)
    assert shell(lab, f"{mount}; {READ}") == AFTERWARDS
    destroy_lab(directory)
    until("no loop device is left", lambda: not loop_devices(directory))


def test_disks_end_with_their_lab_although_a_later_lab_still_runs(
    directory: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    Lab.create("first", 1, "default", namespaces=True)
    assert loop_devices(directory)
    monkeypatch.setenv(LAB_DIRECTORY_ENV_VAR, str(tmp_path / "later"))
    later = Lab.create("later", 1, "default", namespaces=True)
    try:
        destroy_lab(directory)
        until("no loop device is left", lambda: not loop_devices(directory))
    finally:
        destroy_lab(later.directory)
