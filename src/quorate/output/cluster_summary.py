"""Builds the cluster summary that the web console and `quorate top` show: state, indicators and data age."""

from __future__ import annotations

from typing import Final
from urllib.parse import urlsplit

from quorate.model.base import LocalValue, replace
from quorate.model.text.formatting import capitalize_sentence, join_names, pluralize
from quorate.output.incidents import incident_headline
from quorate.output.times import DisplayClock
from quorate.schema.incidents import IncidentList, IncidentSummary, IncidentView
from quorate.schema.objects import ClusterStatus, GroupView, NodeView, WhoAmI
from quorate.schema.previews import FailureImpactView, Forecast

LIVE_DATA_MAX_AGE_S: Final = 3.0
STALE_DATA_THRESHOLD_S: Final = 10.0
GROUP_START_GRACE_S: Final = 10.0
SAME_FAILURE_WINDOW_S: Final = 10.0
"""A node that went down so soon after the end of its incident has not been up in between."""
MAX_VOTERS_DRAWN_AS_DOTS: Final = 9
"""Maximum number of voters that are drawn as dots. More are shown as numbers."""


class StatusIndicator(LocalValue):
    """A one-line status indicator: an icon, a text and a link to the details."""

    icon: str
    text: str
    link: str = ""
    name: str = ""
    """The name of the object that precedes the text."""


class ClusterSummary(LocalValue):
    """The cluster data that every page shows."""

    status: ClusterStatus
    me: WhoAmI
    forecast: Forecast
    incidents: tuple[IncidentSummary, ...]
    clock: DisplayClock

    @property
    def age_s(self) -> float:
        """Return the age of the cluster data, in seconds, as the responding node reports it."""
        return self.me.as_of.age_s if self.me.as_of is not None else 0.0

    @property
    def other_consoles(self) -> tuple[tuple[str, str], ...]:
        """Return the name and address of each other node, for links to their web consoles."""
        hosts = [urlsplit(endpoint).hostname or "" for endpoint in self.me.endpoints]
        nodes = [(node.name, set(node.addresses.values())) for node in self.status.nodes if node.name != self.me.node]
        found = ((name, next((host for host in hosts if host in own), "")) for name, own in nodes)
        return tuple((name, f"[{host}]" if ":" in host else host) for name, host in found if host)

    @property
    def is_stale(self) -> bool:
        """Return True if the page's data may be outdated: the node's cache is too old, or the cluster has no quorum."""
        # Without a majority, lost voters are not recorded, but the cache ages.
        timeout_s = LIVE_DATA_MAX_AGE_S if self.me.lease_over else STALE_DATA_THRESHOLD_S
        return self.age_s >= timeout_s or len(self.status.store.voters_up) < self.status.store.majority

    def is_outdated(self, owner: str) -> bool:
        """Return True if the states of this node's groups are only the last reported ones."""
        return self.is_stale or any(node.awaits_fencing and node.name == owner for node in self.status.nodes)

    @property
    def stranded_action(self) -> tuple[str, str] | None:
        """Return the other node of a fenced pair and the action on it, if this node cannot continue alone yet."""
        verbs = {"pair_waits_for_fencing": "confirm-off", "pair_without_store": "fence"}
        peers = [node.name for node in self.status.nodes if node.name != self.me.node]
        return next(((peers[0], verbs[one.code]) for one in self.status.problems if peers and one.code in verbs), None)

    @property
    def freshness(self) -> str:
        """Return a label with the age of the cluster data and the node that served it."""
        if self.age_s < LIVE_DATA_MAX_AGE_S:
            return f"Live from {self.me.node}"
        return f"As of {self.age_s:.0f} s ago, from {self.me.node}"

    @property
    def down_group_count(self) -> int:
        """Return how many groups should be online but are not."""
        return sum(not is_in_transition(group) for group in unavailable_groups(self.status))

    @property
    def last_failure(self) -> StatusIndicator | None:
        """Return the indicator for the latest incident, if any, or for a node that went down after it."""
        if not self.incidents:
            return None
        last, clock = self.incidents[0], self.clock
        down = [node for node in self.status.nodes if node.state == "down" and not self.is_down_since(node, last)]
        node = min(down, key=lambda one: clock.age_s(one.since), default=None)
        if node is not None and clock.age_s(node.since) < clock.age_s(last.at):
            return StatusIndicator("down", f"{node.name} went down {clock.ago(node.since)}", f"/nodes/{node.name}")
        text = f"{capitalize_sentence(incident_headline(last))} {clock.ago(last.at)}"
        return StatusIndicator("down", text, f"/incidents/{last.id}")

    def is_down_since(self, node: NodeView, incident: IncidentSummary | IncidentView | None) -> bool:
        """Return True if a node went down in this incident, and has not been up since."""
        if incident is None or incident.cause == "resource_failed" or node.name not in incident.nodes:
            return False
        later_s = self.clock.age_s(incident.at) - self.clock.age_s(node.since)
        return node.state in {"down", "in_quarantine"} and later_s < incident.duration_ms / 1000 + SAME_FAILURE_WINDOW_S

    @property
    def indicators(self) -> tuple[StatusIndicator, ...]:
        """Return the status indicators for group availability, failover risk, failed checks and incidents."""
        risks = risk_indicator(self.forecast), checks_indicator(self.status), readiness_indicator(self.status)
        return tuple(filter(None, (availability_indicator(self.status), *risks, self.last_failure)))


