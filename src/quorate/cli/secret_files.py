"""Reads secrets from files, standard input or the terminal.

Secrets must not be command-line arguments, because those appear in the process list and the shell history.
"""

from __future__ import annotations

import io
import sys
from collections.abc import Callable

import click

from quorate.cli import prompts
from quorate.cli.session import parse_pairs, refuse_options
from quorate.model.backup.archive import Backup
from quorate.model.problems import Refused, error
lazy from quorate.cli.input_files import describe_file, read_text
lazy from quorate.client.backups import key_for_restore


def read_secret(option: str, path: str) -> list[str]:
    """Return the lines of a secret's file, or of standard input for `-`. Raise Refused if it is empty."""
    lines = read_text(path).splitlines()
    if not lines or not lines[0]:
        raise Refused([error("secret_file_empty", option=option, source=describe_file(path))])
    return lines


def read_secret_entries(name: str, path: str) -> list[str]:
    """Return the entries of the secret `name`: the variables of an environment file, or else the non-empty lines.

    Other lists of NAME=value, such as the passwords of a Samba share, are not environments: there, a quotation mark
    or a `#` is a part of the value. May raise Refused.
    """
    if name.casefold() != "secret_environment":
        first, *more = read_secret(f"--secret-file {name}", path)
        return [first, *(line for line in more if line.strip())]
    from dotenv.parser import parse_stream  # unlike `dotenv_values`, it reports wrong lines, and expands no `$`

    entries, source = list[str](), describe_file(path)
    for found in parse_stream(io.StringIO(read_text(path))):
        if found.error or (found.key is not None and (found.value is None or "=" in found.key)):
            text = found.original.string  # it begins with the empty lines before the variable
            line = found.original.line + text.count("\n") - text.lstrip().count("\n")
            raise Refused([error("environment_line_form", source=source, line=line)])
        if found.key is not None:
            entries.append(f"{found.key}={found.value}")
    if not entries:
        raise Refused([error("environment_file_empty", source=source)])
    return entries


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


def read_passphrase(path: str | None, *, ask: bool, new: bool = False) -> str | None:
    """Return the passphrase of a backup, or None if the user gives none. May raise Refused."""
    if path is not None:
        refuse_options("with --passphrase-file", "ask")
        return read_secret("--passphrase-file", path)[0]
    return prompts.prompt("Passphrase", "--passphrase-file", is_secret=True, twice=new) if ask else None


def read_backup_key(backup: Backup, path: str | None, *, ask: bool) -> str:
    """Return the key for the secrets of a backup, or "" if there is no passphrase. May raise Refused."""
    return "" if backup.manifest.passphrase is None else key_for_restore(backup, read_passphrase(path, ask=ask))


def read_secret_files(given: tuple[str, ...]) -> dict[str, str]:
    """Read the secrets of `--secret-file NAME=FILE` options: the first line of each file. May raise Refused."""
    return {
        name: read_secret(f"--secret-file {name}", path)[0]
        for name, path in parse_pairs("--secret-file", given).items()
    }
