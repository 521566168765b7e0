"""PostgreSQL keeps its last working settings across an upgrade, also if properties were renamed or added."""

import json
from types import SimpleNamespace

import msgspec
import pytest

from quorate.model.base import replace
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.reconfiguration import Reconfigurer
from quorate.resources.postgresql.resource import Postgresql

NAMES_OF_1_1 = {"data_directory": "data_folder", "bin_directory": "program_folder", "stop_timeout_ms": "stop_limit_ms"}


class _Directories:
    async def inspect(self, _settings):
        pass

    async def binary_identity(self):
        return 1


@pytest.mark.parametrize(("names", "missing"), [({}, ""), (NAMES_OF_1_1, ""), ({}, "disk_timeout_ms")])
async def test_server_starts_with_the_saved_settings_instead_of_the_refused_ones(tmp_path, names, missing):
    defaults = {one.name: one.default for one in Postgresql.manifest.properties}
    working = msgspec.convert(defaults | {"data_directory": "/srv/db", "stop_timeout_ms": 7000}, Settings)
    refused = replace(working, settings=["work_mem=much"], stop_timeout_ms=8000)

    def as_saved(settings):
        return {
            names.get(name, name): value for name, value in msgspec.to_builtins(settings).items() if name != missing
        }

    file = tmp_path / "db.own"
    file.write_text(json.dumps({"working": as_saved(working), "refused": as_saved(refused), "problem": "refused"}))
    reconfigurer = Reconfigurer(_Directories(), SimpleNamespace(start_result=""), None, lambda: file)
    assert (await reconfigurer.before_start(refused), reconfigurer.problem) == (working, "refused")


@pytest.mark.slow
async def test_server_starts_with_the_settings_that_a_release_has_saved(full_release):
    saved = full_release.read["files"]["postgresql/refused.own"]
    defaults = {one.name: one.default for one in Postgresql.manifest.properties}
    working, refused = (msgspec.convert(defaults | saved[name], Settings) for name in ("working", "refused"))
    assert (working.stop_timeout_ms, refused.stop_timeout_ms) == (7000, 8000)
    file = full_release.directory / "postgresql/refused.own"
    reconfigurer = Reconfigurer(_Directories(), SimpleNamespace(start_result=""), None, lambda: file)
    assert await reconfigurer.before_start(refused) == working