def summarize(
    status: ClusterStatus, me: WhoAmI, forecast: Forecast, incidents: IncidentList, clock: DisplayClock
) -> ClusterSummary:
    """Combine the API responses that every console page needs."""
    shown = replace(status, groups=tuple(with_display_state(group, clock) for group in status.groups))
    return ClusterSummary(shown, me, forecast, incidents.incidents, clock)


def with_display_state(group: GroupView, clock: DisplayClock) -> GroupView:
    """Return `group` for display: an offline group that was just told to start shows as `starting`."""
    is_new = (
        group.state == "offline" and group.desired_state == "online" and clock.age_s(group.since) < GROUP_START_GRACE_S
    )
    return replace(group, state="starting") if is_new else group


def is_online_if_desired(group: GroupView) -> bool:
    """Return True if the group is online, or if its desired state is offline."""
    return group.desired_state == "offline" or group.state == "online"


def is_in_transition(group: GroupView) -> bool:
    """Return True if the group is starting or stopping."""
    return group.state in {"starting", "stopping"}


def unavailable_groups(status: ClusterStatus) -> list[GroupView]:
    """Return the groups that should be online but are not."""
    return [group for group in status.groups if not is_online_if_desired(group)]


def groups_in_doubt(status: ClusterStatus) -> list[str]:
    """Return the groups that were last reported online by a node that now waits for fencing."""
    nodes = {node.name for node in status.nodes if node.awaits_fencing}
    return [group.name for group in status.groups if group.state == "online" and group.owner in nodes]


def availability_indicator(status: ClusterStatus) -> StatusIndicator:
    """Return the status indicator that shows whether all groups that should be online are online."""
    if not (missing := unavailable_groups(status)):
        if unknown := groups_in_doubt(status):
            return StatusIndicator("fail", f"{pluralize(len(unknown), 'group')} may not be served", "/nodes")
        for group in status.groups:
            if group.replication is not None and group.replication.commits_wait:
                return StatusIndicator(
                    "fail", "has commits that wait for replicas", f"/groups/{group.name}", group.name
                )
        if unserved := [one for one in status.problems if one.code in {"group_unreachable", "resource_hangs"}]:
            return StatusIndicator("fail", capitalize_sentence(unserved[0].what.partition(": ")[0]), "/")
        return StatusIndicator("on", "All served" if status.groups else "No groups yet", "/groups")
    failed = [group for group in missing if not is_in_transition(group)]
    sign, words = ("fail", "not served") if failed else ("half", "starting or stopping")
    shown = failed or missing
    if len(shown) == 1:
        return StatusIndicator(sign, f"is {words}", f"/groups/{shown[0].name}", shown[0].name)
    return StatusIndicator(sign, f"{len(shown)} groups are {words}", "/groups?show=unserved")


