"""The `Session` of a CLI command, and decorators that add the options which many commands share.

Slow modules are imported only when a command runs, so that `--help` and completion are fast.
"""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Concatenate, NoReturn

import click
from click.core import ParameterSource

from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.failures import classify_exception
from quorate.cli.quantities import QuantityType
from quorate.cli.terminal import echo, echo_json, print_page
from quorate.cli.wait_for_daemon import wait_for_daemon
from quorate.client import Cluster
from quorate.client.connection import Connection
from quorate.client.endpoints import find_endpoints, local_socket
from quorate.model.base import Value, replace, to_builtins_with_defaults
from quorate.model.history.changes import ObjectChange
from quorate.model.problems import Problem, Refused, Severity, build_capped_problems, error, quote_name
from quorate.node.config.paths import FilePaths
from quorate.output.changed_objects import changed_object_sections
from quorate.output.page import Page
from quorate.output.views import to_page
from quorate.schema.api_operation import ApiRequest
from quorate.schema.changes import ChangeResponse

DAEMON_RESTART_TIMEOUT_S = 20.0
"""How long to retry requests while the daemon of an upgraded node restarts."""


@dataclass(kw_only=True)
class Session:
    """The state of one CLI invocation: its common options, its connection and its output format."""

    as_json: bool
    endpoint: str = ""
    reason: str = ""
    preview: bool = False
    """True for a dry run."""
    timeout_s: float = 0.0
    wait_s: float | None = None
    """How long to wait for a change to take effect. None means not to wait."""
    warns_if_outdated: bool = False
    """True to warn if the responding node cannot reach the cluster database, so that its data is stale."""
    _cluster: Cluster | None = field(default=None, init=False)
    _retry_for_s: float = field(default=0.0, init=False)

    def retry_for(self, seconds: float) -> None:
        """From now on, retry each request for this long if the connection is lost."""
        self.close()  # an open client would keep its previous setting
        self._cluster, self._retry_for_s = None, seconds

    @property
    def cluster(self) -> Cluster:
        """Return the client for the cluster, creating it on first use."""
        if self._cluster is None:
            if local_socket(self.endpoint) is not None:
                wait_for_daemon(FilePaths.from_environment())
            self._cluster = Cluster(
                find_endpoints(self.endpoint), retry_for_s=self._retry_for_s, on_outdated=self._warn
            )
        return self._cluster

    @property
    def connection(self) -> Connection:
        """Return the client's connection, for the steps that commands share with the client's methods."""
        return self.cluster._connection  # noqa: SLF001 - it is hidden only from the client's users

    def _warn(self, outdated: Problem) -> None:
        if self.warns_if_outdated:
            self.warns_if_outdated = False
            print_problem(replace(outdated, severity=Severity.WARNING))

    def call[V: Value](self, request: ApiRequest[V], *, timeout_s: float | None = None) -> V:
        """Send a request that has no dry run, and return the response."""
        return self.cluster.call(request, timeout_s=timeout_s)

    def change(self, request: ApiRequest[ChangeResponse], *, dry_run: bool = False) -> ChangeResponse:
        """Send a request that modifies the cluster. With --wait, return when it has taken effect."""
        return self.cluster.change(
            request, reason=self.reason, dry_run=dry_run or self.preview, wait_s=self.wait_s
        ).response

    def mark_read_only(self, condition: str, *names: str) -> None:
        """Declare that this invocation changes nothing, although the same command can with other arguments.

        Raise Refused if the user gave --wait, --timeout, --dry-run, --reason, or an option listed in `names`.
        """
        refuse_options(condition, "preview", "reason", "wait", "timeout_s", *names)
        self.warns_if_outdated = True

    def show[V: Value](self, value: V, make_page: Callable[[V], Page] | None = None) -> None:
        """Print an API response as text or JSON. `make_page` overrides the default text format."""
        if self.as_json:
            self.print_json(value)
        elif make_page is not None:
            print_page(make_page(value))
        else:
            print_page(to_page(value))

    def print_json(self, value: object) -> None:
        """Print a value as JSON with every field."""
        echo_json(to_builtins_with_defaults(value), indent=2)

    def finish(
        self, changed: ChangeResponse, done: str, begun: str = "", *, failed: str = "the command has failed"
    ) -> NoReturn:
        """Print the outcome of a change, and exit with the matching status.

        `done`, `begun` and `failed` are the messages for a completed, a merely accepted and a failed change.
        """
        if self.as_json:
            self.print_json(changed)
        else:
            print_changes(changed.objects)
            for problem in (*changed.warnings, *changed.problems):
                print_problem(problem)
            if changed.preview is not None:
                self.show(changed.preview)
            elif not changed.changed and changed.outcome in {"accepted", "done"}:
                echo(f"{changed.name}: no change needed")
            else:
                words = {"done": done, "accepted": begun or done, "pending": "not complete yet", "failed": failed}
                echo(f"{changed.name}: {words.get(changed.outcome, changed.outcome)}")
        sys.exit({"failed": ExitStatus.FAILED, "pending": ExitStatus.PENDING}.get(changed.outcome, ExitStatus.OK))

    def fail(self, problems: Iterable[Problem], status: ExitStatus) -> NoReturn:
        """Print all problems, and exit with this exit status."""
        content = tuple(problems)
        if self.as_json:
            self.print_json({"problems": content})
        else:
            for problem in content:
                print_problem(problem)
        sys.exit(status)

    def close(self) -> None:
        """Close the connection to the cluster. The next use of `cluster` reconnects."""
        if self._cluster is not None:
            self._cluster.close()
            self._cluster = None


