"""Read the configuration of a Redis that the user has set up: as an agent, a unit, a program or a container."""

import contextlib
import re
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from quorate.files.paths import read_head
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.redis_servers import REDIS_AGENTS, REDIS_PROGRAMS
from quorate.runtime import file_status

_AGENT_CONFIGURATIONS: Final = ("/etc/redis.conf", "/etc/redis/redis.conf")
"""Where the agent looks by default."""
_MAX_CONFIGURATION_BYTES: Final = 1 << 20
_MAX_INCLUDE_DEPTH: Final = 3
_DIRECTIVE: Final = re.compile(r"""^\s*([\w-]+)[ \t]+["']?(.*?)["']?\s*$""", re.MULTILINE)
_UNIT_COMMAND: Final = re.compile(r"argv\[\]=(.*?) ; ")
_OFFICIAL_IMAGE: Final = re.compile(r"(docker\.io/)?((library/)?redis|valkey/valkey)[:@]")
"""These images pass their arguments on to the server, and have no configuration file."""


def agent_directives(values: Mapping[str, PropertyValue]) -> dict[str, str] | None:
    """Return the last value of each directive for the OCF agent's Redis; None if the configuration cannot be read."""
    for path in [str(values["config"])] if values.get("config") else _AGENT_CONFIGURATIONS:
        with contextlib.suppress(OSError):
            return _read_directives(path)
    return None


def lacks_append_only_file(type_name: str, values: Mapping[str, PropertyValue], exec_start: str = "") -> bool:
    """Return True if a resource certainly runs a Redis without that file. `exec_start` is from `systemctl show`."""
    directives = None
    with contextlib.suppress(OSError, ValueError):  # the file may be on a disk of the group
        if type_name in REDIS_AGENTS:
            directives = agent_directives(values)
        elif type_name == "container":
            directives = _container_directives(str(values.get("image")), shlex.split(str(values.get("command") or "")))
        elif type_name == "generic_application":
            directives = _command_directives(shlex.split(str(values.get("command_line"))))
        elif found := _UNIT_COMMAND.search(exec_start):
            directives = _command_directives(found[1].split())
    return directives is not None and directives.get("appendonly", "").lower() != "yes"


def _container_directives(image: str, command: list[str]) -> dict[str, str] | None:
    if _OFFICIAL_IMAGE.match(image) and (not command or command[0].startswith("--")):
        command = ["redis-server", *command]
    has_file = bool(command[1:]) and not command[1].startswith("--")
    return None if has_file else _command_directives(command)


def _command_directives(argv: Sequence[str]) -> dict[str, str] | None:
    """Return the directives of `redis-server [FILE] [--NAME VALUE]…`; None if they are unknown. May raise OSError."""
    if not argv or Path(argv[0]).name not in REDIS_PROGRAMS or any("$" in word for word in argv):
        return None
    file = argv[1] if argv[1:] and not argv[1].startswith("--") else ""
    if "--sentinel" in argv or (file and not file.startswith("/")):
        return None
    options = " ".join(argv[1 + bool(file) :])
    return (_read_directives(file) if file else {}) | _parse(f" {options}".replace(" --", "\n"), 0)


def _read_directives(path: str, depth: int = 0) -> dict[str, str]:
    return _parse(read_head(path, _MAX_CONFIGURATION_BYTES).decode(errors="replace"), depth)


def _parse(text: str, depth: int) -> dict[str, str]:
    found = dict[str, str]()
    for name, value in _DIRECTIVE.findall(text):
        found[name.lower()] = value
        if name.lower() == "include" and depth < _MAX_INCLUDE_DEPTH:
            for other in sorted(file_status.glob(Path("/"), value.lstrip("/"))):
                found |= _read_directives(str(other), depth + 1)
    return found
