"""The Debian package on a machine with systemd: an upgrade interrupts nothing, and no data of a node are deleted."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_soak import variant
from real_nodes.built_packages import build_package, execute, install
from real_nodes.made_labs import with_systemd
from real_nodes.under_watch import until

from quorate.lab.cluster import Lab
from quorate.model.cluster.versions import MIN_COMPATIBLE_RELEASE, PROTOCOL_RELEASE

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.timeout(300),
    pytest.mark.needs("systemd", "man", "procps"),
]

PREVIOUS, NEWER = "0.1", "0.2"
TIMEOUT_S = 60.0
SLEEPER = "pgrep -x sleep"
A_PROGRAM = '--type "Generic Application" --set user=root --set command_line="/bin/sleep 86397.5"'


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """One node that runs the previous version, and has a group that is online."""
    package = build_package(tmp_path_factory.mktemp("packages"), PREVIOUS, "--local")
    with with_systemd("package", 1) as made:
        execute(made, 1, "rm -f /var/lib/man-db/auto-update")  # the index of all manuals takes seconds
        install(made, 1, package)
        made.bootstrap(lambda _: None).bring_up()
        execute(made, 1, f"quorate group create app; quorate resource create sleeper --group app {A_PROGRAM}")
        execute(made, 1, "quorate group start app --wait")
        yield made


def processes(lab: Lab) -> dict[int, str]:
    """Return the version of each process of the node, by its process id."""
    found = {}
    for pid in itertools.chain.from_iterable(lab.status()[0][0].processes.values()):
        program = Path(f"/proc/{pid}/cmdline").read_text().partition("\0")[0]
        if program.startswith("/usr/lib/quorate/"):
            found[pid] = program.split("/")[4]
    return found


def test_installed_package_has_manuals_and_completion(lab: Lab) -> None:
    assert "Pause a node and move all its groups away" in execute(lab, 1, "man quorate-node-drain")
    words = "COMP_WORDS=(quorate node dr); COMP_CWORD=2; _quorate_completion quorate; echo ${COMPREPLY[@]}"
    assert execute(lab, 1, f". /usr/share/bash-completion/completions/quorate; {words}") == "drain\n"


def test_package_tells_needrestart_to_leave_the_node_and_the_witness_alone(lab: Lab) -> None:
    """needrestart evaluates the file as Perl, after it has made its own list."""
    script = (
        'our %nrconf = (override_rc => {qr(^dbus) => 0}); do "/etc/needrestart/conf.d/quorate.conf"; '
        'for my $unit (@ARGV) { print "$unit " if grep { $unit =~ $_ && !$nrconf{override_rc}{$_} } '
        "keys %{$nrconf{override_rc}} }"
    )
    units = "dbus.service quorate.service quorate-witness.service"
    assert execute(lab, 1, f"perl -e '{script}' {units} nginx.service") == f"{units} "


def test_node_stops_before_the_services_that_its_disks_need(lab: Lab) -> None:
    """A reboot stops all units at once. Each stand-in notes if the node still runs when it is stopped."""
    units = "open-iscsi iscsid multipathd blk-availability libvirtd"
    unit = "[Service]\nRemainAfterExit=yes\nExecStop=sh -c 'systemctl is-active quorate >>/run/order; :'"
    for name in units.split():
        execute(lab, 1, f'echo "{unit}" >/run/systemd/system/{name}.service')
    execute(lab, 1, f"systemctl daemon-reload && systemctl start {units} && systemctl is-active quorate")
    execute(lab, 1, f"systemctl stop quorate {units}")  # systemctl sends one job after the other
    assert execute(lab, 1, "cat /run/order").split() == ["inactive"] * 5
    assert "remote-fs.target" in execute(lab, 1, "systemctl show --property After quorate")
    execute(lab, 1, "systemctl start quorate")
    until("the group is online", lambda: "online" in execute(lab, 1, "quorate group show app || true"), TIMEOUT_S)
    until("the program runs", lambda: execute(lab, 1, f"{SLEEPER} || true") != "", TIMEOUT_S)


@variant
def test_node_keeps_its_version_until_it_is_upgraded_in_place_or_restarted(lab: Lab, tmp_path: Path) -> None:
    before = processes(lab)
    assert set(before.values()) == {PREVIOUS}
    install(lab, 1, build_package(tmp_path, NEWER, "--local"))
    assert processes(lab) == before
    lab.kill(1, ["daemon"])
    lab.kill(1, ["host"])
    until("the node runs completely", lambda: len(processes(lab)) == len(before), TIMEOUT_S)
    assert set(processes(lab).values()) == {PREVIOUS}, "a process that starts again has the version of its node"
    until(
        "the status names the newer version",
        lambda: f"use {NEWER}, while all groups keep running" in status(lab),
        TIMEOUT_S,
    )
    until("the program runs again", lambda: execute(lab, 1, f"{SLEEPER} || true") != "", TIMEOUT_S)
    program = execute(lab, 1, SLEEPER)
    broken = "mkdir -p 0.3/bin; printf '#!/bin/sh\\necho broken >&2; exit 1' >0.3/bin/python; chmod +x 0.3/bin/python"
    execute(lab, 1, f"cd /usr/lib/quorate; {broken}; ln -sfn 0.3 current")
    refused = execute(lab, 1, f"/usr/lib/quorate/{NEWER}/bin/quorate node upgrade --wait", status=1)
    assert "the next release does not start: broken" in refused
    assert set(processes(lab).values()) == {PREVIOUS}
    execute(lab, 1, f"cd /usr/lib/quorate; ln -sfn {NEWER} current; rm -r 0.3; systemctl reload quorate")
    old = "only the host of the group is old, and the database member, whose etcd has not changed"
    until(old, lambda: sorted(processes(lab).values()).count(PREVIOUS) == 2, TIMEOUT_S)
    assert execute(lab, 1, SLEEPER) == program, "the program runs on"
    assert "to use" not in status(lab)
    upgrade = "quorate cluster upgrade --timeout 0 --command 'echo {node} {address}' 2>&1"
    assert "no other node can take app" in execute(lab, 1, upgrade, status=2), "the only node is not redundant"
    assert "node1 10.77." in execute(lab, 1, f"{upgrade} --accept-outage --timeout 60")
    assert set(processes(lab).values()) == {NEWER}
    until("the group is online again", lambda: "online" in execute(lab, 1, "quorate group show app"), TIMEOUT_S)
    assert "to use" not in status(lab)
    execute(lab, 1, f"/usr/lib/quorate/package/bin/delete-unused-versions {NEWER}")  # as the next installation does
    assert execute(lab, 1, "ls /usr/lib/quorate").split() == [NEWER, "current", "package"]


def status(lab: Lab) -> str:
    return execute(lab, 1, "quorate status")


@variant
def test_package_is_not_installed_while_the_level_is_too_low(lab: Lab, tmp_path: Path) -> None:
    package, saved = build_package(tmp_path, "0.4", "--local"), "/var/lib/quorate/replica.json"
    versions = "dpkg-query -W -f '${Status} ${Version} ' quorate; readlink /usr/lib/quorate/current"
    before = execute(lab, 1, versions)
    lower = f's/"functional_level":{PROTOCOL_RELEASE}/"functional_level":{MIN_COMPATIBLE_RELEASE - 1}/'
    execute(lab, 1, f"sed -i.kept '{lower}' {saved}")
    with pytest.raises(AssertionError, match=f"needs level {MIN_COMPATIBLE_RELEASE}"):
        install(lab, 1, package)
    execute(lab, 1, f"mv {saved}.kept {saved}")
    assert execute(lab, 1, versions) == before


@variant
def test_package_of_a_node_is_not_removed_until_the_node_has_left_its_cluster(lab: Lab) -> None:
    assert "quorate node evict" in execute(lab, 1, "dpkg --purge quorate", status=1)
    assert len(processes(lab)) > 2
    execute(lab, 1, "quorate cluster destroy --yes --wait")
    kept = "/var/lib/quorate.retired-node-1"
    assert f"kept {kept}" in execute(lab, 1, "dpkg --purge quorate")
    assert execute(lab, 1, "ls -d /usr/lib/quorate /etc/quorate /var/l*/quorate* 2>/dev/null; true").split() == [kept]
