"""Run an OCF agent as a promotable clone: each node has one replica, and one of them is promoted.

Agents report no replication position. So the cluster database records which replicas were in sync with a primary most
recently, and these rank highest. The promotion score can only forbid a promotion. It says nothing about the data: the
previous primary has the highest one, and would win a switchover.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping
from typing import Final, override
from xml.etree import ElementTree as ET

from quorate.model.base import CorruptData, LocalValue, Value, decode, encode
from quorate.model.resources.agents import ocf_instance_name
from quorate.model.resources.properties import PropertyValue
from quorate.resources.ocf.agent import (
    PACEMAKER_SHIM_DIRECTORY,
    PROMOTE_PROPERTY,
    PROMOTED_EXIT_CODES,
    RUNNING_EXIT_CODES,
    OcfAgent,
    check_exit_code,
    failure_message,
)
from quorate.resources.progress import await_with_timeout, wait_with_progress
from quorate.runtime.tasks import start_supervised
from quorate.sdk.facilities import FacilityError
from quorate.sdk.replicated_type import Replica, ReplicaPosition, ReplicatedType
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, ResourceFailed, ResourceProblem

PACEMAKER_SHIM_TIMEOUT_MS: Final = 15_000
"""The timeout for the Pacemaker shims. They wait 10 s for a daemon that is restarting."""
MONITOR_INTERVAL_S: Final = 10.0
UNSYNCED_MONITOR_INTERVAL_S: Final = 1.0
ROLE_QUERY_INTERVAL_S: Final = 3.0
REPLICATION_START_TIMEOUT_S: Final = 60.0
SCORE_INFINITY: Final = 1_000_000
"""The promotion score that agents write as INFINITY."""
EMPTY_NOTIFY_ENV_VALUE: Final = " "
"""What Pacemaker passes for an empty list. Agents compare against this string."""


class ReplicationHistory(Value, frozen=True, kw_only=True):
    """When each node's replica last replicated from a primary. Stored in the cluster database."""

    until: dict[str, tuple[int, int]] = {}
    """By node name, a logical time: the primary's generation (which grows with each promotion), and how often the
    set of in-sync replicas had changed in that generation."""


