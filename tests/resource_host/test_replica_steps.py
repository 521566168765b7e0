"""The steps of a replica in its resource host, while the resource comes online."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from pathlib import Path
from typing import ClassVar, override

import pytest
from in_memory.quiet_host import QuietHost

from quorate.model.base import encode
from quorate.model.resources.replication import ReplicaDetails, ReplicaRequest
from quorate.model.resources.resource_type import Manifest
from quorate.resource_host.lifecycle import phases
from quorate.resource_host.lifecycle.instance import Instance
from quorate.resource_host.lifecycle.replica import SavedReplicaState
from quorate.sdk.replicated_type import Adoption, Promotion, Replica, ReplicaPosition, ReplicatedType
from quorate.sdk.resource_type import ResourceFailed
from quorate.wire import host_channel
from quorate.wire.host_channel import Open, ReplicaReport, ReplicaStep


class Recording(ReplicatedType):
    """A type that only records its calls."""

    manifest: ClassVar[Manifest] = Manifest(name="t", display_name="T", description="For tests.", is_replicated=True)

    @override
    async def open(self) -> None:
        self.calls: list[str] = []
        self.probed, self.may_continue, self.leads = asyncio.Event(), asyncio.Event(), asyncio.Event()

    @override
    async def probe(self) -> str:
        self.probed.set()
        await self.may_continue.wait()
        return ""

    @override
    async def online(self) -> None:
        self.calls.append("online")

    @override
    async def seal(self) -> None:
        self.calls.append("seal")

    @override
    async def position(self) -> ReplicaPosition | None:
        return ReplicaPosition("data", (1, 1))

    @override
    async def followers(self) -> Mapping[str, tuple[int, ...]]:
        self.leads.set()  # only a primary is asked, and only after all earlier steps
        return {}

    @override
    async def acknowledge_by(self, members: tuple[str, ...], copies: int) -> ReplicaPosition:
        return ReplicaPosition("data", (1, 1))

    @override
    async def fits(self) -> bool:
        return True

    @override
    async def is_alive(self) -> bool:
        return True

    @override
    async def has_data(self) -> bool:
        return True

    @override
    async def create(self) -> None: ...

    @override
    async def stand_by(self, primary: Replica | None) -> None: ...

    @override
    async def rebuild(self, primary: Replica) -> None: ...

    @override
    async def offline(self) -> None: ...

    @override
    async def terminate(self) -> None:
        self.calls.append("terminate")


async def test_step_that_waited_longer_than_a_promotion_does_not_end_the_new_primary(tmp_path: Path) -> None:
    host = QuietHost()
    host.replica_directory = tmp_path
    instance = Instance(Open("r", "t", "r", {}), Recording, {}, host)
    await instance.open()
    kind, replica = instance._type, instance.replica
    assert isinstance(kind, Recording)
    assert replica is not None
    while not host.replicas:
        host.moved.clear()
        await host.moved.wait()  # until the first report, the replica itself uses the type
    instance.token, instance.promotion = 3, Promotion(1, (), 0)
    instance.handle_event(phases.OnlineRequested())
    await kind.probed.wait()
    replica.submit(ReplicaStep("r", 2, "seal"))
    for _ in range(10):
        await asyncio.sleep(0)
    assert replica._step is None  # the step waits for the type now
    kind.may_continue.set()
    await kind.leads.wait()
    assert kind.calls == ["online"]
    await instance.close()


async def test_sealed_replica_is_stopped_with_the_lease(tmp_path: Path) -> None:
    """After a restart of its node, a replica is sealed before it follows anybody. That starts its programs, too."""
    host = QuietHost()
    host.replica_directory = tmp_path
    instance = Instance(Open("r", "t", "r", {}), Recording, {}, host)
    await instance.open()
    assert instance.replica is not None
    assert isinstance(instance._type, Recording)
    instance.replica.submit(ReplicaStep("r", 2, "seal"))
    while not host.replicas or host.replicas[-1].number < 2:
        host.moved.clear()
        await host.moved.wait()
    await instance.terminate_standby()
    assert instance._type.calls == ["seal", "terminate"]
    await instance.close()


class WithoutData(Recording):
    """A replica whose data were deleted after they were created."""

    @override
    async def position(self) -> ReplicaPosition | None:
        return None

    @override
    async def fits(self) -> bool:
        return False


async def test_replica_whose_data_are_missing_is_reported_as_incomplete(tmp_path: Path) -> None:
    host = QuietHost()
    host.replica_directory = tmp_path
    host.replica_file("r").write_bytes(encode(SavedReplicaState(number=2, complete=True, data="data")))
    instance = Instance(Open("r", "t", "r", {}), WithoutData, {}, host)
    await instance.open()
    while not host.replicas:
        host.moved.clear()
        await host.moved.wait()
    assert (host.replicas[-1].data, host.replicas[-1].complete) == ("data", False)
    await instance.close()


async def test_previous_primary_uses_the_properties_that_changed_while_it_was_online(tmp_path: Path) -> None:
    host = QuietHost()
    host.replica_directory = tmp_path
    spec = Open("r", "t", "r", {})
    instance = Instance(spec, Recording, {"port": 1}, host)
    await instance.open()
    assert isinstance(instance._type, Recording)
    instance._type.may_continue.set()
    instance.token, instance.promotion = 3, Promotion(1, (), 0)
    instance.handle_event(phases.OnlineRequested())
    await instance._type.leads.wait()
    instance.update_spec(spec, {"port": 2})
    assert instance.properties == {"port": 1}
    instance.handle_event(phases.TerminateRequested("moved"))
    await instance.offline_event.wait()
    assert instance.properties == {"port": 2}
    instance.update_spec(spec, {"port": 3})
    instance.handle_event(phases.OnlineRequested())
    assert instance.properties == {"port": 3}
    await instance.close()


class Troubled(Recording):
    """A replica that cannot say what it has."""

    @override
    async def position(self) -> ReplicaPosition | None:
        self.calls.append("position")
        return None

    @override
    def problem(self) -> str:
        return "a wrong setting" + ", as a client says" * 5_000


async def test_new_replica_reports_data_without_using_them_and_then_a_lasting_problem(tmp_path: Path) -> None:
    host = QuietHost()
    host.replica_directory = tmp_path
    instance = Instance(Open("r", "t", "r", {}), Troubled, {}, host)
    await instance.open()
    assert instance.replica is not None
    assert isinstance(instance._type, Troubled)
    for number in (1, 2, 3):
        while len(host.replicas) < number:
            host.moved.clear()
            await host.moved.wait()
        assert ("position" in instance._type.calls) == (number > 1)
        instance.replica.submit(ReplicaStep("r", number, "seal"))
    assert host.replicas[0].has_data
    assert [report.problem[:15] for report in host.replicas[:3]] == ["", "", "a wrong setting"]
    assert len(repr(host.known_secrets.mask_report(host.replicas[2]))) < 3_000, (
        "the text goes into the cluster database"
    )
    await instance.close()


class Copying(Recording):
    """A replica whose resync from node `lost` never ends, and that cannot start following the node `large`."""

    source = ""

    @override
    async def fits(self) -> bool:
        return self.source != "hasty"  # this primary has removed what its new resync needs

    @override
    async def stand_by(self, primary: Replica | None) -> None:
        self.calls.append("stand_by")
        if primary is not None and primary.node == "large":
            raise ResourceFailed("no memory")

    @override
    async def rebuild(self, primary: Replica) -> None:
        self.calls.append("rebuild")
        self.source = primary.node
        if primary.node == "lost":
            await asyncio.Event().wait()

    @override
    def details(self) -> ReplicaDetails:
        return ReplicaDetails(progress="half" if self.calls[-1:] == ["rebuild"] else "")


@contextlib.asynccontextmanager
async def copying(directory: Path) -> AsyncIterator[tuple[Callable[..., Awaitable[ReplicaReport]], list[str]]]:
    """Return a function that gives a step to a whole replica and waits for a report, and the calls of the type."""
    host = QuietHost()
    host.replica_directory = directory
    if not host.replica_file("r").exists():
        host.replica_file("r").write_bytes(encode(SavedReplicaState(number=2, complete=True, data="data")))
    instance = Instance(Open("r", "t", "r", {}), Copying, {}, host)
    await instance.open()
    assert isinstance(instance._type, Copying)

    async def next_report() -> ReplicaReport:
        host.replicas.clear()
        while not host.replicas:
            host.moved.clear()
            await host.moved.wait()
        return host.replicas[-1]

    async def take(step: ReplicaStep) -> ReplicaReport:
        assert instance.replica is not None
        instance.replica.submit(step)
        return await next_report()

    await next_report()
    try:
        yield take, instance._type.calls
    finally:
        await instance.close()


async def test_replica_restarts_once_for_a_request_also_if_its_host_restarts(tmp_path: Path) -> None:
    step = ReplicaStep("r", 2, "follow", "n1", request=ReplicaRequest(id="a", number=2))
    for expected in (["terminate", "stand_by"], ["stand_by"]):
        async with copying(tmp_path) as (take, calls):
            assert (await take(step)).request == "a"
            assert calls == expected


async def test_restart_that_fails_is_reported_as_a_stall_with_its_request(tmp_path: Path) -> None:
    request = ReplicaRequest(id="a", number=2)
    async with copying(tmp_path) as (take, _):
        reports = [await take(ReplicaStep("r", 2, "follow", primary, request=request)) for primary in 3 * ["large"]]
        reports.append(await take(ReplicaStep("r", 2, "follow", "n1", request=request)))
    assert [(one.request, one.details.stall) for one in reports] == [("", ""), ("", ""), ("a", "no memory"), ("a", "")]


async def test_replica_keeps_its_data_for_a_failover_until_its_requested_resync_begins(tmp_path: Path) -> None:
    step = ReplicaStep("r", 2, "follow", "n1", request=ReplicaRequest(id="a", number=2, rebuilds=True))
    async with copying(tmp_path) as (take, calls):
        for _ in range(2):  # a new daemon repeats the step
            report = await take(step)
            assert (report.fits, report.complete, report.request, calls) == (False, True, "", ["terminate"])
        report = await take(ReplicaStep("r", 3, "seal"))
        assert (report.fits, report.complete) == (True, True)
        await take(ReplicaStep("r", 4, "follow", "n1", request=ReplicaRequest(id="b", number=4, rebuilds=True)))
        report = await take(ReplicaStep("r", 4, "rebuild", "n1"))
        assert (report.fits, report.complete, report.request) == (True, True, "b")


async def test_request_to_discard_unknown_data_is_done_with_the_first_resync(tmp_path: Path) -> None:
    request = ReplicaRequest(id="a", number=2, rebuilds=True)
    async with copying(tmp_path) as (take, _):
        assert (await take(ReplicaStep("r", 2, "rebuild", "n1", request=request))).request == "a"
        assert (await take(ReplicaStep("r", 2, "follow", "n1", request=request))).fits, "no second resync"


@pytest.mark.slow
async def test_resync_reports_its_progress_and_ends_when_its_primary_is_replaced(tmp_path: Path) -> None:
    async with copying(tmp_path) as (take, calls):
        assert (await take(ReplicaStep("r", 2, "rebuild", "lost"))).details.progress == "half"
        report = await take(ReplicaStep("r", 3, "seal"))
        assert (report.number, report.complete, calls) == (3, False, ["rebuild", "terminate", "seal"])


class Unanswering(Recording):
    """A primary that cannot say who follows it."""

    @override
    async def followers(self) -> Mapping[str, tuple[int, ...]]:
        raise ResourceFailed("no answer")


async def test_primary_that_does_not_respond_keeps_its_members(tmp_path: Path) -> None:
    """Otherwise the cluster records that the primary works alone, and no replica may take over when it fails."""
    host = QuietHost()
    host.replica_directory = tmp_path
    host.replica_file("r").write_bytes(encode(SavedReplicaState(number=2, complete=True, data="data")))
    instance = Instance(Open("r", "t", "r", {}), Unanswering, {}, host)
    await instance.open()
    assert isinstance(instance._type, Recording)
    instance._type.may_continue.set()
    instance.token, instance.promotion = 3, Promotion(1, ("node2",), 1)
    instance.handle_event(phases.OnlineRequested())
    while len(reports := [one for one in host.replicas if one.since is not None]) < 2:
        host.moved.clear()
        await host.moved.wait()
    assert [one.followers for one in reports] == [{"node2": ()}] * 2
    assert len([line for _, line in host.logged if "no answer" in line]) == 1
    await instance.close()


class Adopting(Recording):
    """A replica that can use other data."""

    @override
    async def adopt_data(self, adoption: Adoption) -> tuple[str, int]:
        self.calls.append(adoption.folder)
        return "data", 7


async def test_data_are_adopted_once_also_if_the_host_restarts(tmp_path: Path) -> None:
    for expected in (["/new"], []):
        host = QuietHost()
        host.replica_directory = tmp_path
        instance = Instance(Open("r", "t", "r", {}), Adopting, {}, host)
        await instance.open()
        assert instance.replica is not None
        assert isinstance(instance._type, Adopting)
        instance.replica.submit(ReplicaStep("r", 2, "adopt", adoption=host_channel.Adoption(1, "/new")))
        while instance.replica._step is not None or not host.replicas or not host.replicas[-1].adoption:
            host.moved.clear()
            await host.moved.wait()
        assert (host.replicas[-1].used_generation, host.replicas[-1].complete) == (7, True)
        assert instance._type.calls == expected
        await instance.close()


async def test_new_resync_is_reported_as_fitting_once_so_the_daemon_can_order_the_next(tmp_path: Path) -> None:
    async with copying(tmp_path) as (take, _):
        report = await take(ReplicaStep("r", 3, "rebuild", primary="hasty"))
        assert (report.complete, report.fits) == (True, True)
        assert not (await take(ReplicaStep("r", 3, "follow", primary="hasty"))).fits
