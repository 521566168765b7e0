"""The form of a systemd unit: ended by the kernel, only by its stop commands, or refused.

`units_of_debian_12.json` has what `systemctl show` prints for the units of Debian's packages, without empty properties.
"""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from quorate.model.resources.unit_analysis import ANALYZED_UNIT_PROPERTIES, UnitAnalysis, analyze_unit
from quorate.resources import UnknownType, find_type

EMPTY = dict.fromkeys(ANALYZED_UNIT_PROPERTIES, "")
DEBIAN = {
    unit: EMPTY | settings
    for unit, settings in json.loads(Path(__file__).with_name("units_of_debian_12.json").read_text()).items()
}


def command(line: str) -> str:
    return f"{{ path={line.partition(' ')[0]} ; argv[]={line} ; ignore_errors=no }}"


def form(others: dict[str, dict[str, str]] | None = None, **settings: str) -> UnitAnalysis:
    """Return the form of the unit app.service, which runs one program unless the settings say otherwise."""
    own = {"LoadState": "loaded", "Type": "simple", "ExecStart": command("/opt/app --ip 1 /etc/docker"), **settings}
    units = {"app.service": own, **(others or {})}
    return analyze_unit("app.service", {name: EMPTY | {"Id": name} | given for name, given in units.items()})


@pytest.mark.parametrize("name", ["postgresql@15-main", "nginx", "haproxy", "apache2", "mariadb", "redis-server"])
def test_common_service_of_debian_ends_with_its_cgroup(name: str) -> None:
    assert analyze_unit(f"{name}.service", DEBIAN) == UnitAnalysis(members=(f"{name}.service",))


@pytest.mark.parametrize(
    ("name", "advice"),
    [
        ("postgresql", "use systemd:postgresql@15-main"),
        ("openvpn", "such as systemd:openvpn@NAME"),
        ("mysql", "use the type systemd:mariadb"),
        ("logrotate", "use the type scheduled_job"),
    ],
)
def test_refusal_of_a_unit_of_debian_names_what_to_use(name: str, advice: str) -> None:
    assert advice in analyze_unit(f"{name}.service", DEBIAN).refusal


def test_masked_unit_is_called_masked() -> None:
    assert analyze_unit("named.service", DEBIAN).fault == "is masked; to use it, run: systemctl unmask named.service"


@pytest.mark.parametrize(("span", "timeout_ms"), [("1min 30s", 90_000), ("1.5s", 1500), ("infinity", 86_400_000)])
def test_stop_timeout_is_read_as_systemctl_prints_it(span: str, timeout_ms: int) -> None:
    assert form(TimeoutStopUSec=span).stop_timeout_ms == timeout_ms


def test_one_time_units_of_debian_need_their_stop_with_all_companions() -> None:
    assert analyze_unit("wg-quick@wg0.service", DEBIAN).needs_stop
    nfs = analyze_unit("nfs-server.service", DEBIAN)
    assert (bool(nfs.needs_stop), nfs.refusal) == (True, "")
    assert {"nfs-mountd.service", "nfs-idmapd.service"} < set(nfs.members)
    assert "rpcbind.socket" not in nfs.members, "the unit only needs it"


@pytest.mark.parametrize(
    ("settings", "why"),
    [
        ({"ExecStart": command("/usr/bin/docker run --rm shop")}, "uses docker"),
        ({"ExecStart": command("/bin/sh -c cd /srv && podman start -a shop")}, "uses podman"),
        ({"ExecStart": command("/usr/bin/env docker-compose up")}, "uses docker-compose"),
        ({"Requires": "docker.service"}, "uses docker.service"),
        ({"ExecStartPre": command("/sbin/ip address add 192.0.2.1 dev eth0")}, "changes the machine with ip"),
        ({"ExecStartPre": command("/bin/systemctl start child")}, "starts other units"),
        ({"PAMName": "login"}, "opens a login session"),
        ({"Type": "forking", "RemainAfterExit": "yes"}, "stays active without a process"),  # an init script
    ],
)
def test_unit_that_reaches_beyond_its_cgroup_needs_its_stop(settings: dict[str, str], why: str) -> None:
    assert form(ExecStartPre=command("/sbin/ip address show")).needs_stop == ""
    assert form(None, **settings).needs_stop.startswith(why)


def test_unit_that_starts_its_program_with_su_is_refused() -> None:
    assert "set User=" in form(ExecStart=command("/bin/su - app -c /opt/app")).refusal


def test_triggers_stop_first_and_companions_in_the_reverse_order_of_their_start() -> None:
    others = {
        "app.socket": {"UnitFileState": "enabled"},
        "app.timer": {"UnitFileState": "disabled"},
        "before.service": {},
        "after.service": {"After": "app.service"},
    }
    companions = "before.service after.service"
    found = form(others, TriggeredBy="app.socket app.timer", Wants=f"{companions} other.service", ConsistsOf=companions)
    assert found.members == ("app.socket", "app.timer", "after.service", "app.service", "before.service")
    assert found.triggers == ("app.socket",)


def test_companion_that_would_start_at_boot_starts_with_its_unit_instead() -> None:
    found = form({"part.service": {"UnitFileState": "enabled"}}, ConsistsOf="part.service")
    assert (found.members, found.triggers) == (("app.service", "part.service"), ("part.service",))


def test_unit_that_lets_systemd_mount_a_disk_on_demand_is_refused() -> None:
    mount = {"What": "/dev/sdb", "Where": "/srv/my-data", "FragmentPath": "/run/systemd/generator/x.mount"}
    name, printed = "srv-my\\x2ddata.mount", '"srv-my\\\\x2ddata.mount"'
    assert "lets systemd mount /srv/my-data" in form({name: mount}, Requires=printed).refusal
    assert form({name: mount | {"RequiredBy": "local-fs.target"}}, Requires=printed).refusal == ""
    assert form({name: mount | {"FragmentPath": ""}}, Requires=printed).refusal == "", "the cluster has mounted it"


@pytest.mark.parametrize(
    ("name", "advice"),
    [("a.timer", "scheduled_job"), ("srv.mount", "file_system"), ("a.socket", "systemd:a,"), ("a@", "systemd:a@NAME")],
)
def test_unit_that_is_no_service_is_refused_by_its_own_name(name: str, advice: str) -> None:
    with pytest.raises(UnknownType, match=advice):
        find_type(f"systemd:{name}")
