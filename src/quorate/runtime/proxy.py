"""The HTTP proxy for requests that leave the cluster: `proxy` and `no_proxy` in node.toml.

The daemon gets the settings as QUORATE_PROXY_* variables instead of `http_proxy`, which libraries would pick up.
"""

from __future__ import annotations

import os
from dataclasses import dataclass
from ipaddress import ip_address, ip_network
from typing import Final
from urllib.parse import urlsplit

PROXY_URL_VARIABLE: Final = "QUORATE_PROXY_URL"
NO_PROXY_VARIABLE: Final = "QUORATE_PROXY_BYPASS"
STANDARD_PROXY_VARIABLES: Final = tuple(
    case(f"{name}_proxy") for name in ("http", "https", "all", "no") for case in (str.lower, str.upper)
)
ALWAYS_BYPASSED_HOSTS: Final = (
    "localhost",
    "127.0.0.1",
    "::1",
    "169.254.169.254",
    "fd00:ec2::254",
    "metadata.google.internal",
)
"""Localhost and cloud metadata services. Through a proxy, they would describe the proxy's machine."""


@dataclass(frozen=True, slots=True, repr=False)
class Proxy:
    """The settings of an HTTP proxy. The URL may contain a password, and is empty if no proxy is used."""

    url: str = ""
    bypass: str = ""
    """Hosts, domains and subnets that are reached directly, separated by commas."""

    @staticmethod
    def from_environment() -> Proxy:
        """Read the proxy settings from the QUORATE_PROXY_* environment variables."""
        return Proxy(os.environ.get(PROXY_URL_VARIABLE, ""), os.environ.get(NO_PROXY_VARIABLE, ""))

    def quorate_variables(self) -> dict[str, str]:
        """Return the QUORATE_PROXY_* environment variables that pass this proxy to a Quorate process."""
        return {PROXY_URL_VARIABLE: self.url, NO_PROXY_VARIABLE: self.bypass} if self.url else {}

    def standard_variables(self) -> dict[str, str]:
        """Return `http_proxy` and related variables, in both lower and upper case, as programs expect either."""
        lower = {"http_proxy": self.url, "https_proxy": self.url, "no_proxy": ",".join(self._direct())}
        return lower | {name.upper(): value for name, value in lower.items()} if self.url else {}

    def url_for(self, target: str) -> str | None:
        """Return the proxy for a request to this URL, or None for a direct connection."""
        host = urlsplit(target).hostname or ""
        return self.url if self.url and not any(_covers(entry, host) for entry in self._direct()) else None

    def _direct(self) -> tuple[str, ...]:
        return (*ALWAYS_BYPASSED_HOSTS, *self.bypass.lower().replace(",", " ").split())


def _covers(entry: str, host: str) -> bool:
    try:
        return ip_address(host) in ip_network(entry, strict=False)
    except ValueError:
        return entry == "*" or f".{host}".endswith(f".{entry.lstrip('.')}")
