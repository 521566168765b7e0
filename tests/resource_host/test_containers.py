"""The resource type Container, with the real Podman and an image that consists of one program (busybox)."""

from __future__ import annotations

import contextlib
import json
import os
import resource
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from free_ports import free_port
from real_nodes.host_under_test import HostUnderTest, ServiceEnd
from real_nodes.real_processes import wait_until

from quorate.model.base import decode, encode, replace
from quorate.model.resources.properties import PropertyValue
from quorate.resources.container import AUTH_FILE, format_ulimit
from quorate.resources.container_image import LastRun
from quorate.wire.host_channel import LogRecord, Offline, Online, Open, Prepare, ReportedState, StateReport, Terminate

pytestmark = [pytest.mark.root, pytest.mark.needs("podman")]

BOX = f"box-{os.getpid()}"
IMAGE = "localhost/box:1"
LOGIN = ("--username", "puller", "--password", "open-sesame")
HTPASSWD = "puller:$2b$04$g.Y/hD9F2LtlWFZfe/SxvukBb0HZgEGiq35NUL9SDlosEhvj7FTAe"
PODMAN = """#!/bin/sh
if [ -e "{0}/registries.conf" ]; then export CONTAINERS_REGISTRIES_CONF="{0}/registries.conf"; fi
exec /usr/bin/podman --root "{0}/images" --runroot "{0}/run" --storage-driver vfs "$@"
"""
"""Podman with images and records of its own, apart from those of this machine."""
MACHINE = """
mount --make-rshared /
mount -t cgroup2 none /sys/fs/cgroup
mkdir -p /run/crun
mount -t tmpfs none /run/crun
sed "/^root:/s,:/root:,:$0:," /etc/passwd >"$0/passwd"
mount --bind "$0/passwd" /etc/passwd
unset HOME
PATH="$0:$PATH" exec "$@"
"""
"""Gives a host what systemd gives it: shared mounts, cgroup v2, and no HOME.

Killed containers leave directories in /run/crun, which must not be those of this machine. Nor must root's home.
"""


@pytest.fixture(scope="module")
def archive() -> Iterator[Path]:
    """An archive with the image."""
    with short_directory() as directory:
        yield make_archive(directory)


def make_archive(directory: Path, *instructions: str) -> Path:
    (directory / "files/bin").mkdir(parents=True)
    shutil.copy("/bin/busybox", directory / "files/bin/sh")
    subprocess.run(
        ("tar", "--create", "--directory", directory / "files", "--file", directory / "files.tar", "."), check=True
    )
    podman = write_podman(directory)
    options = ("--quiet", *(f"--change={one}" for one in instructions))
    subprocess.run((podman, "import", *options, directory / "files.tar", IMAGE), check=True, capture_output=True)
    subprocess.run(
        (podman, "save", "--quiet", "--output", directory / "archive", IMAGE), check=True, capture_output=True
    )
    return directory / "archive"


def write_podman(directory: Path) -> Path:
    path = directory / "podman"
    path.write_text(PODMAN.format(directory))
    path.chmod(0o755)
    return path


@contextlib.contextmanager
def short_directory() -> Iterator[Path]:
    """A directory with a short name, as Podman demands."""
    with tempfile.TemporaryDirectory(prefix="box", ignore_cleanup_errors=True) as made:
        yield Path(made)


@pytest.fixture
def directory() -> Iterator[Path]:
    with short_directory() as made:
        write_podman(made)
        yield made


@pytest.fixture
def host(directory: Path) -> Iterator[HostUnderTest]:
    with start_host(directory) as running:
        yield running


def start_host(directory: Path) -> HostUnderTest:
    return HostUnderTest(
        directory, prefix=("unshare", "--mount", "--propagation", "private", "sh", "-c", MACHINE, str(directory))
    )


def opened(archive: Path, script: str, /, **more: PropertyValue) -> Open:
    properties: dict[str, PropertyValue] = {
        "image": IMAGE,
        "archive": str(archive),
        "command": f"/bin/sh -c '{script}'",
    }
    return Open("r", "container", "box", properties | more)


def runs(name: str) -> bool:
    """Return True if a process on this machine has this variable, which only a container of this test gets."""
    variable = f"NAME={name}\0".encode()
    for process in Path("/proc").iterdir():
        with contextlib.suppress(OSError):
            if process.name.isdigit() and variable in (process / "environ").read_bytes():
                return True
    return False


def logged(service: ServiceEnd, text: str) -> None:
    service.until(lambda report: isinstance(report, LogRecord) and report.text == text)


WAITS = 'trap "echo stopped; exit" TERM; echo $NAME in $QUORATE_RESOURCE; while true; do sleep 0.05; done'


