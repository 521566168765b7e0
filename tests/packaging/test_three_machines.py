"""The commands of the README and of the tutorial, word for word, with the real package on a new Debian 12 and 13."""

from __future__ import annotations

import contextlib
import re
import shutil
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from real_nodes.built_packages import ROOT, build_package, execute, output_of
from real_nodes.made_labs import with_systemd
from real_nodes.ssh_servers import allow_logins
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.systemd_machine import ROOTFS_ENV_VAR
from quorate.model.cluster.versions import VERSION

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.needs("systemd", "mmdebstrap", "ssh", "nginx", "curl", "procps"),
]

TIMEOUT_S = 120.0


ADDRESS = "10.77.9.80"
"""The address in the lab for the one in the README."""
SYSTEM = "systemd-sysv,dbus,nftables,iproute2,ca-certificates,tzdata,openssh-server,nginx"
"""What the machines have besides the smallest Debian. They reach no mirror."""


def commands(page: str, heading: str) -> list[str]:
    """Return the blocks of commands in a section of a page, without their last line breaks."""
    (text,) = (one for one in (ROOT / page).read_text().split("\n## ") if one.startswith(heading))
    blocks = re.findall(r"(?:^    .*\n)+", text.replace("192.0.2.10", ADDRESS), re.MULTILINE)
    return [re.sub("^    ", "", block, flags=re.MULTILINE).strip() for block in blocks]


def follow(lab: Lab, number: int, block: str, typed: str = "") -> str:
    """Give the commands of a block on a machine, as root. `typed` is what the administrator types when asked."""
    return execute(lab, number, f'cd; sudo() {{ "$@"; }}; set -e; {{ {block}\n}} <<<"{typed}"')


def status(lab: Lab, number: int) -> str:
    return execute(lab, number, "quorate status || true")


def until_three_vote(lab: Lab, asked: int) -> None:
    until("three nodes vote", lambda: "3 of 3 voters up" in status(lab, asked), TIMEOUT_S)


def shut_down(lab: Lab, number: int) -> None:
    execute(lab, number, "systemctl poweroff")
    until("the machine is off", lambda: not lab.backend.is_on(lab.machine(number)), TIMEOUT_S)


def owner(lab: Lab, number: int) -> int:
    """Return the number of the node on which group `web` runs."""
    found = re.search(r"owner +n(\d)", execute(lab, number, "quorate group show web"))
    assert found is not None
    return int(found.group(1))


def is_served(lab: Lab) -> bool:
    request = ("curl", "--silent", "--fail", "--max-time", "5", "--output", "/dev/null", f"http://{ADDRESS}/")
    return backends.run(lab.backend, lab.machine("client"), request, timeout_s=TIMEOUT_S, capture=True).returncode == 0


def until_clients_are_served(lab: Lab) -> None:
    until("the web server answers clients", lambda: is_served(lab), TIMEOUT_S)


@contextlib.contextmanager
def always_served(lab: Lab) -> Iterator[None]:
    """Fail if one of the requests of a client, five in each second, gets no response during this block."""
    ended = threading.Event()

    def ask() -> list[bool]:
        return [is_served(lab) for _ in iter(lambda: ended.wait(0.2), True)]

    with ThreadPoolExecutor(1) as thread:
        answers = thread.submit(ask)
        try:
            yield
        finally:
            ended.set()
        assert set(answers.result()) == {True}


