"""The commands `quorate lab` that cause failures, on a machine without a cluster."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from click.testing import CliRunner
from real_nodes.made_labs import machine_alone

from quorate.cli.main import main
from quorate.lab import backends
from quorate.lab.plan import SHARED_MOUNT_POINT

pytestmark = pytest.mark.root


def command(*words: str) -> None:
    done = CliRunner().invoke(main, ("lab", *words, "--name", "commands"), catch_exceptions=False)
    assert done.exit_code == 0, done.output


def test_each_failure_that_a_command_causes_is_ended_by_its_opposite() -> None:
    with machine_alone("commands", systemd=False) as lab:
        backend, machine = lab.backend, lab.machine(1)

        def has_storage() -> bool:
            return backends.run(backend, machine, ("mountpoint", SHARED_MOUNT_POINT), capture=True).returncode == 0

        steps: tuple[tuple[str, str, Callable[[], bool]], ...] = (
            (
                "cut 1 client --one-way",
                "cut --heal",
                lambda: {cut.sender for cut in backend.partitions()} == {machine.name},
            ),
            ("power freeze 1", "power thaw 1", lambda: backend.is_frozen(machine)),
            ("disk 1 away", "disk 1 back", lambda: not has_storage()),
            ("power off 1", "power on 1 --bare", lambda: not backend.is_on(machine)),
        )
        for failure, opposite, has_failed in steps:
            command(*failure.split())
            assert has_failed(), failure
            command(*opposite.split())
            assert not has_failed(), opposite
