"""The subprocess that checks existing resources, with real programs, files and packages."""

from __future__ import annotations

import os
import pwd
import socket
import subprocess
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path

import pytest
from real_nodes.under_watch import until

from quorate.adapters.packages import find_packages
from quorate.model.base import decode, encode, replace
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.readiness import Finding, ReadinessBatch, ReadinessRequest, ResourceReadiness
from quorate.resource_host.readiness.compared_files import FileSelection, compare
from quorate.resource_host.readiness.units import Unit, check_requirements
from quorate.resources import BUILT_IN_TYPES, find_type
from quorate.runtime.command_lines import python_module_argv
from quorate.sdk.resource_type import ResourceType

pytestmark = pytest.mark.slow
USER = pwd.getpwuid(os.geteuid()).pw_name
PROGRAM = ReadinessRequest(
    resource_id="r",
    type="generic_application",
    name="r",
    properties={"command_line": "/bin/sleep 9", "user": USER},
    config_test="/bin/true",
)


def check(*requests: ReadinessRequest, **batch: object) -> list[ResourceReadiness]:
    numbered = tuple(replace(one, resource_id=str(at)) for at, one in enumerate(requests))
    given = ReadinessBatch(node="n2", requests=numbered, **{"digest_key": b"key", **batch})
    argv = python_module_argv("quorate.resource_host.readiness")
    output = subprocess.run(argv, input=encode(given), stdout=subprocess.PIPE, check=True, timeout=120).stdout
    return list(decode(output, dict[str, ResourceReadiness]).values())


def only(result: ResourceReadiness) -> Finding:
    assert len(result.findings) == 1, result.findings
    return result.findings[0]


def shell(script: str) -> ReadinessRequest:
    return replace(PROGRAM, config_test=f"/bin/sh -c '{script}'")


def test_output_of_a_test_is_kept_apart_and_has_no_secret() -> None:
    secrets = {"0": {"secret_environment": ["KEY=hunter2222"]}}
    fails, passes, skips, missing = check(
        shell("echo starting; echo error: bad key hunter2222; exit 1"),
        shell("exit 0"),
        shell("exit 77"),
        replace(PROGRAM, config_test="/no/such-test"),
        secrets=secrets,
    )
    assert only(fails) == Finding(code="config_test", what="the config_test /bin/sh fails", output="error: bad key ***")
    assert (passes.findings, only(skips).is_checked) == ((), False)
    assert "/no/such-test is not installed" in only(missing).what


def test_program_without_a_test_says_so_and_names_the_properties_that_help() -> None:
    bare = replace(PROGRAM, config_test="")
    without, with_paths = map(only, check(bare, replace(bare, config_paths=("/etc/passwd",))))
    assert not without.is_checked
    assert [name in without.what for name in ("config_test", "config_paths")] == [True, True]
    assert [name in with_paths.what for name in ("config_test", "config_paths")] == [True, False]


@pytest.mark.needs("mariadb")
async def test_whole_configuration_directory_of_mariadb_is_compared() -> None:
    unit_file = "/lib/systemd/system/mariadb.service"
    found = compare(FileSelection((), unit_file, (), (), user="mysql"), await find_packages([unit_file]), b"key")
    assert "/etc/mysql/mariadb.cnf" in found, "it is no file of the unit's package"
    assert "/etc/security/limits.conf" not in found, "other packages use this directory, too"


def test_health_check_needs_its_program_and_its_user() -> None:
    whole = replace(PROGRAM, health_check_program="/bin/true")
    ready, no_program, no_user, *on_disks = check(
        whole,
        replace(whole, health_check_program="/usr/no-check", waits_for=("pool",)),
        replace(whole, health_check_user="quorate-absent"),
        replace(whole, health_check_program="/srv/quorate-absent/check"),
        replace(whole, health_check_program="/srv/quorate-pool/check", waits_for=("pool",)),
        absent=("/srv/quorate-absent",),
    )
    assert (ready.findings, [only(one).is_checked for one in on_disks]) == ((), [False, False])
    assert only(no_program).what == "/usr/no-check is not installed (the health check needs it)"
    assert only(no_user).what == "the user quorate-absent does not exist (the health check needs it)"


def test_what_needs_an_absent_disk_or_address_is_not_checked(tmp_path: Path) -> None:
    (tmp_path / "link.conf").symlink_to("/srv/quorate-absent/shop.conf")
    *unknown, other, typo = check(
        replace(PROGRAM, properties={**PROGRAM.properties, "command_line": "/srv/quorate-absent/bin/shop"}),
        shell(f"echo cannot open {tmp_path}/link.conf; exit 1"),
        shell("echo bind to 192.0.2.1:80 failed; exit 1"),
        replace(PROGRAM, config_test="/usr/bin/test -r /srv/quorate-absent/key"),
        shell("echo bind to 192.0.2.11:80 failed in /srv/quorate-absent2; exit 1"),
        shell("echo error: bind 192.0.2.1:80 sssl crt /srv/quorate-absent/pem: unknown keyword; exit 1"),
        absent=("/srv/quorate-absent", "192.0.2.1"),
    )
    assert [only(one).is_checked for one in (*unknown, other, typo)] == [False, False, False, False, True, True]