@pytest.fixture(scope="module")
def package(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_package(tmp_path_factory.mktemp("package"), VERSION)


def make_system(directory: Path, release: str) -> Path:
    output_of("mmdebstrap", "--variant=minbase", f"--include={SYSTEM}", release, directory / "root")
    return directory / "root"


@contextlib.contextmanager
def three_machines(name: str, system: Path, package: Path) -> Iterator[Lab]:
    """Set up three nodes with nginx, with the commands of the README. Delete `system` at the end."""
    shutil.copy(package, system / "root")
    install, four = commands("README.md", "Install")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(ROOTFS_ENV_VAR, str(system))
        with with_systemd(name, 3) as made:
            allow_logins(made, 1)
            for number in (1, 2, 3):
                follow(made, number, install)
            print(follow(made, 1, four, typed="yes"))
            until_clients_are_served(made)
            until("the drill is over", lambda: "succeeded" in execute(made, 1, "quorate drill list"), TIMEOUT_S)
            until_three_vote(made, 2)
            yield made
    shutil.rmtree(system)


@pytest.fixture(scope="module", params=["bookworm", "trixie"])
def lab(request: pytest.FixtureRequest, package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    with three_machines("three", make_system(tmp_path_factory.mktemp("system"), request.param), package) as made:
        yield made


def test_cluster_goes_from_debian_12_to_13_node_by_node_while_its_group_responds(package: Path, tmp_path: Path) -> None:
    system = make_system(tmp_path, "bookworm")
    sources = system / "etc/apt/sources.list"
    sources.write_text(sources.read_text().replace("bookworm", "trixie"))
    apt = ("apt-get", "-qy", "-o", f"Dir={system}", "-o", "APT::Sandbox::User=root", "--no-install-recommends")
    output_of(*apt, "--error-on=any", "update")
    output_of(*apt, "--download-only", "full-upgrade")  # the machines reach no mirror
    upgrade = "DEBIAN_FRONTEND=noninteractive apt-get -qy --no-download --no-install-recommends full-upgrade"
    with three_machines("dist", system, package) as lab:
        until("the drill has its incident", lambda: "n1" in execute(lab, 1, "quorate incident list"), TIMEOUT_S)
        incidents = execute(lab, 1, "quorate incident list")
        for number in (3, 2, 1):
            other = number % 3 + 1
            execute(lab, other, f"quorate node drain n{number} --wait")
            with always_served(lab):
                execute(lab, number, f"{upgrade} -o DPkg::Options::=--force-unsafe-io")
                assert "3 of 3 voters up" in status(lab, number), "the node has run through the upgrade"
                assert execute(lab, number, "pgrep nginx || true") == "", "the upgrade has not started the service"
                shut_down(lab, number)
                lab.power_on(number)
                until_three_vote(lab, number)
            assert execute(lab, number, "cat /etc/debian_version").startswith("13.")
            execute(lab, other, f"quorate node resume n{number} && quorate group move web --to n{number} --wait")
            until_clients_are_served(lab)
        assert execute(lab, 1, "quorate incident list") == incidents


def test_python_of_the_package_has_the_cas_and_time_zones_of_the_machine(lab: Lab) -> None:
    trial = (
        "import os, ssl, zoneinfo; zoneinfo.ZoneInfo('Europe/Berlin'); "
        "print(len(os.listdir(ssl.get_default_verify_paths().capath)))"
    )
    assert int(execute(lab, 1, f'/usr/lib/quorate/current/bin/python -Ic "{trial}"')) > 100
    assert execute(lab, 1, "command -v python3 etcd || true") == "", "the machine has neither of its own"


def test_service_moves_and_drains_as_the_tutorial_says(lab: Lab) -> None:
    (moves,) = commands("docs/howto/three-machines.md", "6. ")
    assert "web: moved" in follow(lab, 3, moves)
    assert owner(lab, 3) != 3
    until_clients_are_served(lab)


@pytest.mark.parametrize("end", ["stop", "reboot", "power loss"])
def test_service_continues_when_its_machine_stops_and_the_machine_comes_back(lab: Lab, end: str) -> None:
    execute(lab, 1, "quorate cluster set quarantine_threshold=0")  # the same nodes fail again and again
    ended = owner(lab, 1)
    other = ended % 3 + 1
    match end:
        case "stop":
            execute(lab, ended, "systemctl stop quorate")
        case "reboot":
            shut_down(lab, ended)
        case _:
            lab.power_off(ended)
    until("another node runs the group", lambda: owner(lab, other) != ended, TIMEOUT_S)
    until_clients_are_served(lab)
    if end == "stop":
        execute(lab, ended, "systemctl start quorate")
    else:
        lab.power_on(ended)
    until_three_vote(lab, other)


def test_saved_profile_knows_all_nodes(lab: Lab) -> None:
    assert "10.77.1.3" in execute(lab, 1, "grep -rh 10.77 $XDG_CONFIG_HOME/quorate")


def test_forced_removal_of_the_package_stops_the_node_and_keeps_its_files(lab: Lab) -> None:
    told = execute(lab, 3, "QUORATE_REMOVE=yes dpkg --purge quorate")
    assert "kept /var/lib/quorate;" in told
    assert execute(lab, 3, "ls /usr/lib/quorate /var/lib/quorate/identity.json 2>/dev/null || true").split() == [
        "/var/lib/quorate/identity.json"
    ]
    assert "n3 is down" in status(lab, 1)
