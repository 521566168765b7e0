"""The web console on a real node: its own process, a browser's connection, and the sign-in of a person."""

from __future__ import annotations

import json
import os
import signal
from pathlib import Path

import httpx2
import pytest
from real_nodes.made_labs import quorate, quorate_output
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab

pytestmark = pytest.mark.etcd

TIMEOUT_S = 30.0
PASSWORD = "correct horse battery"


def console(lab: Lab) -> tuple[str, str]:
    """Return the address of the console on node 1, and a code that signs in once."""
    made = json.loads(quorate_output(lab, 1, "console", "--json"))
    return made["addresses"][0], made["code"]


def process_of(lab: Lab) -> int:
    return backends.processes_by_role(lab.backend.processes(lab.machine(1)))["console"][0]


def test_person_signs_in_with_a_link_or_a_password_and_sees_the_cluster(two_nodes: Lab, tmp_path: Path) -> None:
    address, code = console(two_nodes)
    own = {"sec-fetch-site": "same-origin"}
    with httpx2.Client(base_url=address, verify=False, trust_env=False) as browser:
        until("the console answers", lambda: _answers(browser), TIMEOUT_S)
        assert Path(f"/proc/{process_of(two_nodes)}").stat().st_uid != 0
        assert browser.post("/sign-in", data={"code": code}, headers=own).status_code == 303
        page = browser.get("/").text
        assert "Live from node1" in page
        assert browser.post("/sign-in", data={"code": code}, headers=own).status_code != 303, "it works once"
        password = tmp_path / "password"
        password.write_text(PASSWORD)
        quorate_output(two_nodes, 1, "user", "password", "ann", "--role", "viewer", "--password-file", str(password))
        assert browser.post("/sign-in", data={"name": "ann", "password": PASSWORD}, headers=own).status_code == 303
        assert "ann" in quorate_output(two_nodes, 2, "user", "list", "--sessions")
        os.kill(process_of(two_nodes), signal.SIGKILL)
        until("the console runs again", lambda: _answers(browser), TIMEOUT_S)
        assert "ann" in browser.get("/").text, "the session outlives the console"
    refused = quorate(two_nodes, 1, "user", "password", "ann", "--role", "viewer", "--password-file", os.devnull)
    assert refused.returncode == 2


def _answers(browser: httpx2.Client) -> bool:
    try:
        return browser.get("/sign-in").status_code == 200
    except httpx2.HTTPError:
        return False
