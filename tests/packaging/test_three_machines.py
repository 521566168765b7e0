"""The commands of docs/howto/three-machines.md, word for word, on machines with systemd and the Debian package."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest
from real_nodes.built_packages import ROOT, build_package, execute
from real_nodes.made_labs import with_systemd
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.model.versions import VERSION

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak]

LIMIT_S = 120.0


def commands(section: int) -> list[str]:
    """Return the blocks of commands in a section of the page, without their last line breaks."""
    page = (ROOT / "docs/howto/three-machines.md").read_text()
    text = re.split(r"^## ", page, flags=re.MULTILINE)[section]
    assert text.startswith(f"{section}. ")
    blocks = re.findall(r"(?:^    .*\n)+", text, re.MULTILINE)
    return [re.sub("^    ", "", block, flags=re.MULTILINE).strip() for block in blocks]


def follow(lab: Lab, number: int, block: str, typed: str = "") -> str:
    """Give the commands of a block on a machine, as root. `typed` is what the administrator types when asked."""
    return execute(lab, number, f'cd; sudo() {{ "$@"; }}; set -e; {{ {block}\n}} <<<"{typed}"')


def status(lab: Lab, number: int) -> str:
    return execute(lab, number, "quorate status || true")


def owner(lab: Lab, number: int) -> int:
    """Return the number of the node on which group `web` runs."""
    found = re.search(r"owner +n(\d)", execute(lab, number, "quorate group show web"))
    assert found is not None
    return int(found.group(1))


def until_clients_are_served(lab: Lab) -> None:
    request = "curl --silent --max-time 1 --output /dev/null http://10.77.9.80:8080/ && echo served || true"
    words = ("bash", "-c", request)
    client = lab.machine("client")
    until(
        "the web server answers clients",
        lambda: "served" in backends.run(lab.backend, client, words, limit_s=LIMIT_S, capture=True).stdout,
        LIMIT_S,
    )


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """Three nodes with a web server, set up with the commands of the page."""
    package = build_package(tmp_path_factory.mktemp("package"), VERSION)
    with with_systemd("three", 3) as made:
        for number in (1, 2, 3):
            execute(made, number, f"cat >~/{package.name} <{package}")
            for block in commands(1):
                follow(made, number, block)
        create, look = commands(3)
        follow(made, 1, create)
        until("the first node answers", lambda: "coordinator" in follow(made, 1, f"{look} || true"), LIMIT_S)
        make_token, join, *_ = commands(4)
        for number in (2, 3):
            token = re.search(r"^token +(\S+)", follow(made, 1, make_token))
            assert token is not None
            words = join.replace("n2", f"n{number}").replace(".2/24", f".{number}/24")
            follow(made, number, words, typed=token[1])
        until("three nodes vote", lambda: "3 of 3 voters up" in status(made, 1), LIMIT_S)
        for block in commands(5):
            follow(made, 2, block)
        yield made


def test_service_moves_and_drains_as_the_page_says(lab: Lab) -> None:
    assert owner(lab, 3) == 1
    until_clients_are_served(lab)
    (moves,) = commands(6)
    follow(lab, 3, moves)
    assert owner(lab, 3) != 2
    until_clients_are_served(lab)


@pytest.mark.parametrize("end", ["stop", "reboot", "power loss"])
def test_service_goes_on_when_its_machine_ends_and_the_machine_comes_back(lab: Lab, end: str) -> None:
    ended = owner(lab, 1)
    other = ended % 3 + 1
    match end:
        case "stop":
            execute(lab, ended, "systemctl stop quorate")
        case "reboot":
            execute(lab, ended, "systemctl poweroff")
            until("the machine is off", lambda: not lab.backend.is_on(lab.machine(ended)), LIMIT_S)
        case _:
            lab.power_off(ended)
    until("another node runs the group", lambda: owner(lab, other) != ended, LIMIT_S)
    until_clients_are_served(lab)
    if end == "stop":
        execute(lab, ended, "systemctl start quorate")
    else:
        lab.power_on(ended)
    until("three nodes vote", lambda: "3 of 3 voters up" in status(lab, other), LIMIT_S)


def test_forced_removal_of_the_package_stops_the_node_and_keeps_its_files(lab: Lab) -> None:
    told = execute(lab, 3, "QUORATE_REMOVE=yes dpkg --purge quorate")
    assert "kept /var/lib/quorate;" in told
    assert execute(lab, 3, "ls /usr/lib/quorate /var/lib/quorate/identity.json 2>/dev/null || true").split() == [
        "/var/lib/quorate/identity.json"
    ]
    assert "node n3 is down" in status(lab, 1)
