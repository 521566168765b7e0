"""Get what the package contains besides Quorate and its libraries: Python and libpq from conda-forge, etcd from Debian.

    packaging/python packaging/inputs.py etcd        print the path of the locked etcd, and download it if necessary
    packaging/python packaging/inputs.py tool NAME   the same for the directory of `python`, or of a tool of the build
    packaging/python packaging/inputs.py renew       lock the newest versions, for this machine's architecture

`locks/ARCHITECTURE.json` names each file with its hash. Debian deletes replaced files after some time: then renew.
Files of Debian come from the mirror that apt uses, or from QUORATE_DEBIAN_MIRROR. They are kept in build/inputs.

This file and `conda_forge.py` must also run with Debian's own Python, because they install the newer one.
"""

from __future__ import annotations

import fcntl
import hashlib
import json
import lzma
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.request
from functools import cache
from pathlib import Path
from typing import Any, Final

HERE: Final = Path(__file__).resolve().parent
CACHE: Final = HERE.parent / "build/inputs"
WANTED: Final = (f"python={(HERE.parent / '.python-version').read_text().strip()}", "libpq")
SYSTEM: Final = f"linux-{platform.machine().removeprefix('x86_')}"
TOOLS: Final = {
    "binutils": (f"binutils_impl_{SYSTEM}", "zstd"),
    "actionlint": ("actionlint",),
    "nodejs": ("nodejs=26",),
    "glibc-of-rhel-9": (f"sysroot_{SYSTEM}=2.34", "libgcc", "libstdcxx"),
}
"""The packages of conda-forge for each tool. The build uses the first one, and the tests the others."""
SUITE: Final = "testing"
"""The stable releases of Debian have no etcd from which the step to 3.6 is possible."""
TIMEOUT_S: Final = 600
LOCK: Final = HERE / f"locks/{platform.machine()}.json"


def run(*words: str | Path) -> str:
    """Return the output of a program. End this program with its errors if it fails."""
    try:
        done = subprocess.run(words, capture_output=True, text=True, check=False, timeout=TIMEOUT_S)
    except FileNotFoundError:
        sys.exit(f"{words[0]} is missing; the package can only be built on Debian")
    if done.returncode:
        command = " ".join(map(str, words))
        sys.exit(f"{command:.200} has failed with status {done.returncode}:\n{done.stdout[-2000:]}{done.stderr}")
    return done.stdout


def lock() -> dict[str, Any]:
    """Return the locked inputs for this machine's architecture."""
    if not LOCK.exists():
        sys.exit(f"{LOCK} is missing; run: packaging/python packaging/inputs.py renew")
    found: dict[str, Any] = json.loads(LOCK.read_text())
    return found


@cache
def _mirror() -> str:
    if named := os.environ.get("QUORATE_DEBIAN_MIRROR"):
        return named.rstrip("/") + "/"
    ask = ("apt-get", "indextargets", "--format", "$(REPO_URI)")
    found = run(*ask, "Label: Debian").split()
    if not found:  # apt knows no labels before its first update, as in a new container
        named_sources = run(*ask, "--no-release-info", "Component: main").split()
        found = [one for one in named_sources if one.endswith(("/debian/", "/debian.list/"))]
    if found and found[0].startswith("mirror+file:"):  # as in Debian's images for clouds
        found = re.findall(r"^http\S+", Path(found[0].partition(":")[2]).read_text(), re.MULTILINE)
    if not found:
        sys.exit("apt uses no mirror of Debian; name one in QUORATE_DEBIAN_MIRROR")
    return found[0].rstrip("/") + "/"


def _download(path: str) -> bytes:
    try:
        with urllib.request.urlopen(_mirror() + path, timeout=60) as answer:  # noqa: S310 - the builder's mirror
            content: bytes = answer.read()
    except OSError as problem:
        remedy = "if Debian has replaced it, run: packaging/python packaging/inputs.py renew"
        sys.exit(f"{_mirror()}{path}: {problem}\n{remedy}")
    return content


def debian_file(locked: dict[str, str]) -> Path:
    """Return a locked file of Debian's archive, after a check of its hash."""
    kept = CACHE / Path(locked["file"]).name
    if not kept.exists() or hashlib.sha256(kept.read_bytes()).hexdigest() != locked["sha256"]:
        content = _download(locked["file"])
        if hashlib.sha256(content).hexdigest() != locked["sha256"]:
            sys.exit(f"{locked['file']} does not have the locked hash; do not use this mirror")
        CACHE.mkdir(parents=True, exist_ok=True)
        (new := kept.with_name(f"{kept.name}.{os.getpid()}")).write_bytes(content)
        new.rename(kept)
    return kept


