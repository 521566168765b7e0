"""Virtual machines of libvirt on the nodes of a lab, without hardware virtualization."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from foreign_configurations import cib, primitive
from kit_cases import LIBVIRT
from real_nodes.captures import captured
from real_nodes.made_labs import namespaced, quorate, quorate_output
from real_nodes.readiness import check_no_false_warning
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.plan import SHARED_MOUNT_POINT
from quorate.resources.virtual_machine import VIRSH_METADATA_OPTIONS

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.needs("systemd", "libvirt", "qemu", "tpm", "procps", "ssh"),
]

TIMEOUT_S = 60.0
SERIAL = "/run/serial"
IMPORTED_SERIAL = "/run/imported-serial"

SECRET = b"secret of the guest"
GUEST = (
    bytes.fromhex(
        "ba f8 03"  # use the serial port
        "b0 42 ee"  # write "B" once, at the boot
        "b0 2e ee b9 ff ff e2 fe eb f6"  # write "." again and again, with pauses
    ).ljust(100, b"\0")
    + (SECRET * 10).ljust(410, b"\0")
    + b"\x55\xaa"
)
"""The first sector of a disk, which contains a whole operating system."""

SSH = f"""
printf 'IdentityFile {SHARED_MOUNT_POINT}/key\\nStrictHostKeyChecking no\\nUserKnownHostsFile /dev/null\\n' \\
    >/etc/ssh/ssh_config.d/lab.conf
mkdir -p /run/sshd
/usr/sbin/sshd -f /dev/null -h {SHARED_MOUNT_POINT}/key -o StrictModes=no -o SetEnv=HOME=/run \\
    -o AuthorizedKeysFile={SHARED_MOUNT_POINT}/key.pub
"""
"""Lets root of each node log in on the others."""

DEFINITION = f"""
<domain type="qemu">
  <name>guest</name><uuid>5a1de5c3-5a08-4b0c-9d07-9b8c0e0f8a11</uuid>
  <memory unit="MiB">32</memory><vcpu>1</vcpu>
  <os><type arch="x86_64" machine="pc">hvm</type></os>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <disk type="file" device="disk">
      <driver name="qemu" type="raw" cache="none"/><source file="{SHARED_MOUNT_POINT}/disk"/>
      <target dev="hda" bus="ide"/>
    </disk>
    <serial type="file"><source path="{SERIAL}"/></serial>
  </devices>