class OcfReplica(OcfAgent, ReplicatedType):
    """One replica of a service that an OCF agent manages."""

    @override
    async def open(self) -> None:
        """Initialize the replica's in-memory state, without calling the agent."""
        self._is_primary = False
        self._primary: Replica | None = None
        self._follows = asyncio.Event()
        """Set once the agent has been notified of the primary, and permits a promotion of this replica."""
        self._score: int | None = None
        self._offset = 0
        """The replication offset at which the replica was detached from the last primary; 0 if unknown."""
        self._roles = CloneRoles()
        self._roles_until_s = 0.0
        self._followed = ReplicationHistory()
        self._monitor_task: asyncio.Task[None] | None = None

    @override
    async def probe(self) -> str:
        """Always return "" (no unmanaged service found), because a running service counts as this node's standby."""
        return ""

    # ---------------------------------------------------------------- standby

    @override
    async def has_data(self) -> bool:
        """Return False, because an agent cannot report data."""
        return False

    @override
    async def create(self) -> None:
        """Do nothing: the agent uses the existing data on this node, or initializes it on start if it can."""

    @override
    async def stand_by(self, primary: Replica | None) -> None:
        """Start the replica. Once the primary runs, call the agent's `notify` so that the replica follows it."""
        if self._monitor_task is not None and not self._monitor_task.done() and primary == self._primary:
            return
        await self._stop_monitor()
        await self._start_standby()
        self._primary = primary
        self._monitor_task = start_supervised(f"watch {self.context.resource_id}", self._monitor_loop)

    @override
    async def rebuild(self, primary: Replica) -> None:
        """Follow the primary, and wait until the agent permits a promotion of this replica."""
        await self.stand_by(primary)
        following = await_with_timeout(REPLICATION_START_TIMEOUT_S, self._follows.wait())
        try:
            await wait_with_progress(self.context, "waiting until the replica follows the primary", following)
        except TimeoutError:
            raise ResourceFailed("the replica does not follow the primary yet") from None

    @override
    async def seal(self) -> None:
        """Before a failover, run the replica as a standby with no primary assigned."""
        await self._stop_monitor()
        await self._start_standby()
        self._roles, self._primary = CloneRoles(), None
        await self._check_standby()
        self._offset = await self._detach()
        self._monitor_task = start_supervised(f"watch {self.context.resource_id}", self._monitor_loop)

    async def _detach(self) -> int:
        """Stop receiving changes, and return the final replication offset. An agent has no action for that."""
        return 0

    @override
    async def fits(self) -> bool:
        """Always return True: the cluster never needs to rebuild this replica, because the OCF agent resyncs it."""
        return True

    @override
    async def position(self) -> ReplicaPosition | None:
        """Return this replica's rank in the election of a primary, or None if the replica cannot be promoted."""
        if self._monitor_task is None and not self._is_primary:
            await self._read_followed()  # before the first start, no replica has followed a primary
            return None if self._followed.until else ReplicaPosition(self.context.resource_id, (0, 0))
        until = self._followed.until.get(self.context.node, (0, 0))
        if self._is_primary:
            return ReplicaPosition(self.context.resource_id, until)
        if self._score is None or self._score < 0 or (self._primary is not None and not self._follows.is_set()):
            return None  # the agent forbids a promotion, or does not know the primary yet
        # Hosts of 2.0 have their score in the third place. A rolling upgrade must be able to move groups off them.
        return ReplicaPosition(self.context.resource_id, (*until, SCORE_INFINITY, self._offset))

    async def _start_standby(self) -> None:
        if self._is_primary:
            await self.offline()
        if self._sandbox is None:
            try:
                check_exit_code("monitor", await self._start())
            except BaseException:
                await super().terminate()
                raise
            self._left_processes = False  # the monitor task notices if a replica exits

    async def _monitor_loop(self) -> None:
        reported = ""
        while True:
            try:
                if self._primary is None or self._follows.is_set():
                    await self._check_standby()
                elif await self._notify_promotion(self._primary.node):
                    await self._check_standby()
                    if self._may_be_promoted:
                        self._follows.set()
                reported = ""
            except (ResourceProblem, FacilityError) as problem:
                self._score = None
                if str(problem) != reported:
                    reported = str(problem)
                    self.context.log(f"the replica does not stand by: {reported}", level="warning")
            is_settled = self._may_be_promoted and (self._primary is None or self._follows.is_set())
            await asyncio.sleep(MONITOR_INTERVAL_S if is_settled else UNSYNCED_MONITOR_INTERVAL_S)

    async def _notify_promotion(self, node: str) -> bool:
        """Notify the agent of the new primary. Return False if `node` is not promoted yet."""
        self._roles = await self._query_roles()
        if self._roles.primary != node:
            return False
        if "notify" in self.metadata.actions:
            check_exit_code("notify", await self._call("notify"))
        return True

    @property
    def _may_be_promoted(self) -> bool:
        return self._score is not None and self._score >= 0

    async def _check_standby(self) -> None:
        if self._sandbox is None:
            await self._start_standby()
        monitor = await self._call("monitor")
        if monitor.exit_code in PROMOTED_EXIT_CODES:
            check_exit_code("demote", await self._call("demote"))
        elif monitor.exit_code not in RUNNING_EXIT_CODES:
            self._follows.clear()
            await super().terminate()  # the next check starts it again
            raise ResourceFailed(failure_message("monitor", monitor))
        self._score = await self._query_score()
        await self._read_followed()

    async def _stop_monitor(self) -> None:
        watch, self._monitor_task = self._monitor_task, None
        self._follows.clear()
        self._offset = 0
        if watch is not None:
            watch.cancel()
            await asyncio.wait({watch})

    # ---------------------------------------------------------------- primary

    @override
    async def online(self) -> None:
        """Promote the replica."""
        promotion = self.promotion
        if promotion is None:
            raise CannotComeOnlineAnywhere("the cluster has not chosen this replica as primary")
        await self._stop_monitor()
        await self._start_standby()
        check_exit_code("promote", await self._call("promote"))
        self._is_primary, self._primary = True, None
        self._roles, self._roles_until_s = CloneRoles(primary=self.context.node), 0.0
        await self._monitor(0)
        await self._read_followed()
        await self._write_followed((self.context.node,), (promotion.generation, 0))
        assert self._sandbox is not None
        self._left_processes = self._sandbox.running

    @override
    async def acknowledge_by(self, members: tuple[str, ...], copies: int) -> ReplicaPosition:
        """Record in the cluster database that the nodes `members` are in sync. Return this replica's position.

        `copies` is ignored, because the agent decides when a write is acknowledged.
        """
        generation, changes = self._followed.until[self.context.node]
        await self._write_followed((self.context.node, *members), (generation, changes + 1))
        return ReplicaPosition(self.context.resource_id, self._followed.until[self.context.node])

    @override
    async def followers(self) -> Mapping[str, tuple[int, ...]]:
        """Return the position of each standby that replicates from this primary, by node name."""
        return dict.fromkeys(await self._standbys_in_sync(), self._followed.until[self.context.node])

    async def _standbys_in_sync(self) -> tuple[str, ...]:
        now_s = asyncio.get_running_loop().time()
        if now_s >= self._roles_until_s:
            self._roles = await self._query_roles()
            self._roles_until_s = now_s + ROLE_QUERY_INTERVAL_S
        return self._roles.standbys

    @override
    async def offline(self) -> None:
        """Call `demote` if this is the primary, and then `stop`."""
        await self._stop_monitor()
        await super().offline()

    @override
    async def terminate(self) -> None:
        """Kill all processes of the replica."""
        await self._stop_monitor()
        self._is_primary, self._primary = False, None
        await super().terminate()

    @property
    @override
    def _promotes(self) -> bool:
        return self._is_primary

    # ---------------------------------------------------------------- cluster state

    async def _read_followed(self) -> None:
        stored = await self.context.stored_values.read(self._key)
        try:
            self._followed = (
                decode(stored, ReplicationHistory, self._key) if stored is not None else ReplicationHistory()
            )
        except CorruptData as problem:
            raise ResourceFailed(str(problem)) from problem

    async def _write_followed(self, nodes: tuple[str, ...], until: tuple[int, int]) -> None:
        followed = ReplicationHistory(until={**self._followed.until, **dict.fromkeys(nodes, until)})
        await self.context.stored_values.write(self._key, encode(followed))
        self._followed = followed

    @property
    def _key(self) -> str:
        return f"replicas/{self.context.resource_id}"

    async def _query_roles(self) -> CloneRoles:
        result = await self._run(
            (str(PACEMAKER_SHIM_DIRECTORY / "crm_mon"),),
            await self._environment("monitor", 0),
            PACEMAKER_SHIM_TIMEOUT_MS,
        )
        try:
            return _parse_roles(result.output, ocf_instance_name(self.context.resource_id))
        except ET.ParseError:
            raise ResourceFailed(f"the cluster does not say where the instances run: {result.error}") from None

    async def _query_score(self) -> int | None:
        argv = (str(PACEMAKER_SHIM_DIRECTORY / "crm_master"), "-l", "reboot", "-G", "-q")
        result = await self._run(argv, await self._environment("monitor", 0), PACEMAKER_SHIM_TIMEOUT_MS)
        text = result.output.strip()
        if result.exit_code != 0:
            return None
        if text.endswith("INFINITY"):
            return -SCORE_INFINITY if text.startswith("-") else SCORE_INFINITY
        return int(text) if re.fullmatch(r"[+-]?[0-9]{1,9}", text) else None

    @override
    @classmethod
    def _variables(
        cls, action: str, name: str, values: Mapping[str, PropertyValue], *, depth: int = 0, is_probe: bool = False
    ) -> dict[str, str]:
        return super()._variables(action, name, {**values, PROMOTE_PROPERTY: True}, depth=depth, is_probe=is_probe)

    @override
    async def _environment(self, action: str, depth: int, *, is_probe: bool = False) -> dict[str, str]:
        variables = notify_variables(
            self._roles, ocf_instance_name(self.context.resource_id), notify=action == "notify"
        )
        own = {f"OCF_RESKEY_{name}": value for name, value in variables.items()}
        return await super()._environment(action, depth, is_probe=is_probe) | own


