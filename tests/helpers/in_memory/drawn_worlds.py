"""Random clusters, and their history: the real decisions of the coordinator, and owners that carry them out.

The history is made without the forecast, so that tests can compare both.
"""

from __future__ import annotations

import random
from collections.abc import Iterable
from dataclasses import dataclass

from hypothesis import strategies as st
from in_memory.small_views import Cluster

from quorate.core.placement.choose import placement_violation
from quorate.core.placement.state import PlacementState
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.base import Value, encode, replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.nodes import ClusterSpec, NodeIntent, NodeSpec
from quorate.model.records import Put, StorePosition, WatchEvent
from quorate.model.resources.workload import (
    Assignment,
    GroupMoveRequest,
    GroupStatus,
    Reason,
    ResourceState,
    ResourceStatus,
    SeparationLevel,
    should_be_online,
)
from quorate.node.daemon.decisions.coordinator import Coordinator

NOW = DecisionTime(1000.0)


@dataclass(frozen=True)
class DrawnGroup:
    preferred: tuple[int, ...]
    possible: frozenset[int]
    failback: int
    priority: int
    demand: int
    apart: bool
    together: bool
    enforced: bool
    spread: bool
    level: SeparationLevel
    locked: bool
    online: bool
    proof: str


@dataclass(frozen=True)
class World:
    nodes: int
    capacity: int
    sites: tuple[str, ...]
    drain_limit: int
    late: int
    """A node that is down at first, and starts when the others have settled. 0 means none."""
    groups: tuple[DrawnGroup, ...]
    change: str
    node: int
    group: int


def groups(count: int, *, alone: bool) -> st.SearchStrategy[DrawnGroup]:
    """Return groups for so many nodes. With `alone`, no group affects another one."""
    one = st.integers(1, count)
    seldom, rarely = st.sampled_from((False, False, True)), st.sampled_from((False, False, False, True))
    never: st.SearchStrategy[bool] = st.just(value=False)
    return st.builds(
        DrawnGroup,
        preferred=st.lists(one, unique=True, max_size=2).map(tuple),
        possible=st.frozensets(one, max_size=3),
        failback=st.integers(0, 1),
        priority=st.sampled_from((2000, 2000, 0, 1000, 3000)),
        demand=st.just(0) if alone else st.integers(0, 3),
        apart=never if alone else seldom,
        together=never if alone else seldom,
        enforced=st.booleans(),
        spread=never if alone else rarely,
        level=st.sampled_from(("node", "site")),
        locked=rarely,
        online=st.sampled_from((True, True, True, False)),
        proof=st.sampled_from(("lease", "lease", "fenced")),
    )


CHANGES = (
    "lost", "comes", "drain", "pause", "stop", "move", "best", "offline", "online",
    "demand", "priority", "owners", "apart", "delete", "limit",
)  # fmt: skip


@st.composite
def worlds(draw: st.DrawFn, *, alone: bool = False) -> World:
    """Return a cluster and a change. With `alone`, no group affects another one."""
    count = draw(st.integers(2, 5))
    one = st.integers(1, count)
    drawn = draw(st.lists(groups(count, alone=alone), min_size=1, max_size=6).map(tuple))
    return World(
        nodes=count,
        capacity=draw(st.integers(2, 6)),
        sites=tuple(draw(st.lists(st.sampled_from(("", "east", "west")), min_size=count, max_size=count))),
        drain_limit=0 if alone else draw(st.sampled_from((0, 0, 1))),
        late=draw(st.sampled_from((0, 0, 1, 2))),
        groups=drawn,
        change=draw(st.sampled_from(CHANGES)),
        node=draw(one),
        group=draw(st.integers(0, len(drawn) - 1)),
    )


def written(world: World) -> Cluster:
    """Return the cluster before the first decision."""
    cluster = Cluster(world.nodes)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c", drain_limit=world.drain_limit))
    for node in range(1, world.nodes + 1):
        spec = NodeSpec(node=node, name=f"n{node}", capacity={"ram": world.capacity}, site=world.sites[node - 1])
        cluster.put(f"{keys.SPEC_NODE}{node}", spec)
    if world.late:
        cluster.member(world.late, up=False)
    for number, drawn in enumerate(world.groups):
        name = f"g{number}"
        cluster.group(
            name,
            online=drawn.online,
            preferred_owners=drawn.preferred,
            auto_failback_type=drawn.failback,
            priority=drawn.priority,
            demand={"ram": drawn.demand} if drawn.demand else {},
            anti_affinity_class_names=("x",) if drawn.apart else (),
            anti_affinity_enforced=drawn.enforced,
            affinity_class_names=("y",) if drawn.together else (),
            affinity_enforced=drawn.enforced,
            spread_class_names=("z",) if drawn.spread else (),
            separation_level=drawn.level,
            locked_from_moving=drawn.locked,
            required_proof=drawn.proof,
        )
        cluster.resource(f"{name}a", name, possible_owners=tuple(sorted(drawn.possible)))
        cluster.resource(f"{name}b", name, depends_on=((f"{name}a",),))
    return cluster


