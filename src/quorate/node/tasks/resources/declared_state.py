"""Read from a unit, an agent's parameters, a container's volumes or a virtual machine where a service keeps data."""

from __future__ import annotations

import contextlib
import re
import shlex
from collections.abc import Iterator, Mapping
from typing import Final

from quorate.adapters import systemd
from quorate.model.resources.local_state import (
    DATA_PARAMETER_BY_AGENT,
    REDIS_AGENT,
    StatePath,
    is_in_transient_directory,
    is_transient,
    is_within,
)
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.units import unit_name_of_type
from quorate.resources import container_volumes, domain_definition
from quorate.resources.redis.foreign_configuration import agent_directives
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.threads import in_thread

PODMAN_TIMEOUT_S: Final = 5.0
STATE_DIRECTORY: Final = "/var/lib"
_UNIT_PROPERTIES: Final = (
    "StateDirectory",
    "DynamicUser",
    "ReadWritePaths",
    "RequiresMountsFor",
    "User",
    "Environment",
)


async def declared_state(type_name: str, values: Mapping[str, PropertyValue]) -> list[StatePath]:
    """Return the places for the data of a resource with these properties. May raise SystemdFailed or TimeoutError."""
    found = list[StatePath]()
    if (unit := unit_name_of_type(type_name)) and systemd.is_booted_with_systemd():
        found += unit_state(await systemd.show_unit_properties(unit, *_UNIT_PROPERTIES))
    elif type_name == "container":
        found += container_state(values, await _list_image_volumes(str(values.get("image"))))
    elif type_name == "virtual_machine":
        domain = await in_thread(domain_definition.read_definition, str(values.get("definition")))
        found += map(_declared, domain_definition.state_paths(domain))
    elif type_name in DATA_PARAMETER_BY_AGENT:
        name, default = DATA_PARAMETER_BY_AGENT[type_name]
        found.append(_declared(str(values.get(name) or default)))
    elif type_name == REDIS_AGENT:
        found.append(_declared((await in_thread(agent_directives, values) or {}).get("dir", "")))
    return [one for one in found if one.path.startswith("/") and not is_in_transient_directory(one.path)]


def _declared(path: str) -> StatePath:
    return StatePath(path=path.rstrip("/"), evidence="declared")


def unit_state(settings: Mapping[str, str]) -> Iterator[StatePath]:
    """Yield the places for data that the output of `systemctl show` names."""
    base = f"{STATE_DIRECTORY}/private" if settings["DynamicUser"] == "yes" else STATE_DIRECTORY
    yield from (_declared(f"{base}/{name.partition(':')[0]}") for name in _words(settings["StateDirectory"]))
    yield from map(_declared, re.findall(r"(?:^| )PGDATA=(/\S+)", settings["Environment"]))
    # Units also allow writes to their logs and their configuration, so only the usual places of data count.
    named = (path.lstrip("-+") for name in ("ReadWritePaths", "RequiresMountsFor") for path in _words(settings[name]))
    likely = {path for path in named if is_within(path.rpartition("/")[0], (STATE_DIRECTORY, "/srv"))}
    likely -= {f"{STATE_DIRECTORY}/{name}" for name in _words(settings["StateDirectory"])}
    yield from (StatePath(path=path, evidence="guessed") for path in sorted(likely) if not is_transient(path))
    if settings["User"] and settings["DynamicUser"] != "yes":  # MariaDB's unit says no more than `User=mysql`
        yield StatePath(path=f"{STATE_DIRECTORY}/{settings['User']}", evidence="guessed")


def _words(text: str) -> list[str]:
    with contextlib.suppress(ValueError):
        return shlex.split(text)
    return text.split()


def container_state(values: Mapping[str, PropertyValue], image_volumes: str) -> Iterator[StatePath]:
    """Yield a container's writable volumes. `image_volumes` is what `LIST_IMAGE_VOLUMES` has printed."""
    given, options = values.get("volumes"), str(values.get("options") or "")
    volumes = list(map(str, given)) if isinstance(given, list) else []
    try:
        mapped = container_volumes.mapped_volumes(volumes, options)
    except ValueError:  # the start reports the wrong quotes
        return
    for one in mapped:
        if one.source and one.is_writable and not is_transient(one.target) and not is_within(one.source, ["/dev"]):
            named = f"{container_volumes.NAMED_VOLUMES_DIRECTORY}/{one.source}"
            yield _declared(one.source if one.source.startswith("/") else named)
    for path in container_volumes.unmapped_image_volumes(image_volumes, volumes, options):
        yield from () if is_transient(path) else [StatePath(path=path, evidence="declared", in_container=True)]


async def _list_image_volumes(image: str) -> str:
    argv = ("podman", *container_volumes.LIST_IMAGE_VOLUMES, "--", image)
    try:
        result = await ChildProgram(argv, timeout_s=PODMAN_TIMEOUT_S, errors="dropped").run()
    except OSError:  # this node has no Podman
        return ""
    if result.status is None:
        raise TimeoutError("Podman does not respond")
    return result.output.decode(errors="replace")
