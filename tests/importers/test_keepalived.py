"""The addresses of keepalived become groups, and the report names every statement with its line."""

from __future__ import annotations

import socket
import subprocess
import uuid
from typing import cast

import pytest
from foreign_configurations import Result

from quorate.api.handlers.configuration_input import read_configuration
from quorate.importers.keepalived import import_keepalived
from quorate.model.problems import Refused
from quorate.model.resources.health_check import CommandCheck, parse_health_check

FILE = """! the router
$IF=eth1
global_defs {
    router_id a   # only a name
    notification_email { ops@example.com }
}
vrrp_script check_web {
    script "/usr/bin/curl -f http://localhost/"
    interval 5
    timeout 2
    fall 3
    user www
}
vrrp_script check_disk { script "test -w /srv"
    user www }
vrrp_instance inside
{
    state BACKUP
    interface $IF
    priority 150
    nopreempt
    virtual_ipaddress {
        192.0.2.10/24
        192.0.2.11/24 dev eth2 label eth2:1
        2001:db8::10
    }
    track_script { check_web
        check_disk }
}
vrrp_instance outside {
    interface eth0
    preempt_delay 60
    authentication { auth_type PASS
        auth_pass hunter2 }
    virtual_ipaddress { 198.51.100.7/28 }
    notify_master "/usr/local/bin/tell master"
}
vrrp_instance alone { interface eth0
    virtual_ipaddress { 198.51.100.8/28 } }
vrrp_sync_group router { group { inside
    outside } }
virtual_server 192.0.2.10 80 { real_server 192.0.2.20 80 { weight 1 } }
include /etc/keepalived/more/*.conf
"""

WANTED = """
checks:
  check_web:
    targets: ["command:/usr/bin/curl -f http://localhost/"]
    user: www
    interval_ms: 5000
    recovery_ms: 5000
  check_disk:
    targets: ["command:/usr/bin/env test -w /srv"]
    user: www
    interval_ms: 1000
    timeout_ms: 1000
    failures: 1
    recovery_ms: 1000
groups:
  alone:
    auto_failback_type: 1
    resources:
      alone-address: {type: ip_address, properties: {address: 198.51.100.8, prefix_length: 28, network: eth0}}
  router:
    auto_failback_type: 1
    failback_stable_s: 60
    needs_checks: [check_web, check_disk]
    resources:
      inside-address:
        type: ip_address
        properties: {address: 192.0.2.10, prefix_length: 24, network: eth1}
      inside-address-2: {type: ip_address, properties: {address: 192.0.2.11, prefix_length: 24, network: eth2}}
      inside-address-3: {type: ip_address, properties: {address: "2001:db8::10", prefix_length: 128, network: eth1}}
      outside-address: {type: ip_address, properties: {address: 198.51.100.7, prefix_length: 28, network: eth0}}
"""


def test_addresses_scripts_and_sync_groups_are_carried_over_and_the_rest_is_reported() -> None:
    imported = import_keepalived(FILE, "keepalived.conf")
    found, content = read_configuration(imported.text)
    assert not content.problems
    assert found == read_configuration(WANTED)[0]
    lines = FILE.splitlines()
    assert {(lines[int(one.where.split()[1]) - 1].split()[0], one.code) for one in imported.not_carried_over} == {
        ("notification_email", "import_mail"),
        ("vrrp_instance", "import_majority"),
        ("192.0.2.11/24", "import_setting"),
        ("vrrp_script", "import_check"),
        ("vrrp_sync_group", "import_sync_failback"),
        ("priority", "import_priorities"),
        ("notify_master", "import_notify"),
        ("virtual_server", "import_virtual_server"),
        ("include", "import_include"),
    }
    assert "hunter2" not in imported.text


def instance(inside: str, scripts: str = "") -> Result:
    text = f"{scripts}\nvrrp_instance a {{\n interface eth0\n virtual_ipaddress {{ 192.0.2.1 }}\n {inside}\n}}"
    return Result.of(import_keepalived(text, "it"))


def targets(result: Result) -> list[str]:
    """Return the targets of all checks, all of which the group must need."""
    checks = result.configuration.checks
    assert result.configuration.groups["a"].settings.get("needs_checks", []) == list(checks)
    return [target for check in checks.values() for target in cast("list[str]", check.settings["targets"])]