class CloneRoles(LocalValue, kw_only=True):
    """The nodes on which the instances of a promotable clone run, by role."""

    primary: str = ""
    """The node of the promoted instance, or "" if there is none."""
    standbys: tuple[str, ...] = ()
    """The nodes whose replicas are in sync and follow the primary."""


def _parse_roles(status: str, resource: str) -> CloneRoles:
    places: dict[str, list[str]] = {}
    for element in ET.fromstring(status).iter("resource"):  # noqa: S314 - the service of this node has written it
        if element.get("id") == resource:
            nodes = [node.get("name", "") for node in element.iter("node")]
            places.setdefault(element.get("role", ""), []).extend(nodes)
    return CloneRoles(primary="".join(places.get("Promoted", ())[:1]), standbys=tuple(places.get("Unpromoted", ())))


def notify_variables(roles: CloneRoles, resource: str, *, notify: bool) -> Mapping[str, str]:
    """Return the `CRM_meta_notify_*` variables for an OCF action, without the prefix `OCF_RESKEY_`.

    As in Pacemaker, the variables list the nodes that run each role of the clone. With `notify`, they also describe a
    post-promote notification, the only kind that Quorate sends.
    """
    primaries = (roles.primary,) if roles.primary else ()
    nodes: dict[str, tuple[str, ...]] = {
        "active": (*primaries, *roles.standbys),
        "master": primaries,
        "slave": roles.standbys,
        "promote": primaries if notify else (),
        **dict.fromkeys(("start", "stop", "demote"), ()),
    }
    variables = {"CRM_meta_notify": "true"}
    if notify:
        variables |= {"CRM_meta_notify_type": "post", "CRM_meta_notify_operation": "promote"}
    for role, names in nodes.items():
        variables[f"CRM_meta_notify_{role}_uname"] = " ".join(names) or EMPTY_NOTIFY_ENV_VALUE
        variables[f"CRM_meta_notify_{role}_resource"] = " ".join(resource for _ in names) or EMPTY_NOTIFY_ENV_VALUE
    return variables
