"""The etcd versions that nodes report, and which upgrades are safe.

etcd uses the data format of the oldest major.minor version among its members. Once all members have been upgraded to
the next minor version, etcd converts the data irreversibly.
"""

from __future__ import annotations

import re
from typing import Final

from quorate.model.base import LocalValue, Value

Version = tuple[int, ...]

MIN_VERSION_BEFORE_UPGRADE: Final[dict[Version, Version]] = {(3, 5): (3, 5, 26), (3, 6): (3, 6, 11)}
"""Minimum version that all members must run before any of them leaves the series, by etcd's upgrade guides.

etcd 3.5 before 3.5.26 can store a voter as a learner, and 3.6 then exits at every start (etcd issue 19557)."""

FIRST_SAFE_DEFRAGMENTATION: Final[dict[Version, Version]] = {(3, 4): (3, 4, 38), (3, 5): (3, 5, 23), (3, 6): (3, 6, 5)}
"""Earlier releases can corrupt their data if a snapshot arrives during a defragmentation (etcd issue 20271)."""


class EtcdVersions(Value, frozen=True, kw_only=True):
    """The version of each etcd member, and the version of the data format. Unknown values are empty."""

    data: str = ""
    """The etcd major.minor version of the data format."""
    members: dict[str, str] = {}
    """The version with which each member last ran, by the name of its node or of the quorum resource."""


class NodeEtcdVersions(Value, frozen=True, kw_only=True):
    """The etcd versions that one node reports: installed, running and data format. Unknown fields are empty."""

    installed: str = ""
    """The version with which the node would start its member now."""
    running: str = ""
    """The version with which the node's member last ran."""
    data: str = ""
    """The etcd major.minor version of the data format when the member last ran."""
    of_quorum_resource: str = ""
    """The last known version of the etcd member on the quorum resource. Only the coordinator reports it."""
    restarts: bool = False
    """True from an upgrade of the node until its member runs the installed version, or is found to keep the old one."""


class UnsafeEtcdUpgrade(LocalValue):
    """Why an etcd member must not start with a given version, and which version to install first."""

    why: str
    install: str
    """A human-readable version, such as `3.5.26 or a later 3.5`."""
    everywhere: bool = False
    """True if all members must run this version first. Otherwise only this member needs it."""


def parse_etcd_version(version: str) -> Version:
    """Parse a version or series into a tuple such as (3, 5, 16). Return () if it is invalid."""
    found = re.fullmatch(r"(\d{1,4})\.(\d{1,4})(?:\.(\d{1,4}))?(?:\+\S*)?", version, re.ASCII)
    return tuple(int(number) for number in found.groups() if number is not None) if found else ()


def format_version(version: Version) -> str:
    """Format a version tuple as a dotted string, such as "3.5.16"."""
    return ".".join(map(str, version))


def defragments_safely(version: str) -> bool:
    """Return True if a member with this version may be defragmented while the cluster accepts changes."""
    found = parse_etcd_version(version)
    return bool(found) and found >= FIRST_SAFE_DEFRAGMENTATION.get(found[:2], ())


def check_etcd_upgrade(known: EtcdVersions, offered: str) -> UnsafeEtcdUpgrade | None:
    """Check whether an etcd member may start with the version `offered`.

    Return the reason if that is unsafe. Return None if it is safe, or if a version is unknown.
    """
    series, data = parse_etcd_version(offered)[:2], parse_etcd_version(known.data)[:2]
    if not series or not data or series == data:
        return None
    if series < data:
        return UnsafeEtcdUpgrade(
            f"it cannot read the data of the cluster, which are those of etcd {known.data}",
            _describe_upgradable_versions(data),
        )
    following = (data[0], data[1] + 1)
    if series > following:
        why = (
            f"the data of the cluster are those of etcd {known.data}, and etcd cannot skip {format_version(following)}"
        )
        return UnsafeEtcdUpgrade(why, _describe_upgradable_versions(following), everywhere=True)
    needed = MIN_VERSION_BEFORE_UPGRADE.get(data, ())
    if older := [
        f"{name} has {one}" for name, one in sorted(known.members.items()) if () < parse_etcd_version(one) < needed
    ]:
        why = f"all members must first run {format_version(needed)} or later, but {', '.join(older)}"
        return UnsafeEtcdUpgrade(why, _describe_upgradable_versions(data), everywhere=True)
    return None


def _describe_upgradable_versions(series: Version) -> str:
    return (
        f"{format_version(MIN_VERSION_BEFORE_UPGRADE[series])} or a later {format_version(series)}"
        if series in MIN_VERSION_BEFORE_UPGRADE
        else format_version(series)
    )
