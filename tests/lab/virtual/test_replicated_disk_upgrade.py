"""A Replicated Disk of release 2.0.1 becomes encrypted in a rolling upgrade, while a program writes."""

import subprocess

from real_nodes.built_packages import ROOT, build_package
from real_nodes.captures import captured
from real_nodes.replicated_disks import BLOCK_IN_CLEAR, check_nothing_in_clear, written_disk
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES

from quorate.lab.plan import SWITCH_MACHINE_NAME
from quorate.model.cluster.versions import VERSION

pytestmark = ON_VIRTUAL_MACHINES

RELEASE, COMMIT = "2.0.1", "c542e138cc3905cc435bc65f58e13d8ad951f3be"


def packets_of_writes(disk) -> list[bytes]:
    primary = disk.until_protected()
    with captured(disk.lab, SWITCH_MACHINE_NAME) as packets:
        disk.until_writing(primary)
    return packets


def test_disk_becomes_encrypted_without_a_full_resync(tmp_path, monkeypatch) -> None:
    (sources := tmp_path / "sources").mkdir()
    subprocess.run(f"git archive {COMMIT} | tar -xC {sources}", shell=True, cwd=ROOT, check=True)
    (sources / ".venv").symlink_to(ROOT / ".venv")
    monkeypatch.setenv("QUORATE_LAB_PACKAGE", str(build_package(tmp_path, RELEASE, "--local", sources=sources)))
    newer = build_package(ROOT / "build/lab", VERSION, "--local")
    with written_disk() as disk:
        machines, primary = disk.machines, disk.until_protected()
        assert any(BLOCK_IN_CLEAR in packet for packet in packets_of_writes(disk))
        full_resyncs = [machines.run(number, "dmesg | grep -ci 'whole bitmap' || true") for number in (1, 2)]
        assert full_resyncs != ["0\n", "0\n"], "the first one"

        for number in (3 - primary, primary):
            machines.copy(number, newer, "/root/newer.deb")
            machines.run(number, "dpkg --force-unsafe-io -i /root/newer.deb", timeout_s=300)
            machines.quorate("node", "upgrade", f"node{number}", "--wait")
            assert disk.until_protected() == primary
        assert len({name for name, _ in disk.reports(primary)}) == 1, "the program has not restarted"
        for number in (3 - primary, primary):
            machines.quorate("node", "restart", f"node{number}", "--wait")
            assert disk.check_nothing_lost()

        check_nothing_in_clear(packets_of_writes(disk))
        assert [machines.run(number, "dmesg | grep -ci 'whole bitmap' || true") for number in (1, 2)] == full_resyncs
