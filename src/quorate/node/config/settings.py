"""Read and write node.toml, the settings of one machine (design §8).

Cluster-wide settings are in the cluster database instead. `cluster create` and `node join` generate the file.
"""

from __future__ import annotations

import contextlib
import json
import re
import stat
import tomllib
from collections.abc import Iterator, Mapping
from ipaddress import ip_network
from pathlib import Path
from typing import Final

import msgspec

from quorate.model.base import Value
from quorate.model.problems import Problem, Refused, error, quote_name, suggest_name, warning
from quorate.runtime.saved_text import read_saved_text


class Settings(Value, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings in node.toml. See `SETTING_DESCRIPTIONS` and docs/reference/node-toml.md for their meaning."""

    api_port: int = 7400
    heartbeat_port: int = 7401
    client_port: int = 7402
    peer_port: int = 7403
    console_port: int = 7404
    metrics_port: int = 7405
    etcd: str = ""
    allow_untested_etcd: bool = False
    fence_agents: str = "/usr/sbin"
    realtime_priority: int = 10
    lock_memory: bool = True
    address_guard: bool = True
    manage_fabric: bool = True
    link_wait_s: float = 15.0
    watchdog: str = ""
    watchdog_timeout_s: int = 5
    log_level: str = ""
    shutdown_limit_s: float = 60.0
    upgrade_automatically: bool = False
    proxy: str = ""
    no_proxy: str = ""


SETTING_DESCRIPTIONS: Final = {
    "api_port": "Port of the REST API, with mutual TLS. The other nodes connect to it, so change it with care.",
    "heartbeat_port": "UDP port for heartbeats between nodes.",
    "client_port": "Port of this node's etcd member for the daemons of all nodes.",
    "peer_port": "Port for the connections between etcd members.",
    "console_port": "Port of the web console, for browsers. 0: this node has no web console.",
    "metrics_port": "Port for Prometheus, with a self-signed certificate that never changes. 0: none.",
    "etcd": "Path of the etcd binary. Empty: search the usual directories.",
    "allow_untested_etcd": "Accept a series of etcd that is newer than those with which Quorate was tested.",
    "fence_agents": "Directory of the fence agents. This node runs no fence agent from another directory.",
    "realtime_priority": "Real-time priority of the sentinel. 0: none.",
    "lock_memory": "Lock the sentinel's memory, so that the kernel does not swap it out.",
    "address_guard": "Let the kernel block virtual IPs when this node may no longer run them (root, nftables).",
    "manage_fabric": "Add this node's fabric address, and the routes to the fabric addresses of other nodes (root).",
    "link_wait_s": (
        "Longest wait, in seconds, for network links after a start, before this node forms a cluster. 0: none."
    ),
    "watchdog": "Watchdog device that is always armed. Empty: the node finds one, and arms it while a group needs it.",
    "watchdog_timeout_s": (
        "Seconds without a signal until the watchdog resets this machine. Groups that require it wait this time more."
    ),
    "log_level": "Lowest level in the log: debug, info, warning or error. Empty: as log_level of the cluster.",
    "shutdown_limit_s": "Longest wait, in seconds, until groups have left this node when it is stopped.",
    "upgrade_automatically": (
        "After a new version was installed, continue with it by itself, while all groups keep running. One node at a "
        "time."
    ),
    "proxy": "HTTP proxy for webhooks, object stores, clouds and image pulls, such as http://proxy:3128. Empty: none.",
    "no_proxy": "Hosts, domains and subnets that this node reaches without the proxy, separated by commas.",
}

_PORT: Final = (1, 65535)
SETTING_RANGES: Final = {
    "api_port": _PORT,
    "heartbeat_port": _PORT,
    "client_port": _PORT,
    "peer_port": _PORT,
    "console_port": (0, 65535),
    "metrics_port": (0, 65535),
    "realtime_priority": (0, 99),
    "link_wait_s": (0, 600),
    "watchdog_timeout_s": (1, 300),
    "shutdown_limit_s": (0, 86_400),
}


def load(path: Path) -> Settings:
    """Read node.toml. If the file is missing, return the defaults. Raises Refused with all problems of the file."""
    try:
        with path.open("rb") as file:
            raw = tomllib.loads(read_saved_text(file))
    except FileNotFoundError, NotADirectoryError:
        return Settings()
    except OSError as problem:
        unreadable = error("settings_unreadable", where=str(path), file=path, problem=problem.strerror)
        raise Refused([unreadable]) from problem
    except (ValueError, RecursionError) as problem:  # what tomllib raises for huge numbers or deep nesting
        raise Refused([error("settings_not_toml", where=str(path), file=path, problem=problem)]) from problem
    return check(raw, str(path))


def check(raw: dict[str, object], where: str) -> Settings:
    """Check the values of node.toml, and return them as Settings. Raises Refused with all problems."""
    fields = {field.name: field for field in msgspec.structs.fields(Settings)}
    problems: list[Problem] = []
    good: dict[str, object] = {}
    for key, value in raw.items():
        if key not in fields:
            near, known = suggest_name(key, fields), ", ".join(sorted(fields))
            problems.append(
                error("unknown_setting", where=f"{where}: {key}", similar=near, setting=key, settings=known)
            )
            continue
        try:
            good[key] = msgspec.convert(value, fields[key].type, strict=True)
        except msgspec.ValidationError as problem:
            example = '"text"' if fields[key].type is str else _toml(fields[key].default)
            problems.append(
                error("setting_ill_typed", where=f"{where}: {key}", setting=key, problem=problem, example=example)
            )
    for key, (minimum, maximum) in SETTING_RANGES.items():
        number = good.get(key, minimum)
        if isinstance(number, int | float) and not minimum <= number <= maximum:
            problems.append(
                error(
                    "setting_out_of_range",
                    where=f"{where}: {key}",
                    setting=key,
                    value=number,
                    minimum=minimum,
                    maximum=maximum,
                )
            )
    if good.get("log_level", "") not in {"", "debug", "info", "warning", "error"}:
        problems.append(error("log_level_unknown", where=f"{where}: log_level", level=repr(good["log_level"])))
    problems += _proxy_problems(str(good.get("proxy", "")), str(good.get("no_proxy", "")), where)
    if problems:
        raise Refused(problems)
    return msgspec.convert(good, Settings)


def _proxy_problems(url: str, bypass: str, where: str) -> Iterator[Problem]:
    found = re.fullmatch(r"http://([\w.~%:!$&*+,;=-]+@)?([\w.-]+|\[[0-9a-fA-F:]+\]):(\d{1,5})/?", url, re.ASCII)
    if url and (found is None or not _PORT[0] <= int(found[3]) <= _PORT[1]):
        yield error("proxy_form", where=f"{where}: proxy")  # omit the value: it may contain a password
    for entry in bypass.replace(",", " ").split():
        try:
            ip_network(entry, strict=False)
        except ValueError:
            if not re.fullmatch(r"[\w.-]+", entry, re.ASCII):
                yield error("proxy_bypass_form", where=f"{where}: no_proxy", entry=quote_name(entry))


def hide_proxy_password(settings: Settings, path: Path) -> None:
    """Take all permissions of other users from the file at `path` if it contains a proxy password."""
    with contextlib.suppress(OSError):  # for example a read-only /etc; the status then warns
        if "@" in settings.proxy and (mode := stat.S_IMODE(path.stat().st_mode)) & stat.S_IRWXO:
            path.chmod(mode & ~stat.S_IRWXO)


def check_proxy_password_exposure(settings: Settings, path: Path, node: str) -> Problem | None:
    """Return a warning if the file at `path` contains a proxy password and is world-readable."""
    with contextlib.suppress(OSError):
        if "@" in settings.proxy and path.stat().st_mode & stat.S_IROTH:
            return warning("proxy_password_readable", where=f"node.{node}", node=node, file=path)
    return None


def render_settings(chosen: Mapping[str, int | str | float | bool]) -> str:
    """Render node.toml with the keys in `chosen` set, and all others commented out with their defaults."""
    lines = [
        "# Settings of this node only. The settings of the cluster are in the cluster database.",
        "# A key that is commented out has its default value. The node does not start with unknown keys.",
        "",
    ]
    defaults = Settings()
    for key, description in SETTING_DESCRIPTIONS.items():
        value = chosen.get(key, getattr(defaults, key))
        lines += [f"# {description}", f"{'' if key in chosen else '# '}{key} = {_toml(value)}", ""]
    return "\n".join(lines)


def _toml(value: object) -> str:
    match value:
        case bool():
            return "true" if value else "false"
        case str():
            return json.dumps(value, ensure_ascii=False)  # TOML uses the same escapes as JSON
        case _:
            return str(value)
