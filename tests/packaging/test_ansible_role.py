"""The Ansible role makes, extends, configures and upgrades a cluster over ssh, and a second run changes nothing."""

from __future__ import annotations

import hashlib
import json
import re
from pathlib import Path

import pytest
from real_nodes.built_packages import ROOT, TIMEOUT_S, build_package, execute
from real_nodes.made_labs import with_systemd
from real_nodes.ssh_servers import allow_logins

from quorate.lab.cluster import Lab

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.needs("systemd", "ansible", "ssh", "procps"),
]

CONFIGURATION = """
groups:
  app:
    state: online
    resources:
      sleeper: {type: generic_application, properties: {user: root, command_line: "/bin/sleep {{ 86390 + 5 }}"}}
"""


def play(lab: Lab, package: Path, hosts: str, options: str = "", status: int = 0) -> tuple[int, str]:
    """Run the playbook of the page on n1. Return the number of changes, and all output."""
    variables = {"quorate_package": str(package), "quorate_networks": {"a": "10.77.1.0/24", "b": "10.77.2.0/24"}}
    variables["quorate_package_sha256"] = hashlib.sha256(package.read_bytes()).hexdigest()
    environment = f"ANSIBLE_ROLES_PATH={ROOT}/packaging/ansible/roles ANSIBLE_PIPELINING=1 LC_ALL=C.UTF-8"
    login = "-e ansible_become=false -e ansible_python_interpreter=/usr/bin/python3"
    words = f"-i {hosts}, {login} -e '{json.dumps(variables)}' {options}"
    command = f"cd /root; {environment} ansible-playbook {words} site.yml </dev/null"
    output = execute(lab, 1, command, status, timeout_s=4 * TIMEOUT_S)  # three installations, and then the upgrade
    print(output)
    return sum(map(int, re.findall(r"changed=(\d+)", output))), output


def nodes(lab: Lab) -> dict[str, str]:
    return {one["name"]: one["version"] for one in json.loads(execute(lab, 1, "quorate node list --json"))["nodes"]}


def test_role_creates_extends_and_upgrades_a_cluster_and_changes_nothing_the_second_time(tmp_path: Path) -> None:
    previous, newer = (build_package(tmp_path, version, "--local") for version in ("0.1", "0.2"))
    (playbook,) = re.findall(
        r"^```yaml\n(.*?)^```", (ROOT / "docs/howto/ansible.md").read_text(), re.DOTALL | re.MULTILINE
    )
    (tmp_path / "site.yml").write_text(playbook.replace("hosts: cluster_alpha", "hosts: all"))
    (tmp_path / "cluster.yaml").write_text(CONFIGURATION)
    with with_systemd("ansible", 3) as lab:
        allow_logins(lab, 1)
        execute(lab, 1, f"cp {tmp_path}/site.yml {tmp_path}/cluster.yaml /root")
        assert "not have the checksum" in play(lab, previous, "n1", "-e quorate_package_sha256=", status=2)[1]
        execute(lab, 1, "dpkg --status quorate", status=1)
        assert "A new cluster needs all hosts" in play(lab, previous, "n1,n2", "--limit n2", status=2)[1]
        _, output = play(lab, previous, "n1,n2", "-vv")
        assert "q1-" not in output, "no token is shown"
        assert play(lab, previous, "n3,n2,n1")[0] > 0, "a new host joins, also if it comes first"
        assert nodes(lab) == {"n1": "0.1", "n2": "0.1", "n3": "0.1"}
        programs = [execute(lab, number, "pgrep -x sleep || true") for number in (1, 2, 3)]
        assert len("".join(programs).split()) == 1
        execute(lab, 3, "rm /var/cache/quorate.deb")  # as on a node that was installed by hand
        assert play(lab, newer, "n1,n2,n3", "--check")[0] >= 3
        assert nodes(lab) == {"n1": "0.1", "n2": "0.1", "n3": "0.1"}
        play(lab, newer, "n1,n2,n3")
        assert nodes(lab) == {"n1": "0.2", "n2": "0.2", "n3": "0.2"}
        assert [execute(lab, number, "pgrep -x sleep || true") for number in (1, 2, 3)] == programs
        for options in ("", "--check"):
            changes, output = play(lab, newer, "n1,n2,n3", options)
            assert changes == 0, output