@pytest.mark.parametrize(
    ("route", "properties"),
    [
        ("198.51.100.0/24 via 192.0.2.254", {"destination": "198.51.100.0/24", "gateway": "192.0.2.254"}),
        ("src 192.0.2.1 to default dev eth0", {"source": "192.0.2.1", "destination": "0.0.0.0/0", "device": "eth0"}),
        ("198.51.100.0/24 via 192.0.2.254 metric 5", None),
        ("blackhole 198.51.100.0/24", None),
    ],
)
def test_a_route_is_carried_over_whole_or_not_at_all(route: str, properties: dict[str, str] | None) -> None:
    result = instance(f"virtual_routes {{ {route} }}")
    found = result.resources.get("a-route")
    assert (found and (found.properties, found.depends_on)) == (properties and (properties, "[a-address]"))
    assert result.codes == {"majority", "route" if properties else "setting"}


@pytest.mark.parametrize(
    ("inside", "codes", "check"),
    [
        ("use_vmac", {"mac_address"}, None),
        ("track_interface { eth1 }", set(), "link:eth1"),
        ("track_interface { eth0 }", set(), None),
        ("track_script { s weight -2 }", {"weight", "check"}, "command:/bin/s"),
        ("track_script { s weight 0 reverse }", {"setting"}, None),
        ("track_script { unknown }", {"setting"}, None),
        ("track_script { s\n t }", {"check"}, "command:/bin/s command:/bin/t"),
    ],
)
def test_what_will_behave_differently_is_reported(inside: str, codes: set[str], check: str | None) -> None:
    scripts = "vrrp_script s { script /bin/s }\n" if " s" in inside else ""
    scripts += "vrrp_script t { script /bin/t\n user www }" if " t " in inside else ""
    result = instance(inside, scripts)
    assert (result.codes - {"majority"}, " ".join(targets(result)) or None) == (codes, check)


def test_nopreempt_has_no_effect_with_state_master_as_in_keepalived() -> None:
    assert instance("state MASTER\n nopreempt").configuration.groups["a"].settings == {"auto_failback_type": 1}
    assert instance("nopreempt").configuration.groups["a"].settings == {}


@pytest.mark.parametrize("script", ["</dev/tcp/127.0.0.1/{}", "bash -c '</dev/tcp/127.0.0.1/{}'"])
def test_a_script_that_connects_by_the_shell_succeeds_only_while_the_port_is_open(script: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        result = instance(
            "track_script { s }", f'vrrp_script s {{ script "{script.format(server.getsockname()[1])}" }}'
        )
        check = parse_health_check(*targets(result))
        assert isinstance(check, CommandCheck)
        assert subprocess.run(check.arguments, check=False, capture_output=True).returncode == 0
    assert subprocess.run(check.arguments, check=False, capture_output=True).returncode != 0


@pytest.mark.parametrize("text", ["vrrp_instance a {", "}", "{", "include a\n", 'vrrp_instance "a {}'])
def test_other_files_are_refused(text: str) -> None:
    with pytest.raises(Refused):
        import_keepalived(text, "it")


@pytest.mark.needs("procps")
@pytest.mark.parametrize(
    ("scripts", "codes"),
    [
        (["/usr/bin/pgrep -f {}"], set()),
        (["pgrep -f '{}'"], set()),
        (["/bin/true", "pgrep -f {}"], set()),
        (["exit 0", "pgrep -f {}"], {"script_shell"}),
        (["pgrep -f {} || exit 1"], {"script_shell", "script_processes"}),
        (["ps axww | grep -v grep | grep {}"], {"script_shell", "script_processes"}),
    ],
)
def test_a_script_that_looks_for_a_process_does_not_find_its_own_shell(scripts: list[str], codes: set[str]) -> None:
    name = uuid.uuid4().hex
    defined = "".join(f'vrrp_script s{at} {{ script "{one.format(name)}" }}\n' for at, one in enumerate(scripts))
    result = instance("track_script { " + "\n".join(f"s{at}" for at in range(len(scripts))) + " }", defined)
    check = parse_health_check(targets(result)[-1])
    assert isinstance(check, CommandCheck)
    assert subprocess.run(check.arguments, check=False, capture_output=True).returncode == 1
    with subprocess.Popen([name], executable="/bin/cat", stdin=subprocess.PIPE):
        assert subprocess.run(check.arguments, check=False, capture_output=True).returncode == 0
    assert result.codes - {"majority", "check"} == codes


def test_an_instance_that_gets_another_name_is_reported() -> None:
    assert "renamed" in instance("", "vrrp_instance A { virtual_ipaddress { 192.0.2.2 } }").codes
