"""The summary of the cluster on every page of the console: its state, the three answers, and how old they are.

`quorate top` shows the same.
"""

from __future__ import annotations

from typing import Final
from urllib.parse import urlsplit

from quorate.model.base import LocalValue, replace
from quorate.model.shown_text import capitalized, listed
from quorate.output.incidents import headline
from quorate.output.times import Clock
from quorate.schema.incidents import IncidentLine, IncidentList
from quorate.schema.objects import ClusterStatus, GroupView, WhoAmI
from quorate.schema.previews import Forecast, LossView

LATE_S: Final = 3.0
OLD_S: Final = 10.0
"""From this age on, a page says that it does not show the present state."""
START_S: Final = 10.0
"""The owner of a group reports that it starts the group within this time."""
MOST_DOTS: Final = 9
"""For more voters, numbers take the place of the dots."""


class Answer(LocalValue):
    """One line that answers a question: a sign, words, and the page that says more."""

    sign: str
    words: str
    link: str = ""
    name: str = ""
    """The object with which the words begin."""


class ClusterSummary(LocalValue):
    """What every page shows."""

    status: ClusterStatus
    me: WhoAmI
    forecast: Forecast
    incidents: tuple[IncidentLine, ...]
    clock: Clock

    @property
    def age_s(self) -> float:
        """Return how old the node's copy of the database is."""
        return self.me.as_of.age_s if self.me.as_of is not None else 0.0

    @property
    def elsewhere(self) -> tuple[tuple[str, str], ...]:
        """Return the name and the host of each other node, for links to its console."""
        hosts = [urlsplit(endpoint).hostname or "" for endpoint in self.me.endpoints]
        nodes = [(node.name, set(node.addresses.values())) for node in self.status.nodes if node.name != self.me.node]
        found = ((name, next((host for host in hosts if host in own), "")) for name, own in nodes)
        return tuple((name, f"[{host}]" if ":" in host else host) for name, host in found if host)

    @property
    def is_old(self) -> bool:
        """Return True if the node has no majority, so that the page does not show the present state."""
        # Without a majority, nobody records which voters are lost, but the copy of the database gets old.
        limit_s = LATE_S if self.me.lease_over else OLD_S
        return self.age_s >= limit_s or len(self.status.store.voters_up) < self.status.store.majority

    @property
    def freshness(self) -> str:
        """Return how old the page is, and which node has answered."""
        if self.age_s < LATE_S:
            return f"Live from {self.me.node}"
        return f"As of {self.age_s:.0f} s ago, from {self.me.node}"

    @property
    def missing(self) -> int:
        """Return how many groups should be online, but are not."""
        return sum(not is_under_way(group) for group in unserved(self.status))

    @property
    def answers(self) -> tuple[Answer, ...]:
        """Return the three answers in short, and the checks that have failed."""
        risks = at_risk(self.forecast), failed_checks(self.status)
        return tuple(filter(None, (served(self.status), *risks, newest(self.incidents, self.clock))))


def summarize(
    status: ClusterStatus, me: WhoAmI, forecast: Forecast, incidents: IncidentList, clock: Clock
) -> ClusterSummary:
    """Return the summary of the cluster for a page."""
    shown = replace(status, groups=tuple(as_shown(group, clock) for group in status.groups))
    return ClusterSummary(shown, me, forecast, incidents.incidents, clock)


def as_shown(group: GroupView, clock: Clock) -> GroupView:
    """Return the group as people see it: a new owner that has not reported anything yet is starting the group."""
    is_new = group.state == "offline" and group.desired_state == "online" and clock.age_s(group.since) < START_S
    return replace(group, state="starting") if is_new else group


def is_served(group: GroupView) -> bool:
    """Return True if a group is online, or should not be."""
    return group.desired_state == "offline" or group.state == "online"


def is_under_way(group: GroupView) -> bool:
    """Return True if a group that is not served will be served soon, if nothing fails."""
    return group.state in {"starting", "stopping"}


def unserved(status: ClusterStatus) -> list[GroupView]:
    """Return the groups that should be online, but are not."""
    return [group for group in status.groups if not is_served(group)]


def served(status: ClusterStatus) -> Answer:
    """Answer if everything is served."""
    if not (missing := unserved(status)):
        for group in status.groups:
            if group.replication is not None and group.replication.commits_wait:
                return Answer("fail", "has commits that wait for replicas", f"/groups/{group.name}", group.name)
        return Answer("on", "All served" if status.groups else "No groups yet", "/groups")
    failed = [group for group in missing if not is_under_way(group)]
    sign, words = ("fail", "not served") if failed else ("half", "starting or stopping")
    shown = failed or missing
    if len(shown) == 1:
        return Answer(sign, f"is {words}", f"/groups/{shown[0].name}", shown[0].name)
    return Answer(sign, f"{len(shown)} groups are {words}", "/groups?show=unserved")


def stranded(forecast: Forecast) -> dict[str, list[str]]:
    """Return the groups that some node's loss would take offline, each with these nodes."""
    found: dict[str, list[str]] = {}
    for loss in node_losses(forecast):
        if loss.keeps_majority:
            for one in loss.unserved:
                found.setdefault(one.group, []).append(loss.lost)
    return found


def endangered(summary: ClusterSummary) -> set[str]:
    """Return the groups that the loss of some node would stop, also because the majority would be lost."""
    online = (group.name for group in summary.status.groups if group.state == "online")
    return {*stranded(summary.forecast), *(online if fatal_losses(summary.forecast) else ())}


def next_owners(forecast: Forecast) -> dict[str, str]:
    """Return the node that would take each group after the loss of its owner."""
    return {
        step.group: step.target
        for loss in node_losses(forecast)
        for step in loss.moves
        if step.source == loss.lost and step.what == "move"
    }


def node_losses(forecast: Forecast) -> tuple[LossView, ...]:
    """Return what the loss of each node would do."""
    return tuple(loss for loss in forecast.losses if loss.kind == "node")


def fatal_losses(forecast: Forecast) -> list[str]:
    """Return the nodes whose loss would cost the cluster its majority."""
    return [loss.lost for loss in node_losses(forecast) if not loss.keeps_majority]


def at_risk(forecast: Forecast) -> Answer | None:
    """Answer what the next loss of a node would cost. Return None if it would cost nothing."""
    if fatal := fatal_losses(forecast):
        return Answer("risk", f"The loss of {listed(fatal, 'or')} would stop the whole cluster", "/quorum")
    groups = stranded(forecast)
    if not groups:
        return None
    name, nodes = next(iter(groups.items()))
    if len(groups) == 1:
        return Answer("risk", f"has no failover target if {listed(nodes, 'or')} is lost", f"/groups/{name}", name)
    return Answer("risk", f"{len(groups)} groups have no failover target", "/groups?show=at-risk")


def failed_checks(status: ClusterStatus) -> Answer | None:
    """Answer which checks have failed on some node. Return None if there are none."""
    found = [problem.what.partition(": ")[0] for problem in status.problems if problem.code == "check_fails"]
    if not found:
        return None
    return Answer("risk", capitalized(found[0]) if len(found) == 1 else f"{len(found)} checks have failed", "/nodes")


def newest(incidents: tuple[IncidentLine, ...], clock: Clock) -> Answer | None:
    """Return the last incident in short."""
    if not incidents:
        return None
    last = incidents[0]
    what = headline(last)
    return Answer("down", f"{capitalized(what)} {clock.ago(last.at)}", f"/incidents/{last.id}")
