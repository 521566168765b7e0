"""Every built-in type serves again, under the control of the cluster, after a reload, restart, stop or hang."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from habits import HABITS, Habits
from kit_cases import CASES, DISK, empty_disk, options_of, prepare
from real_nodes.made_labs import quorate, run_long, seen_from_here, shown, with_systemd
from real_nodes.readiness import check_no_false_warning
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.needs(
        "systemd",
        "procps",
        "psmisc",
        "redis",
        "postgresql",
        "nfs",
        "samba",
        "lvm",
        "podman",
        "libvirt",
        "qemu",
        "ocf",
        "nginx",
    ),
]

TIMEOUT_S = 45.0
TRIED = {name: one for name, one in HABITS.items() if isinstance(one, Habits)}


@pytest.fixture
def lab(tmp_path: Path) -> Iterator[Lab]:
    with empty_disk(tmp_path / "image") as disk, with_systemd("by-hand", 1) as made:
        made.bootstrap(lambda _: None).bring_up()
        number = Path(f"/sys/block/{Path(disk).name}/dev").read_text().strip().replace(":", " ")
        prepare(made, made.machine(1), f"[ -e {disk} ] || mknod {disk} b {number}; ln -s {disk} {DISK}")
        yield made


def succeeds(lab: Lab, command: str) -> bool:
    words = ("sh", "-c", f"({command}) >/tmp/said 2>&1 </dev/null")  # a daemon would keep a pipe open
    return backends.run(lab.backend, lab.machine(1), words, timeout_s=60).returncode == 0


def hang_is_noticed(lab: Lab, pids: str) -> None:
    """Stop the server's processes until the status names that, or the cluster has killed them."""

    def is_noticed() -> bool:
        codes = {one["code"] for one in shown(lab, "status").get("problems", ())}
        return "resource_hangs" in codes or not succeeds(lab, "ps -o stat= $(cat /tmp/stopped) | grep T")

    assert succeeds(lab, f"echo {pids} >/tmp/stopped; kill -STOP $(cat /tmp/stopped)")
    until("the hang is noticed", is_noticed, TIMEOUT_S)
    succeeds(lab, "kill -CONT $(cat /tmp/stopped)")


@pytest.mark.parametrize("name", TRIED)
def test_type_is_under_control_after_the_commands_of_its_program(lab: Lab, name: str) -> None:
    case, habits, root = CASES[name], TRIED[name], str(seen_from_here(lab, 1, ""))
    cgroups = f"for pid in $(pgrep -f {shlex.quote(habits.processes)}); do grep ^0:: /proc/$pid/cgroup; done"

    def is_under_control() -> bool:
        is_online = shown(lab, "group", "show", "g").get("state") == "online" and succeeds(lab, habits.works)
        return is_online and not (habits.processes and succeeds(lab, f"{cgroups} | grep -v quorate.service"))

    # These machines have only cgroup v2, so Podman needs no help.
    prepare(lab, lab.machine(1), f"{case.preparation}\nrm -f /etc/containers/containers.conf")
    options = [word.replace(root, "") for word in options_of(name + case.member, Path(root, "run"))]
    run_long(lab, "group", "create", "g")
    run_long(lab, "resource", "create", "r", "--group", "g", "--type", name + case.member, *options)
    run_long(lab, "group", "start", "g", "--wait")
    try:
        for command in ("true", habits.reload, habits.restart, habits.stop):
            if isinstance(command, str):
                print("$", command, succeeds(lab, command), Path(root, "tmp/said").read_text())
                until(f"it is under control after: {command}", is_under_control, TIMEOUT_S)
            if command == "true":
                check_no_false_warning(lab, "g")
        if server := habits.server or habits.processes:
            hang_is_noticed(lab, f"$(pgrep -f {shlex.quote(server)})")
            until("it is under control after a hang", is_under_control, TIMEOUT_S)
    finally:
        print(quorate(lab, 1, "status").stdout, quorate(lab, 1, "logs", "g/r").stdout)
    run_long(lab, "group", "stop", "g", "--wait")
    assert not succeeds(lab, habits.works)