def settled(world: World) -> Cluster:
    """Return the cluster when all nodes are up and nothing is left to do."""
    cluster = written(world)
    run_until_settled(cluster)
    if world.late and world.change != "comes":
        cluster.member(world.late, incarnation_id="b")
        run_until_settled(cluster)
    return cluster


@dataclass(frozen=True)
class Event:
    """One event: a decision, or an owner that stopped or started resources."""

    group: str
    what: str
    source: int
    target: int
    resources: tuple[str, ...] = ()
    cause: str = ""
    reasons: tuple[Reason, ...] = ()


def run_until_settled(cluster: Cluster, chance: random.Random | None = None) -> list[Event]:
    """Run the cluster until nothing changes any more. With `chance`, owners carry out commands late."""
    view = cluster.view
    coordinator = Coordinator(1, view, lambda: NOW.wall_s)
    history: list[Event] = []
    again: set[str] = set()
    cluster.dirty.everything = True  # a new coordinator examines all groups
    idle = 0
    while idle < 2:
        slow = chance if idle == 0 else None
        obeyed = run_owners(cluster, slow)
        history += obeyed
        touched = cluster.dirty.take(view.groups)
        request, decided, again = coordinator.assign(touched | again)
        before = dict(view.assignments)
        _allowed(view, [one.assignment for one in decided])
        if request is not None:
            for write in request.writes:
                assert isinstance(write, Put)
                cluster.revision += 1
                change = WatchEvent(write.key, write.value, cluster.revision)
                cluster.dirty.add(view.apply(StorePosition(1, cluster.revision), [change]))
            for one in decided:
                known = before.get(one.assignment.group)
                history += assignment_events(known.record if known is not None else None, one.assignment)
        idle = 0 if obeyed or request is not None else idle + 1
        if idle == 2 and remove_stopping_nodes(cluster, history):
            idle = 0
        assert len(history) < 500, "no end"
    return history


def _allowed(view: ClusterView, decided: list[Assignment]) -> None:
    """Check that each group goes only to a node that may run it at the time of the decision."""
    placement_state = PlacementState(view, NOW.wall_s)
    for made in decided:
        known, spec = view.assignments.get(made.group), view.groups[made.group].record
        may_continue = known is not None and known.record.owner == made.owner and made.phase == "run"
        if made.phase != "hold" and not may_continue:
            assert placement_violation(placement_state, spec, made.to or made.owner) is None, made
        placement_state.apply_assignment(spec, made)


def assignment_events(previous: Assignment | None, made: Assignment) -> list[Event]:
    """Return an assignment as the events that the forecast would name, without using the forecast."""
    group, reasons = made.group, made.reasons
    if previous is None:
        return [Event(group, "hold" if made.phase == "hold" else "place", 0, made.owner, (), made.cause, reasons)]
    if previous.number == made.number:
        new = reasons[len(previous.reasons) :]
        return [Event(group, "stay", made.owner, made.owner, (), made.cause, new)] if new else []
    if made.phase == "stop":
        return [Event(group, "move", made.owner, made.to, (), made.cause, reasons)]
    if made.phase == "hold":
        return [Event(group, "hold", previous.owner, made.owner, (), made.cause, reasons)]
    if previous.phase == "stop" and previous.to == made.owner:
        return []
    what = "stay" if previous.owner == made.owner else "move"
    return [Event(group, what, previous.owner, made.owner, (), made.cause, reasons)]


def remove_stopping_nodes(cluster: Cluster, history: list[Event]) -> bool:
    """Let nodes that are stopping end their resources and leave. Return True if the remaining nodes have a majority."""
    view = cluster.view
    stopping_nodes = [n for n in sorted(view.authority.up()) if view.node_intent(n).stopping]
    for node in stopping_nodes:
        incarnation_id = view.authority.members[node].record.incarnation
        for group, known in sorted(view.assignments.items()):
            status = view.group_status(known.record) if known.record.owner == node else None
            if status is not None and view.owner_is_up(known.record) and group in view.groups:
                up = tuple(sorted(r for r, f in status.resources.items() if f.state == "online"))
                history += [Event(group, "stop", node, node, up)] if up else []
        cluster.put(
            keys.member_key(node), MemberRecord(node=node, state="down", incarnation=incarnation_id, proof="released")
        )
    return bool(stopping_nodes) and has_majority(view)


def has_majority(view: ClusterView) -> bool:
    """Return True if more than half of the nodes are up. Every node votes in a random cluster."""
    return 2 * len(view.authority.up()) > len(view.nodes)


