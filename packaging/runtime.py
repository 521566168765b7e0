"""Make the part of the package that is not Quorate: Python, the libraries and etcd, with their licences.

    python packaging/runtime.py DIRECTORY [--local] [--etcd FILE]

With `--local`, Python and etcd are those of this machine, and nothing is downloaded. `DIRECTORY/components.json` lists
everything that the directory contains, in the format CycloneDX.
"""

from __future__ import annotations

import argparse
import hashlib
import json
import os
import platform
import re
import shutil
import sys
import sysconfig
import tempfile
from importlib import metadata
from pathlib import Path
from typing import Any, Final

import inputs
from inputs import run
from libraries import copy_libraries

from quorate.adapters.etcd.member_config import find_binary
from quorate.model.quorum.etcd_versions import MIN_VERSION_BEFORE_UPGRADE, format_version, parse_etcd_version
from quorate.node.etcd.release_check import etcd_version_problem, parse_version

FINAL: Final = "/usr/lib/quorate/package"
"""Where OpenSSL and Python look for their settings. Only root can write there."""
REQUIREMENTS: Final = inputs.HERE.parent / "requirements/runtime.txt"
UNUSED: Final = (
    *("__pycache__", "site-packages", "dist-packages", "sitecustomize.py", "EXTERNALLY-MANAGED", "config-*"),
    *("test", "idlelib", "tkinter", "turtle*", "ensurepip", "venv", "pydoc_data", "lib2to3", "distutils", "dbm"),
    *("readline.*so", "_tkinter.*", "_curses*", "curses", "_test*", "_ctypes_test.*", "_xx*", "xx*", "_*dbm.*"),
    *("sqlite3", "_sqlite3.*", "*.orig"),
)
"""Parts of the standard library that no node needs. Without readline, the package has no code under the GPL."""
LINKS: Final = {
    "ssl/certs": "/etc/ssl/certs",  # Debian and Ubuntu
    "ssl/cert.pem": "/etc/pki/tls/cert.pem",  # RHEL
    "share/zoneinfo": "/usr/share/zoneinfo",
}
"""CAs and time zones are those of the machine, which its distribution keeps up to date."""
Component = dict[str, object]


def component(name: str, version: str, url: str = "", licence: str = "", digest: str = "") -> Component:
    """Return an entry of the list of components. `url` is a package URL."""
    more = {
        "purl": url,
        "licenses": [{"license": {"name": licence}}] if licence else None,
        "hashes": [{"alg": "SHA-256", "content": digest}] if digest else None,
    }
    return {"type": "library", "name": name, "version": version, **{key: one for key, one in more.items() if one}}


def copy_python(program: Path, library: Path, directory: Path) -> None:
    """Copy a Python and its standard library. It finds this library by its own place."""
    (directory / "bin").mkdir(parents=True)
    shutil.copy(program, directory / "bin/python")
    shutil.copytree(library, directory / "lib" / library.name, ignore=shutil.ignore_patterns(*UNUSED))
    for script in (directory / "lib").rglob("*.py"):
        script.chmod(0o644)


def add_local_python(directory: Path) -> Component:
    """Add the Python that runs this program, with the libraries that it has beside those of the machine."""
    program, library = Path(sys.executable).resolve(), Path(sysconfig.get_path("stdlib")).resolve()
    copy_python(program, library, directory)
    modules = (library / "lib-dynload" / one.name for one in directory.glob("lib/*/lib-dynload/*.so"))
    for name, path in set(re.findall(r"(\S+) => (/\S+)", run("ldd", program, *modules))):
        if Path(path).resolve().parent == library.parent:
            shutil.copy(path, directory / "lib" / name)
    return component("python", platform.python_version())


def add_conda(directory: Path, prefix: Path) -> list[Component]:
    """Add Python and libpq of conda-forge, and only those libraries which they load."""
    records = inputs.conda_environment(prefix, FINAL, inputs.lock()["conda"])
    (library,) = (one for one in prefix.glob("lib/python3.*") if not one.is_symlink() and (one / "os.py").exists())
    copy_python(prefix / "bin/python", library, directory)
    shutil.copy(prefix / "lib/libpq.so.5", directory / "lib")
    used = {f"bin/{library.name}", "lib/libpq.so.5"}
    programs = [directory / "bin/python", *(directory / "lib").rglob("*.so*")]
    binutils = inputs.tool("binutils") / f"bin/{platform.machine()}-conda-linux-gnu"
    for program in programs:  # the list grows
        for name in re.findall(r"\(NEEDED\).*\[(.*)\]", run(f"{binutils}-readelf", "--dynamic", program)):
            # The machine's own libgcc is newer than these programs need, and the C library loads it, too.
            if f"lib/{name}" not in used and (prefix / "lib" / name).exists() and not name.startswith("libgcc_s"):
                used.add(f"lib/{name}")
                programs.append(Path(shutil.copy(prefix / "lib" / name, directory / "lib")))
    run(f"{binutils}-strip", "--strip-unneeded", *programs)
    for program in programs[1:]:
        program.chmod(0o644)
    for link, target in LINKS.items():
        (directory / link).parent.mkdir(exist_ok=True)
        (directory / link).symlink_to(target)
    return [_with_licence(directory, record) for record in records if used & {*record["files"]}]