@pytest.mark.root
def test_test_runs_as_the_user_of_the_resource_and_root_runs_nothing_that_others_can_change(tmp_path: Path) -> None:
    script = tmp_path / "test"
    script.write_text(f"#!/bin/sh\ntouch {tmp_path}/ran\n")
    script.chmod(0o777)
    nobody = replace(shell("id -un; exit 1"), properties={**PROGRAM.properties, "user": "nobody"})
    as_user, unsafe = check(nobody, replace(PROGRAM, config_test=str(script)))
    assert only(as_user).output == "nobody"
    assert "must not run as root" in only(unsafe).what
    assert not (tmp_path / "ran").exists()


def test_port_and_user_id_of_the_owner_are_compared_with_this_node() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        taken, other_address, owned = check(
            replace(PROGRAM, ports=(("0.0.0.0", port),)),
            replace(PROGRAM, ports=(("192.0.2.1", port),)),
            replace(PROGRAM, file_owners={"nobody": "4711:4711", "no-such-user": "5:5"}, file_owners_node="n1"),
        )
    assert only(taken).what.startswith(f"the port {port} is not free (py")
    assert other_address.findings == ()
    assert only(owned).what.startswith("the UID of the user nobody is not the same as on n1")


def test_only_keyed_digests_of_the_chosen_files_are_returned(tmp_path: Path) -> None:
    for name in ("a.conf", "same.conf", "a.conf.dpkg-old", "host.key", "disk/data"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("content")
    os.mkfifo(tmp_path / "pipe")
    request = replace(PROGRAM, config_paths=(str(tmp_path),), config_paths_excluded=("/*.key",))

    def digests(key: bytes) -> dict[str, str]:
        (found,) = check(request, digest_key=key, moving_paths=(str(tmp_path / "disk"),))
        return {Path(name).name: one.digest for name, one in (found.items or {}).items() if str(tmp_path) in name}

    first, other_key = digests(b"1"), digests(b"2")
    (tmp_path / "a.conf").write_text("changed")
    changed = digests(b"1")
    assert first.keys() == {"a.conf", "same.conf"}
    assert len({*first.values(), *other_key.values()}) == 4
    assert [changed[name] == first[name] for name in ("a.conf", "same.conf")] == [False, True]


@pytest.mark.parametrize(
    ("program", "line", "environment", "test"),
    [
        ("nginx", "-g daemon on; master_process on;", "", "-t"),
        ("nginx", "-c /etc/x.conf -g daemon off; pid /run/x.pid;", "", "-t|-c|/etc/x.conf|-g|pid /run/x.pid;"),
        ("haproxy", "-Ws -f $CONFIG -p $PID $MORE", 'CONFIG=/h.cfg PID=/p "MORE=-S /s -f /d"', "-c|-f|/h.cfg|-f|/d"),
        ("apachectl", "start", "", "-t"),
        ("httpd", "$OPTIONS -DFOREGROUND", "", "-t|-DFOREGROUND"),
        ("sleep", "9", "", ""),
    ],
)
def test_built_in_test_uses_the_configuration_that_the_unit_names(
    program: str, line: str, environment: str, test: str
) -> None:
    start = f"{{ path=/usr/sbin/{program} ; argv[]=/usr/sbin/{program} {line} ; ignore_errors=no ; pid=0 }}"
    unit = Unit({"ExecStart": start, "Environment": environment, "EnvironmentFiles": ""})
    assert "|".join(unit.config_test()[1:]) == test


def test_test_leaves_no_process_and_a_missing_interpreter_and_an_unused_path_are_named(tmp_path: Path) -> None:
    script, pid = tmp_path / "old", tmp_path / "pid"
    script.write_text("#!/usr/bin/python1\n")
    script.chmod(0o700)
    _, old, paths = check(
        shell(f"setsid sleep 600 >/dev/null 2>&1 & echo $! >{pid}"),
        replace(PROGRAM, properties={**PROGRAM.properties, "command_line": str(script)}),
        replace(PROGRAM, config_paths=(f"{tmp_path}/o*", "/etc/no-such-file")),
    )
    command = Path(f"/proc/{int(pid.read_text())}/cmdline")
    until("the detached process is gone", lambda: not command.exists() or not command.read_bytes())
    assert "its interpreter /usr/bin/python1 does not exist" in only(old).what
    assert ("/etc/no-such-file" in only(paths).what, str(script) in (paths.items or {})) == (True, True)


REQUIRED: dict[str, dict[str, PropertyValue]] = {
    "cloud_address": {"provider": "command", "address": "192.0.2.1", "command_line": "/bin/true"},
    "container": {"image": "none", "archive": "/no/image.tar"},
    "generic_application": {"command_line": "/bin/true", "user": USER},
    "file_system": {"device": "/dev/none", "mount_point": "/srv/none"},
    "generic_script": {"script": "/bin/true", "user": USER},
    "ip_address": {"address": "192.0.2.1"},
    "lvm_volume_group": {"volume_group": "none"},
    "network_name": {"name": "www.example.com", "address": "192.0.2.1", "server": "192.0.2.53", "key_name": "k"},
    "probe_port": {"port": 61999},
    "replicated_disk": {"device": "/dev/none"},
    "scheduled_job": {"command_line": "/bin/true", "user": USER, "schedule": "0 3 * * *"},
    "virtual_machine": {"domain": "none", "definition": "/no/machine.xml"},
    "nfs_share": {"directory": "/srv/none", "clients": ["192.0.2.0/24"]},
    "samba_share": {"directory": "/srv/none", "share_name": "s", "clients": ["192.0.2.0/24"]},
    "postgresql": {},
    "redis": {},
}


@pytest.mark.parametrize("is_running", [False, True])
def test_every_built_in_type_has_a_check_and_none_crashes(*, is_running: bool) -> None:
    requests = list[ReadinessRequest]()
    for name in BUILT_IN_TYPES:
        kind = find_type(name)
        assert (
            kind.check_readiness is not ResourceType.check_readiness or kind.check_node is not ResourceType.check_node
        )
        secrets = {"redis": ("password",), "samba_share": ("users",), "network_name": ("key",)}.get(name, ())
        request = ReadinessRequest(
            resource_id="", type=name, name=name, properties=REQUIRED[name], secret_names=secrets
        )
        requests.append(replace(request, is_running=is_running))
    findings = [finding for result in check(*requests) for finding in result.findings]
    assert not "\n".join(one.what + one.output for one in findings if one.code in {"check_ended", "type_usable"})


def test_document_roots_and_certificates_that_a_configuration_names_are_compared(tmp_path: Path) -> None:
    for name in ("shop", "blog", "disk/www"):
        (tmp_path / name).mkdir(parents=True)
    lines = f'server {{ root {tmp_path}/shop; }}\n  DocumentRoot "{tmp_path}/blog"\nroot {tmp_path}/gone;\n'
    for name in ("a.pem", "b.pem", "unused.pem", "snakeoil.pem"):
        (tmp_path / name).touch()
    lines += f"ssl_certificate {tmp_path}/a.pem;\nbind :443 ssl crt {tmp_path}/b.pem\n# crt {tmp_path}/unused.pem\n"
    lines += f"SSLCertificateFile {tmp_path}/snakeoil.pem\n"
    (tmp_path / "site").write_text(f"{lines}root {tmp_path}/disk/www;\n# root {tmp_path};\n")
    (found,) = check(replace(PROGRAM, config_paths=(f"{tmp_path}/site",)), moving_paths=(f"{tmp_path}/disk",))
    assert {Path(name).name for name in found.items or () if str(tmp_path) in name} == {
        "site",
        "shop",
        "blog",
        "a.pem",
        "b.pem",
    }


@pytest.mark.root
def test_test_runs_with_a_uid_that_has_no_account() -> None:
    (found,) = check(replace(shell("test $(id -u) = 54321"), properties={**PROGRAM.properties, "user": "54321"}))
    assert found.findings == ()


def unit_with(**settings: str) -> Unit:
    return Unit(defaultdict(str, settings))


def failed_checks(checks: Iterable[NodeCheck]) -> list[str]:
    return [one.words for one in checks if not one.passed]


def test_unit_needs_its_program_group_directory_and_environment_file(tmp_path: Path) -> None:
    settings = {
        "ExecStart": "{ path=/opt/missing ; argv[]=/opt/missing ; ignore_errors=no ; }",
        "Group": "no-such-group",
        "WorkingDirectory": f"{tmp_path}/work",
        "EnvironmentFiles": f"{tmp_path}/needed (ignore_errors=no)\n{tmp_path}/optional (ignore_errors=yes)",
    }
    program, *others = failed_checks(unit_with(**settings).checks())
    assert "/opt/missing" in program
    assert others == ["the group no-such-group exists", f"{tmp_path}/needed exists", f"{tmp_path}/work exists"]
    assert not failed_checks(unit_with(**settings, RootDirectory="/srv/root").checks()), "its files are elsewhere"


async def test_unit_needs_the_paths_of_the_conditions_that_no_drop_in_resets(tmp_path: Path) -> None:
    (tmp_path / "unit").write_text("ConditionPathExists=/missing/reset\n")
    lines = ("ConditionPathExists=", "AssertPathIsDirectory=/missing/data", "ConditionPathExists=!/missing/negated")
    (tmp_path / "drop-in").write_text("\n".join(lines))
    unit = unit_with(FragmentPath=f"{tmp_path}/unit", DropInPaths=f"{tmp_path}/drop-in", Requires="network.target")
    assert failed_checks(await check_requirements(unit)) == ["/missing/data exists"]


def test_redis_without_an_append_only_file_is_noted() -> None:
    commands = ("/bin/redis-server", "/bin/redis-server --appendonly yes")
    results = check(*(replace(PROGRAM, properties={"command_line": one, "user": USER}) for one in commands))
    assert [one.lacks_append_only_file for one in results] == [True, False]
