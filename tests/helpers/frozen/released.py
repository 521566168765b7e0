"""The part of `scripts/freeze-release` that runs with the code and the Python of the release."""

import asyncio
import json
import sys
from pathlib import Path
from types import SimpleNamespace

import msgspec

from frozen.reading import read_everything
from frozen.shapes import BUILT_IN_TYPES, shapes
from quorate.model.base import encode, replace


def replicated_disk(state_file):
    """Return the device of a replicated disk that is not attached. It can only read and write its state."""
    from quorate.resources.replicated_disk.kernel_device import KernelDrbdDevice

    return KernelDrbdDevice(None, lambda: SimpleNamespace(minor=999), state_file)


def write_replicated_disk(directory):
    """Write what a replicated disk keeps. A lab in namespaces has no DRBD, so the values are made up."""
    from quorate.resources.replicated_disk.content import GenerationIds
    from quorate.resources.replicated_disk.pair import ConnectionOffer, PairState

    asyncio.run(replicated_disk(directory / "primary.own").write_state((3, 2, 1)))
    asyncio.run(replicated_disk(directory / "standby.own").write_state(7))
    ids = GenerationIds(current=2**63 + 10, base=20, history=(30, 40))
    offer = ConnectionOffer(
        source="10.77.1.1", target="10.77.1.2", port=7789, secret="s", ancestry=ids, size_bytes=4096
    )
    (directory / "pair").write_bytes(
        encode(PairState(identity=7, standby=offer.target, position=(3, 2, 0), invitation=offer))
    )


def write_postgresql(directory):
    """Write what PostgreSQL keeps after a restore, and while its server refuses new settings."""
    from quorate.resources.postgresql.backups import adoption
    from quorate.resources.postgresql.config.manifest import MANIFEST, Settings
    from quorate.resources.postgresql.reconfiguration import Reconfigurer

    (directory / "primary").mkdir()
    origin = adoption.DataOrigin(number=2, used_timeline=3, given_up=("7729020640973422603",))
    (directory / "primary" / adoption.DATA_ORIGIN_FILE).write_bytes(encode(origin))
    defaults = {one.name: one.default for one in MANIFEST.properties}
    saver = Reconfigurer(None, None, None, lambda: directory / "refused.own")
    saver._working = msgspec.convert(defaults | {"data_directory": "/srv/db", "stop_timeout_ms": 7000}, Settings)
    saver._tried, saver.problem = replace(saver._working, settings=["work_mem=much"], stop_timeout_ms=8000), "refused"
    asyncio.run(saver._save_state())


def missing_objects(keys):
    """Return the kinds of objects and the built-in types that `steps.sh` has not created."""
    from quorate.model.kinds import KINDS

    types = {spec["type"] for key, spec in keys.items() if key.startswith("spec/resource/")}
    kinds = [kind.name for kind in KINDS if not any(key.startswith(kind.prefix) for key in keys)]
    return kinds + [name for name in BUILT_IN_TYPES if name not in types]


if __name__ == "__main__":
    work, shapes_file = map(Path, sys.argv[1:])
    is_full = (work / "redis").exists()
    if is_full:
        write_replicated_disk(work / "replicated-disk")
        write_postgresql(work / "postgresql")
    read = read_everything(work)
    missing = missing_objects(read["keys"]) if is_full else []
    assert not missing, f"add these to tests/helpers/frozen/shell/steps.sh: {missing}"
    (work / "read.json").write_text(json.dumps(read, indent=1))
    lines = (f"{json.dumps(field)}: {json.dumps(shape)}" for field, shape in sorted(shapes().items()))
    shapes_file.write_text("{\n" + ",\n".join(lines) + "\n}\n")
