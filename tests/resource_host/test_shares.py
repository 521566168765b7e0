"""The resource types NFS Share and Samba Share: real servers on a loop device, and real clients.

The resource host has a network of its own. So every server has its usual port, and can wait for an address that the
node does not have yet.
"""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from real_nodes.host_under_test import HostUnderTest, ServiceEnd, bring_online, processes_with
from real_nodes.under_watch import until

from quorate.adapters.encryption import generate_key, keyring_from_file
from quorate.adapters.process.proc import stat_fields
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import check_properties, resolve_properties
from quorate.model.security.secret import resource_associated_data
from quorate.resources.storage import nfs_share, samba_share
from quorate.resources.storage.file_share import RUN_DIRECTORY, FileShare
from quorate.resources.storage.nfs_share import NfsShare
from quorate.resources.storage.samba_share import SambaShare
from quorate.sdk.memory import MemoryContext, World
from quorate.sdk.resource_type import CannotComeOnlineHere
from quorate.wire.host_channel import Offline, Online, Open, ReportedState

ADDRESS = "192.0.2.80"
NETWORK = 'ip link set lo up; ip address add 192.0.2.1/32 dev lo; ip address add 2001:db8::1/128 dev lo; exec "$@"'
OWN_NETWORK = ("unshare", "--net", "sh", "-c", NETWORK, "sh")
GRACE_S = 3
NFS_CLIENT = """
import encodings.idna, os, sys
from quorate.lab.probes.nfs_file import NfsFile
os.setuid(int(sys.argv[3]))
with NfsFile(sys.argv[1], 2049, sys.argv[2], "written") as file:
    file.write(0, b"some text")
    print(file.read(100).decode())
"""


