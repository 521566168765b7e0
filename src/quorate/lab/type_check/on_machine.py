"""Runs the conformance test of a resource type on a throwaway lab machine."""

from __future__ import annotations

import secrets
import shutil
import subprocess
import threading
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Final

from quorate.lab.backends import base_environment
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import SHARED_DIRECTORY, SHARED_MOUNT_POINT, LabError
from quorate.lab.privileges import can_use_namespaces
from quorate.lab.type_check.trial import ConformanceTestEvent, ConformanceTestRequest
from quorate.model.base import decode, encode
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import Manifest, resolve_properties
from quorate.runtime.command_lines import python_module_argv
from quorate.schema.resource_types import TypeCheck

CONFORMANCE_RULE_TIMEOUT_S: Final = 600.0


def check_on_machine(
    manifest: Manifest, file: Path | None, properties: Mapping[str, PropertyValue], say: Callable[[str], None]
) -> tuple[TypeCheck, ...]:
    """Run the conformance test of a resource type on a throwaway lab machine, and return the results.

    `file` is the type's source file, or None for an installed type. `say` is called with progress messages. Raises
    LabError, or Refused for invalid properties.
    """
    resolve_properties(manifest, properties)
    if not can_use_namespaces():
        raise LabError("check_needs_root", type=manifest.name)
    name = f"type-{secrets.token_hex(3)}"
    say("creating a machine")
    lab = Lab.create(name, 1, "fast", namespaces=True, systemd="unit" in manifest.handle_kinds)
    try:
        target = manifest.name
        if file is not None:
            shutil.copyfile(file, lab.directory / SHARED_DIRECTORY / file.name)
            target = f"{SHARED_MOUNT_POINT}/{file.name}"
        return tuple(run_conformance_test_in_lab(lab, target, properties, say))
    finally:
        destroy_lab(lab.directory)


def run_conformance_test_in_lab(
    lab: Lab, target: str, properties: Mapping[str, PropertyValue], say: Callable[[str], None]
) -> Iterator[TypeCheck]:
    """Run the conformance test of a resource type on the lab's first machine, and yield each result.

    `target` is the type's name or file. If the type's code exits the process, the current check fails.
    """
    machine, rule = lab.machine(1), "the type can be loaded"
    with subprocess.Popen(
        lab.backend.command(machine, python_module_argv("quorate.lab.type_check.trial", target)),
        env={**base_environment(), **lab.backend.environment(machine)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    ) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        process.stdin.write(encode(ConformanceTestRequest(properties=dict(properties))))
        process.stdin.close()
        while line := _next_line(process):
            event = decode(line, ConformanceTestEvent)
            rule = event.begins
            if event.result is not None:
                yield event.result
            else:
                say(rule)
    if rule:
        yield TypeCheck(
            rule=rule, fault=f"the code of the type terminated its process (exit status {process.returncode})"
        )


def _next_line(process: subprocess.Popen[bytes]) -> bytes:
    assert process.stdout is not None
    timer = threading.Timer(CONFORMANCE_RULE_TIMEOUT_S, process.kill)
    timer.start()
    try:
        return process.stdout.readline()
    finally:
        timer.cancel()