@pytest.mark.shows("container")
def test_container_runs_from_an_archive_and_is_asked_to_stop(
    host: HostUnderTest, archive: Path, directory: Path
) -> None:
    service = host.connect()
    script = f"echo $NAME > /data/name; {WAITS}"
    service.send(opened(archive, script, environment=[f"NAME={BOX}"], volumes=[f"{directory}:/data"]), Online("r", 1))
    service.state(ReportedState.ONLINE)
    assert (directory / "name").read_text() == f"{BOX}\n"
    service.send(Offline("r", 1))
    logged(service, "stopped")
    service.state(ReportedState.OFFLINE)
    assert not runs(BOX)
    assert f"{BOX} in r" in [report.text for report in service.seen if isinstance(report, LogRecord)]


def test_container_that_was_killed_with_its_host_is_replaced(
    host: HostUnderTest, archive: Path, directory: Path
) -> None:
    service = host.connect()
    service.send(opened(archive, WAITS, environment=[f"NAME={BOX}"]), Online("r", 1))
    service.state(ReportedState.ONLINE)
    assert runs(BOX)
    host.process.kill()
    host.wait()
    wait_until(lambda: not runs(BOX))  # the kernel ends the container soon after its host
    with start_host(directory) as next_host:
        service = next_host.connect()
        service.send(opened(archive, WAITS, environment=[f"NAME={BOX}"]), Online("r", 2))
        service.state(ReportedState.ONLINE)


def test_killed_container_leaves_no_mount(host: HostUnderTest, archive: Path, directory: Path) -> None:
    service = host.connect()
    service.send(opened(archive, WAITS), Online("r", 1))
    service.state(ReportedState.ONLINE)
    service.send(Terminate("r", 1))
    service.state(ReportedState.OFFLINE)
    mounts = Path(f"/proc/{host.process.pid}/mounts").read_text().splitlines()
    assert [mount for mount in mounts if str(directory) in mount] == []


def test_volumes_of_the_image_keep_their_data_unless_they_are_disposable_and_none_leaks(
    host: HostUnderTest, directory: Path
) -> None:
    with short_directory() as other:
        archive = make_archive(other, "VOLUME /data", "VOLUME /scratch", "VOLUME /mapped")
        script = f"for d in data scratch; do echo -n x >>/$d/f; done; echo $(cat /data/f) $(cat /scratch/f); {WAITS}"
        box = opened(archive, script, options=f"-v {other}:/mapped/")
        service = host.connect()
        service.send(replace(box, disposable_paths=("/scratch",)))
        for starts, end in enumerate((Offline, Terminate, Offline), 1):
            service.send(Online("r", starts))
            service.state(ReportedState.ONLINE)
            wait_until(lambda: any(file.read_text() for file in directory.glob("images/volumes/[0-9a-f]*/_data/f")))
            service.send(end("r", starts))
            service.state(ReportedState.OFFLINE)
    assert "xxx x" in [report.text for report in service.seen if isinstance(report, LogRecord)]
    assert [(one / "f").read_text() for one in directory.glob("images/volumes/*/_data")] == ["xxx"]


