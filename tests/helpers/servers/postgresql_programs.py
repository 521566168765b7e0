"""The PostgreSQL that a new database gets on this machine."""

from __future__ import annotations

from typing import Final

import msgspec

from quorate.resources.postgresql.manifest import MANIFEST, Settings
from quorate.resources.postgresql.programs import _version_in, find_programs

DEFAULTS: Final = msgspec.convert({one.name: one.default for one in MANIFEST.properties}, Settings)
PROGRAMS: Final = find_programs(DEFAULTS, "")
VERSION: Final = _version_in(PROGRAMS)
