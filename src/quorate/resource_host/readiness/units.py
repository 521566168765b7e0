"""Read from a systemd unit what its start needs: programs, user, files, and a test of its configuration."""

from __future__ import annotations

import contextlib
import grp
import os
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from quorate.adapters import systemd
from quorate.files.paths import read_head
from quorate.model.base import LocalValue
from quorate.model.resources.node_check import NodeCheck
from quorate.resources.program_checks import check_program
from quorate.runtime import file_status

_PROPERTIES: Final = (
    *("ExecStart", "ExecStartPre", "User", "Group", "DynamicUser", "RootDirectory", "RootImage", "WorkingDirectory"),
    *("Environment", "EnvironmentFiles", "FragmentPath", "DropInPaths", "Requires", "BindsTo"),
    *("Id", "ReadWritePaths"),
)
_MADE_AT_START: Final = {
    "RuntimeDirectory": "/run",
    "StateDirectory": "/var/lib",
    "CacheDirectory": "/var/cache",
    "LogsDirectory": "/var/log",
}
_COMMAND: Final = re.compile(r"\{ path=(.*?) ; argv\[\]=(.*?) ; ignore_errors=(yes|no) ;")
_ENVIRONMENT_FILE: Final = re.compile(r"^(.*) \(ignore_errors=(yes|no)\)$", re.MULTILINE)
_CONDITION: Final = re.compile(r"^((?:Condition|Assert)(?:PathExists|PathIsDirectory|File\w+))=(\S*)$", re.MULTILINE)
_VARIABLE: Final = re.compile(r"\$\{?(\w+)\}?")


class Unit(LocalValue):
    """The settings of a unit, as `systemctl show` prints them."""

    settings: Mapping[str, str]

    @property
    def is_isolated(self) -> bool:
        """True if the unit has its own root directory or user, which exist only while it runs."""
        return (
            bool(self.settings["RootDirectory"] or self.settings["RootImage"]) or self.settings["DynamicUser"] == "yes"
        )

    @property
    def made_at_start(self) -> list[str]:
        """The directories that systemd creates when it starts the unit."""
        return [f"{base}/{name}" for key, base in _MADE_AT_START.items() for name in self.settings[key].split()]

    @property
    def files(self) -> list[str]:
        """The unit file, its drop-ins and environment files, and the configuration that its command line names."""
        named = (word for word in self.config_test()[1:] if word.startswith("/"))
        paths = (self.settings["FragmentPath"], *self.settings["DropInPaths"].split(), *self._environment_files, *named)
        return [path for path in paths if path and not path.startswith("/run/") and "/~quorate." not in path]

    @property
    def _environment_files(self) -> dict[str, bool]:
        """Each environment file, and whether the start fails without it."""
        return {path: ignores == "no" for path, ignores in _ENVIRONMENT_FILE.findall(self.settings["EnvironmentFiles"])}

    def environment(self) -> dict[str, str]:
        """Return the variables of `Environment=` and `EnvironmentFile=`."""
        entries = list[str]()
        with contextlib.suppress(ValueError):
            entries += shlex.split(self.settings["Environment"])
        for path in self._environment_files:
            with contextlib.suppress(OSError, ValueError):
                lines = Path(path).read_text(errors="replace").splitlines() if file_status.is_file(Path(path)) else []
                entries += (" ".join(shlex.split(line)) for line in lines if re.match(r"\s*\w+=", line))
        return dict(entry.split("=", 1) for entry in entries if "=" in entry)

    def config_test(self) -> tuple[str, ...]:
        """Return the command that tests the configuration of nginx, HAProxy or Apache; () for other programs."""
        commands = _COMMAND.findall(self.settings["ExecStart"])
        if not commands:
            return ()
        program, line, _ = commands[0]
        variables = self.environment()
        words = _VARIABLE.sub(lambda found: variables.get(found[1], ""), line).split()[1:]
        match Path(program).name:
            case "nginx":
                # systemd shows the arguments without their quotes, and the value of -g has spaces.
                given = dict(re.findall(r"(?:^| )(-[cpeg]) (.*?)(?= -[a-zA-Z]\b|$)", " ".join(words)))
                directives = re.sub(r"\b(daemon|master_process) +\w+; *", "", given.pop("-g", "")).strip()
                options = (*given.items(), *([("-g", directives)] if directives else []))
                return program, "-t", *(word for option in options for word in option)
            case "haproxy":
                return program, "-c", *_options(words, "-f", "-C", "-L")
            case "apachectl" | "apache2ctl" | "apache2" | "httpd":
                return (
                    program,
                    "-t",
                    *_options(words, "-f", "-d", "-D"),
                    *(one for one in words if re.match("-D.", one)),
                )
            case _:
                return ()

    def checks(self) -> Iterator[NodeCheck]:
        """Check that the unit's programs, user, group, working directory and environment files exist."""
        if self.is_isolated:
            return
        # A command before the start can create what the later ones need.
        before = _COMMAND.findall(self.settings["ExecStartPre"])
        for program, _, ignores in (*before, *_COMMAND.findall(self.settings["ExecStart"])):
            if ignores == "no" and (not before or program == before[0][0] or program.startswith(("/usr/", "/opt/"))):
                yield from check_program("type", program, self.settings["User"] or "root", has_more_rights=True)
        if (group := self.settings["Group"]) and not group.isdecimal():
            yield NodeCheck(code="group_exists", words=f"the group {group} exists", passed=_has_group(group))
        directory = self.settings["WorkingDirectory"]
        needed = [path for path, is_needed in self._environment_files.items() if is_needed and not before]
        for path in (*needed, *([directory] if directory.startswith("/") else [])):
            yield NodeCheck(code="path_exists", words=f"{path} exists", passed=_exists(path))
        yield from self._space_checks()

    def _space_checks(self) -> Iterator[NodeCheck]:
        """Check the directories to which the unit writes. Programs also run from a read-only working directory."""
        declared = (path.lstrip("-+") for path in self.settings["ReadWritePaths"].split())
        written = (*declared, *self.made_at_start, f"/var/log/{self.settings['Id'].removesuffix('.service')}")
        for path in dict.fromkeys((*written, self.settings["WorkingDirectory"].lstrip("!-"))):
            with contextlib.suppress(OSError):
                space = os.statvfs(path)
                is_read_only = bool(space.f_flag & os.ST_RDONLY)
                is_full = (space.f_blocks and not space.f_bavail) or (space.f_files and not space.f_favail)
                if (path in written and not path.startswith("/etc")) if is_read_only else is_full:
                    reason = f"its file system is {'read-only' if is_read_only else 'full'}"
                    yield NodeCheck(code="writable", words=f"{path} can be written", passed=False, reason=reason)


