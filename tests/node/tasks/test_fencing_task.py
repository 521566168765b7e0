"""The fencing task: which node is fenced, by which devices, in which order, and what is written about it."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import override

import pytest
from fakes.fencing_memory import MemoryAgents
from fakes.store_memory import Fault, MemoryClient, MemoryStore
from in_memory.task_context import GivenContext, logged
from loop_clock import virtual_time
from servers.vcenter import GUEST, running_vcenter

from quorate.adapters.encryption import Keyring, generate_key
from quorate.adapters.fencing import FenceAgentRunner
from quorate.core.authority.messages import Peer, PeerObservation
from quorate.core.authority.step_context import power_off_attestation_of
from quorate.core.authority.timings import DEFAULT_TIMINGS
from quorate.core.fencing.schedule import FENCE_RETRY_INTERVAL_S, SELF_FENCE_GRACE_S
from quorate.core.fencing.targets import FenceTarget, fence_levels, fence_targets, fencing_delay_s, level_fingerprint
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, encode, replace
from quorate.model.cluster.fencing import FOUND_OFF, FenceDevice, FenceHistory
from quorate.model.cluster.membership import CoordinatorRecord, JoinRequest, MemberRecord, SuspicionRecord
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.versions import SoftwareInfo
from quorate.model.records import Delete, Put, WatchEvent
from quorate.model.resources.proofs import ProofLevel
from quorate.model.resources.workload import Assignment, GroupSpec
from quorate.model.security.secret import fence_associated_data
from quorate.node.tasks.cluster.fencing import FencingTask
from quorate.ports.fencing import FenceAgentResult
from quorate.runtime.threads import in_thread

KEYS = generate_key()
TICK_S = 0.05
SUSPICION = SuspicionRecord(id="1.a.1", author=1, epoch=1)
BAD = FenceAgentResult(1, "no answer")


def device(name: str, plug: str = "7", **more: object) -> FenceDevice:
    return FenceDevice(name=name, agent="fence_ipdu", plugs={"3": plug}, **more)


@dataclass
class World:
    """Node 1 is the coordinator of three nodes. Node 3 is suspected."""

    devices: tuple[FenceDevice, ...]
    store: MemoryStore = field(default_factory=MemoryStore)
    view: ClusterView = field(default_factory=ClusterView)
    agents: MemoryAgents = field(default_factory=lambda: MemoryAgents(plugs={"7": True, "8": True}))
    heard: tuple[PeerObservation, ...] = ()
    secret_keys: Keyring = field(default_factory=lambda: Keyring(lambda: KEYS))

    async def begin(self) -> None:
        records: list[tuple[str, Value]] = [(keys.COORDINATOR, CoordinatorRecord(node=1, epoch=1))]
        for node in (1, 2, 3):
            records.append((f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"node{node}")))
            records.append((keys.member_key(node), MemberRecord(node=node, state="up", incarnation=f"{node}.a")))
        records += [(keys.SPEC_FENCE_DEVICE + one.name, one) for one in self.devices]
        await self.put(*records)
        await self.suspect()

    async def suspect(self, suspicion: str = SUSPICION.id) -> None:
        record = replace(SUSPICION, id=suspicion)
        await self.put((keys.member_key(3), MemberRecord(node=3, state="up", incarnation="3.a", suspicion=record)))

    async def put(self, *records: tuple[str, Value]) -> None:
        await self.store.client("others").commit((), [Put(key, encode(value)) for key, value in records])
        await self.look()

    async def look(self) -> None:
        """Bring the cache up to date."""
        snapshot = await self.store.client("watch").read(prefixes=[""])
        self.view.apply(
            snapshot.position, [WatchEvent(item.key, item.value, item.mod_revision) for item in snapshot.items]
        )

    def keeper(
        self, stepped: Callable[[], Awaitable[None]] | None = None, client: MemoryClient | None = None
    ) -> FencingTask:
        ticks = itertools.count()
        context = GivenContext(self.view, client or self.store.client("keeper"))
        context.timings, context.heard_nodes, context.wait_for_step = DEFAULT_TIMINGS, self.heard, stepped or self.look
        return FencingTask(context, self.agents, self.secret_keys, lambda: next(ticks) * TICK_S)

    async def fence(self, client: MemoryClient | None = None) -> bool:
        done = await self.keeper(client=client).fence(FenceTarget(3, "3.a", SUSPICION.id))
        await self.look()
        return done

    async def run(self, steps: int, each: Callable[[int], Awaitable[None]] | None = None) -> None:
        """Run the task for some steps of the daemon. `each` is called in each step, with the number of the step."""
        numbers, enough = itertools.count(1), asyncio.Event()

        async def stepped() -> None:
            number = next(numbers)
            await (each(number) if each is not None else self.look())
            if number == steps:
                enough.set()
            await in_thread(int)  # each call decrypts in a thread, so the steps must not outrun threads

        running = asyncio.create_task(self.keeper(stepped).run())
        await enough.wait()
        running.cancel()

    @property
    def history(self) -> FenceHistory:
        known = self.view.fence_histories.get(3)
        return known.record if known is not None else FenceHistory()


@asynccontextmanager
async def world(*devices: FenceDevice) -> AsyncIterator[World]:
    made = World(devices)
    await made.begin()
    yield made


async def test_successful_fencing_is_recorded_in_the_suspicion_and_in_the_history() -> None:
    async with world(device("ipmi")) as made:
        assert await made.fence()
        said = power_off_attestation_of(made.view.authority.members[3].record)
        assert said is not None
        assert (said.kind, said.by) == ("fenced", "ipmi")
        assert [(a.device, a.action, a.succeeded, a.by) for a in made.history.attempts] == [("ipmi", "off", True, 1)]
        assert made.agents.calls == [{"plug": "7", "port": "7", "nodename": "node3", "action": "off"}]


async def test_fencing_proof_is_written_after_repeated_failures_of_the_store() -> None:
    """The node is off, so the device is not called again. Without the proof, groups would wait for an operator."""
    async with world(device("ipmi")) as made:
        client = made.store.client("keeper")
        client.inject(None, Fault.UNAVAILABLE, *[Fault.NEVER_EXECUTED] * 9)  # None: the read before the call succeeds
        assert await made.fence(client)
        assert power_off_attestation_of(made.view.authority.members[3].record) is not None


async def test_fence_agent_gets_its_secret_and_the_history_names_an_unreadable_one() -> None:
    keys = Keyring(lambda: KEYS)
    pin = keys.seal("hush", fence_associated_data("ipmi", "pin"), "1")
    async with world(device("copied", secrets={"pin": pin}), device("ipmi", level=2, secrets={"pin": pin})) as made:
        assert await made.fence()
        assert [call["pin"] for call in made.agents.calls] == ["hush"]
        assert made.history.attempts[0].detail.startswith("pin of fence device copied cannot be read")


async def test_next_fencing_level_is_tried_if_one_device_of_a_level_fails() -> None:
    first = device("feed a", level=1, retries=1, action="reboot"), device("feed b", "8", level=1, retries=0)
    async with world(*first, device("storage", level=2)) as made:
        made.agents.answers = [FenceAgentResult(0), BAD]
        assert await made.fence()
        assert [(a.device, a.succeeded) for a in made.history.attempts] == [
            ("feed b", False), ("feed a", True), ("storage", True),
        ]  # fmt: skip
        assert {c["action"] for c in made.agents.calls} == {"off"}, "two feeds are never cycled one after the other"
        said = power_off_attestation_of(made.view.authority.members[3].record)
        assert said is not None
        assert said.by == "storage"


async def test_fencing_is_retried_and_no_proof_is_written_if_every_call_fails(
    capsys: pytest.CaptureFixture[str],
) -> None:
    async with world(device("ipmi", retries=2)) as made:
        made.agents.answers = [BAD, FenceAgentResult(None, "it took longer"), BAD]
        assert not await made.fence()
        assert [a.detail for a in made.history.attempts] == ["no answer", "it took longer", "no answer"]
        assert power_off_attestation_of(made.view.authority.members[3].record) is None
        assert "the cluster waits until its lease has expired" in logged(capsys)[-1]


@pytest.mark.parametrize(
    "now",
    [
        MemberRecord(node=3, state="up", incarnation="3.a"),
        MemberRecord(node=3, state="down", incarnation="3.a", proof="ended"),
    ],
    ids=["cleared", "stopped its resources"],
)
async def test_node_that_is_no_longer_suspected_is_not_fenced_although_the_cache_is_stale(now: MemberRecord) -> None:
    async with world(device("ipmi")) as made:
        await made.store.client("node3").commit((), [Put(keys.member_key(3), encode(now))])
        assert not await made.fence()
        assert made.agents.calls == []


async def test_node_that_clears_the_suspicion_during_the_call_is_not_recorded_as_fenced() -> None:
    async with world(device("ipmi")) as made:
        keeper = made.keeper()
        called = made.agents.call

        async def slow(agent: str, inputs: object, timeout_s: float, _: object) -> FenceAgentResult:
            await made.put((keys.member_key(3), MemberRecord(node=3, state="up", incarnation="3.a")))
            return await called(agent, inputs, timeout_s)

        made.agents.call = slow
        await keeper.fence(FenceTarget(3, "3.a", SUSPICION.id))
        await made.look()
        assert power_off_attestation_of(made.view.authority.members[3].record) is None


async def test_node_is_fenced_by_the_author_of_the_suspicion_or_by_the_coordinator() -> None:
    async with world(device("ipmi")) as made:
        assert fence_targets(made.view, 1, leads=False) == (FenceTarget(3, "3.a", SUSPICION.id),)
        assert fence_targets(made.view, 2, leads=False) == ()
        assert fence_targets(made.view, 2, leads=True) == (FenceTarget(3, "3.a", SUSPICION.id),)
        assert fence_levels(made.view, 2) == ()
        await made.fence()
        assert fence_targets(made.view, 1, leads=True) == ()  # the node is fenced already


async def test_failed_fencing_is_not_repeated_for_the_same_suspicion() -> None:
    async with world(device("ipmi", retries=0)) as made:
        made.agents.answers = [BAD]
        await made.run(50)
        assert len(made.agents.calls) == len(made.history.attempts) == 1


async def test_a_node_that_clears_the_suspicion_is_never_switched_off() -> None:
    """Only the heartbeats of the node are blocked. The node is alive, and is suspected again and again."""
    async with world(device("ipmi")) as made:

        async def suspect_and_clear(step: int) -> None:
            if step % 4 == 0:
                await made.put((keys.member_key(3), MemberRecord(node=3, state="up", incarnation="3.a")))
            elif step % 4 == 1:
                await made.suspect(f"1.a.{step}")

        await made.run(80, suspect_and_clear)
        assert made.agents.calls == []


async def test_fencing_waits_for_the_end_of_the_lease_if_heartbeats_are_blocked() -> None:
    async with world(device("ipmi")) as made:
        target = FenceTarget(3, "3.a", SUSPICION.id)
        assert fencing_delay_s(made.view, target, DEFAULT_TIMINGS) == 2 * DEFAULT_TIMINGS.store_commit_timeout_s
        made.view.observed = replace(made.view.observed, blocked_pairs=frozenset({(1, 3)}))
        assert fencing_delay_s(made.view, target, DEFAULT_TIMINGS) == DEFAULT_TIMINGS.lease_s
        assert fencing_delay_s(made.view, FenceTarget(3, "3.a", ""), DEFAULT_TIMINGS) == 0.0, "it is down already"


@pytest.mark.parametrize("sign", ["heartbeat", "request"])
async def test_a_machine_that_has_just_booted_is_not_switched_off(sign: str) -> None:
    """After a power cut of all nodes, the store still shows their old incarnations as up, and they are suspected."""
    async with world(device("ipmi")) as made:
        if sign == "heartbeat":
            made.heard = (PeerObservation(peer=Peer(3, ""), epoch=0, up=False, acting=False, silent=False),)
        else:
            await made.put((keys.join_request_key(3), JoinRequest(node=3, incarnation="3.b")))
        await made.run(50)
        assert made.agents.calls == []


@pytest.mark.parametrize(("part_of_grace", "is_on"), [(0.9, True), (1.2, False)])
async def test_node_that_is_stopping_its_agents_is_fenced_only_later(part_of_grace: float, *, is_on: bool) -> None:
    world = World((device("pdu"),), heard=(PeerObservation(Peer(3, "3.a"), 1, up=False, acting=False, silent=False),))
    await world.begin()
    await world.run(round(part_of_grace * SELF_FENCE_GRACE_S / TICK_S))
    assert world.agents.plugs["7"] is is_on


class SlowAgents(MemoryAgents):
    """Fence devices that refuse concurrent sessions. Each call takes longer than the lease."""

    in_session: bool = False
    refused: int = 0

    @override
    async def call(
        self, agent: str, inputs: Mapping[str, str], timeout_s: float, secrets: object = ()
    ) -> FenceAgentResult:
        if self.in_session:
            self.refused += 1
            return FenceAgentResult(1, "another user is logged in")
        self.in_session = True
        for _ in range(50):
            await asyncio.sleep(0)
        self.in_session = False
        return await super().call(agent, inputs, timeout_s)


DOWN = MemberRecord(node=3, state="down", incarnation="3.a", proof="lease_over")


async def owner_of_a_group(agents: MemoryAgents, *devices: FenceDevice, required_proof: ProofLevel = "fenced") -> World:
    made = World(devices, agents=agents)
    await made.begin()
    await made.put(
        (keys.SPEC_GROUP + "g", GroupSpec(id="g", name="g", required_proof=required_proof)),
        (keys.ASSIGNMENT + "g", Assignment(group="g", owner=3, incarnation="3.a", number=1)),
    )
    return made


async def declare_down_during_the_first_call(
    agents: SlowAgents, *devices: FenceDevice, required_proof: ProofLevel = "fenced"
) -> MemberRecord:
    """Fence node 3, which owns a group, for less time than a retry waits. Return its member record."""
    made = await owner_of_a_group(agents, *devices, required_proof=required_proof)

    async def step(_: int) -> None:
        if agents.in_session and made.view.authority.members[3].record.state == "up":
            await made.put((keys.member_key(3), DOWN))
        await made.look()

    await made.run(round(0.9 * FENCE_RETRY_INTERVAL_S / TICK_S), step)
    return made.view.authority.members[3].record


@pytest.mark.parametrize("plugs", [["7"], ["7", "8"]], ids=["one power supply", "two power supplies"])
async def test_fencing_that_outlasts_the_lease_goes_on_and_counts(plugs: list[str]) -> None:
    agents = SlowAgents(plugs=dict.fromkeys(plugs, True))
    record = await declare_down_during_the_first_call(agents, *(device(f"pdu{plug}", plug) for plug in plugs))
    assert (record.state, record.proof) == ("down", "fenced")
    assert ([call["plug"] for call in agents.calls], agents.refused) == (plugs, 0)


async def test_fencing_that_fails_after_the_lease_has_expired_begins_again() -> None:
    agents = SlowAgents(plugs={"7": True}, answers=[BAD])
    record = await declare_down_during_the_first_call(agents, device("pdu", retries=0))
    assert (record.proof, len(agents.calls), agents.refused) == ("fenced", 2, 0)


async def test_no_further_call_follows_the_end_of_the_lease_if_no_group_waits() -> None:
    agents = SlowAgents(plugs={"7": True}, answers=[BAD])
    record = await declare_down_during_the_first_call(agents, device("pdu", retries=1), required_proof="lease")
    assert (record.state, record.proof, agents.plugs) == ("down", "lease_over", {"7": True})


@pytest.mark.parametrize("incarnation", ["3.a", "3.b"], ids=["stops its resources", "has restarted"])
async def test_fencing_does_not_go_on_for_a_node_that_is_down_and_heard_again(incarnation: str) -> None:
    made = await owner_of_a_group(MemoryAgents(plugs={"7": True}), device("pdu"))
    await made.put((keys.member_key(3), DOWN))
    made.heard = (PeerObservation(Peer(3, incarnation), 1, up=False, acting=False, silent=False),)
    assert not await made.fence()
    assert made.agents.calls == []


async def test_node_is_fenced_again_if_it_has_survived_a_success_and_declares_itself_down() -> None:
    made = await owner_of_a_group(MemoryAgents(plugs={"7": True}), device("pdu"))

    async def step(_: int) -> None:
        if made.history.attempts and made.view.authority.members[3].record.state == "up":
            await made.put((keys.member_key(3), DOWN))
        await made.look()

    await made.run(100, step)
    assert (made.view.authority.members[3].record.proof, len(made.agents.calls)) == ("fenced", 2)


async def test_join_request_that_is_withdrawn_during_a_call_starts_no_second_call() -> None:
    agents = SlowAgents(plugs={"7": True})
    made, key = await owner_of_a_group(agents, device("pdu")), keys.join_request_key(3)
    await made.put((keys.member_key(3), DOWN))
    requests: list[Put | Delete] = [Put(key, encode(JoinRequest(node=3, incarnation="3.b"))), Delete(key)]

    async def step(_: int) -> None:
        if agents.in_session and requests:
            request = requests.pop(0)
            await made.store.client("node3").commit((), [request])
            snapshot = await made.store.client("watch").read(keys=[key])
            made.view.apply(
                snapshot.position, [WatchEvent(key, getattr(request, "value", None), snapshot.position.revision)]
            )
        await made.look()

    await made.run(100, step)
    assert (made.view.authority.members[3].record.proof, requests, agents.refused) == ("fenced", [], 0)


@pytest.mark.parametrize(
    ("agent", "is_on", "actions"),
    [
        ("fence_ipdu", True, ["off", "on"]),
        ("fence_ipdu", False, ["off"]),
        ("fence_xvm", True, ["status", "off", "on"]),
        ("fence_xvm", False, ["status", "off"]),
    ],
)
async def test_reboot_powers_on_only_what_it_has_powered_off(agent, is_on, actions):
    async with world(replace(device("pdu", action="reboot"), agent=agent)) as made:
        made.agents.installed, made.agents.plugs["7"] = {agent}, is_on
        assert await made.fence()
        assert [call["action"] for call in made.agents.calls] == actions
        assert power_off_attestation_of(made.view.authority.members[3].record).reason == ("" if is_on else FOUND_OFF)


@pytest.mark.slow
@pytest.mark.needs("fence-agents")
@pytest.mark.parametrize(
    ("state", "is_fenced", "operations"),
    [("SUSPENDED", False, []), ("POWERED_OFF", True, []), ("POWERED_ON", True, ["stop", "start"])],
)
async def test_real_agent_neither_resumes_a_suspended_guest_nor_proves_it_off(state, is_fenced, operations):
    with running_vcenter(state) as vcenter:
        settings = {"plugs": {"3": GUEST}, "parameters": vcenter.parameters, "action": "reboot", "retries": 0}
        made = World(
            (FenceDevice(name="vc", agent="fence_vmware_rest", **settings),), agents=FenceAgentRunner("/usr/sbin")
        )
        await made.begin()
        assert (await made.fence(), vcenter.operations) == (is_fenced, operations), made.history
    assert (power_off_attestation_of(made.view.authority.members[3].record) is not None) is is_fenced
    assert is_fenced or "only suspended" in made.history.attempts[0].detail


@pytest.mark.parametrize(
    ("changes", "counts_after_test"),
    [
        ({"agent": "fence_home_made"}, True),
        ({"agent": "fence_dummy"}, False),
        ({"agent": "fence_virsh", "parameters": {"missing_as_off": "1"}}, False),
    ],
)
async def test_stored_device_whose_agent_proves_nothing_is_not_called(changes, counts_after_test):
    level = (device("a"), replace(device("b", "8"), **changes))
    async with world(*level) as made:
        made.agents.installed.add(changes["agent"])
        assert not await made.fence()
        assert made.agents.calls == []
        await made.put((keys.fencing_history_key(3), FenceHistory(proven_ms={level_fingerprint(level, 3): 1})))
        assert await made.fence() is counts_after_test


class AgentThatNeedsTime(MemoryAgents):
    needs_s: float = 0.0

    @override
    async def call(self, agent, inputs, timeout_s, secrets=()):
        if inputs["action"] == "metadata":
            defaults = {"login_timeout": 5, "power_timeout": 60, "shell_timeout": 500}
            xml = "".join(f'<parameter name="{n}">\n<content default="{v}" /></parameter>' for n, v in defaults.items())
            return FenceAgentResult(0, output=f'<parameter name="delay"><content /></parameter>{xml}')
        await asyncio.sleep(min(self.needs_s, timeout_s))
        return FenceAgentResult(0 if self.needs_s < timeout_s else None)


@pytest.mark.parametrize(
    ("needs_s", "settings", "is_fenced"),
    [
        (64, {}, True),
        (66, {}, False),
        (99, {"parameters": {"power-timeout": "100"}}, True),
        (45, {"timeout_s": 40}, False),
    ],
)
async def test_default_timeout_grows_to_what_the_agent_allows_itself(needs_s, settings, is_fenced):
    made = World((device("cloud", retries=0, **settings),), agents=AgentThatNeedsTime(needs_s=needs_s))
    await made.begin()
    with virtual_time():
        assert await made.fence() is is_fenced


@pytest.mark.parametrize(
    ("is_virtual", "is_on", "waits"), [(True, False, True), (True, True, False), (False, False, False)]
)
@pytest.mark.usefixtures("in_virtual_time")
async def test_guest_that_is_found_off_counts_as_fenced_only_after_its_lease(is_virtual, is_on, waits):
    async with world(device("pdu")) as made:
        made.agents.plugs["7"] = is_on
        record = replace(made.view.authority.members[3].record, lease_ms=30_000, ending_ms=200)
        software = SoftwareInfo(is_virtual=is_virtual)
        await made.put((keys.member_key(3), record), (keys.node_status_key(3, "software"), software))

        async def stepped():
            await asyncio.sleep(1.0)
            await made.look()

        began = asyncio.get_running_loop().time()
        assert await made.keeper(stepped).fence(FenceTarget(3, "3.a", SUSPICION.id))
        assert (asyncio.get_running_loop().time() - began > 30.2) == waits
        await made.look()
        assert power_off_attestation_of(made.view.authority.members[3].record) is not None
