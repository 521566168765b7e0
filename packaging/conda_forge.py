"""Lock and install packages of conda-forge. `inputs.py` runs this program, because only packaging/python has rattler.

The packages come from the channel's usual address, or from QUORATE_CONDA_MIRROR. None of their scripts runs.
"""

from __future__ import annotations

import asyncio
import json
import os
import sys
from typing import Final

import rattler.exceptions
from inputs import CACHE

CHANNELS: Final = [os.environ.get("QUORATE_CONDA_MIRROR") or "conda-forge"]
GATEWAY: Final = rattler.Gateway(cache_dir=CACHE / "conda-index")


async def newest(wanted: list[str]) -> list[dict[str, str]]:
    """Return the lock for these packages, and for all that they need."""
    records = await rattler.solve(CHANNELS, wanted, GATEWAY, virtual_packages=rattler.VirtualPackage.detect())
    return [
        {"name": one.name.normalized, "version": str(one.version), "build": str(one.build), "sha256": one.sha256.hex()}
        for one in sorted(records, key=lambda one: one.name.normalized)
    ]


async def install(prefix: str, final_prefix: str, locked: list[dict[str, str]]) -> None:
    """Install the files that have the locked hashes. Rattler compares each download with the hash of its record."""
    specs = [f"{one['name']} =={one['version']} {one['build']}" for one in locked]
    found = await GATEWAY.query(CHANNELS, [rattler.Subdir.current(), "noarch"], specs, recursive=False)
    by_hash = {one.sha256.hex(): one for records in found for one in records if one.sha256}
    if missing := [one["name"] for one in locked if one["sha256"] not in by_hash]:
        sys.exit(f"{CHANNELS[0]} lacks the locked files of {', '.join(missing)}; name another QUORATE_CONDA_MIRROR")
    await rattler.install(
        [by_hash[one["sha256"]] for one in locked],
        prefix,
        cache_dir=CACHE / "conda-packages",
        alternative_target_prefix=final_prefix,
        execute_link_scripts=False,
        show_progress=False,
    )


def main() -> None:
    """Do what the command line says."""
    match sys.argv[1:]:
        case ["newest", *wanted]:
            json.dump(asyncio.run(newest(wanted)), sys.stdout)
        case ["install", prefix, final_prefix, locked]:
            asyncio.run(install(prefix, final_prefix, json.loads(locked)))
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    try:
        main()
    except (rattler.exceptions.GatewayError, rattler.exceptions.InstallerError) as problem:
        sys.exit(f"{problem}\ncheck the network, or name a mirror of conda-forge in QUORATE_CONDA_MIRROR")
    sys.stdout.flush()
    os._exit(0)  # a thread of rattler can crash an interpreter that shuts down (pyo3-async-runtimes, issue 40)