async def check_requirements(unit: Unit) -> list[NodeCheck]:
    """Check that the services which the unit requires exist, and that the paths of its conditions do."""
    checks = list[NodeCheck]()
    for name in f"{unit.settings['Requires']} {unit.settings['BindsTo']}".split():
        if name.endswith(".service"):
            state = (await systemd.show_unit_properties(name, "LoadState"))["LoadState"]
            words, reason = f"the required unit {name} can be loaded", f"systemd says {state}"
            checks.append(NodeCheck(code="required_unit", words=words, passed=state == "loaded", reason=reason))
    conditions = dict[str, str]()  # `systemctl show` does not print them
    for file in (unit.settings["FragmentPath"], *unit.settings["DropInPaths"].split()):
        for kind, path in _CONDITION.findall(os.fsdecode(_read(file)) if "/~quorate." not in file else ""):
            conditions = {**conditions, path: kind} if path else {}
    for path, kind in conditions.items():
        if path.startswith("/") and "%" not in path:  # negations, alternatives and specifiers are left to systemd
            reason = f"the unit has {kind}="
            checks.append(NodeCheck(code="condition", words=f"{path} exists", passed=_exists(path), reason=reason))
    return checks


def _read(path: str) -> bytes:
    with contextlib.suppress(OSError):
        return read_head(path, 1 << 16)
    return b""


def _exists(path: str) -> bool:
    return os.path.exists(path)  # noqa: PTH110 - an error counts as a missing file


async def read_unit(name: str) -> Unit:
    """Return the settings of a unit. May raise SystemdFailed."""
    return Unit(await systemd.show_unit_properties(name, *_PROPERTIES, *_MADE_AT_START))


def _options(words: Sequence[str], *names: str) -> list[str]:
    return [word for at, name in enumerate(words) if name in names for word in words[at : at + 2]]


def _has_group(name: str) -> bool:
    try:
        grp.getgrnam(name)
    except KeyError:
        return False
    return True
