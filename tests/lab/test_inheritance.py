"""On real nodes, no child process inherits a variable, a priority or a cgroup that nobody chose for it."""

from __future__ import annotations

import dataclasses
import sys
from pathlib import Path

import pytest
from real_nodes.made_labs import PROFILE, lab_directory, quorate, quorate_output, run_program, shown
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.plan import CLIENT_MACHINE_NAME, CLIENT_NETWORK
from quorate.lab.scenario import CLI_ARGV

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak, pytest.mark.needs("curl")]

PROXY = """
import socket
server = socket.create_server(("", 3128))
while True:
    with server.accept()[0] as client:
        print(client.recv(65536).decode(), flush=True)
        client.sendall(b"HTTP/1.1 403 Forbidden\\r\\ncontent-length: 0\\r\\n\\r\\n")
"""
SHOW_SELF = "echo $(id -un) $(nice) $(cat /proc/self/oom_score_adj) $(sed -n s,^0::.*/,,p /proc/self/cgroup); exit 1"


def test_only_requests_to_the_outside_use_a_proxy_and_checks_have_no_priority(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("https_proxy", "HTTPS_PROXY", "ETCD_NAME", "OF_THE_SITE"):
        monkeypatch.setenv(name, "http://unchosen.invalid:1")
    with lab_directory():
        lab = Lab.create("inherit", 2, PROFILE, namespaces=True, console=False)
        client, requests = lab.machine(CLIENT_MACHINE_NAME), lab.directory / "proxy"
        backends.start(lab.backend, client, (sys.executable, "-c", PROXY), requests)
        setting = f'proxy = "http://me:word@{CLIENT_NETWORK.address(client.host)}:3128"'
        dataclasses.replace(lab.bootstrap(lambda _: None, CLI_ARGV), settings=(setting,)).bring_up()
        until(
            "both are up",
            lambda: [one["state"] for one in shown(lab, "node", "list").get("nodes", ())] == 2 * ["up"],
            60,
        )
        run_program(lab, "app", "/bin/sleep 86400", "--preferred", "node1")
        by_role = backends.processes_by_role(lab.backend.processes(lab.machine(1)))
        for role in ("daemon", "host", "etcd"):
            environment = Path(f"/proc/{by_role[role][0]}/environ").read_text()
            assert "unchosen" not in environment, role
            assert (":3128" in environment) == (role != "etcd")

        quorate_output(
            lab, 1, "node", "check", "create", "own", f"command:/bin/sh -c '{SHOW_SELF}'", "--user", "nobody"
        )
        until("the check has run", lambda: "status 1" in str(shown(lab, "node", "check", "list", "own")))
        assert "nobody 0 0 tools" in str(shown(lab, "node", "check", "list", "own"))

        quorate_output(lab, 1, "alert", "create", "chat", "--webhook", "https://chat.invalid/7")
        assert "403" in quorate(lab, 1, "alert", "test", "chat").stdout
        assert "Basic bWU6d29yZA==" in requests.read_text()
        keys = """printf '[s3]\\naccess_key_id = "a"\\nsecret_access_key = "b"'"""
        backends.run(
            lab.backend, lab.machine(1), ("sh", "-c", f"umask 077; {keys} >/etc/quorate/light-witness.toml")
        ).check_returncode()
        quorate(lab, 1, "quorum", "set", "light_witness", "--s3", "s3://bucket?endpoint=https://store.invalid")
        storage = ("mount", "--mkdir", "-t", "tmpfs", "none", "/var/lib/containers")  # Podman cannot use an overlay
        backends.run(lab.backend, lab.machine(1), storage).check_returncode()
        quorate(lab, 1, "add", "box", "--container", "images.invalid/box:1", "--preferred", "node1")
        curl = "/usr/bin/curl https://cloud.invalid/ --user-agent"  # its last argument is the verb
        cloud = ("--address", "192.0.2.9", "--cloud", "command", "--cloud-command", curl)
        quorate_output(lab, 1, "add", "web", "--program", "/bin/sleep 86400", "user=root", *cloud, "--no-start")
        quorate_output(lab, 1, "group", "start", "web")
        until("the cloud is asked", lambda: "cloud.invalid" in requests.read_text())
        asked = {line.split()[1] for line in requests.read_text().splitlines() if line.startswith("CONNECT")}
        assert asked == {"chat.invalid:443", "store.invalid:443", "images.invalid:443", "cloud.invalid:443"}