@dataclass(frozen=True)
class Node:
    """A resource host, and a disk that is mounted."""

    service: ServiceEnd
    pid: int
    disk: Path
    secrets: Path

    @property
    def folder(self) -> Path:
        return self.disk / "files"

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Run a program in the network of the node."""
        command = ("nsenter", f"--net=/proc/{self.pid}/ns/net", *words)
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def let_servers_wait(self) -> None:
        self.run("sysctl", "-w", "net.ipv4.ip_nonlocal_bind=1")

    def nfs(self, resource_id: str = "r", **more: PropertyValue) -> Open:
        clients: PropertyValue = ["127.0.0.0/8", ADDRESS]
        properties = {"directory": str(self.folder), "clients": clients, "grace_s": GRACE_S, **more}
        return Open(resource_id, "nfs_share", "share", properties)

    def samba(self, resource_id: str = "r", **more: PropertyValue) -> Open:
        sealed = keyring_from_file(self.secrets).seal(
            ["games=a $x'y"], resource_associated_data(resource_id, "users"), "1"
        )
        properties = {"directory": str(self.folder), "share_name": "files", **more}
        return Open(resource_id, "samba_share", "share", properties, secrets={"users": sealed})

    def nfs_client(self, address: str = "127.0.0.1", user: int = 0) -> str:
        """Write to a file of the share and read it. Return its content, or why that failed.

        Only the client of root gets a privileged port.
        """
        done = self.run(sys.executable, "-c", NFS_CLIENT, address, str(self.folder), str(user))
        return (done.stdout or done.stderr).strip().rpartition("\n")[2]

    def samba_client(self, user: str, address: str = "127.0.0.1") -> str:
        """Write this file to the share, and list the files of the share. Return the output."""
        return self.run("smbclient", f"//{address}/files", "-U", user, "-c", f"put {__file__} written; ls").stdout

    def refusal(self, spec: Open) -> str:
        """Try to bring a share online, and return why that failed."""
        self.service.send(spec, Online(spec.resource_id, 1))
        return self.service.state(ReportedState.CANNOT_HERE, spec.resource_id, 30).detail


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    secrets, image = tmp_path / "secrets", tmp_path / "image"
    secrets.write_bytes(generate_key())
    with image.open("wb") as file:
        file.truncate(32 << 20)
    subprocess.run(("mkfs.ext4", "-q", image), check=True)
    disk = Path(tempfile.mkdtemp())  # only root can use the directory of pytest
    disk.chmod(0o755)
    subprocess.run(("mount", "-o", "loop", image, disk), check=True)
    try:
        (disk / "files").mkdir()
        (disk / "files").chmod(0o777)
        with HostUnderTest(tmp_path, "--secret-keys", str(secrets), prefix=OWN_NETWORK) as host:
            yield Node(host.connect(), host.process.pid, disk, secrets)
    finally:
        until("no server uses the disk", lambda: not disk.is_mount() or not subprocess.call(("umount", "-q", disk)))
        disk.rmdir()
        shutil.rmtree(RUN_DIRECTORY, ignore_errors=True)


@pytest.mark.shows("nfs_share")
@pytest.mark.needs("nfs", "samba", "procps")
@pytest.mark.root
def test_nfs_share_leaves_its_disk_immediately_and_remembers_its_clients_there(node: Node) -> None:
    bring_online(node.service, node.nfs())
    assert node.nfs_client() == "some text"
    assert (node.folder / "written").read_text() == "some text"
    node.service.send(Offline("r", 1))
    node.service.state(ReportedState.OFFLINE)
    subprocess.run(("umount", node.disk), check=True)
    subprocess.run(("mount", "-o", "loop", node.secrets.with_name("image"), node.disk), check=True)
    node.service.send(Online("r", 2))
    node.service.state(ReportedState.ONLINE)
    assert "GRACE" in node.nfs_client()
    until("the grace period is over", lambda: node.nfs_client() == "some text", 30)


@pytest.mark.needs("nfs", "samba", "procps")
@pytest.mark.root
def test_nfs_share_refuses_clients_of_other_networks_and_writes_to_a_read_only_share(node: Node) -> None:
    bring_online(node.service, node.nfs(clients=["192.0.2.0/24"]))
    assert "NFS4ERR" in node.nfs_client()
    node.service.send(Offline("r", 1))
    node.service.state(ReportedState.OFFLINE)
    bring_online(node.service, node.nfs(read_only=True), 2)
    assert "ROFS" in node.nfs_client()


@pytest.mark.needs("nfs", "samba", "procps")
@pytest.mark.root
def test_nfs_share_believes_a_user_id_from_an_ordinary_port_only_if_it_is_told_so(node: Node) -> None:
    private = node.folder / "written"
    private.touch(0o600)
    os.chown(private, 1234, 1234)
    bring_online(node.service, node.nfs())
    assert "NFS4ERR" in node.nfs_client(user=1234)
    assert not private.read_text()
    node.service.send(Offline("r", 1))
    node.service.state(ReportedState.OFFLINE)
    bring_online(node.service, node.nfs(privileged_ports=False), 2)
    until("the client writes", lambda: node.nfs_client(user=1234) == "some text", 30)


@pytest.mark.shows("samba_share")
@pytest.mark.needs("nfs", "samba", "procps")
@pytest.mark.root
def test_samba_share_accepts_only_its_users_and_leaves_its_disk_immediately(node: Node) -> None:
    bring_online(node.service, node.samba())
    assert "written" in node.samba_client("games%a $x'y")
    assert "LOGON_FAILURE" in node.samba_client("games%wrong")
    assert "LOGON_FAILURE" in node.samba_client("nobody%")
    assert (node.folder / "written").owner() == "games"
    node.service.send(Offline("r", 1))
    node.service.state(ReportedState.OFFLINE)
    subprocess.run(("umount", node.disk), check=True)
    assert not (RUN_DIRECTORY / "r").exists()


@pytest.mark.needs("nfs", "samba", "samba-modules", "procps")
@pytest.mark.root
def test_file_that_a_samba_share_has_acknowledged_survives_a_power_loss(node, tmp_path) -> None:
    bring_online(node.service, node.samba())
    subprocess.run(("sync", "-f", node.disk), check=True)
    assert "written" in node.samba_client("games%a $x'y")
    node.run("smbclient", "//127.0.0.1/files", "-U", "games%a $x'y", "-c", "mkdir a; rename written a/renamed")

    left = shutil.copy(tmp_path / "image", tmp_path / "left")  # the disk, without the page cache of its file system

    subprocess.run(("e2fsck", "-p", "-E", "journal_only", left), check=True)
    found = subprocess.run(("debugfs", "-R", "cat /files/a/renamed", left), capture_output=True, check=True)
    assert found.stdout == Path(__file__).read_bytes()


@pytest.mark.needs("nfs", "samba", "procps")
@pytest.mark.root
def test_samba_share_encrypts_unasked_and_still_serves_guests_and_older_clients(node) -> None:
    def log_of_client(*words) -> str:
        done = node.run("smbclient", "//127.0.0.1/files", "-d", "11", *words, "-c", "ls")
        assert done.returncode == 0, done.stdout
        return done.stdout + done.stderr

    bring_online(node.service, node.samba())
    assert "Decrypted SMB2 message" in log_of_client("-U", "games%a $x'y")
    assert "Decrypted SMB2 message" not in log_of_client("-U", "games%a $x'y", "--max-protocol=SMB2_10")
    node.service.send(Offline("r", 1))
    node.service.state(ReportedState.OFFLINE)
    bring_online(node.service, node.samba(guests=True), 2)
    assert "Decrypted SMB2 message" not in log_of_client("-U", "unknown%")


@pytest.mark.needs("nfs", "samba", "procps")
@pytest.mark.root
def test_samba_share_gives_unauthenticated_clients_no_details_and_no_password_tries(node: Node) -> None:
    node.run("ip", "address", "add", f"{ADDRESS}/32", "dev", "lo")
    bring_online(node.service, node.samba(clients=["198.51.100.0/24"]))
    for user in ("%", "unknown%word"):
        assert "games" not in node.run("rpcclient", "-U", user, "127.0.0.1", "-c", "enumdomusers").stdout
    answers = {node.samba_client(user, ADDRESS) for user in ("games%a $x'y", "games%wrong")}
    assert len(answers) == 1, "the answer says if the password is right"


@pytest.mark.needs("nfs", "samba", "procps")
@pytest.mark.root
@pytest.mark.parametrize("kind", ["nfs", "samba"])
def test_neither_clients_nor_users_of_the_node_reach_the_files_that_control_a_server(node: Node, kind: str) -> None:
    """A client of NFS can guess the handles of all files of the disk. A user who can open a file can lock it."""
    bring_online(node.service, getattr(node, kind)())
    assert not [path for path in node.disk.rglob("*") if path.name.startswith("server.conf")]
    assert (RUN_DIRECTORY / "r/server.conf").exists()
    assert subprocess.run(("ls", RUN_DIRECTORY / "r"), user="nobody", capture_output=True, check=False).returncode


@pytest.mark.needs("nfs", "samba", "procps")
@pytest.mark.root
@pytest.mark.parametrize("kind", ["nfs", "samba"])
def test_crash_of_the_server_is_reported_immediately(node: Node, kind: str) -> None:
    bring_online(node.service, getattr(node, kind)())
    servers = [pid for pid in processes_with("QUORATE_RESOURCE=r") if "-F" in Path(f"/proc/{pid}/cmdline").read_text()]
    main = next(pid for pid in servers if int(stat_fields(pid)[1]) not in servers)
    os.kill(main, signal.SIGKILL)
    assert (
        node.service.state(ReportedState.FAILED).detail == "the server has exited; its messages are in the cluster log"
    )


@pytest.mark.needs("nfs", "samba", "procps")
@pytest.mark.root
def test_shares_with_the_same_port_wait_for_their_addresses(node: Node) -> None:
    assert "net.ipv4.ip_nonlocal_bind=1" in node.refusal(node.nfs(address=ADDRESS))
    node.let_servers_wait()
    bring_online(node.service, node.nfs(address=ADDRESS), 2)
    bring_online(node.service, node.nfs("second", address="192.0.2.81"))
    bring_online(node.service, node.samba("third", address=ADDRESS))
    assert "uses port 2049" in node.refusal(node.nfs("fourth"))
    node.run("ip", "address", "add", f"{ADDRESS}/32", "dev", "lo")
    assert node.nfs_client(ADDRESS) == "some text"
    assert "written" in node.samba_client("games%a $x'y", ADDRESS)


@pytest.mark.needs("nfs", "samba", "procps")
@pytest.mark.root
def test_directory_is_created_on_a_new_disk(node: Node) -> None:
    node.folder.rmdir()
    node.service.send(node.nfs(), Online("r", 1))
    node.service.state(ReportedState.ONLINE, "r", 30)
    assert node.folder.is_dir()


@pytest.mark.needs("nfs", "samba", "procps")
@pytest.mark.root
def test_directory_that_clients_must_not_use_is_refused_with_the_remedy(node: Node) -> None:
    (node.disk / "link").symlink_to(node.folder)
    refusals = {"missing": "create it", "link": f"set directory={node.folder}", "": "share a directory below it"}
    for number, (name, remedy) in enumerate(refusals.items()):
        assert remedy in node.refusal(node.nfs(f"r{number}", directory=str(node.disk / name)))
    node.disk.chmod(0o777)
    assert "let only root change it" in node.refusal(node.nfs("open"))


@pytest.mark.needs("nfs", "samba", "procps")
@pytest.mark.root
@pytest.mark.parametrize("kind", [NfsShare, SambaShare])
async def test_missing_server_is_reported_with_its_package(node: Node, kind: type[FileShare]) -> None:
    given: dict[str, PropertyValue] = {"directory": str(node.folder), "clients": ["192.0.2.0/24"], "port": 12049}
    given |= {"share_name": "files", "guests": True} if kind is SambaShare else {}
    context = MemoryContext(resolve_properties(kind.manifest, given), World(answer_call=lambda *_: (127, False)))
    with pytest.raises(CannotComeOnlineHere, match=f"install {kind.packages[0]}"):
        await kind(context).online()


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("directory", '/srv/a"; Squash = none; Path = "/'),
        ("directory", "/srv/a\n[global]"),
        ("directory", "/srv/%u"),
        ("directory", "/srv/../etc"),
        ("clients", ["192.0.2.0/24; Access_Type = RW"]),
        ("clients", ["192.0.2.1\nroot preexec = reboot"]),
        ("address", "192.0.2.1; Protocols = 3"),
        ("share_name", "global"),
        ("share_name", "a]\n[b"),
        ("owner", "root\nroot preexec = reboot"),
    ],
)
def test_value_that_would_add_settings_to_the_server_is_refused(name: str, value: PropertyValue) -> None:
    found = 0
    for manifest in (nfs_share.MANIFEST, samba_share.MANIFEST):
        if manifest.find(name):
            problems = check_properties(manifest, {name: value})
            assert [problem.code for problem in problems if problem.where == f"properties.{name}"] == ["property_form"]
            found += 1
    assert found


@pytest.mark.needs("nfs", "samba", "procps")
@pytest.mark.root
def test_directory_that_a_user_could_replace_by_a_link_after_the_start_is_not_shared(node: Node) -> None:
    """Samba follows the path again for each client."""
    (node.folder / "inner").mkdir()
    refusal = node.refusal(node.samba(directory=str(node.folder / "inner")))
    assert f"directory is not safe: every user can change the directory {node.folder};" in refusal
