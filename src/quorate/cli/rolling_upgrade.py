"""Upgrades a cluster one node at a time, waiting each time until the next node can be stopped safely."""

from __future__ import annotations

import re
import shlex
import subprocess  # noqa: TID251 - the administrator's own commands use the terminal, and take their time
import time
from collections.abc import Callable
from typing import Final, Literal

from quorate.cli.session import Session
from quorate.cli.wait_for_stop import has_node_restarted
from quorate.client.errors import CallFailed
from quorate.model.base import LocalValue
from quorate.model.problems import Refused, error
from quorate.model.text.formatting import join_names
from quorate.schema import api
from quorate.schema.nodes import DrainRequest, ResumeRequest
from quorate.schema.objects import ClusterStatus, NodeView
from quorate.schema.previews import Preview

POLL_INTERVAL_S: Final = 1.0
_PLACEHOLDER: Final = re.compile(r"(?<!\$){(\w+)}")
_QUOTED: Final = re.compile(r"""'[^']*'|"(\\.|[^"\\])*"|\\.""")
_OPERATOR: Final = re.compile(r"\|\|?|&&?|\d?>>?|<|.*;")


def unknown_placeholders(command: str) -> list[str]:
    """Return the placeholders in a command template other than the supported `{node}` and `{address}`."""
    return [name for name in _PLACEHOLDER.findall(command) if name not in {"node", "address"}]


def shell_operators(command: str) -> list[str]:
    """Return the unquoted shell operators in a command, such as `|` or `&&`."""
    return [word for word in _QUOTED.sub("_", command).split() if _OPERATOR.fullmatch(word)]


class RollingUpgrade(LocalValue):
    """Upgrades one node at a time. It aborts before a step that would cause an outage or lose the quorum."""

    session: Session
    command: str
    """The command for each node. `{node}` stands for the name of the node, and `{address}` for one of its addresses."""
    reboot: str
    """The command that reboots the machine of a node, or empty to restart only Quorate."""
    then: Literal["restart", "continue", "nothing"]
    """What follows the command: restart the node, upgrade it in place while its groups keep running, or nothing."""
    accepts_outage: bool
    """True if groups may be offline meanwhile."""
    timeout_s: float
    """Timeout for each step, in seconds."""
    say: Callable[[str], None]

    def order(self) -> list[NodeView]:
        """Return the nodes in upgrade order. The coordinator goes last, so that leadership changes only once."""
        status = self.session.call(api.SHOW_CLUSTER())
        return sorted(status.nodes, key=lambda node: (node.name == status.coordinator, node.number))

    def upgrade(self, node: NodeView) -> None:
        """Upgrade one node. Raise Refused if the cluster would lose redundancy, or if a step fails."""
        self._wait_for_redundancy(node.name)
        self._run(node, self.command)
        if self.then == "nothing":
            return
        if self.then == "continue":
            self._upgrade_in_place(node.name)
            return
        previous = self.session.call(api.SHOW_NODE(node.name)).incarnation
        if self.reboot:
            self._reboot(node)
        else:
            self.say(f"{node.name}: its groups move away, and it restarts")
            self.session.change(api.RESTART_NODE(node.name))
        self._wait(node.name, "it is not up again", lambda: has_node_restarted(self.session, node.name, previous))
        if self.reboot:
            self._resume(node.name)
        self.say(f"{node.name}: up again")

    def _upgrade_in_place(self, name: str) -> None:
        """Upgrade a node while its groups keep running. Raise Refused if the upgrade does not complete."""
        self.say(f"{name}: continues with the installed version; its groups run on")
        self.session.wait_s, began_s = self.timeout_s, time.monotonic()
        changed = self.session.change(api.UPGRADE_NODE(name))
        if changed.outcome != "done":
            why = "; ".join(problem.what for problem in changed.problems) or "it is still trying"
            raise _aborted_error(name, why, began_s)
        self.say(f"{name}: upgraded")

    def _wait_for_redundancy(self, name: str) -> None:
        why = list[str]()

        def is_ready() -> bool:
            status = self.session.call(api.SHOW_CLUSTER())
            loss = self.session.call(api.PREVIEW_NODE_LOSS(name))
            why[:] = [] if self.accepts_outage else upgrade_blockers(status, loss, name)
            return not why

        if not _try(is_ready):
            self.say(
                f"{name}: waits up to {self.timeout_s:g} s, because {'; '.join(why) or 'the cluster does not answer'}"
            )
            self._wait(name, "the cluster cannot do without it", is_ready, lambda: "; ".join(why))

    def _reboot(self, node: NodeView) -> None:
        self.say(f"{node.name}: its groups move away")
        drained = self.session.change(api.DRAIN_NODE(node.name, body=DrainRequest()))
        try:
            if not self.accepts_outage:
                self._wait(node.name, "its groups stay", lambda: not self._groups_on(node.name))
        except BaseException:
            if drained.changed:
                self._resume(node.name)
            raise
        self.say(f"{node.name}: reboots")
        subprocess.run(self._argv(node, self.reboot), check=False)

    def _groups_on(self, name: str) -> tuple[str, ...]:
        return self.session.call(api.SHOW_NODE(name)).groups

    def _run(self, node: NodeView, command: str) -> None:
        words = self._argv(node, command)
        self.say(f"{node.name}: {shlex.join(words)}")
        try:
            status = subprocess.run(words, check=False).returncode
        except OSError as problem:
            raise Refused([error("upgrade_command_failed", node=node.name, why=problem)]) from problem
        if status:
            raise Refused([error("upgrade_command_failed", node=node.name, why=f"exit status {status}")])

    def _argv(self, node: NodeView, command: str) -> list[str]:
        address = next(iter(node.addresses.values()), node.name)
        return [word.replace("{node}", node.name).replace("{address}", address) for word in shlex.split(command)]

    def _resume(self, name: str) -> None:
        self.session.change(api.RESUME_NODE(name, body=ResumeRequest()))

    def _wait(self, name: str, what: str, condition: Callable[[], bool], why: Callable[[], str] = str) -> None:
        """Poll until `condition` is true. Raise Refused on timeout."""
        began_s = time.monotonic()
        while not _try(condition):
            if time.monotonic() > began_s + self.timeout_s:
                raise _aborted_error(name, why() or what, began_s)
            time.sleep(POLL_INTERVAL_S)


def _aborted_error(node: str, why: str, began_s: float) -> Refused:
    return Refused([error("upgrade_stopped", node=node, why=why, seconds=f"{time.monotonic() - began_s:.0f}")])


def _try(condition: Callable[[], bool]) -> bool:
    """Return the result of `condition()`, or False if an API request in it fails."""
    try:
        return condition()
    except CallFailed:
        return False


def upgrade_blockers(status: ClusterStatus, loss: Preview, name: str) -> list[str]:
    """Return the reasons why node `name` cannot be stopped now. `loss` is the predicted effect of losing it."""
    others = [node.name for node in status.nodes if node.name != name and node.state not in {"up", "paused"}]
    found = [f"{join_names(others)} {'is' if len(others) == 1 else 'are'} not up"] if others else []
    unserved = [group.name for group in status.groups if group.desired_state == "online" and group.state != "online"]
    if unserved:
        found.append(f"{join_names(unserved)} {'is' if len(unserved) == 1 else 'are'} not online")
    if not loss.keeps_majority:
        found.append("the other nodes would have no majority")
    if stranded := [one.group for one in loss.unserved if not one.before]:
        found.append(f"no other node can take {join_names(stranded)}")
    return found
