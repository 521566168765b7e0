"""Determine how the cluster can reliably stop a systemd unit, from `systemctl show` output.

There are three cases:

- All effects of the unit are inside its cgroup, so killing the cgroup stops the unit.
- Only the unit's stop commands undo its effects. Failover then requires a watchdog.
- The cluster could not stop the unit, for example one that starts a container. Such a unit is refused.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from quorate.model.base import LocalValue
from quorate.model.resources.units import SERVICE_UNIT_SUFFIX, SYSTEMD_TYPE_PREFIX
from quorate.model.text.formatting import join_names

UnitProperties = Mapping[str, str]
"""The `systemctl show` properties of one unit. Multiple commands in one property are on separate lines."""

_REQUIRED: Final = ("Requires", "BindsTo")
_PULLED: Final = (*_REQUIRED, "Wants", "Upholds")
_TIED: Final = ("ConsistsOf", "BoundBy", "PropagatesStopTo")
_COMMANDS: Final = ("ExecStartPre", "ExecStart", "ExecStartPost", "ExecStop", "ExecStopPost")
ANALYZED_UNIT_PROPERTIES: Final = (
    *("Id", "LoadState", "Type", "RemainAfterExit", "PAMName", "TriggeredBy", "UnitFileState", "After"),
    *("FragmentPath", "What", "Where", "WantedBy", "RequiredBy", "TimeoutStopUSec"),
    *_PULLED,
    *_TIED,
    *_COMMANDS,
)
"""The properties that `analyze_unit` reads."""

_PROGRAM: Final = re.compile(r"(?:path=|\s-c\s|&&|\|\||[^\s];|\s(?:exec|env)\s|/env\s)\s*([^\s;]+)")
"""Matches a word in command position, also inside a shell command."""
_NOTHING: Final = frozenset({"true", "echo", ":"})
_STARTERS: Final = frozenset(
    {"docker", "docker-compose", "podman", "podman-compose", "nerdctl", "ctr", "lxc", "lxc-start", "incus"}
    | {"machinectl", "virsh", "systemd-run", "runuser"}
)
"""Programs whose containers, VMs or processes run outside their caller's cgroup."""
_ENGINES: Final = frozenset({"docker.service", "docker.socket", "containerd.service", "podman.socket"})
_CHANGERS: Final = frozenset(
    {"ifconfig", "ifup", "wg-quick", "iptables", "ip6tables", "nft", "ipvsadm"}
    | {"mount", "umount", "exportfs", "cryptsetup", "vgchange", "lvchange", "drbdadm", "zpool"}
)
"""Programs whose changes to the machine outlive all processes."""
_IP_CHANGE: Final = re.compile(r"\bip\s[^;|&]*\b(add|del|delete|replace|set|flush)\b")
_UNIT_START: Final = re.compile(r"\b(systemctl|service|invoke-rc\.d)\s[^;|&]*\b(re)?start\b")
_DAY_MS: Final = 86_400_000
_SPAN_MS: Final = {"us": 0.001, "ms": 1, "s": 1000, "min": 60_000, "h": 3_600_000}
_AT_BOOT: Final = frozenset({"local-fs.target", "remote-fs.target", "multi-user.target", "sysinit.target"})


class UnitAnalysis(LocalValue, kw_only=True):
    """Whether a systemd unit can be a cluster resource, and how to stop it and the units tied to it.

    The text fields are sentence fragments, to be shown after the unit's name.
    """

    refusal: str = ""
    """Why the unit cannot be a resource, and what to use instead."""
    fault: str = ""
    """Why this machine cannot start the unit now, although it has the unit."""
    needs_stop: str = ""
    """Why it is not enough to kill the processes of the unit."""
    stop_timeout_ms: int = 0
    """The longest `TimeoutStopSec=` of the unit and its companions."""
    members: tuple[str, ...] = ()
    """The unit, its sockets and timers, and the units that start and stop with it, in the order of their stop."""
    triggers: tuple[str, ...] = ()
    """The members that are enabled. They would start at boot, so they must start with the unit."""


def related_units(settings: UnitProperties) -> frozenset[str]:
    """Return a systemd unit's related units: its triggers, required mounts, and units that stop with it."""
    mounts = {name for name in _names(settings, *_REQUIRED) if name.endswith(".mount")} - {"-.mount"}
    return frozenset(_companion_units(settings) | _names(settings, "TriggeredBy") | mounts)