</domain>
"""


def run(lab: Lab, node: int, *words: str) -> str:
    done = backends.run(lab.backend, lab.machine(node), words, timeout_s=TIMEOUT_S, capture=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def output_of_guest(lab: Lab, node: int, serial: str = SERIAL) -> str:
    return run(lab, node, "sh", "-c", f"cat {serial} || true")


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """Three nodes. The guest can run on the first two."""
    with namespaced("machines") as scenario:
        made, shared = scenario.lab, Path(scenario.lab.directory / "shared")
        (shared / "disk").write_bytes(GUEST)
        (shared / "guest.xml").write_text(DEFINITION)
        machines = [made.machine(number) for number in (1, 2)]
        hosts = "\n".join(f"{machine.networks[0].address(machine.host)} {machine.name}" for machine in machines)
        run(made, 1, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{SHARED_MOUNT_POINT}/key")
        for number in (1, 2):
            run(made, number, "sh", "-ec", SSH)
            run(made, number, "sh", "-c", LIBVIRT, "sh", str(number), hosts)
        settings = {
            "domain": "guest",
            "definition": f"{SHARED_MOUNT_POINT}/guest.xml",
            "migrate_to": "qemu+ssh://{node}/system",
            "migration_options": "--unsafe",
            "stop_grace_s": "1",
            "is_alive_poll_interval_ms": "1000",
        }
        words = [word for name, value in settings.items() for word in ("--set", f"{name}={value}")]
        quorate_output(made, 1, "group", "create", "guests", "--preferred", "node1")
        owners = ("--possible-owner", "node1", "--possible-owner", "node2")
        options = ("--group", "guests", "--type", "Virtual Machine", *owners)
        quorate_output(made, 1, "resource", "create", "guest", *options, *words)
        quorate_output(made, 1, "group", "start", "guests", "--wait")
        yield made


def test_virtual_machine_moves_to_another_node_without_a_restart(lab: Lab) -> None:
    until("the guest runs", lambda: "B." in output_of_guest(lab, 1), TIMEOUT_S)
    with captured(lab, "node2") as packets:
        quorate_output(lab, 1, "group", "move", "guests", "--to", "node2", "--wait")
    until("the guest runs on node2", lambda: "." in output_of_guest(lab, 2), TIMEOUT_S)
    assert "B" not in output_of_guest(lab, 2)
    assert sum(len(packet) for packet in packets if (22).to_bytes(2) == packet[22:24]) > 200_000
    assert SECRET not in b"".join(packets)
    check_no_false_warning(lab, "guests")


def test_migration_in_clear_is_refused(lab: Lab) -> None:
    clear = "migrate_to=qemu+tcp://{node}/system"
    refused = quorate(lab, 1, "add", "clear", "--vm", f"{SHARED_MOUNT_POINT}/guest.xml", clear)
    assert "qemu+tcp does not encrypt" in " ".join(refused.stderr.split())


def test_machine_that_runs_already_is_not_added_on_another_node(lab: Lab) -> None:
    refused = quorate(lab, 1, "add", "twice", "--vm", f"{SHARED_MOUNT_POINT}/guest.xml", "domain=guest")
    assert "already runs on node2" in refused.stderr


def test_virtual_machine_with_memory_older_than_its_disks_starts_anew(lab: Lab) -> None:
    """Somebody moves the machine by hand, so the cluster starts it again. Later, the group moves to the same node."""
    old = ("--live", "--key", "quorate", "--set", '<moved assignment="1"/>')
    run(lab, 2, "virsh", "metadata", "guest", *VIRSH_METADATA_OPTIONS, *old)
    with captured(lab, "node2") as packets:
        run(lab, 2, "virsh", "migrate", "--live", "--suspend", "--unsafe", "guest", "qemu+ssh://node1/system")
    assert SECRET in b"".join(packets), "virsh alone sends the memory beside ssh"
    until("the guest runs again on node2", lambda: "B." in output_of_guest(lab, 2), TIMEOUT_S)
    assert output_of_guest(lab, 1) == "", "its old memory waits on node1"
    quorate_output(lab, 2, "group", "move", "guests", "--to", "node1", "--wait")
    until("the guest starts anew on node1", lambda: "B." in output_of_guest(lab, 1), TIMEOUT_S)


def test_machine_keeps_running_if_its_health_check_gets_no_response(lab: Lab) -> None:
    before = run(lab, 1, "pgrep", "qemu-system")
    run(lab, 1, "pkill", "-STOP", "libvirtd")
    try:
        for _ in range(2):  # as their timeout would
            until(
                "a check is killed",
                lambda: "killed" in run(lab, 1, "sh", "-c", "pkill -KILL -e virsh || true"),
                TIMEOUT_S,
            )
    finally:
        run(lab, 1, "pkill", "-CONT", "libvirtd")
    assert run(lab, 1, "pgrep", "qemu-system") == before


def test_machine_keeps_running_while_libvirt_pauses_it_for_a_dump(lab: Lab) -> None:
    """A snapshot pauses it in the same way. This dump lasts until somebody reads the pipe."""
    before = run(lab, 1, "pgrep", "qemu-system")
    dump = "mkfifo /run/dump; exec 3<>/run/dump; virsh dump --memory-only guest /run/dump"
    run(lab, 1, "sh", "-c", f"({dump}) </dev/null >/dev/null 2>&1 &")
    until("it is paused", lambda: "(dumping)" in run(lab, 1, "virsh", "domstate", "--reason", "guest"), TIMEOUT_S)
    note_check = "pgrep -f '^virsh .*domstate' >>/run/checks"
    run(lab, 1, "sh", "-c", f"until {note_check} && [ $(sort -u /run/checks | wc -l) -gt 2 ]; do :; done")
    assert run(lab, 1, "pgrep", "qemu-system") == before
    run(lab, 1, "cp", "/run/dump", "/dev/null")
    until("it runs again", lambda: run(lab, 1, "virsh", "domstate", "guest").strip() == "running", TIMEOUT_S)


def test_imported_machine_migrates_although_its_name_is_the_id_of_another_machine(lab: Lab) -> None:
    """virsh interprets a numeric name as a domain ID. It also rejects a repeated option, here `--live`."""
    shared, other = lab.directory / "shared", run(lab, 1, "virsh", "domid", "guest").strip()
    own = DEFINITION.replace(">guest<", f">{other}<").replace("8a11", "8a12").replace('/disk"', '/imported"')
    (shared / f"{other}.xml").write_text(own.replace(SERIAL, IMPORTED_SERIAL))
    (shared / "imported").write_bytes(GUEST)
    given = f"config={SHARED_MOUNT_POINT}/{other}.xml migration_transport=ssh migrate_options=--live~--unsafe"
    machine = primitive("imported", "ocf:heartbeat:VirtualDomain", given, "allow-migrate=true")
    places = (
        '<rsc_location id="a" rsc="imported" node="node1" score="100"/>'
        '<rsc_location id="b" rsc="imported" node="node3" score="-INFINITY"/>'
    )
    (shared / "cib.xml").write_text(cib(machine, places, "stonith-enabled=false", nodes="node1 node2 node3"))
    imported = quorate_output(lab, 1, "config", "import", "pacemaker", f"{SHARED_MOUNT_POINT}/cib.xml")
    (shared / "cluster.yaml").write_text(imported)
    quorate_output(lab, 1, "apply", "-f", f"{SHARED_MOUNT_POINT}/cluster.yaml")
    quorate_output(lab, 1, "group", "start", "imported", "--to", "node1", "--wait")
    until("it runs", lambda: "B." in output_of_guest(lab, 1, IMPORTED_SERIAL), TIMEOUT_S)

    quorate_output(lab, 1, "group", "move", "imported", "--to", "node2", "--wait")
    until("it runs on node2", lambda: "." in output_of_guest(lab, 2, IMPORTED_SERIAL), TIMEOUT_S)
    assert "B" not in output_of_guest(lab, 2, IMPORTED_SERIAL)
    assert run(lab, 1, "virsh", "domid", "guest").strip() == other


def test_machine_with_a_local_tpm_and_uefi_is_refused_and_its_tpm_outlasts_a_stop(lab: Lab) -> None:
    uefi = '<loader readonly="yes" type="pflash">/usr/share/OVMF/OVMF_CODE_4M.fd</loader>'
    uefi += '<nvram template="/usr/share/OVMF/OVMF_VARS_4M.fd"/>'
    (lab.directory / "shared/sealed.xml").write_text(
        f"""<domain type="qemu"><name>sealed</name><memory unit="MiB">64</memory>
        <os><type arch="x86_64" machine="q35">hvm</type>{uefi}</os><features><acpi/></features>
        <devices><tpm model="tpm-tis"><backend type="emulator" version="2.0"/></tpm></devices></domain>"""
    )
    add = ("add", "sealed", "--vm", f"{SHARED_MOUNT_POINT}/sealed.xml", "stop_grace_s=0")
    paths = "/var/lib/libvirt/qemu/nvram/sealed_VARS.fd,/var/lib/libvirt/swtpm"
    assert f"disposable_paths={paths}" in quorate(lab, 1, *add).stderr
    quorate_output(lab, 1, *add, "--possible-owner", "node2")
    states = ("find", "/var/lib/libvirt/swtpm", "-name", "*.permall")
    assert len(before := run(lab, 2, *states).split()) == 1
    quorate_output(lab, 1, "group", "stop", "sealed", "--wait")
    assert run(lab, 2, *states).split() == before
    quorate_output(lab, 1, "group", "start", "sealed", "--wait")
    assert run(lab, 2, *states).split() == before
    quorate_output(lab, 1, "resource", "set", "sealed/server", "--possible-owner", "node1,node2")
    assert "sealed_VARS.fd" in quorate(lab, 1, "group", "move", "sealed", "--to", "node1").stderr
    quorate_output(lab, 1, "remove", "sealed", "--yes")


def test_virtual_machine_ends_with_the_lease_of_its_node(lab: Lab) -> None:
    lab.partition(1, "others")
    until("the guest has ended", lambda: not run(lab, 1, "sh", "-c", "pgrep qemu-system || true"), TIMEOUT_S)
