"""Resource types run on a lab machine through their life: the examples of the documentation, and one with faults."""

from __future__ import annotations

import json
import re
import subprocess
from pathlib import Path

import pytest
from in_soak import first, variant

from quorate.lab.plan import LAB_DIRECTORY_ENV_VAR
from quorate.runtime.command_lines import python_module_argv

pytestmark = pytest.mark.root

DOCS = Path(__file__).parents[2] / "docs"
EXAMPLES = sorted(path.stem for path in DOCS.glob("examples/*.py"))

FAULTY = """
import os, subprocess
from quorate.sdk.author import Manifest, ResourceType

class Faulty(ResourceType):
    manifest = Manifest(name="faulty", display_name="Faulty", description="For tests.", handle_kinds=("process",))

    async def online(self):
        os.makedirs("/run/lock", exist_ok=True)
        subprocess.run(("mount", "-t", "tmpfs", "data", "/run/lock"), check=True)

    async def offline(self):
        await self.terminate()

    async def terminate(self):
        subprocess.run(("umount", "/run/lock"), check=False, capture_output=True)

    async def is_alive(self):
        with open("/proc/mounts") as mounts:
            return " /run/lock " in mounts.read()
"""
"""A type with one fault: its manifest hides that a mount stays if its programs end."""


def check(directory: Path, file: Path, *options: str) -> dict[str, tuple[str, str]]:
    """Run `quorate resource type check --lab`. Return fault and remedy of each broken rule, without mere advice."""
    command = [*python_module_argv("quorate"), "resource", "type", "check", str(file), "--lab", "--json", *options]
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(LAB_DIRECTORY_ENV_VAR, str(directory / "lab"))
        done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert not (directory / "lab").exists(), "the machine is removed"
    checks = json.loads(done.stdout)["checks"]
    broken = {one["rule"]: (one["fault"], one["remedy"]) for one in checks if one["fault"] and not one.get("advice")}
    assert done.returncode == (1 if broken else 0), done.stderr
    assert len(checks) > 4, "it has started"
    return broken


@pytest.mark.needs("redis")
@pytest.mark.parametrize("name", first(1, [*EXAMPLES, "static_site"]))
def test_example_of_the_documentation_passes_all_checks_on_a_machine(name: str, tmp_path: Path) -> None:
    file, secret = DOCS / f"examples/{name}.py", tmp_path / "password"
    if not file.exists():
        file = tmp_path / f"{name}.py"
        code = re.search(r"```python\n(.*?)```", (DOCS / "howto/write-a-resource-type.md").read_text(), re.DOTALL)
        assert code is not None
        file.write_text(code[1])
    secret.write_text("hush")
    options = {
        "static_site": ("--set", "directory=/srv"),
        "redis_cache": ("--set", "user=nobody", "--secret-file", f"password={secret}"),
        "route": ("--set", "network=10.99.0.0/24", "--set", "gateway=10.77.9.2"),
    }
    assert check(tmp_path, file, *options[name]) == {}


@variant
def test_check_finds_a_mount_that_the_manifest_hides(tmp_path: Path) -> None:
    file = tmp_path / "faulty.py"
    file.write_text(FAULTY)
    broken = check(tmp_path, file)
    fault, remedy = broken["the manifest declares everything that outlives the node"]
    assert "mount data on /run/lock" in fault
    assert '"unknown"' in remedy