def print_changes(objects: Sequence[ObjectChange]) -> None:
    """Print what changes in each of these objects."""
    if objects:
        print_page(Page(tuple(changed_object_sections(objects))))


def print_problem(problem: Problem) -> None:
    """Print an error or warning to standard error, with its code, location and remedy."""
    where = f" at {problem.where}" if problem.where else ""
    echo(f"{problem.severity.value}: {problem.what} [{problem.code}{where}]", err=True)
    for remedy in problem.remedies:
        echo(f"  → {remedy}", err=True)


def _run_with_error_handling[R](session: Session, function: Callable[[], R]) -> R:
    try:
        return function()
    except Exception as failure:
        found = classify_exception(failure)
        if found is None:
            raise
        session.fail(*found)
    except KeyboardInterrupt:
        sys.exit(130)
    finally:
        session.close()


def reject_empty[T](context: click.Context, parameter: click.Parameter, value: T) -> T:
    """A click callback that rejects an empty option value, or one with only commas and spaces.

    Such a value usually comes from an unset shell variable, and must not be mistaken for an omitted option.
    """
    given = value if isinstance(value, tuple) else (value,)
    is_empty = not all(str(entry).strip(" ,") for entry in given)
    if is_empty and context.get_parameter_source(parameter.name or "") is ParameterSource.COMMANDLINE:
        raise Refused([error("value_empty", option=parameter.opts[0])])
    return value


_JSON = click.option("--json", "as_json", is_flag=True, help="Print the result as JSON, with every field.")
_ENDPOINT = click.option(
    "--endpoint",
    default="",
    callback=reject_empty,
    metavar="URL",
    help="Connect to this node, such as https://ADDRESS:7400. Default: this machine, or the saved context.",
)
_REASON = click.option("--reason", default="", metavar="TEXT", help="Record this reason in the history.")
_PREVIEW = click.option("--dry-run", "preview", is_flag=True, help="Only show what the command would do.")
_WAIT = click.option("--wait", is_flag=True, help="Wait until the change has taken effect.")
_TIMEOUT = click.option(
    "--timeout",
    "timeout_s",
    default="60s",
    show_default=True,
    type=QuantityType("s", 3600, is_whole=False),
    help="Timeout for --wait. When it expires, the exit status is 3.",
)


def read_only_command[**P](function: Callable[Concatenate[Session, P], None]) -> Callable[..., None]:
    """Decorate a read-only command: add `--json` and `--endpoint`, and pass it a `Session`."""

    @functools.wraps(function)
    def command(as_json: bool, endpoint: str, *args: P.args, **kwargs: P.kwargs) -> None:
        session = Session(as_json=as_json, endpoint=endpoint, warns_if_outdated=True)
        _run_with_error_handling(session, lambda: function(session, *args, **kwargs))

    return _JSON(_ENDPOINT(command))