def groups_without_failover_target(forecast: Forecast) -> dict[str, list[str]]:
    """Map each group without a failover target to the nodes whose loss would take it offline."""
    found: dict[str, list[str]] = {}
    for loss in node_loss_forecasts(forecast):
        if loss.keeps_majority:
            for one in loss.unserved:
                found.setdefault(one.group, []).append(loss.lost)
    return found


def groups_at_risk(summary: ClusterSummary) -> set[str]:
    """Return the groups that a single node failure would take offline, directly or through loss of quorum."""
    online = (group.name for group in summary.status.groups if group.state == "online")
    return {
        *groups_without_failover_target(summary.forecast),
        *(step.group for loss in node_loss_forecasts(summary.forecast) for step in loss.moves if step.not_ready),
        *(online if quorum_critical_nodes(summary.forecast) else ()),
    }


def failover_targets(forecast: Forecast) -> dict[str, str]:
    """Map each group to the node that it would fail over to if its owner failed."""
    return {
        step.group: step.target
        for loss in node_loss_forecasts(forecast)
        for step in loss.moves
        if step.source == loss.lost and step.what == "move"
    }


def node_loss_forecasts(forecast: Forecast) -> tuple[FailureImpactView, ...]:
    """Return the predicted effect of losing each node."""
    return tuple(loss for loss in forecast.losses if loss.kind == "node")


def quorum_critical_nodes(forecast: Forecast) -> list[str]:
    """Return the nodes whose loss would cost the cluster its majority."""
    return [loss.lost for loss in node_loss_forecasts(forecast) if not loss.keeps_majority]


def majority_loss_text(forecast: Forecast) -> str:
    """Say what the loss of one of the `quorum_critical_nodes` would do."""
    is_kept = all(loss.keeps_running for loss in node_loss_forecasts(forecast))
    effect = "stop all failover" if is_kept else "stop the whole cluster"
    return f"The loss of {join_names(quorum_critical_nodes(forecast), 'or')} would {effect}"


def risk_indicator(forecast: Forecast) -> StatusIndicator | None:
    """Return the indicator for the effect of the next node failure, or None if nothing is at risk."""
    if quorum_critical_nodes(forecast):
        return StatusIndicator("risk", majority_loss_text(forecast), "/quorum")
    groups = groups_without_failover_target(forecast)
    if not groups:
        return None
    name, nodes = next(iter(groups.items()))
    if len(groups) == 1:
        return StatusIndicator(
            "risk", f"has no failover target if {join_names(nodes, 'or')} is lost", f"/groups/{name}", name
        )
    return StatusIndicator("risk", f"{len(groups)} groups have no failover target", "/groups?show=at-risk")


def readiness_indicator(status: ClusterStatus) -> StatusIndicator | None:
    """Return the indicator for groups that would not work on one of their nodes, or None if there are none."""
    codes = {"node_not_ready", "failed_on_standby", "replicas_cannot_connect"}
    names = sorted({one.where.removeprefix("group.") for one in status.problems if one.code in codes})
    if len(names) == 1:
        return StatusIndicator("risk", "has a node that is not ready", f"/groups/{names[0]}", names[0])
    return StatusIndicator("risk", f"{len(names)} groups have nodes that are not ready", "/") if names else None


def checks_indicator(status: ClusterStatus) -> StatusIndicator | None:
    """Return the indicator for checks that fail on some node, or None if there are none."""
    found = [problem.what.partition(": ")[0] for problem in status.problems if problem.code == "check_fails"]
    if not found:
        return None
    return StatusIndicator(
        "risk", capitalize_sentence(found[0]) if len(found) == 1 else f"{len(found)} checks have failed", "/nodes"
    )