def analyze_unit(unit: str, known: Mapping[str, UnitProperties]) -> UnitAnalysis:
    """Determine whether a systemd unit can be a cluster resource, and how it must be stopped.

    `known` has the properties of the unit and, transitively, of its related units.
    """
    own = known[unit]
    if own["LoadState"] == "masked":
        return UnitAnalysis(fault=f"is masked; to use it, run: systemctl unmask {unit}")
    if own["LoadState"] != "loaded":
        return UnitAnalysis(fault=f"cannot be loaded ({own['LoadState']}); see: systemctl status {unit}")
    services = _with_companions(unit, known)
    triggers = sorted({name for one in services for name in _names(known[one], "TriggeredBy")})
    parts = sorted(set(services) - {unit, *triggers})
    later = [part for part in parts if unit in _names(known[part], "After")]
    mounts = (known[name] for one in services for name in sorted(related_units(known[one])) if name.endswith(".mount"))
    mounted = next((mount for mount in mounts if _is_mounted_on_demand(mount) and mount["Id"] not in parts), None)
    return UnitAnalysis(
        refusal=_refusal(unit, own) or (_mount_refusal(mounted) if mounted is not None else ""),
        needs_stop=_clean_stop_reason(own, parts),
        stop_timeout_ms=max(_stop_timeout_ms(known[one]) for one in services),
        members=(*triggers, *later, unit, *(part for part in parts if part not in later)),
        triggers=tuple(
            name for name in (*triggers, *parts) if known[name].get("UnitFileState", "").startswith("enabled")
        ),
    )


def _refusal(unit: str, own: UnitProperties) -> str:
    if own["Id"] != unit:  # two resources could run the same unit under two names
        return f"is another name of {own['Id']}; use the type {_type_of(own['Id'])}"
    if own["Type"] == "oneshot" and _programs(own, *_COMMANDS) <= _NOTHING:
        others = sorted(
            name for name in _names(own, *_TIED) or _names(own, *_PULLED) if name.endswith(SERVICE_UNIT_SUFFIX)
        )
        types = [_type_of(name) for name in others] or [f"the unit with the program, such as {_type_of(unit)}@NAME"]
        each = "one resource for each of " if len(types) > 1 else ""
        return f"runs no program, and only starts other units; use {each}{join_names(types)}"
    if own["Type"] == "oneshot" and own["RemainAfterExit"] != "yes":
        return "exits after its command; use the type scheduled_job, or set RemainAfterExit=yes in the unit"
    if "su" in _programs(own, "ExecStart"):
        return "starts its program with su, which moves the program out of the unit; set User= in the unit instead"
    return ""


def _is_mounted_on_demand(mount: UnitProperties) -> bool:
    source = mount.get("What", "")
    has_data = source.startswith("/") or ":" in source
    return has_data and bool(mount.get("FragmentPath")) and not _names(mount, "WantedBy", "RequiredBy") & _AT_BOOT


def _mount_refusal(mount: UnitProperties) -> str:
    return (
        f"lets systemd mount {mount['Where']}, which would stay mounted after a move; remove this mount from "
        "/etc/fstab or from the units, and let a File System resource mount it"
    )


def _clean_stop_reason(own: UnitProperties, parts: list[str]) -> str:
    programs = _programs(own, *_COMMANDS)
    if starters := sorted(programs & _STARTERS) or sorted(_names(own, *_PULLED) & _ENGINES):
        return f"uses {join_names(starters)}, so its programs can run outside of the unit"
    if own["RemainAfterExit"] == "yes":
        return "stays active without a process"
    if parts:
        return f"has companions ({join_names(parts)})"
    if any(_UNIT_START.search(own.get(one, "")) for one in ("ExecStartPre", "ExecStart", "ExecStartPost")):
        return "starts other units with a command"
    changes_network = any(_IP_CHANGE.search(own.get(one, "")) for one in _COMMANDS)
    if changers := sorted(programs & (_CHANGERS | {"ip"} if changes_network else _CHANGERS)):
        return f"changes the machine with {join_names(changers)}"
    return "opens a login session, which is outside of the unit" if own.get("PAMName") else ""


def _stop_timeout_ms(settings: UnitProperties) -> int:
    """Read a time span such as `1min 30s`. More than a day counts as a day, and so does `infinity`."""
    parts = re.findall(r"([\d.]*)([a-z]+)", settings.get("TimeoutStopUSec", ""))
    return min(_DAY_MS, round(sum(float(number or 1) * _SPAN_MS.get(unit, _DAY_MS) for number, unit in parts)))


def _companion_units(settings: UnitProperties) -> set[str]:
    """Return the systemd units that stop when this unit stops, such as those with `PartOf=` this unit."""
    return _names(settings, "ConsistsOf") | (_names(settings, *_PULLED) & _names(settings, *_TIED))


def _with_companions(unit: str, known: Mapping[str, UnitProperties]) -> list[str]:
    found = [unit]
    for one in found:
        found += sorted(_companion_units(known[one]).difference(found))
    return found


def _names(settings: UnitProperties, *properties: str) -> set[str]:
    # systemctl puts a name with a backslash in quotation marks, and doubles the backslash.
    words = (word for one in properties for word in settings.get(one, "").split())
    return {word[1:-1].replace("\\\\", "\\") if word.startswith('"') else word for word in words}


def _programs(settings: UnitProperties, *properties: str) -> set[str]:
    return {word.rpartition("/")[2] for one in properties for word in _PROGRAM.findall(settings.get(one, ""))}


def _type_of(unit: str) -> str:
    return f"{SYSTEMD_TYPE_PREFIX}{unit.removesuffix(SERVICE_UNIT_SUFFIX)}"
