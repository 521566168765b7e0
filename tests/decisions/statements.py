"""Compare each statement in an output for people with what has really happened.

This module shares no code with explanations, queries or pages. It reads their text. What is true comes from a list of
events, which the script and the resource hosts have written, and from raw records, such as settings.

`CLAIMS` lists the statements that it understands. The name of a node or group, or a time, that stands in no such
statement is a finding, too. So a new kind of sentence needs a new entry here.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import cache
from typing import Final, NamedTuple
from zoneinfo import ZoneInfo

from quorate.core.view.cluster_view import ClusterView
from quorate.model.resources.workload import GroupSpec, ResourceSpec

SLACK_S: Final = 2.5
"""The cluster learns of an event within so many seconds."""
LIVES: Final = ("started", "lost", "shut down", "evicted")
HOST_STATES: Final = ("online", "offline", "failed", "stopping", "unable_to_stop")


class Event(NamedTuple):
    """Something happened to a node (`subject`), or to a group or resource on a `node`."""

    at_s: float
    what: str
    subject: str
    node: str = ""


@dataclass(frozen=True)
class Truth:
    """What is true at one moment. Of `view`, only records are read. Names of groups are their ids."""

    view: ClusterView
    wall_s: float
    events: list[Event]
    group: str = ""
    """The group that "it" stands for."""
    subject: str = ""
    """The object of the command."""
    began_s: float = 0.0
    """When the incident began, according to the output."""

    def times(self, what: str, subject: str, node: str = "") -> list[float]:
        """Return when this happened."""
        return [e.at_s for e in self.events if (e.what, e.subject) == (what, subject) and node in {"", e.node}]

    def last(self, subject: str, kinds: tuple[str, ...], node: str = "") -> str:
        """Return which of these kinds of event happened last."""
        found = [e.what for e in self.events if e.subject == subject and e.what in kinds and node in {"", e.node}]
        return found[-1] if found else ""

    def nodes(self) -> list[str]:
        return sorted(
            {e.subject for e in self.events if e.what == "started" and self.last(e.subject, LIVES) != "evicted"}
        )

    def is_up(self, node: str) -> bool:
        return self.last(node, LIVES) == "started"

    def is_joining(self, node: str) -> bool:
        return self.last(node, (*LIVES, "asks to join")) == "asks to join"

    def has_data(self, node: str) -> bool:
        return self.is_up(node) and bool(self.times("copied", node))

    def asked(self, node: str) -> str:
        return self.last(node, ("paused", "drained", "resumed"))

    def spec(self, group: str = "") -> GroupSpec:
        return self.view.groups[group or self.group].record

    def number(self, node: str) -> int:
        return next(number for number, known in self.view.nodes.items() if known.record.name == node)

    def members(self, group: str) -> list[ResourceSpec]:
        return [known.record for known in self.view.resources.values() if known.record.group == group]

    def state(self, resource: str, node: str) -> str:
        """Return what the host on this node has last reported since the node started."""
        started_s = max(self.times("started", node), default=0.0)
        now = replace(self, events=[event for event in self.events if event.at_s >= started_s])
        return (now.last(resource, HOST_STATES, node) if self.is_up(node) else "") or "offline"

    def states(self, group: str, node: str) -> set[str]:
        return {self.state(one.id, node) for one in self.members(group) if one.critical}

    def runs(self, group: str, node: str) -> bool:
        return self.states(group, node) == {"online"} and not self.times("cut off", node)

    def is_served(self, group: str) -> bool:
        return any(self.runs(group, node) for node in self.nodes()) or bool(self.clone_nodes(group))

    def clone_nodes(self, group: str) -> list[str]:
        """Return the nodes on which an instance of a cloned group runs."""
        return [node for node in self.nodes() if self.runs(self.instance(group, node), node)]

    def instance(self, group: str, node: str) -> str:
        return f"{group}@{node.removeprefix('n')}"

    def has_failed(self, group: str, node: str) -> bool:
        """Return True if the group has failed on the node now. A host reports "offline" after it has cleaned up."""
        kinds = ("online", "failed", "unable_to_stop")
        return any(self.last(one.id, kinds, node) in kinds[1:] for one in self.members(group))

    def ever_failed(self, group: str, node: str) -> bool:
        return any(self.times("failed", one.id, node) for one in self.members(group))

    def last_stays(self, resource: str) -> dict[str, int]:
        """Return how often the resource has failed on each node since it last came there."""
        nodes = (e.node for e in self.events if (e.what, e.subject) == ("failed", resource))
        return {node: len(list(failures)) for node, failures in itertools.groupby(nodes)}

    def load(self, node: str) -> int:
        """Return how many other groups should be online on the node."""
        owned = (group for group, known in self.view.assignments.items() if known.record.owner == self.number(node))
        return sum(self.view.intent(group).persistent_state for group in owned if group != self.group)

    def rank(self, node: str) -> int:
        preferred = self.spec().preferred_owners
        return preferred.index(self.number(node)) + 1 if self.number(node) in preferred else 0

    def has_rival(self, node: str) -> bool:
        classes = set(self.spec().anti_affinity_class_names)
        others = (group for group in self.view.groups if group != self.group and self.runs(group, node))
        return any(classes & set(self.spec(group).anti_affinity_class_names) for group in others)

    def may_run(self, node: str) -> bool:
        is_possible = all(
            self.number(node) in (r.possible_owners or [self.number(node)]) for r in self.members(self.group)
        )
        is_open = self.is_up(node) and self.asked(node) in {"", "resumed"} and not self.times("maintained", node)
        has_copy = self.has_data(node) or not any(event.what == "copied" for event in self.events)
        has_copy = has_copy and not self.times("replica stalls", node)
        has_copy = has_copy and all(event.subject == node for event in self.events if event.what == "keeps data")
        return is_open and is_possible and has_copy and not self.has_rival(node) and not self.times("lacks unit", node)

    def are_best(self, nodes: list[str]) -> bool:
        """Return True if these nodes may run the group, and no other node is better by preference or load."""
        marks = {n: (self.rank(n) or 99, self.load(n)) for n in self.nodes() if self.may_run(n)}
        return all(marks.get(node) == min(marks.values(), default=None) is not None for node in nodes)

    def is_time(self, words: str, times: list[float]) -> bool:
        """Return True if words such as " on 15 Jan at 17:07" name the last of these times, or are empty."""
        if not times or not words:
            return bool(times)
        zone = ZoneInfo(self.view.cluster_spec.time_zone)
        today = datetime.fromtimestamp(self.wall_s, zone).date()
        near = (datetime.fromtimestamp(times[-1] + later_s, zone) for later_s in (0, SLACK_S))
        return words in {(f" on {at.day} {at:%b}" if at.date() != today else "") + f" at {at:%H:%M}" for at in near}

    def is_next_try(self, clock: str) -> bool:
        """Return True if the owner has planned a start for this time."""
        statuses = (status for known in self.view.facts.values() for status in known.record.resources.values())
        zone = ZoneInfo(self.view.cluster_spec.time_zone)
        planned = (
            at_s for reported in statuses for at_s in (reported.retry_at_s, reported.restart_at_s) if at_s > self.wall_s
        )
        return clock in {f"{datetime.fromtimestamp(at_s, zone):%H:%M:%S}" for at_s in planned}

    def came_online(self, group: str, node: str) -> list[float]:
        return self.times("online", self.members(group)[-1].id, node)

    def failures(self) -> list[float]:
        return [event.at_s for event in self.events if event.what in {"lost", "failed"}]

    def is_step(self, after_ms: str, times: list[float]) -> bool:
        """Return True if one of the times is so long after the begin of the incident, which is shown in seconds."""
        return any(abs(self.began_s + int(after_ms) / 1000 - at_s) < SLACK_S for at_s in times)


def each(names: str) -> list[str]:
    return [name for name in re.split(r", | and | or |nodes? ", names) if name not in {"", "-"}]


def _group_row(t: Truth, group: str, state: str, node: str) -> bool:
    states = t.states(group, node)
    return {
        "online": t.runs(group, node),
        "failed": t.has_failed(group, node) or t.last(node, LIVES) == "lost",
        "unknown": bool(t.times("not fenced", node) and t.came_online(group, node)),
        "suspended": bool(t.times("cut off", node)),
        "starting": "offline" in states and any(one.is_replicated for one in t.members(group)) and not t.has_data(node),
        "partly online": states == {"online", "offline"},
        "stopping": bool(states & {"stopping", "unable_to_stop"}),
    }.get(state, states == {"offline"} and not t.is_served(group))


def _instance_row(t: Truth, instance: str, state: str, node: str) -> bool:
    return state == ("online" if t.runs(instance, node) else "failed" if t.has_failed(instance, node) else "offline")


def _lost_instances(t: Truth) -> set[str]:
    started = (e for e in t.events if e.what == "online" and "@" in e.subject and t.times("lost", e.node))
    return {t.instance(t.view.resources[e.subject.partition("@")[0]].record.group, e.node) for e in started}


def _node_row(t: Truth, node: str, state: str, groups: str) -> bool:
    runs = {group for group in t.view.groups if t.runs(group, node)}
    elsewhere = {group for group in each(groups) if t.is_served(group)} - runs
    expected = {"paused": {"paused"}, "drained": {"paused", "draining"}}.get(t.asked(node), {"up"})
    expected = {"suspended"} if t.times("cut off", node) else expected if t.is_up(node) else {"down"}
    expected = {"joining"} if t.is_joining(node) else expected
    expected = {"unreachable"} if t.times("not fenced", node) else expected
    return state in expected and runs <= set(each(groups)) and not elsewhere


def _replica_is(t: Truth, node: str, role: str) -> bool:
    is_stalled = bool(t.times("replica stalls", node))
    return {
        "primary": t.runs(t.group, node) or t.has_failed(t.group, node),
        "down": not t.is_up(node),
        "incomplete": not t.times("copied", node),
        "unreachable": t.has_data(node) or bool(t.times("not fenced", node)),
        "stalled": is_stalled,
    }.get(role, t.has_data(node))


def _recovered(t: Truth, places: str, after_s: str) -> bool:
    """Each group came online on its own node, the last of them so long after a failure."""
    pairs = re.findall(r"groups? (.+?)(?: is| are)?(?: online)? on node (n\d+)", places)
    times = [t.came_online(group, node) for groups, node in pairs for group in each(groups)]
    if not times or not all(times):
        return False
    return any(abs(max(one[-1] for one in times) - at_s - float(after_s)) < 0.2 for at_s in t.failures())


def _incident_row(t: Truth, nodes: str, sentence: str) -> bool:
    failed = re.findall(r"^nodes? (.+?) failed|\) on node (n\d+)|failed on nodes? (.+?), too", sentence)
    return set(re.findall(r"n\d+", nodes)) == set(re.findall(r"n\d+", str(failed)))


def _voters(t: Truth, up: str, voters: str, needed: str, outlook: str) -> bool:
    spare = int(up) - int(needed)
    spare += bool(t.times("configured", "light witness")) and not any(
        t.times("misses the witness", n) for n in t.nodes()
    )
    is_counted = (int(up), int(voters), int(needed)) == (
        sum(map(t.is_up, t.nodes())),
        len(t.nodes()),
        int(voters) // 2 + 1,
    )
    return is_counted and outlook == ("no majority" if spare < 0 else f"{spare or 'none'} may fail")


def _has_no_target(t: Truth, node: str, groups: str) -> bool:
    others = [other for other in t.nodes() if other != node]
    stuck = (not any(map(replace(t, group=group).may_run, others)) for group in each(groups))
    return all(t.states(group, node) != {"offline"} for group in each(groups)) and (
        all(stuck) or bool(t.times("maintained", node))
    )


def _can_be_fenced(t: Truth, node: str) -> bool:
    return not (t.times("maintained", "cluster") or any(t.times("cannot fence", n) for n in t.nodes() if n != node))


def _utc_s(text: str) -> float:
    return datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp()


CLAIMS: Final[dict[str, Callable[..., object]]] = {
    # where groups and resources are
    r"^{G} runs on {N}": lambda t, g, n: t.runs(g, n),
    r"^{G} (?:does not run|is on hold|is suspended|is down)": lambda t, g: not t.is_served(g),
    r"^{G} is (?:down|stuck) on {N}": lambda t, g, n: t.has_failed(g, n),
    r"^{G} is (partly online|starting|stopping) on {N}": _group_row,
    r"{G} is moving(?: from {N})? to {N}": lambda t, g, n, to: (
        t.is_up(to) and not t.runs(g, to) and (not n or t.states(g, n) != {"offline"})
    ),
    r"(?:(?:its group|it) is moving to|stopping on n\d+, then it starts on|→) {N}": lambda t, n: t.may_run(n),
    r"the group is stopping on {N}": lambda t, n: t.states(t.group, n) != {"offline"},
    r"^{R} of group {G}": lambda t, r, g: r in {one.name for one in t.members(g)},
    r"^{R} of group \S+ runs on {N}": lambda t, r, n: "online" in {t.state(r, n), t.state(t.instance(r, n), n)},
    r"^{R} of group \S+ is offline": lambda t, r: all(t.state(r, n) != "online" for n in t.nodes()),
    r"^{R} of group \S+ is (stopping|unable to stop) on {N}": lambda t, r, s, n: t.state(r, n) == s.replace(" ", "_"),
    r"^{R} of group \S+ has failed on {N}": lambda t, r, n: t.last(r, ("online", "failed"), n) == "failed",
    r"^\S+ of group \S+ is suspended on {N}": lambda t, n: t.times("cut off", n),
    r"It runs {Gs}\.": lambda t, gs: set(each(gs)) == {g for g in t.view.groups if t.runs(g, t.subject)},
    r"It has no groups": lambda t: not any(t.runs(g, t.subject) for g in t.view.groups),
    r"group {G} (?:should be online, but )?has failed on {N}": lambda t, g, n: t.has_failed(g, n),
    r"group {G} (?:should be online, but|does not run|is suspended)": lambda t, g: not t.is_served(g),
    r"(?:depends on|see the error of) group {G}": lambda t, g: not t.is_served(g),
    r"group {G} requires the proof '(\w+)'": lambda t, g, proof: t.spec(g).required_proof == proof,
    r"{G} cannot leave yet": lambda t, g: not any(map(replace(t, group=g).may_run, t.nodes())),
    r"no (?:other )?node can take(?! over)": lambda t: (
        not any(t.may_run(n) and not t.has_failed(t.group, n) for n in t.nodes())
    ),
    r"if node {N} fails, no other node can run {Gs}": _has_no_target,
    r"(\d+) failures? on {N}": lambda t, count, n: int(count) == len(t.times("failed", t.subject, n)),
    r"(\d+) failures? during its last stay on {N}": lambda t, count, n: int(count) == t.last_stays(t.subject)[n],
    r"had failed on every possible node, and on {N} the longest time ago": lambda t, n: (
        all(t.ever_failed(t.group, one) for one in t.nodes()) and t.may_run(n)
    ),
    r"reboot node {N}: systemctl reboot": lambda t, n: any(
        e.what == "unable_to_stop" and e.node == n for e in t.events
    ),
    r"earlier failures on {N}": lambda t, n: t.times("failed", t.subject, n),
    # how they came there
    r" it was created{T}": lambda t, at: t.is_time(at, t.times("created", t.group)),
    r"it came to {N}": lambda t, n: t.number(n) == t.view.assignments[t.group].record.owner,
    r"(?<!\) on )(?<!and ){N}(?: \(evicted\))? failed{T}": lambda t, n, at: t.is_time(at, t.times("lost", n)),
    r"{N} \(evicted\)": lambda t, n: t.times("evicted", n),
    r"{N} was stopped{T}": lambda t, n, at: t.is_time(at, t.times("shut down", n)),
    r"{N} (?:was|takes no (?:new )?groups, because it was) (drained|paused){T}": lambda t, n, what, at: t.is_time(
        at, t.times(what, n)
    ),
    r"resource {R} failed(?: \(.*?\))? on (?:node )?{N}{T}": lambda t, r, n, at: t.is_time(at, t.times("failed", r, n)),
    r"^\S+ runs on {N}, because ann moved it there{T}": lambda t, n, at: t.is_time(at, t.times("moved", t.group, n)),
    r"  ann moved it there{T}": lambda t, at: t.is_time(at, t.times("moved", t.group, t.subject)),
    r"it returned to a preferred owner{T}": lambda t, at: t.is_time(at, t.came_online(t.group, "")),
    r"(?:the group|it) failed on {Ns}": lambda t, ns: all(t.ever_failed(t.group, n) for n in each(ns)),
    r"{N} was the only possible node on which the group had not failed": lambda t, n: all(
        t.ever_failed(t.group, other) for other in t.nodes() if other != n
    ),
    r"{N} ha[sd] the fewest groups": lambda t, n: t.are_best([n]),
    r"{N} has more groups than {N}": lambda t, n, best: t.load(n) > t.load(best),
    r"{Ns} (?:is|are) (?:one of several )?equally good": lambda t, ns: t.are_best(each(ns)),
    r"^\S+ runs on {N}.* equally good\.$": lambda t, n: t.are_best([n]),
    r"{N} (?:is|was) preferred owner number (\d+)": lambda t, n, rank: t.rank(n) == int(rank),
    r"{N} (?:is|was) not a preferred owner": lambda t, n: not t.rank(n),
    r"the group returns to {N} only": lambda t, n: t.rank(n) == 1 and not t.runs(t.group, n),
    r"somebody moved the group, and {N} has not restarted": lambda t, n: (
        max(t.times("started", n)) < max(t.times("moved", t.group), default=0)
    ),
    r"{N} is not a possible owner of resource {R}": lambda t, n, r: (
        t.number(n) not in t.view.resources[r].record.possible_owners
    ),
    r"{N} already ha[sd] a group of the same anti-affinity class": lambda t, n: t.has_rival(n),
    r"{N} ha[sd] no systemd unit": lambda t, n: t.times("lacks unit", n),
    r"{G} can run only on node {N}: resource \S+ keeps data": lambda t, g, n: t.times("keeps data", n),
    r"{N} does not have the data of resource {R} \(\S+ on {N}\)": lambda t, n, _, home: (
        t.times("keeps data", home) and n != home
    ),
    r"quorate resource set {G}/{R} disposable_paths": lambda t, g, r: t.view.resources[r].record.group == g,
    # nodes
    r"{N} is up": lambda t, n: t.is_up(n),
    r"^{N} is down": lambda t, n: not t.is_joining(n),
    r"(?:{N} is down|has lost its node {N}|it has stopped on node {N}|known about {N})": lambda t, *ns: (
        not t.is_up("".join(ns))
    ),
    r"{N} was down": lambda t, n: t.times("lost", n) or t.times("shut down", n),
    r"{N} is down(?:, because|:) it (failed|was stopped){T}": lambda t, n, what, at: t.is_time(
        at, t.times("lost" if what == "failed" else "shut down", n)
    ),
    r"{N} is (paused|drained)": lambda t, n, what: t.asked(n) in {what, "drained"},
    r"{N} is draining, as requested{T}": lambda t, n, at: t.is_time(at, t.times("drained", n)),
    r"{N} is in maintenance(?: since (\d\d:\d\d))?": lambda t, n, at: t.is_time(
        at and f" at {at}", t.times("maintained", n)
    ),
    r"{N} (?:is joining|has started and will)|will admit node {N}": lambda t, *ns: t.is_joining("".join(ns)),
    r"(?:solve the reported problem of|if not, look on) node {N}": lambda t, n: not t.is_up(n),
    r"before that, it was stopped{T}": lambda t, at: t.is_time(at, t.times("shut down", t.subject)),
    r"{N} was in the cluster before the cluster went down": lambda t, n: t.last(n, LIVES) == "shut down",
    r"the group will start on {N}": lambda t, n: t.are_best([n]),
    r"{N} does not reach the light witness": lambda t, n: t.times("misses the witness", n),
    r"{N} (?:has no lease|is suspended)": lambda t, n: t.times("cut off", n),
    r"{N} knows": lambda t, n: t.times("cut off", n) or t.times("without majority", n),
    r"no fence device can power off {Ns}": lambda t, ns: set(each(ns)) == set(t.nodes()),
    r"(\d+) of (\d+) nodes? up": lambda t, up, of: (int(up), int(of)) == (sum(map(t.is_up, t.nodes())), len(t.nodes())),
    r"(\d+) of (\d+) groups? online": lambda t, online, of: (
        (int(online), int(of)) == (sum(map(t.is_served, t.view.stored_groups)), len(t.view.stored_groups))
    ),
    r"(\d+) of (\d+) voters up, (\d+) needed; ([\w ]+)": _voters,
    r"voters up: (\d+) of (\d+)": lambda t, up, of: _voters(t, up, of, up, "none may fail"),
    r"(?:^  coordinator +|ms old, from ){N}": lambda t, n: n == min(filter(t.is_up, t.nodes()), key=t.number),
    # nodes that keep running
    r"{G} may still run on {N}": lambda t, g, n: _group_row(t, g, "unknown", n),
    r"It may still run {Gs}\.": lambda t, gs: all(_group_row(t, g, "unknown", t.subject) for g in each(gs)),
    r"{N} (?:is unreachable|may have failed|can fail over until the node is off)": lambda t, n: t.times(
        "not fenced", n
    ),
    r"{N} does not hear it": lambda t, n: t.is_up(n) and not t.is_up(t.subject),
    r"{N} has no majority": lambda t, n: t.times("without majority", n),
    r"{N} cannot fence the other node": lambda t, n: t.times("cannot fence", n),
    r"the cluster is in maintenance since (\d\d:\d\d)": lambda t, at: t.is_time(
        f" at {at}", t.times("maintained", "cluster")
    ),
    r"In a partition, {N} wins": lambda t, n: n == max(t.nodes(), key=t.load),
    r"^  {N}  +node  +up  +yes  +(kept|lost)": lambda t, n, quorum: _can_be_fenced(t, n) == (quorum == "kept"),
    r"one of these voters: {Ns}": lambda t, ns: each(ns) == [n for n in t.nodes() if _can_be_fenced(t, n)],
    r"If {N} is lost, no group can": lambda t, n: not _can_be_fenced(t, n),
    # forecasts: the subject is the lost node
    r"^preview: the loss of {Ns}": lambda t, ns: each(ns) == t.subject.split(","),
    r"group {G} cannot start until it is confirmed": lambda t, g: (
        t.runs(g, t.subject) and not _can_be_fenced(t, t.subject)
    ),
    # replicas
    r"the replica of resource \S+ on (?:node )?{N} has a problem": lambda t, n: t.times("replica fails", n),
    r"{N} is not ready for the group: its replica has a problem": lambda t, n: t.times("replica fails", n),
    r"the replica of resource \S+ on {N} is not in sync|^  {N}  +incomplete$": lambda t, *ns: (
        not t.times("copied", "".join(ns))
    ),
    r"take over group {G} yet, because {Ns} must first catch up with the primary": lambda t, g, ns: (
        t.is_served(g) and set(each(ns)) == {n for n in t.nodes() if not t.times("copied", n)}
    ),
    r"each change is on node {N} and on (?:1 of )?{Ns} before": lambda t, *ns: all(
        t.has_data(n) for n in each(", ".join(ns))
    ),
    r"only node {N} has every change": lambda t, n: list(filter(t.has_data, t.nodes())) == [n],
    r"may be only on {N}, or on {Ns}": lambda t, n, ns: t.came_online(t.group, n) and all(map(t.has_data, each(ns))),
    r"on {N} had every acknowledged change|^  {N}  +(?:in sync|unreachable)$": lambda t, *ns: t.has_data("".join(ns)),
    r"wait up to a minute for the replica on node {N}": lambda t, n: t.has_data(n),
    r"{N} +(primary|in sync|incomplete|stalled|unreachable|down)(?:$|,|  | \()": _replica_is,
    r"^  {G}  +(?=n\d+ [a-z])": lambda t, g: any(one.is_replicated for one in t.members(g)),
    r"quorate replica rebuild {G} --node {N}": lambda t, _, n: t.times("replica stalls", n),
    r"on (?:node )?{N} (?:has not caught up|makes no progress)": lambda t, n: t.times("replica stalls", n),
    r"needs a restart on {Ns}.*quorate replica restart {G}": lambda t, ns, _: all(
        t.times("needs a restart", n) for n in each(ns)
    ),
    r"commits in group {G} wait": lambda t, g: t.is_served(g) and sum(map(t.has_data, t.nodes())) == 1,
    r"wait for {N} to catch up; if there is no progress, this shows why: quorate replica list {G}": lambda t, n, _: (
        t.is_up(n) and not t.has_data(n)
    ),
    r"start node {N}(?=;)": lambda t, n: not t.is_up(n),
    r"^  {N}  +node down$|for which the group waits: {N}": lambda t, *ns: not t.is_up("".join(ns)),
    # cloned groups
    r"{G}(?: runs on| works on|  +online  +online) +(\d+)(?: of (\d+))? nodes": lambda t, g, count, of: (
        int(count) == len(t.clone_nodes(g)) and of in {"", str(len(t.nodes()))}
    ),
    r"^  {N}  +(online|offline|failed)  ": lambda t, n, state: _instance_row(t, t.instance(t.group, n), state, n),
    r"it was started as an instance{T}": lambda t, at: t.is_time(at, t.came_online(t.group, "")[:1]),
    r"instances? (.+?) (?:was|were) lost": lambda t, gs: set(each(gs)) == _lost_instances(t),
    r"resource ([\w-]+@\d)/\S+ failed \(.*?\) on node {N}": lambda t, g, n: t.ever_failed(g, n),
    r"resource {R} on {N}: ": lambda t, r, n: t.times("failed", t.instance(r, n), n),
    r"quorate (?:explain group|group start|logs) ([\w-]+@\d)": lambda t, g: t.ever_failed(g, ""),
    r"no group had to move": lambda t: not _lost_instances(t),
    # what would help
    r"(?:start|if) {Ns} (?:on its machine|again|is certainly off)|start {Ns}$": lambda t, *ns: (
        not any(map(t.is_up, each("".join(ns))))
    ),
    r"quorate node confirm-off {N}": lambda t, n: t.last(n, LIVES) == "lost",
    r"{G} may not start on {N}, where resource {R} failed{T}": lambda t, g, n, r, at: (
        not t.runs(g, n) and t.is_time(at, t.times("failed", r, n))
    ),
    r"test the node: quorate group move {G} --to {N}": lambda t, g, n: t.is_up(n) and t.ever_failed(g, n),
    r"try another node: quorate group move {G} --to {N}": lambda t, g, n: replace(t, group=g).may_run(n),
    r"quorate node resume {N}": lambda t, n: t.asked(n) in {"paused", "drained"},
    r"quorate node maintenance {N} --off": lambda t, n: t.times("maintained", n),
    r"quorate what-if --node-loss {N}": lambda t, n: t.is_up(n),
    r"quorate (?:explain group|group start|group move) {G}": lambda t, g: g == t.group or t.is_served(g) is False,
    r"(?:add node|install the systemd unit \S+ on node) {N}": lambda t, n: not t.may_run(n),
    r"the cluster (?:tries again|restarts it) at ([\d:]{8})": lambda t, clock: t.is_next_try(clock),
    r"resource {R} was restarted \S+ on node {N}\. It last failed{T}": lambda t, r, n, at: t.is_time(
        at, t.times("failed", r, n)
    ),
    # tables
    r"^  {G}  +([a-z]+(?: [a-z]+)?)  +o\w+line  +{N}(?:  | →)": _group_row,
    r"^  {G}  +(o\w+line|failed|on hold|suspended|unknown|st\w+ing|partly online)  +(?! |o\w+line)": (
        lambda t, g, state: _group_row(t, g, state, t.subject)
    ),
    r"^  {G}  +(as choice \d|no)  ": lambda t, g, can: replace(t, group=g).may_run(t.subject) == (can != "no"),
    r"^  \d+  +{N}  +([a-z]+)  +\S+(?: voter)?  +(-|{Gs})  ": lambda t, n, state, groups, _: _node_row(
        t, n, state, groups
    ),
    # incidents
    r"nodes {Ns} failed together": lambda t, ns: all(t.times("lost", n) for n in each(ns)),
    r"; (group [^;]+), ([\d.]+) s after the failure": _recovered,
    r"group {G}(?: stayed down| went on hold|: )": lambda t, g: (
        not any(0 < at_s - failed_s < 5 for at_s in t.came_online(g, "")[1:] for failed_s in t.failures()[:1])
    ),
    r"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d)": lambda t, at: any(abs(_utc_s(at) - at_s) < SLACK_S for at_s in t.failures()),
    r"^\d+  +\S+ \S+  +(n\d.*?)  +(?=(\S.*))": _incident_row,
    r"^  {G}  +{N}(?: \(evicted\))?  +{N}  +(online|failed|on hold)  ": lambda t, g, previous, n, outcome: (
        t.came_online(g, previous)
        and {"online": t.came_online(g, n), "failed": t.ever_failed(g, n), "on hold": not t.came_online(g, n)}[outcome]
    ),
    r"^  (\d+) ms  +{N}  +(?:sends its last heartbeat|is declared down)": lambda t, ms, n: t.is_step(
        ms, t.times("lost", n)
    ),
    r"^  (\d+) ms  +{N}  +suspects node {N}": lambda t, ms, by, n: by != n and t.is_step(ms, t.times("lost", n)),
    r"^  (\d+) ms  +{N}  +certainly runs nothing": lambda t, ms, n: t.is_step(ms, t.times("fenced", n)),
    r"^  (\d+) ms  +{N}  +group {G} is online": lambda t, ms, n, g: t.is_step(ms, t.came_online(g, n)),
    r"^  (\d+) ms  +{N}  +resource {R} fails": lambda t, ms, n, r: t.is_step(ms, t.times("failed", r, n)),
    r"^  \d+ ms  +{N}  +(?:cannot run )?group {G} (?:any more|either|has stopped|starts to move)": lambda t, n, g: (
        t.ever_failed(g, n)
    ),
    r"(?:starts to move to node {N}|^  \d+ ms  +{N}  +becomes the (?:coordinator|owner of group \w+))": lambda t, *ns: (
        t.times("started", "".join(ns))
    ),
}
"""Each statement, and a function that gets the truth and the words in its gaps, and returns something true or false."""


@cache
def _patterns(groups: frozenset[str]) -> tuple[re.Pattern[str], list[tuple[re.Pattern[str], Callable[..., object]]]]:
    """Return what must be part of a statement, and the statements, for a cluster with these groups."""
    node, group = r"\bn\d+\b", rf"(?<![\w/.-])(?:{'|'.join(sorted(groups)) or '@'})(?![\w/@-]|\.\w)"
    gaps = {
        "{N}": f"({node})",
        "{Ns}": rf"((?:nodes? )?{node}(?:(?:, | and | or )(?:node )?{node})*)",
        "{G}": f"({group})",
        "{Gs}": rf"({group}(?:(?:, | and | or ){group})*)",
        "{R}": r"([\w-]+)",
        "{T}": r"((?: on \d+ \w+)? at \d\d:\d\d\b|)",
    }
    claims = [
        (re.compile(re.sub(r"\{[A-Z]s?\}", lambda gap: gaps[gap[0]], form)), holds) for form, holds in CLAIMS.items()
    ]
    return re.compile(rf"{node}|{group}|\d\d:\d\d"), claims


def findings(command: str, lines: list[str], truth: Truth) -> Iterator[str]:
    """Yield each statement in the output of a command that is false, or that this module does not understand."""
    must_be_checked, claims = _patterns(frozenset(truth.view.groups))
    command, *lines = (re.sub(r"@n(\d)", r"@\1", line) for line in (command, *lines))  # the ids of instances
    subject = command.rpartition(" ")[2]
    group = truth.view.resources[subject].record.group if subject in truth.view.resources else subject
    began = re.search(r"began (.{19}) UTC", "\n".join(lines))
    truth = replace(truth, subject=subject, group=group, began_s=_utc_s(began[1]) if began else 0.0)
    for line in lines:
        named = [word for word in must_be_checked.findall(line) if word in truth.view.groups]
        if named and group not in truth.view.groups:
            truth = replace(truth, group=named[0])
        checked = set[int]()
        for pattern, holds in claims:
            for found in pattern.finditer(line):
                checked.update(range(*found.span()))
                if not holds(truth, *found.groups("")):
                    yield f"false: {found[0].strip()!r} in {line.strip()!r}"
        for found in must_be_checked.finditer(line):
            if found.start() not in checked:
                yield f"not understood: {found[0]!r} in {line.strip()!r}"


def repetitions(lines: list[str]) -> Iterator[str]:
    """Yield each sentence of an explanation that stands in another line, too."""
    for number, line in enumerate(lines):
        sentence = line.removeprefix("  - ")
        if sentence != line and any(sentence in other for at, other in enumerate(lines) if at != number):
            yield f"twice: {sentence!r}"