def etcd_files() -> Path:
    """Return the directory with the files of the locked package of etcd."""
    package = debian_file(lock()["etcd"])
    directory = package.with_suffix("")
    if not directory.exists():
        run("dpkg-deb", "--extract", package, new := directory.with_name(f"{directory.name}.{os.getpid()}"))
        new.rename(directory)
    return directory


def copyright_of(module: dict[str, str]) -> bytes:
    """Return the licences of a module of Go that etcd contains."""
    with tempfile.TemporaryDirectory() as directory:
        run("dpkg-deb", "--extract", debian_file(module), directory)
        return next(Path(directory).glob("usr/share/doc/*/copyright")).read_bytes()


def _conda_forge(*words: str | Path) -> str:
    return run(HERE / "python", HERE / "conda_forge.py", *words)


def conda_environment(prefix: Path, final_prefix: str, locked: list[dict[str, str]]) -> list[dict[str, Any]]:
    """Install the locked packages of conda-forge as they must be in `final_prefix`. Return their records."""
    _conda_forge("install", prefix, final_prefix, json.dumps(locked))
    return [json.loads(path.read_text()) for path in sorted(prefix.glob("conda-meta/*.json"))]


def tool(name: str) -> Path:
    """Return the directory of a locked tool. Install it if necessary."""
    locked = lock()["conda"] if name == "python" else lock()["tools"][name]
    CACHE.mkdir(parents=True, exist_ok=True)
    prefix = CACHE.resolve() / f"{name}-{hashlib.sha256(json.dumps(locked).encode()).hexdigest()[:8]}"
    with prefix.with_suffix(".lock").open("w") as turn:
        fcntl.flock(turn, fcntl.LOCK_EX)
        if not (prefix / "complete").exists():
            shutil.rmtree(prefix, ignore_errors=True)
            conda_environment(prefix, str(prefix), locked)
            (prefix / "complete").touch()
    return prefix


def newest_of_conda(*wanted: str) -> list[dict[str, str]]:
    """Return the lock for these packages of conda-forge, and for all that they need."""
    locked: list[dict[str, str]] = json.loads(_conda_forge("newest", *wanted))
    return locked


def newest_tools() -> dict[str, list[dict[str, str]]]:
    """Return the lock for the tools. The build links nothing, so it needs no files for a linker, which are large."""
    tools = {name: newest_of_conda(*wanted) for name, wanted in TOOLS.items()}
    tools["binutils"] = [one for one in tools["binutils"] if not one["name"].startswith(("sysroot", "kernel-headers"))]
    return tools


def debian_packages(suite: str) -> list[dict[str, str]]:
    """Return the packages of a suite of Debian."""
    architecture = run("dpkg", "--print-architecture").strip()
    text = lzma.decompress(_download(f"dists/{suite}/main/binary-{architecture}/Packages.xz")).decode()
    return [dict(re.findall(r"^(\S+): ?(.*(?:\n .*)*)", part, re.MULTILINE)) for part in text.split("\n\n") if part]


def renew() -> dict[str, object]:
    """Return the lock for the newest inputs."""
    listed = debian_packages(SUITE)
    etcd = next(one for one in listed if one["Package"] == "etcd-server")
    by_size = [
        one for suite in (listed, debian_packages("stable")) for one in sorted(suite, key=lambda one: -int(one["Size"]))
    ]
    smallest = {one.get("Source", one["Package"]).split()[0]: one for one in by_size}
    # Each package of a source has its licences. They rarely change, and the files of the stable suite stay longer.
    modules = [
        {"name": name, "version": version, "file": smallest[name]["Filename"], "sha256": smallest[name]["SHA256"]}
        for name, version in re.findall(r"(\S+) \(= (\S+)\)", etcd["Static-Built-Using"])
    ]
    return {
        "conda": newest_of_conda(*WANTED),
        "etcd": {"version": etcd["Version"], "file": etcd["Filename"], "sha256": etcd["SHA256"]},
        "modules_of_etcd": modules,
        "tools": newest_tools(),
    }


def main() -> None:
    """Do what the command line says."""
    match sys.argv[1:]:
        case ["etcd"]:
            sys.stdout.write(f"{etcd_files() / 'usr/bin/etcd'}\n")
        case ["tool", name] if name in {*TOOLS, "python"}:
            sys.stdout.write(f"{tool(name)}\n")
        case ["renew"]:
            LOCK.write_text(json.dumps(renew(), indent=1) + "\n")
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
