"""Installation hints for missing packages, for this node's distribution."""

from __future__ import annotations

import platform
from collections.abc import Mapping
from typing import Final

RHEL_PACKAGE_NAMES: Final = {
    "awscli": "awscli2",
    "hcloud-cli": "hcloud",
    "bind9-dnsutils": "bind-utils",
    "libvirt-clients": "libvirt-client",
    "redis-server": "valkey",
}


def install_hint(*packages: str, system: Mapping[str, str] | None = None) -> str:
    """Return the apt or dnf command that installs packages, given their Debian names."""
    try:
        system = platform.freedesktop_os_release() if system is None else system
    except OSError:
        system = {}
    family = f"{system.get('ID', '')} {system.get('ID_LIKE', '')}".split()
    if "debian" in family:
        return f"apt install {' '.join(packages)}"
    if "fedora" in family or "rhel" in family:
        return f"dnf install {' '.join(RHEL_PACKAGE_NAMES.get(name, name) for name in packages)}"
    return f"install what Debian calls {' and '.join(packages)}"