def _with_licence(directory: Path, record: dict[str, Any]) -> Component:
    name, version = record["name"], record["version"]
    shutil.copytree(Path(record["extracted_package_dir"]) / "info/licenses", directory / "licences" / name)
    url = f"pkg:conda/{name}@{version}?build={record['build']}&channel=conda-forge&subdir={record['subdir']}"
    return component(name, version, url, record["license"], record["sha256"])


def add_etcd(directory: Path, program: Path, *, is_local: bool) -> Component:
    """Add an etcd. End this program if nodes would refuse it, or could never go on to the next series."""
    version = parse_version(run(program, "--version"))
    minimum = MIN_VERSION_BEFORE_UPGRADE[3, 5]
    if why := etcd_version_problem(version) or (
        not is_local and parse_etcd_version(version) < minimum and f"{version} is too old"
    ):
        sys.exit(f"{program} cannot be used: {why}; the package needs etcd {format_version(minimum)} or later")
    shutil.copy(program, directory / "bin/etcd")
    digest = hashlib.sha256(program.read_bytes()).hexdigest()
    return component("etcd", version, f"pkg:golang/go.etcd.io/etcd/v3@v{version}", "Apache-2.0", digest)


def add_licences_of_etcd(directory: Path) -> list[Component]:
    """Add the licences of Debian's etcd, and of the modules of Go that it contains."""
    (licences := directory / "licences/etcd").mkdir()
    shutil.copy(inputs.etcd_files() / "usr/share/doc/etcd-server/copyright", licences / "etcd")
    modules = inputs.lock()["modules_of_etcd"]
    for module in modules:
        (licences / module["name"]).write_bytes(inputs.copyright_of(module))
    # These files refer to the texts of common licenses, which only Debian has in this directory.
    for name in ("Apache-2.0", "MPL-2.0"):
        shutil.copy(Path("/usr/share/common-licenses") / name, licences)
    return [component(one["name"], one["version"], f"pkg:deb/debian/{one['name']}@{one['version']}") for one in modules]


def add_libraries(directory: Path, *, is_local: bool) -> list[Component]:
    """Add the locked libraries. Those of a real package need at most glibc 2.34."""
    question = "import site, sys; print(site.getsitepackages()[-1], '%d.%d' % sys.version_info[:2])"
    target, python = run(directory / "bin/python", "-IB", "-c", question).rsplit(maxsplit=1)
    if is_local:
        copy_libraries(REQUIREMENTS.read_text(), Path(target))
    else:
        systems = ("manylinux2014", *(f"manylinux_2_{glibc}" for glibc in range(17, 35)))
        run(
            *(sys.executable, "-m", "pip", "install", "--quiet", "--require-hashes", "--no-deps", "--no-compile"),
            *("--only-binary=:all:", f"--python-version={python}", f"--target={target}", "-r", REQUIREMENTS),
            *(f"--platform={system}_{platform.machine()}" for system in systems),
        )
        shutil.rmtree(Path(target) / "bin")
        for file in Path(target).rglob("*"):  # some wheels mark every file as a program, and no node runs one
            if file.is_file():
                file.chmod(0o644)
        for record in Path(target).glob("*.dist-info/RECORD"):  # the hashes of the commands depend on this machine
            record.write_text(re.sub(r"^(\.\./)+bin/.*\n", "", record.read_text(), flags=re.MULTILINE))
    for text in (Path(__file__).parent / "licences").iterdir():  # from the sources of libraries whose wheels lack it
        shutil.copy(text, next(Path(target).glob(f"{text.name}-*.dist-info")) / "LICENSE")
    found = sorted(metadata.distributions(path=[target]), key=lambda one: one.name.lower())
    return [
        component(one.name, one.version, f"pkg:pypi/{one.name.lower()}@{one.version}", _licence(one)) for one in found
    ]


def add_scripts(directory: Path) -> list[Component]:
    """Add the licences of the libraries that the console ships, each in a directory NAME-VERSION."""
    found = list[Component]()
    for text in sorted(Path(__file__).parents[1].glob("src/quorate/web/static/*/LICENSE")):
        name, _, version = text.parent.name.rpartition("-")
        (directory / "licences" / name).mkdir(parents=True)
        shutil.copy(text, directory / "licences" / name)
        found.append(component(name, version, f"pkg:npm/{name}@{version}", text.read_text().partition("\n")[0]))
    return found


def _licence(library: metadata.Distribution) -> str:
    named = library.metadata.get_all("License-Expression") or library.metadata.get_all("License") or [""]
    return str(named[0]) if "\n" not in named[0] else ""


def main() -> None:
    """Create the directory."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--local", action="store_true")
    parser.add_argument("--etcd", type=Path)
    options = parser.parse_args()
    directory, is_local = options.folder.resolve(), options.local
    if is_local:
        found = [add_local_python(directory)]
    else:
        with tempfile.TemporaryDirectory(dir=directory.parent) as work:
            found = add_conda(directory, Path(work) / "conda")
    if options.etcd or is_local:
        found.append(add_etcd(directory, options.etcd or find_binary(os.environ), is_local=is_local))
    else:
        found += [
            add_etcd(directory, inputs.etcd_files() / "usr/bin/etcd", is_local=False),
            *add_licences_of_etcd(directory),
        ]
    found += [*add_libraries(directory, is_local=is_local), *add_scripts(directory)]
    about = {"component": {"type": "application", "name": "quorate", "version": "@VERSION@"}}
    listed = {"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "metadata": about, "components": found}
    (directory / "components.json").write_text(json.dumps(listed, indent=1) + "\n")


if __name__ == "__main__":
    main()