def test_podman_accepts_an_unlimited_number_of_processes(archive: Path) -> None:
    """Raising the limit of a resource host needs a capability that many machines lack."""
    unlimited = format_ulimit("nproc", resource.RLIM_INFINITY, resource.RLIM_INFINITY)
    words = (archive.with_name("podman"), "create", "--ulimit", unlimited, IMAGE, "/bin/sh")
    result = subprocess.run(words, check=False, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr


def test_end_of_a_container_is_a_failure_with_its_exit_code(host: HostUnderTest, archive: Path) -> None:
    service = host.connect()
    service.send(opened(archive, "sleep 0.5; exit 7"), Online("r", 1))
    service.state(ReportedState.ONLINE)
    assert "exit code 7" in service.state(ReportedState.FAILED).detail


def test_user_who_owns_a_directory_above_a_volume_cannot_give_the_container_another_directory(
    host: HostUnderTest, archive: Path, directory: Path
) -> None:
    system, home = directory / "system", directory / "home"
    system.mkdir()
    home.mkdir()
    shutil.chown(home, "nobody")
    (home / "www").symlink_to(system)
    service = host.connect()
    service.send(opened(archive, "echo > /data/planted", volumes=[f"{home}/www:/data"]), Online("r", 1))
    end = service.until(
        lambda one: isinstance(one, StateReport) and one.state in {ReportedState.FAILED, ReportedState.CANNOT_HERE}
    )
    assert not (system / "planted").exists()
    assert f"volumes is not safe: user nobody can change the directory {home};" in str(end)


def test_archive_that_a_user_can_replace_is_not_imported(host: HostUnderTest, archive: Path, directory: Path) -> None:
    shutil.chown(shutil.copy(archive, directory / "upload"), "nobody")
    service = host.connect()
    service.send(opened(directory / "upload", WAITS), Prepare("r"), Online("r", 1))
    assert "archive is not safe: user nobody can change" in service.state(ReportedState.CANNOT_HERE).detail
    assert not (directory / "images").exists()


def test_options_that_the_cluster_decides_about_are_refused(host: HostUnderTest, archive: Path) -> None:
    service = host.connect()
    service.send(opened(archive, WAITS, options="--env A=b \\\n--restart=always --name box"), Online("r", 1))
    assert "--restart=always, --name" in service.state(ReportedState.CANNOT_ANYWHERE).detail


def test_node_that_cannot_get_the_image_cannot_run_the_container(host: HostUnderTest, archive: Path) -> None:
    service = host.connect()
    service.send(opened(archive, WAITS, image="localhost/other:1"), Online("r", 1))
    assert "does not contain the image localhost/other:1" in service.state(ReportedState.CANNOT_HERE).detail


@contextlib.contextmanager
def registry(directory: Path, address: str) -> Iterator[None]:
    """Run a registry that needs `LOGIN`, and that the Podman of `directory` trusts without TLS."""
    (directory / "htpasswd").write_text(HTPASSWD)
    settings = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": f"{directory}/registry"}},
        "http": {"addr": address},
        "auth": {"htpasswd": {"realm": "images", "path": f"{directory}/htpasswd"}},
    }
    (directory / "registry.json").write_text(json.dumps(settings))
    (directory / "registries.conf").write_text(f'[[registry]]\nlocation = "{address}"\ninsecure = true\n')
    argv = ("docker-registry", "serve", directory / "registry.json")
    with subprocess.Popen(argv, stderr=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as server:
        try:
            assert server.stderr is not None
            assert any("listening on" in line for line in server.stderr)
            yield
        finally:
            server.kill()


@pytest.mark.needs("registry")
def test_node_pulls_a_missing_image_after_a_login_and_then_starts_without_the_registry(
    host: HostUnderTest, archive: Path, directory: Path
) -> None:
    address = f"127.0.0.1:{free_port()}"
    service, image = host.connect(), f"{address}/box:1"
    service.stored_prefixes = ("/v1/keys/",)
    with registry(directory, address):
        service.send(opened(archive, WAITS, image=image, archive=""), Online("r", 1))
        assert f"podman login --authfile {AUTH_FILE} {address}" in service.state(ReportedState.CANNOT_HERE).detail
        options = ("--tls-verify=false", "--authfile", AUTH_FILE.replace("~root", str(directory)))
        for words in (("login", *options, *LOGIN, address), ("push", *options, IMAGE, image)):
            subprocess.run((archive.with_name("podman"), *words), check=True, capture_output=True)
        service.send(opened(archive, WAITS, image=f"{address}/box:2", archive=""), Online("r", 2))
        service.until(lambda report: isinstance(report, StateReport) and "manifest unknown" in report.detail)
        service.send(opened(archive, WAITS, image=image, archive=""), Online("r", 3))
        service.state(ReportedState.ONLINE)
        service.send(Offline("r", 3))
        service.state(ReportedState.OFFLINE)

    service.send(Online("r", 4))

    service.state(ReportedState.ONLINE)


@pytest.mark.needs("registry")
def test_next_owner_runs_the_same_image_although_the_tag_has_moved(host: HostUnderTest, directory: Path) -> None:
    address = f"127.0.0.1:{free_port()}"
    service, image = host.connect(), f"{address}/box:1"
    service.stored_prefixes = ("/v1/keys/",)
    options = ("--tls-verify=false", "--authfile", AUTH_FILE.replace("~root", str(directory)))

    def podman(place: Path, *words: str) -> None:
        subprocess.run((place / "podman", *words), check=True, capture_output=True)

    def publish(version: str) -> None:
        with short_directory() as builder:
            make_archive(builder, f"ENV=NAME={version}")
            podman(builder, "push", *options, IMAGE, image)

    def is_greeting(report: object) -> bool:
        return isinstance(report, LogRecord) and report.text.endswith(" in r")

    def runs_version(token: int) -> str:
        service.seen.clear()
        service.send(opened(directory, WAITS, image=image, archive=""), Online("r", token))
        service.state(ReportedState.ONLINE)
        said = next(filter(is_greeting, service.seen), None) or service.until(is_greeting)
        service.send(Offline("r", token))
        service.state(ReportedState.OFFLINE)
        return said.text.split()[0]

    with registry(directory, address):
        podman(directory, "login", *options, *LOGIN, address)
        publish("old")
        assert runs_version(1) == "old"
        publish("new")
        podman(directory, "rmi", image)  # this is another node now
        ((key, last),) = service.stored.items()
        service.stored[key] = encode(replace(decode(last, LastRun), node="previous"))
        assert (runs_version(2), runs_version(3)) == ("old", "old")
        publish("newest")
        podman(directory, "pull", *options, image)  # an administrator updates the owner
        assert runs_version(4) == "newest"
