"""Reads secrets from files, standard input or the terminal.

Secrets must not be command-line arguments, because those appear in the process list and the shell history.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from pathlib import Path

import click

from quorate.cli import prompts
from quorate.cli.session import parse_pairs, refuse_options
from quorate.client.backups import derive_key
from quorate.model.backup.archive import ScryptParameters
from quorate.model.problems import Refused, error


def read_secret(option: str, path: str) -> list[str]:
    """Return the lines of a secret's file, or of standard input for `-`. Raise Refused if it is empty."""
    lines = read_text(path).splitlines()
    if not lines or not lines[0]:
        raise Refused([error("secret_file_empty", option=option, source=_source(path))])
    return lines


def read_text(path: str) -> str:
    """Return the text in a file. `-` means standard input. May raise Refused."""
    try:
        return sys.stdin.read() if path == "-" else Path(path).read_text(encoding="utf-8")
    except (OSError, UnicodeDecodeError) as problem:
        why = problem.strerror if isinstance(problem, OSError) else problem
        source = _source(path)
        raise Refused([error("file_not_readable", source=source, problem=why)]) from problem


def _source(path: str) -> str:
    return "standard input" if path == "-" else f"file {path}"


secret_file_option = click.option(
    "--secret-file",
    "secrets",
    multiple=True,
    metavar="NAME=FILE",
    help="Read the secret NAME, such as password, from FILE. `-`: standard input.",
)


def token_options(function: Callable[..., None]) -> Callable[..., None]:
    """Add the TOKEN argument and the `--token-file` option to a command."""
    value = click.argument("token", required=False)
    of_file = click.option("--token-file", metavar="FILE", help="Read the token from this file. `-`: standard input.")
    return value(of_file(function))


def read_join_token(value: str | None, path: str | None) -> str:
    """Return the join token from the argument `value` or the file `path`. For `-`, prompt or read standard input.

    Raise Refused unless exactly one of `value` and `path` is given.
    """
    if (value is None) == (path is None):
        raise Refused([error("token_not_given_once")])
    if value == "-" and sys.stdin.isatty():
        return prompts.prompt("Token", "--token-file", is_secret=True)
    return value if value not in {None, "-"} else read_secret("token", path or "-")[0]


def passphrase_options(function: Callable[..., None]) -> Callable[..., None]:
    """Add the options `--passphrase` and `--passphrase-file` to a command."""
    of_file = click.option(
        "--passphrase-file",
        "pass_phrase_file",
        metavar="FILE",
        help="Read the passphrase that encrypts the secrets in the backup from this file. `-`: standard input.",
    )
    asked = click.option(
        "--passphrase", "ask", is_flag=True, help="Ask for the passphrase that encrypts the secrets in the backup."
    )
    return of_file(asked(function))


def derive_backup_key(path: str | None, form: ScryptParameters, *, ask: bool, new: bool = False) -> str:
    """Derive a backup's encryption key from the user's passphrase. Return "" if there is no passphrase.

    Raise Refused if no key can be derived.
    """
    if path is not None:
        refuse_options("with --passphrase-file", "ask")
        value = read_secret("--passphrase-file", path)[0]
    elif ask:
        value = prompts.prompt("Passphrase", "--passphrase-file", is_secret=True, twice=new)
    else:
        return ""
    return derive_key(value, form)


def read_secret_files(given: tuple[str, ...]) -> dict[str, str]:
    """Read the secrets of `--secret-file NAME=FILE` options: the first line of each file. May raise Refused."""
    return {
        name: read_secret(f"--secret-file {name}", path)[0]
        for name, path in parse_pairs("--secret-file", given).items()
    }
