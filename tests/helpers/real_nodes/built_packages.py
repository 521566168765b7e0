"""Build the Debian package for tests, and use it on machines with systemd."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from quorate.lab import backends
from quorate.lab.cluster import Lab

ROOT = Path(__file__).parents[3]
TIMEOUT_S = 300.0


def build_package(directory: Path, version: str, *options: str, sources: Path = ROOT) -> Path:
    """Build a package of this version in the directory, and return its path."""
    build = ("env", f"PYTHONPATH={sources}/src", sources / "packaging/build")  # an older release has other modules
    return Path(output_of(*build, "--to", directory, "--version", version, *options))


def bundled_etcd() -> Path:
    """Return the etcd that the real package has."""
    return Path(output_of(sys.executable, ROOT / "packaging/inputs.py", "etcd"))


def locked_tool(name: str) -> Path:
    """Return the directory of a tool that `packaging/locks` names."""
    return Path(output_of(sys.executable, ROOT / "packaging/inputs.py", "tool", name))


def output_of(*words: str | Path, timeout_s: float = 2700.0) -> str:
    """Run a program on this computer, and return its output. Fail if the program fails."""
    try:
        done = subprocess.run(words, capture_output=True, text=True, check=False, timeout=timeout_s)
    except subprocess.TimeoutExpired as error:  # only the output tells a hang from a slow machine
        error.add_note(b"".join(filter(None, (error.stdout, error.stderr))).decode(errors="replace"))
        raise
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.strip()


def execute(lab: Lab, number: int, command: str, status: int = 0, *, timeout_s: float = TIMEOUT_S) -> str:
    """Run a shell command on a machine, and return everything that it prints. Fail if it ends with another status."""
    words = ("bash", "-c", f"exec 2>&1; {command}")
    done = backends.run(lab.backend, lab.machine(number), words, timeout_s=timeout_s, capture=True)
    assert done.returncode == status, f"{command}: exit status {done.returncode}: {done.stdout}{done.stderr}"
    return done.stdout


def install(lab: Lab, number: int, package: Path) -> str:
    """Install a package on a machine, and return what dpkg prints."""
    return execute(lab, number, f"cat >/root/{package.name} <{package}; dpkg --force-unsafe-io -i /root/{package.name}")
