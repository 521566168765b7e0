"""The volumes of a container: those that its properties map, and those that only its image declares."""

from __future__ import annotations

import hashlib
import itertools
import json
import posixpath
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from quorate.model.text.shell_words import split_words

NAMED_VOLUMES_DIRECTORY: Final = "/var/lib/containers/storage/volumes"
LIST_IMAGE_VOLUMES: Final = ("image", "inspect", "--format", "{{json .Config.Volumes}}")
"""The arguments of `podman` before the image. The command fails if the node does not have the image."""
_OPTIONS_FOR_ALL_VOLUMES: Final = frozenset({"--image-volume", "--volumes-from"})


class Volume(NamedTuple):
    """A mount in a container. `source` is a path, the name of a volume, or empty if nothing outlives the container."""

    source: str
    target: str
    is_writable: bool = True
    is_in_memory: bool = False


def _options(options: str) -> Iterator[tuple[str, str]]:
    for word, following in itertools.pairwise([*split_words(options), ""]):
        name, has_value, value = word.partition("=")
        yield name, value if has_value else following


def _parse_volume(text: str) -> Volume:
    source, target, flags = (*text.split(":"), "")[:3] if ":" in text else ("", text, "")
    return Volume(source, target, {"ro", "O"}.isdisjoint(flags.split(",")))


def _parse_mount(text: str) -> Volume:
    fields = dict(part.partition("=")[::2] for part in text.split(","))
    source = fields.get("source") or fields.get("src", "") if fields.get("type") in {"bind", "volume"} else ""
    target = fields.get("destination") or fields.get("target") or fields.get("dst", "")
    return Volume(
        source, target, fields.get("ro", fields.get("readonly", "false")) == "false", fields.get("type") == "tmpfs"
    )


def mapped_volumes(volumes: Iterable[str], options: str) -> list[Volume]:
    """Return the mounts that the properties `volumes` and `options` ask for."""
    found = list(map(_parse_volume, volumes))
    for name, value in _options(options):
        if name in {"-v", "--volume"}:
            found.append(_parse_volume(value))
        elif name == "--mount":
            found.append(_parse_mount(value))
        elif name == "--tmpfs":
            found.append(Volume("", value.partition(":")[0], is_in_memory=True))
    return found


def unmapped_image_volumes(listed: str, volumes: Sequence[str], options: str) -> list[str]:
    """Return the paths for which Podman would create an empty volume. `listed` is what `LIST_IMAGE_VOLUMES` prints."""
    if any(name in _OPTIONS_FOR_ALL_VOLUMES for name, _ in _options(options)):
        return []
    declared: dict[str, object] = next((json.loads(line) for line in listed.splitlines() if line.startswith('{"')), {})
    mapped = {posixpath.normpath(one.target) for one in mapped_volumes(volumes, options)}
    return sorted(set(map(posixpath.normpath, declared)) - mapped)


def kept_volume_name(container: str, target: str) -> str:
    """Return the name of the volume in which a container finds the data of its last run on this node."""
    return f"{container}-{hashlib.sha256(target.encode()).hexdigest()[:8]}"
