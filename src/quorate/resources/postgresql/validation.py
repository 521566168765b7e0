"""Validates a configuration with a dry run of PostgreSQL, without touching the database or a running server.

The dry run starts a server in a directory that has only a copy of `pg_control`. The server loads its settings,
extensions, certificates and access rules, and exits for lack of WAL. Before initdb, only the settings are checked.
"""

from __future__ import annotations

import os
import pwd
import re
from pathlib import Path
from typing import Final

from quorate.model.resources.node_check import VALID_PROPERTIES_CHECK_CODE, NodeCheck
from quorate.model.text.amounts import format_size
from quorate.resources.postgresql.backups.option_checks import check_options, check_schedules
from quorate.resources.postgresql.config.configuration import render_settings
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.config.tls import custom_tls_files
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.shell_scripts import read_script, shell_command

DRY_RUN_TIMEOUT_S: Final = 20.0
DRY_RUN_SCRIPT: Final = read_script(__file__, "try-settings")
_OVERRIDES: Final = {
    "listen_addresses": "",
    "shared_buffers": "16MB",
    "huge_pages": "off",
    "wal_buffers": "1MB",
    "logging_collector": "off",
    "log_destination": "stderr",
    "log_line_prefix": "",
    "lc_messages": "C",
    "log_min_messages": "log",
    "log_error_verbosity": "default",
}
"""Keeps the dry run from using the real server's memory, port and log files. The configured values of these settings
are still checked."""
_MINIMUMS: Final = {"max_wal_senders": 10, "max_replication_slots": 10, "superuser_reserved_connections": 3}
"""The minimum values, which are PostgreSQL's defaults. With `max_wal_senders=0`, commits would not even wait."""
_SHIFTS: Final = {"": 13, "kB": 10, "MB": 20, "GB": 30, "TB": 40}
_PASSED: Final = "required WAL directory"
_MESSAGE: Final = re.compile(r"\b(?:LOG|FATAL|DETAIL|HINT|CONTEXT): +(.*)")
_USUAL: Final = re.compile(
    r"starting PostgreSQL|listening on|could not open directory|hostssl record|Set \"?ssl|database system|"
    r"contains errors|could not load|skipping missing configuration file"
)
_WRONG_IDENT: Final = re.compile(r"LOG: +((?:missing entry|invalid regular expression|multiple values in ident).*)")


def dry_run_command(settings: Settings, server: Path) -> tuple[tuple[str, ...], dict[str, str]]:
    """Return the argv and environment that test PostgreSQL's settings. Run the command as the database's OS user."""
    given = {name.lower(): value for name, value in settings.parameters.items()} | custom_tls_files(settings)
    files = {name: value for name, value in given.items() if re.fullmatch(r"ssl_\w+_(file|dir)", name) and value}
    values = _OVERRIDES | {name: str(Path(settings.data_directory, value)) for name, value in files.items()}
    values["ssl"] = "on" if "ssl_cert_file" in custom_tls_files(settings) else "off"
    options = (f"--{name}={value}" for name, value in values.items())
    environment = {
        "SETTINGS": render_settings({**settings.parameters, "shared_preload_libraries": ", ".join(settings.preload)}),
        "ACCESS": "".join(f"{line}\n" for line in (*settings.access, "local all all peer")),
        "IDENT": "".join(f"{line}\n" for line in settings.ident),
    }
    return shell_command(DRY_RUN_SCRIPT, str(server), settings.data_directory, *options), environment


def static_settings_errors(settings: Settings) -> str:
    """Return the errors that a test start of PostgreSQL would miss, such as too few WAL senders, or "" if none."""
    given, faults = {name.lower(): value for name, value in settings.parameters.items()}, list[str]()
    for name, minimum in _MINIMUMS.items():
        if name in given and not (given[name].isdecimal() and int(given[name]) >= minimum):
            faults.append(f"{name} must be at least {minimum}, because the cluster and its replicas need that")
    if size := re.fullmatch(r"(\d+) *(|kB|MB|GB|TB)", given.get("shared_buffers", "")):
        memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
        if int(size[1]) << _SHIFTS[size[2]] >= memory:
            faults.append(f"shared_buffers is larger than the memory of the node, which has {format_size(memory)}")
    if not re.fullmatch(r"|(C|POSIX|en)([_.].*)?", given.get("lc_messages", "")):
        faults.append(
            "lc_messages must be English, because the cluster reads the messages; for clients, set it with ALTER ROLE"
        )
    if settings.wal_directory and Path(settings.wal_directory).is_relative_to(settings.data_directory):
        faults.append("wal_directory must be outside of data_directory")
    for option in settings.initdb_options:
        if " -" in option:
            faults.append(f'commas must separate the options of initdb in "{option}"')
        elif re.match(r"-[DUX]|--(pgdata|username|waldir)", option):
            faults.append(f"use the properties data_directory, user and wal_directory instead of {option}")
    return "; ".join(faults)


def parse_dry_run(output: str) -> str:
    """Return the configuration error in the output of a dry run, or "" if there is none."""
    if _PASSED in output:
        return "; ".join(f"{wrong}, in ident" for wrong in _WRONG_IDENT.findall(output))
    messages, is_wanted = list[str](), False
    for line in output.splitlines():
        if found := _MESSAGE.search(line):
            is_wanted = not _USUAL.search(line) and (is_wanted or "CONTEXT:" not in line)
            messages += [found[1].removesuffix(".")] * is_wanted
    reason = "; ".join(messages) or " ".join(output.split()) or "it has exited without a message"
    reason = re.sub(r'line (\d+) of configuration file "(\w+)"', r"entry \1 of \2", reason)
    return re.sub(r' in file "settings" line \d+', "", reason)


async def validate_properties(settings: Settings, server: Path) -> tuple[NodeCheck, ...]:
    """Test a resource's properties by running PostgreSQL and pgBackRest. Skip this if the OS user does not exist."""
    try:
        user = pwd.getpwnam(settings.user)
    except KeyError:
        return ()
    argv, environment = dry_run_command(settings, server)
    environment |= {"PATH": "/usr/bin:/bin", "LC_ALL": "C"}

    async def run(*words: str, **variables: str) -> tuple[bool, str]:
        as_user = ("setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--init-groups", *words)
        program = ChildProgram(
            as_user, timeout_s=DRY_RUN_TIMEOUT_S, errors="in output", environment=environment | variables, directory="/"
        )
        result = await program.run()
        return result.status == 0, result.output.decode(errors="replace")

    fault = static_settings_errors(settings) or parse_dry_run((await run(*argv))[1])
    if settings.initdb_options and not fault:  # with --show, initdb only parses its options
        works, output = await run(str(server.with_name("initdb")), *settings.initdb_options, "--show", "--pgdata=/")
        fault = "" if works else output.partition("\n")[0].removeprefix(f"{server.parent}/")
    needed = "PostgreSQL accepts the settings"
    accepted = NodeCheck(
        code=VALID_PROPERTIES_CHECK_CODE, words=needed, passed=not fault, reason=fault, property="settings"
    )
    return accepted, *check_schedules(settings), *await check_options(settings, server.parent, run)
