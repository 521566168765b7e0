"""Read the metadata of an OCF agent: its parameters and advised timeouts.

An agent's `meta-data` action prints XML. The action takes from 15 ms to several seconds, so the result is cached until
the agent's file changes. The parser is lenient, and accepts all agents in resource-agents 4.12 and pacemaker 2.1.

See the OCF resource agent API 1.0 and 1.1 (ClusterLabs, OCF-spec).
"""

from __future__ import annotations

import functools
import os
import re
from pathlib import Path
from typing import Final
from xml.etree import ElementTree as ET

from quorate.files.path_permissions import writable_file_problem
from quorate.model.base import LocalValue
from quorate.runtime import file_status
from quorate.runtime.child_programs import DEFAULT_MAX_OUTPUT_BYTES, ChildProgram

OCF_ROOT: Final = Path("/usr/lib/ocf")
METADATA_TIMEOUT_S: Final = 10.0
DEFAULT_ACTION_TIMEOUT_MS: Final = 60_000

_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.+-]{0,63}")
_TIME: Final = re.compile(r"\s*([0-9]{1,6})\s*(ms|s|sec|m|min|h)?\s*")
_UNIT_MS: Final = {"ms": 1, "s": 1_000, "sec": 1_000, "m": 60_000, "min": 60_000, "h": 3_600_000, None: 1_000}


class AgentLoadError(ValueError):
    """Raised if an agent is missing, unsafe, or has no valid metadata. The message says why."""


class AgentParameter(LocalValue):
    """One parameter of an OCF agent. `default` is for display only: Quorate never passes it to the agent."""

    name: str
    description: str
    required: bool
    default: str
    choices: tuple[str, ...]


class AgentMetadata(LocalValue):
    """The parsed output of an agent's `meta-data` action."""

    description: str
    parameters: tuple[AgentParameter, ...]
    timeouts_ms: tuple[tuple[str, int], ...]
    """The advised timeout of each action. For `monitor`, the longest one."""
    depths: tuple[int, ...]
    """The `monitor` depths that the agent supports, from the quickest to the most thorough."""
    actions: frozenset[str] = frozenset()
    """The names of the actions that the agent supports."""

    def timeout_ms(self, action: str) -> int:
        """Return the advised timeout of an action, or one minute if the agent advises none."""
        return dict(self.timeouts_ms).get(action, DEFAULT_ACTION_TIMEOUT_MS)


def agent_path(provider: str, name: str) -> Path:
    """Return the path of an agent. Raises AgentLoadError if it is missing or a non-root user can modify it.

    Root executes this path, so the names are validated strictly.
    """
    path = OCF_ROOT / "resource.d" / provider / name
    if not _NAME.fullmatch(provider) or not _NAME.fullmatch(name):
        raise AgentLoadError(f"{provider}:{name} is not the name of an OCF agent")
    if not file_status.exists(path):
        raise AgentLoadError(f"this node has no OCF agent {provider}:{name}")
    if reason := writable_file_problem(str(path)):
        raise AgentLoadError(f"{path} must not run as root, because {reason}")
    if not file_status.is_file(path) or not os.access(path, os.X_OK):
        raise AgentLoadError(f"{path} cannot be executed")
    return path


def agent_metadata(provider: str, name: str) -> AgentMetadata:
    """Return the metadata of an agent. May raise AgentLoadError."""
    path = agent_path(provider, name)
    status = path.stat()
    return _read(path, provider, status.st_size, status.st_mtime_ns)


@functools.lru_cache(maxsize=512)
def _read(path: Path, provider: str, size: int, mtime_ns: int) -> AgentMetadata:
    del size, mtime_ns  # only part of the cache key
    environment = {"PATH": f"{os.defpath}:/usr/sbin:/sbin", "LANG": "C.UTF-8", "OCF_ROOT": str(OCF_ROOT)}
    environment |= {"OCF_RESOURCE_PROVIDER": provider, "OCF_RESOURCE_TYPE": path.name, "HA_LOGFACILITY": "none"}
    program = ChildProgram(
        (str(path), "meta-data"), timeout_s=METADATA_TIMEOUT_S, errors="dropped", environment=environment
    )
    try:
        output = program.run_blocking().output
    except OSError as problem:
        raise AgentLoadError(f"{path} does not describe itself: {problem}") from problem
    return parse_metadata(output, str(path))


def parse_metadata(text: bytes, source: str) -> AgentMetadata:
    """Parse the XML from an agent's `meta-data` action. Raises AgentLoadError, which names `source`."""
    if len(text) > DEFAULT_MAX_OUTPUT_BYTES or b"<!ENTITY" in text:
        raise AgentLoadError(f"the metadata of {source} are too large, or define entities")
    try:
        root = ET.fromstring(text.strip())  # noqa: S314 - entities are refused, and root has written the agent
    except (ET.ParseError, LookupError, ValueError) as problem:  # the last two come from unknown encodings
        raise AgentLoadError(f"the metadata of {source} are not valid XML: {problem}") from problem
    timeouts_ms: dict[str, int] = {}
    depths = {0}
    for action in root.iter("action"):
        name = action.get("name", "")
        found = _TIME.fullmatch(action.get("timeout", ""))
        if found is not None:
            timeouts_ms[name] = max(timeouts_ms.get(name, 0), int(found[1]) * _UNIT_MS[found[2]])
        if name == "monitor" and action.get("role", "Started") in {"Started", "Unpromoted", "Slave"}:
            depth = action.get("depth", "0")
            depths.add(int(depth) if depth.isdecimal() else 0)
    return AgentMetadata(
        description=_text(root.find("shortdesc")) or _text(root.find("longdesc")),
        parameters=tuple(_parameter(one) for one in root.iter("parameter") if one.get("name")),
        timeouts_ms=tuple(sorted(timeouts_ms.items())),
        depths=tuple(sorted(depths)),
        actions=frozenset(action.get("name", "") for action in root.iter("action")),
    )


def _parameter(element: ET.Element) -> AgentParameter:
    content = element.find("content")
    default = (content.get("default") or "") if content is not None else ""
    options = content.iter("option") if content is not None else ()
    return AgentParameter(
        name=element.get("name", ""),
        description=_text(element.find("shortdesc")) or _text(element.find("longdesc")),
        required=element.get("required", "0").lower() in {"1", "true", "yes"} and not default,
        default=default,
        choices=tuple(value for option in options if (value := option.get("value"))),
    )


def _text(element: ET.Element | None) -> str:
    return " ".join((element.text or "").split())[:300] if element is not None else ""
