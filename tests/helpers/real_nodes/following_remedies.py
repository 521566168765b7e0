"""Do what a message proposes, like an administrator who copies the commands out of the message.

A remedy can name several ways, with "or" between them. Commands that only show something run first: the administrator
reads them, and then does what they say.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from typing import NamedTuple

from real_nodes.under_watch import Cluster, until

from quorate.lab import backends
from quorate.lab.scenario import CLI_ARGV

TIMEOUT_S = 90.0
COMMAND = re.compile(
    r"(?:(?P<node>node\d)(?: on its machine)?: )?\bquorate (?P<words>[a-z](?:(?!\. |, |: )[^;()`\n])*)"
)
READ_ONLY = re.compile(r"status\b|explain |what-if\b|(node check|resource type|\S+) (show|list|status)\b")


class Command(NamedTuple):
    """A command in a message. `node` is the machine that the message names for the command, or empty."""

    node: str
    words: str


def commands_in(text: str) -> list[Command]:
    """Return all commands that a message proposes. The machines of these tests have no systemd to start Quorate."""
    text = text.replace("systemctl start quorate", "quorate node run")
    return [Command(match["node"] or "", match["words"].rstrip(". ")) for match in COMMAND.finditer(text)]


def ways_in(remedy: str) -> list[str]:
    """Return the parts of a remedy of which one is enough."""
    return re.split(r"[;,.] or,? ", remedy, flags=re.IGNORECASE)


def execute(cluster: Cluster, asked: str, command: Command) -> str:
    """Run a proposed command. Fail if it is refused. A node starts in the background, and all others end."""
    line, machine = (*CLI_ARGV, *shlex.split(command.words)), cluster.lab.machine(command.node or asked)
    if command.words == "node run":
        backends.start(cluster.lab.backend, machine, line, cluster.lab.bootstrap(lambda _: None).log_path(machine))
        return ""
    done = backends.run(cluster.lab.backend, machine, line, timeout_s=TIMEOUT_S, capture=True)
    is_without_data = command.words == "status"  # a node without the store responds only with its problems
    assert done.returncode == 0 or is_without_data, f"{command} was refused: {done.stderr}"
    return done.stdout + done.stderr


def problem(cluster: Cluster, code: str, asked: str) -> str | None:
    """Return the remedy of a problem that the status shows, or None."""
    found = cluster.read_json(asked, "status")["problems"]
    assert isinstance(found, list)
    return next((str(one["remedy"]) for one in found if one["code"] == code), None)


def solve(
    cluster: Cluster, code: str, by_hand: Callable[[], object] = lambda: None, *, asked: str = "node1", way: int = 0
) -> str:
    """Wait until the status of a node shows a problem, do what the remedy says, and wait until the problem is gone.

    `by_hand` does the part of the remedy that no command can do, for example the repair of a cable. `mode` is the
    number of the chosen way. Return everything that the administrator has read.
    """
    seen: list[str | None] = [None]

    def is_shown_twice() -> bool:
        """A group that fails on one node after the other shows a problem for a moment each time."""
        seen.append(problem(cluster, code, asked))
        return None not in seen[-2:]

    until(f"the status shows {code}", is_shown_twice, TIMEOUT_S)
    remedy = seen[-1]
    assert remedy, f"{code} has no remedy"
    ways, read = ways_in(remedy), [remedy]
    for command in commands_in(remedy):
        if READ_ONLY.match(command.words):
            read.append(execute(cluster, asked, command))
            if command.words.startswith("explain "):
                ways = read[-1].partition("What would help\n")[2].partition("\n\n")[0].splitlines()
                assert ways, f"{command} does not say what would help:\n{read[-1]}"
    by_hand()
    for command in commands_in(ways[way]):
        if not READ_ONLY.match(command.words):
            execute(cluster, asked, command)
    text = "\n".join(read)
    until(f"{code} is solved by: {ways[way]}\n{text}", lambda: problem(cluster, code, asked) is None, TIMEOUT_S)
    return text
