"""Get other versions of PostgreSQL for the tests: PostgreSQL from conda-forge, and pgBackRest from Debian.

    python packaging/postgresql.py 17      print the directory with the programs, which are installed if necessary
    python packaging/postgresql.py s3      the same for MinIO, the S3 server for tests of backups
    python packaging/postgresql.py valkey  the same for Valkey
    python packaging/postgresql.py renew   lock the newest versions, for this machine's architecture

The package contains none of them. The installation needs root, because the user postgres must reach the programs.
"""

from __future__ import annotations

import fcntl
import hashlib
import json
import platform
import shutil
import sys
from pathlib import Path
from typing import Final

import inputs

VERSIONS: Final = ("15", "16", "17", "18")
LIBRARIES: Final = ("bzip2", "libssh2", "libxml2-16", "zstd")
"""What Debian's newest pgBackRest needs besides the libraries of PostgreSQL."""
LOCK: Final = inputs.HERE.parent / f"tests/locks/postgresql-{platform.machine()}.json"
DIRECTORY: Final = Path("/opt/quorate-tests")
STARTER: Final = '#!/bin/sh\nLD_LIBRARY_PATH={0}/lib exec {0}/debian/usr/bin/pgbackrest "$@"\n'


def install(version: str) -> Path:
    """Return the directory with the locked programs of a major version. It has pgbackrest, too."""
    if not LOCK.exists():
        sys.exit(f"{LOCK} is missing; run: .venv/bin/python packaging/postgresql.py renew")
    lock = json.loads(LOCK.read_text())
    content = json.dumps([lock[version], lock["pgbackrest"]]).encode()
    prefix = DIRECTORY / f"postgresql-{version}-{hashlib.sha256(content).hexdigest()[:8]}"
    DIRECTORY.mkdir(exist_ok=True)
    with (DIRECTORY / "lock").open("w") as turn:
        fcntl.flock(turn, fcntl.LOCK_EX)
        if not (last := prefix / "bin/pgbackrest").exists():
            shutil.rmtree(prefix, ignore_errors=True)
            inputs.conda_environment(prefix, str(prefix), lock[version])
            inputs.run("dpkg-deb", "--extract", inputs.debian_file(lock["pgbackrest"]), prefix / "debian")
            last.write_text(STARTER.format(prefix))
            last.chmod(0o755)
    return prefix / "bin"


def renew() -> dict[str, object]:
    """Return the lock for the newest programs."""
    found = next(one for one in inputs.debian_packages(inputs.SUITE) if one["Package"] == "pgbackrest")
    return {
        **{version: inputs.newest_of_conda(f"postgresql={version}", *LIBRARIES) for version in VERSIONS},
        "s3": inputs.newest_of_conda("minio-server"),
        "valkey": inputs.newest_of_conda("valkey-server"),
        "pgbackrest": {"version": found["Version"], "file": found["Filename"], "sha256": found["SHA256"]},
    }


def main() -> None:
    """Do what the command line says."""
    match sys.argv[1:]:
        case ["renew"]:
            LOCK.write_text(json.dumps(renew(), indent=1) + "\n")
        case [version] if version in {*VERSIONS, "s3", "valkey"}:
            sys.stdout.write(f"{install(version)}\n")
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