def modifying_command[**P](function: Callable[Concatenate[Session, P], None]) -> Callable[..., None]:
    """Decorate a modifying command: add `--dry-run`, `--wait` and other options, and pass it a `Session`."""

    @functools.wraps(function)
    def command(
        as_json: bool,
        endpoint: str,
        reason: str,
        preview: bool,
        wait: bool,
        timeout_s: float,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> None:
        wait_s = timeout_s if wait and not preview else None
        session = Session(
            as_json=as_json, endpoint=endpoint, reason=reason, preview=preview, timeout_s=timeout_s, wait_s=wait_s
        )
        session.warns_if_outdated = preview  # without the cluster database, a real change fails anyway
        _run_with_error_handling(session, lambda: function(session, *args, **kwargs))

    return _PREVIEW(_JSON(_ENDPOINT(_REASON(_WAIT(_TIMEOUT(command))))))


def fullscreen_command(function: Callable[[Session], None]) -> Callable[..., None]:
    """Decorate a full-screen command: add `--endpoint` but not `--json`, and pass it a `Session`."""

    @functools.wraps(function)
    def command(endpoint: str) -> None:
        session = Session(as_json=False, endpoint=endpoint)
        _run_with_error_handling(session, lambda: function(session))

    return _ENDPOINT(command)


def ignore_agent_option(function: Callable[..., None]) -> Callable[..., None]:
    """Add the option `--ignore-agent`, which overrides a resource agent's rejection of the properties."""
    words = "Continue even if an agent or a node rejects the resource, or lacks the unit."
    return click.option("--ignore-agent", "ignore_agent", is_flag=True, help=words)(function)


def ignore_locked_option(function: Callable[..., None]) -> Callable[..., None]:
    """Add the option `--ignore-locked`, which overrides a lock that a resource holds, e.g. during a backup."""
    words = "Run the command even if a resource forbids it with a lock, for example during a backup of its data."
    return click.option("--ignore-locked", is_flag=True, help=words)(function)


def refuse_options(condition: str, *names: str) -> None:
    """Raise Refused if the user gave any option in `names`. `condition` is text for the error message."""
    context = click.get_current_context()
    given = [
        option.opts[0] if isinstance(option, click.Option) else option.human_readable_name.strip("[].")
        for option in context.command.params
        if option.name in names and context.get_parameter_source(option.name) is ParameterSource.COMMANDLINE
    ]
    if given:
        raise Refused([error("option_without_effect", option=option, condition=condition) for option in given])


def get_selected_flag(**flags: bool) -> str:
    """Return the name of the one flag that is set, or "" if none is. Raise Refused if several are set."""
    first, *others = [name for name, is_set in flags.items() if is_set] or [""]
    for option in click.get_current_context().command.params:
        if option.name == first:
            refuse_options(f"with {option.opts[0]}", *others)
    return first


def require_argument[T](value: T | None, argument: str) -> T:
    """Return the `value` of a conditionally required argument. Raise Refused if it is None."""
    if value is None:
        raise Refused([error("argument_missing", command=click.get_current_context().command_path, argument=argument)])
    return value


def local_command[**P](function: Callable[Concatenate[Session, P], None]) -> Callable[..., None]:
    """Decorate a command that needs no cluster connection: add `--json`, and pass it a `Session`."""

    @functools.wraps(function)
    def command(as_json: bool, *args: P.args, **kwargs: P.kwargs) -> None:
        session = Session(as_json=as_json)
        _run_with_error_handling(session, lambda: function(session, *args, **kwargs))

    return _JSON(command)


def parse_pairs(option: str, given: Iterable[str], form: str = "NAME=VALUE") -> dict[str, str]:
    """Parse `NAME=VALUE` arguments into a dictionary. Raise Refused for malformed or duplicate ones."""
    found: dict[str, str] = {}
    wrong: list[str] = []
    repeated: list[str] = []
    for entry in given:
        name, separator, value = entry.partition("=")
        if not separator or not name:
            wrong.append(entry)
        elif name in found and name not in repeated:
            repeated.append(name)
        found[name] = value
    problems = build_capped_problems(
        wrong, lambda entry: error("pair_form", option=option, given=quote_name(entry), form=form)
    )
    problems += build_capped_problems(repeated, lambda name: error("name_given_twice", option=option, name=name))
    if problems:
        raise Refused(problems)
    return found


def split_names(text: str) -> tuple[str, ...]:
    """Split a comma-separated list of names, dropping empty entries."""
    return tuple(entry.strip() for entry in text.split(",") if entry.strip())
