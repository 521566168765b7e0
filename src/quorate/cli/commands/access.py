"""The commands `quorate user`, `quorate console` and `quorate token`, which manage access to the cluster."""

from __future__ import annotations

import itertools
import os
import sys
from pathlib import Path

import click

from quorate.adapters.contexts import safe_file_name
from quorate.cli.prompts import prompt
from quorate.cli.quantities import QuantityType
from quorate.cli.secret_files import read_secret
from quorate.cli.session import Session, modifying_command, read_only_command, refuse_options, reject_empty
from quorate.cli.terminal import echo
from quorate.model.security.users import RoleName
from quorate.output.times import format_utc_time
from quorate.schema import api
from quorate.schema.tokens import TokenRequest
from quorate.schema.users import (
    PasswordRequest,
)

_ROLE = click.option(
    "--role",
    type=click.Choice(["viewer", "operator", "administrator"]),
    required=True,
    help="`viewer`: may see everything. `operator`: may also start, stop and move groups, and pause, drain and stop "
    "nodes. `administrator`: may do everything.",
)


@click.group()
def user() -> None:
    """Manage users: client certificates and web console passwords.

    With a certificate, a user can manage the cluster from another machine.
    """


@user.command()
@click.argument("name", metavar="USER")
@_ROLE
@click.option(
    "--valid-for",
    "days",
    type=QuantityType("d"),
    default="365d",
    show_default=True,
    help="How long the certificate is valid.",
)
@click.option(
    "--directory",
    default="",
    callback=reject_empty,
    metavar="DIR",
    help="Write the certificate and its key into this new directory. Default: ./CLUSTER-USER, with a number if that "
    "exists.",
)
@read_only_command
def certificate(session: Session, name: str, role: RoleName, days: int, directory: str) -> None:
    r"""Issue a client certificate for a user.

    The command writes a context (certificate, key and endpoints) into a new directory. Copy it to
    ~/.config/quorate/profiles on the user's machine, and then delete it here. Keep the directory secret: anyone who has
    it can act as this user.

    \b
    Example:
      quorate user certificate ann --role operator
    """
    if not directory:
        first = safe_file_name(f"{session.call(api.SHOW_CLUSTER()).name}-{name}")
        names = itertools.chain([first], (f"{first}-{number}" for number in itertools.count(2)))
        directory = next(one for one in names if not os.path.lexists(one))
    directory_path = Path(directory)
    issued = session.cluster.users.certificate(name, role=role, directory=directory_path, days=days)
    if session.as_json:
        return session.print_json(
            {"name": name, "role": role, "expires_at": issued.expires_at, "directory": str(directory_path)}
        )

    echo(f"{name} can use cluster {issued.cluster} with the role {role} until {format_utc_time(issued.expires_at)} UTC")
    echo(
        f"next: copy the directory {directory_path} to ~/.config/quorate/profiles on the machine of {name}, "
        "then delete it here"
    )
    if role == "viewer":
        echo("for Prometheus, copy it to /etc/prometheus/quorate instead")


@user.command("list")
@click.option("--sessions", is_flag=True, help="List the open sessions of the web console instead.")
@read_only_command
def list_users(session: Session, sessions: bool) -> None:
    r"""List all users with their roles, or their sessions.

    \b
    Examples:
      quorate user list
      quorate user list --sessions
    """
    session.show(session.call(api.LIST_SESSIONS()) if sessions else session.call(api.LIST_USERS()))


@user.command("revoke")
@click.argument("name", metavar="USER|ID")
@click.option("--session", "is_session", is_flag=True, help="Only sign out the console session with this ID or prefix.")
@modifying_command
def revoke_user(session: Session, name: str, is_session: bool) -> None:
    r"""Revoke a user's access, or one session.

    The cluster immediately rejects the user's certificates, password and unused join tokens. Access that the user has
    granted to others remains: `quorate user list` shows it.

    \b
    Examples:
      quorate user revoke ann
      quorate user revoke --session 3f9c
    """
    if is_session:
        session.finish(session.change(api.END_SESSION(name)), "signed out")
    session.finish(session.change(api.REVOKE_USER(name)), "revoked")


