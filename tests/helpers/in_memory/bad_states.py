"""The ways in which the group `web` of a node in memory can stop working. It runs the resource `site` on node1."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable
from typing import Final, NamedTuple

from in_memory.node_in_memory import NodeInMemory

from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.resources.workload import ResourceState, ResourceStatus

ERROR: Final = "the program exited with status 1"
LOG: Final = ("reading /etc/site.conf", "line 12: unknown option <listne>", "giving up")


async def _report(world: NodeInMemory, state: ResourceState, detail: str) -> None:
    group = world.group_id("web")
    site = next(one for one in world.view.resources_of[group].values() if one.name == "site")
    status = ResourceStatus(state=state, detail=detail, last_failure=detail, exhausted=True, restarts=3, failures=4)
    known = world.view.facts[1, group].record
    await world.put((keys.group_status_key(1, group), replace(known, resources={**known.resources, site.id: status})))
    directory = world.signer._file_paths.log
    directory.mkdir(parents=True, exist_ok=True)
    lines = ({"timestamp": world.wall_time(), "level": "info", "resource": site.id, "text": text} for text in LOG)
    stamped = ({**line, "timestamp": f"{line['timestamp'][:19]}.{n}Z"} for n, line in enumerate(lines))
    (directory / "service.log").write_text("".join(f"{json.dumps(line)}\n" for line in stamped))


async def _down(world: NodeInMemory, node: int) -> None:
    record = MemberRecord(node=node, state="down", incarnation=f"{node}.a", proof="lease_over")
    await world.put((keys.member_key(node), record))


async def _to_node2(world: NodeInMemory) -> None:
    await world.assign("web", 2, 2)
    await world.report_desired_states("web")


async def _failed(world: NodeInMemory) -> None:
    await _report(world, "failed", ERROR)


async def _stuck(world: NodeInMemory) -> None:
    await _report(world, "unable_to_stop", "process 812 hangs in the kernel")


async def _on_hold(world: NodeInMemory) -> None:
    site = next(one for one in world.view.resources_of[world.group_id("web")].values() if one.name == "site")
    await world.put((keys.SPEC_RESOURCE + site.id, replace(site, possible_owners=(2,))))
    await _down(world, 2)
    await world.assign("web", 1, 2, phase="hold", previous_owner=2, cause="node_lost")
    await world.report_states("web", {one.name: "offline" for one in world.view.resources_of[site.group].values()})


async def _suspended(world: NodeInMemory) -> None:
    await _to_node2(world)
    world.view.observed = replace(world.view.observed, suspended_nodes=frozenset({2}), lapsed_nodes=frozenset({2}))
    world.view.observed = replace(world.view.observed, suspended_groups=frozenset({world.group_id("web")}))


async def _node_down(world: NodeInMemory) -> None:
    group = world.view.groups[world.group_id("web")].record
    await world.put((keys.SPEC_GROUP + group.id, replace(group, required_proof="fenced")))
    await _to_node2(world)
    await _down(world, 2)


async def _no_majority(world: NodeInMemory) -> None:
    world.age_s = 42.0


class BadState(NamedTuple):
    """How a test causes a state, and what people must then find in the red box of the group."""

    cause: Callable[[NodeInMemory], Awaitable[None]]
    words: str
    button: str


BAD_STATES: Final = {
    "failed": BadState(_failed, ERROR, "/groups/web/start"),
    "does not stop": BadState(_stuck, "does not stop", "/resources/web%2Fsite/change"),
    "on hold": BadState(_on_hold, "node2 is down", "/resources/web%2Fsite/change"),
    "suspended": BadState(_suspended, "lease", "/nodes/node2"),
    "node down": BadState(_node_down, "node2 is down", "/nodes/node2/confirm-off"),
    "no majority": BadState(_no_majority, "has no majority", "/quorum"),
}