def run_owners(cluster: Cluster, chance: random.Random | None = None) -> list[Event]:
    """Let every living owner report the states that its resources should have. Return what stopped and started."""
    view = cluster.view
    found: list[Event] = []
    for group, known in sorted(view.assignments.items()):
        now, intent = known.record, view.intent(group)
        if not view.owner_is_up(now) or group not in view.groups:
            continue
        if chance is not None and chance.random() < 0.5:
            continue
        previous = view.group_status(now)
        last = view.facts.get((now.owner, group))
        same_incarnation = last is not None and last.record.incarnation == now.incarnation
        ran = (
            {r for r, f in last.record.resources.items() if f.state == "online"} if last and same_incarnation else set()
        )
        paused = view.node_intent(now.owner).paused
        states: dict[str, ResourceState] = {}
        for resource, spec in view.resources_of.get(group, {}).items():
            was = previous.resources[resource].state if previous is not None else "offline"
            may_continue = was == "online" or not paused
            run = now.phase == "run" and should_be_online(spec, intent) and may_continue
            states[resource] = "online" if run else "offline"
        status = GroupStatus(
            group=group,
            incarnation=now.incarnation,
            number=now.number,
            resources={r: ResourceStatus(state=s) for r, s in states.items()},
            stopped=now.phase != "run",
            intent=view.intents[group].revision,
            clear_failures=intent.clear_failures,
        )
        if status == previous:
            continue
        runs = {r for r, state in states.items() if state == "online"}
        if ran - runs:
            found.append(Event(group, "stop", now.owner, now.owner, tuple(sorted(ran - runs))))
        if runs - ran:
            found.append(Event(group, "start", now.owner, now.owner, tuple(sorted(runs - ran))))
        cluster.put(keys.group_status_key(now.owner, group), status)
    return found


def planned_writes(world: World, cluster: Cluster) -> list[tuple[str, Value | None]]:
    """Return what the change writes. None means that the key is deleted."""
    view, group = cluster.view, f"g{world.group}"
    intent, key = view.intent(group), keys.INTENT_GROUP + group
    spec, intent_key = view.groups[group].record, f"{keys.INTENT_NODE}{world.node}"
    match world.change:
        case "drain":
            return [(intent_key, NodeIntent(paused=True, drain="d"))]
        case "pause":
            return [(intent_key, NodeIntent(paused=True))]
        case "stop":
            return [(intent_key, NodeIntent(stopping=True))]
        case "move" | "best":
            move = GroupMoveRequest(id="m", to=world.node if world.change == "move" else 0)
            return [(key, replace(intent, move=move))]
        case "online" | "offline":
            on = world.change == "online"
            cleared = intent.clear_failures + on
            return [(key, replace(intent, persistent_state=on, clear_failures=cleared))]
        case "demand":
            return [(keys.SPEC_GROUP + group, replace(spec, demand={"ram": 5}))]
        case "priority":
            return [(keys.SPEC_GROUP + group, replace(spec, priority=2500))]
        case "apart":
            return [(keys.SPEC_GROUP + group, replace(spec, anti_affinity_class_names=("x",)))]
        case "owners":
            name = f"{group}a"
            return [(keys.SPEC_RESOURCE + name, replace(view.resources[name].record, possible_owners=(world.node,)))]
        case "delete":
            statuses = [keys.group_status_key(node, of) for node, of in view.facts if of == group]
            deleted_keys = (keys.SPEC_RESOURCE + f"{group}a", keys.SPEC_RESOURCE + f"{group}b", keys.SPEC_GROUP + group)
            return [(one, None) for one in (*deleted_keys, key, keys.ASSIGNMENT + group, *statuses)]
        case "limit":
            return [(f"{keys.SPEC_NODE}{world.node}", replace(view.nodes[world.node].record, capacity={"ram": 1}))]
        case "comes":
            if not world.late:
                return []
            record = MemberRecord(node=world.late, state="up", incarnation=f"{world.late}.b")
            return [(keys.member_key(world.late), record)]
        case _:
            incarnation_id = view.authority.members[world.node].record.incarnation
            lost = MemberRecord(node=world.node, state="down", incarnation=incarnation_id, proof="lease_over")
            return [(keys.member_key(world.node), lost)]


def bytes_of(writes: Iterable[tuple[str, Value | None]]) -> list[tuple[str, bytes | None]]:
    """Return the writes in the form that `ClusterView.imagine` takes."""
    return [(key, encode(value) if value is not None else None) for key, value in writes]


def write_all(cluster: Cluster, writes: Iterable[tuple[str, Value | None]]) -> None:
    """Write them in one transaction."""
    cluster.revision += 1
    made = [WatchEvent(key, value, cluster.revision) for key, value in bytes_of(writes)]
    cluster.dirty.add(cluster.view.apply(StorePosition(1, cluster.revision), made))


def final_states(view: ClusterView) -> dict[str, tuple[str, int, bool]]:
    """Return phase and owner of every group, and if any of its resources is online."""
    found: dict[str, tuple[str, int, bool]] = {}
    for group, known in view.assignments.items():
        status = view.group_status(known.record) if view.owner_is_up(known.record) else None
        online = status is not None and any(f.state == "online" for f in status.resources.values())
        found[group] = (known.record.phase, known.record.owner, online)
    return found