@user.command()
@click.argument("name", metavar="USER")
@click.option(
    "--role",
    type=click.Choice(["viewer", "operator", "administrator"]),
    help="What the user may do, as for `quorate user certificate`. Default: the user's current role.",
)
@click.option(
    "--password-file",
    callback=reject_empty,
    metavar="FILE",
    help="Read the password from this file. `-`: standard input, even if it is not a terminal.",
)
@modifying_command
def password(session: Session, name: str, role: str | None, password_file: str | None) -> None:
    r"""Set a password for the web console.

    The password needs at least 12 characters. All current sessions of the user are signed out.

    \b
    Example:
      quorate user password ann --role operator
    """
    path = password_file if password_file is not None or sys.stdin.isatty() else "-"
    given = (
        read_secret("--password-file", path)[0]
        if path is not None
        else prompt("Password", "--password-file", is_secret=True, twice=True)
    )
    body = PasswordRequest(password=given, role=role or "")
    session.finish(session.change(api.SET_PASSWORD(name, body=body)), "has a new password")


@click.command()
@read_only_command
def console(session: Session) -> None:
    r"""Show the addresses of the web console, with a link that signs you in.

    The link works once, and only for a minute. It gives the role that you have here.

    \b
    Example:
      quorate console
    """
    made = session.call(api.CREATE_SIGN_IN_LINK())
    if session.as_json:
        return session.print_json({"addresses": made.addresses, "code": made.code, "lasts_s": made.lasts_s})
    for address in made.addresses:
        echo(f"{address}/sign-in?code={made.code}")
    echo(f"next: open one of these links within {made.lasts_s:.0f} s; it works once")


@click.group()
def token() -> None:
    """Create, list and revoke the tokens with which machines join.

    Each token lets one machine join the cluster.
    """


@token.command()
@click.option(
    "--valid-for",
    "hours",
    type=QuantityType("h"),
    default="24h",
    show_default=True,
    help="How long the token is valid.",
)
@click.option("--witness", is_flag=True, help="Create a token for a witness host instead of a node.")
@click.option("--quiet", is_flag=True, help="Print only the token.")
@read_only_command
def create(session: Session, hours: int, witness: bool, quiet: bool) -> None:
    r"""Create a token with which one machine can join.

    The token is shown only once. Keep it secret: anyone who has it can add a machine to the cluster. On the new
    machine, use `quorate node join` or, with --witness, `quorate witness join`.

    \b
    Example:
      quorate token create
    """
    if quiet:
        refuse_options("with --quiet", "as_json")
    made = session.call(api.CREATE_TOKEN(body=TokenRequest(hours=hours, witness=witness)))
    if quiet:
        echo(made.token)
    else:
        session.show(made)
        if not session.as_json:
            joining = (
                "witness join - --address ADDRESS" if witness else "node join - && sudo systemctl enable --now quorate"
            )
            echo("")
            echo("On the new machine, run:")
            echo(f"  echo {made.token} | sudo quorate {joining}")


@token.command("list")
@read_only_command
def list_tokens(session: Session) -> None:
    r"""List tokens with their IDs and states.

    A machine can join only with an open token. A token is outdated if the shared keys of the cluster were replaced
    after the token was created. The tokens themselves are not shown, because the cluster does not store them.

    \b
    Example:
      quorate token list
    """
    session.show(session.call(api.LIST_TOKENS()))


@token.command("revoke")
@click.argument("id")
@modifying_command
def revoke_token(session: Session, id: str) -> None:  # noqa: A002 - what a person reads in the usage line
    r"""Revoke a token, so that no machine can join with it.

    `quorate token list` shows the ID. The beginning of the ID is enough.

    \b
    Example:
      quorate token revoke 3f9c
    """
    session.finish(session.change(api.REVOKE_TOKEN(id)), "revoked")
