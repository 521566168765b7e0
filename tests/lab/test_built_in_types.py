"""Every built-in type, and one type of each family, passes the checks of `quorate resource type check --lab`."""

from __future__ import annotations

import json
import random
import subprocess
from pathlib import Path
from typing import override

import pytest
from kit_cases import BY_TYPE, DISK, Case, empty_disk, options_of, prepare
from real_nodes.made_labs import machine_alone, namespaced

from quorate.lab.plan import LAB_DIRECTORY_ENV_VAR
from quorate.lab.scenario import CLI_ARGV
from quorate.lab.type_check.on_machine import run_conformance_test_in_lab
from quorate.lab.type_check.replicas import (
    TEST_GROUP_NAME,
    TEST_VIRTUAL_IP,
    FaultInjector,
    WriteLoad,
    create_group,
    inject_failures,
)
from quorate.resources import find_manifest

pytestmark = pytest.mark.root

SINGLE = [name for name, case in BY_TYPE.items() if case.clients is None]
REPLICATED = [name for name, case in BY_TYPE.items() if case.clients is not None and not case.preparation]
PREPARED_REPLICAS = [name for name in BY_TYPE if name not in (*SINGLE, *REPLICATED)]


@pytest.mark.shows("virtual_machine")
@pytest.mark.needs("libvirt")
def test_virtual_machine_passes_the_kit(tmp_path: Path) -> None:
    check_on_a_machine("virtual_machine", tmp_path)


@pytest.mark.soak
@pytest.mark.needs("systemd", "ocf", "nginx", "podman", "lvm", "nfs", "samba", "bind")
@pytest.mark.parametrize("name", [name for name in SINGLE if name != "virtual_machine"])
def test_built_in_type_passes_the_kit_on_a_machine(name: str, tmp_path: Path) -> None:
    check_on_a_machine(name, tmp_path)


def check_on_a_machine(name: str, tmp_path: Path) -> None:
    case, needs_systemd = BY_TYPE[name], "unit" in find_manifest(name).handle_kinds
    with empty_disk(tmp_path / "image") as disk, machine_alone("kit", systemd=needs_systemd) as lab:
        prepare(lab, lab.machine(1), f"ln -s {disk} {DISK}\n{case.preparation}")
        checks = list(run_conformance_test_in_lab(lab, name, case.properties, print))
    print(*checks, sep="\n")
    assert [check for check in checks if check.fault and not check.advice] == []
    assert len(checks) > 4, "it has started"


@pytest.mark.soak
@pytest.mark.needs("etcd", "postgresql", "redis", "ocf")
@pytest.mark.parametrize("name", REPLICATED)
def test_replicated_type_passes_the_kit_with_each_kind_of_failure(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv(LAB_DIRECTORY_ENV_VAR, raising=False)
    clients = BY_TYPE[name].clients
    assert clients is not None
    words = ("resource", "type", "check", name, "--lab", "--json", "--write", clients.write, "--read", clients.read)
    done = subprocess.run((*CLI_ARGV, *words, *options_of(name, tmp_path)), capture_output=True, text=True, check=False)
    print(done.stdout)
    assert done.returncode == 0, done.stderr
    assert len(json.loads(done.stdout)["checks"]) >= 8


class PreparedTrial(FaultInjector):
    """Prepares the machines before each failure, because they lose their system directories when they lose power."""

    case: Case

    def prepare_all(self) -> None:
        for machine in self._lab.plan.node_machines:
            prepare(self._lab, machine, self.case.preparation)

    @override
    def wait_for_replicas(self) -> None:
        self.prepare_all()
        super().wait_for_replicas()


@pytest.mark.soak
@pytest.mark.needs("etcd", "postgresql", "redis", "ocf")
@pytest.mark.parametrize("name", PREPARED_REPLICAS)
def test_replicas_that_need_prepared_machines_pass_the_kit(name: str, tmp_path: Path) -> None:
    """Only the first six kinds of failure. In the others, a machine that has just lost power must serve the clients."""
    case = BY_TYPE[name]
    assert case.clients is not None
    with namespaced("kit") as scenario:
        trial = PreparedTrial(scenario, TEST_GROUP_NAME, random.Random(1))
        trial.case = case
        trial.prepare_all()
        manifest = find_manifest(name)
        create_group(scenario, manifest, options_of(name, tmp_path))
        with WriteLoad(scenario.lab, case.clients, TEST_VIRTUAL_IP) as clients:
            checks = inject_failures(trial, clients, 6, print, may_lose=not manifest.keeps_acknowledged_changes)
    print(*checks, sep="\n")
    assert [check for check in checks if check.fault and not check.advice] == []
    assert len(checks) == 6
