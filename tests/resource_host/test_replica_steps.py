"""The steps of a replica in its resource host, while the resource comes online."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from pathlib import Path
from typing import ClassVar

from in_memory.quiet_host import QuietHost

from quorate.model.base import encode
from quorate.model.resources.resource_type import Manifest
from quorate.resource_host.lifecycle import phases
from quorate.resource_host.lifecycle.instance import Instance
from quorate.resource_host.lifecycle.replica import Remembered
from quorate.runtime.overriding import override
from quorate.sdk.replicated_type import Promotion, Replica, ReplicaPosition, ReplicatedType
from quorate.wire.host_channel import Open, ReplicaStep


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
    host.replica_folder = tmp_path
    instance = Instance(Open("r", "t", "r", {}), Recording, {}, host)
    await instance.open()
    kind, replica = instance._type, instance.replica
    assert isinstance(kind, Recording)
    assert replica is not None
    while not host.replicas:
        host.moved.clear()
        await host.moved.wait()  # until the first report, the replica itself uses the type
    instance.token, instance.promotion = 3, Promotion(1, (), 0)
    instance.handle_event(phases.OnlineWanted())
    await kind.probed.wait()
    replica.take(ReplicaStep("r", 2, "seal"))
    for _ in range(10):
        await asyncio.sleep(0)
    assert replica._step is None  # the step waits for the type now
    kind.may_continue.set()
    await kind.leads.wait()
    assert kind.calls == ["online"]
    await instance.close()


async def test_sealed_replica_is_ended_with_the_lease(tmp_path: Path) -> None:
    """After a restart of its node, a replica is sealed before it follows anybody. That starts its programs, too."""
    host = QuietHost()
    host.replica_folder = tmp_path
    instance = Instance(Open("r", "t", "r", {}), Recording, {}, host)
    await instance.open()
    assert instance.replica is not None
    assert isinstance(instance._type, Recording)
    instance.replica.take(ReplicaStep("r", 2, "seal"))
    while not host.replicas or host.replicas[-1].number < 2:
        host.moved.clear()
        await host.moved.wait()
    await instance.end_standby()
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
    host.replica_folder = tmp_path
    host.replica_file("r").write_bytes(encode(Remembered(number=2, complete=True, data="data")))
    instance = Instance(Open("r", "t", "r", {}), WithoutData, {}, host)
    await instance.open()
    while not host.replicas:
        host.moved.clear()
        await host.moved.wait()
    assert (host.replicas[-1].data, host.replicas[-1].complete) == ("data", False)
    await instance.close()


async def test_former_primary_uses_the_properties_that_changed_while_it_was_online(tmp_path: Path) -> None:
    host = QuietHost()
    host.replica_folder = tmp_path
    spec = Open("r", "t", "r", {})
    instance = Instance(spec, Recording, {"port": 1}, host)
    await instance.open()
    assert isinstance(instance._type, Recording)
    instance._type.may_continue.set()
    instance.token, instance.promotion = 3, Promotion(1, (), 0)
    instance.handle_event(phases.OnlineWanted())
    await instance._type.leads.wait()
    instance.change(spec, {"port": 2})
    assert instance.properties == {"port": 1}
    instance.handle_event(phases.EndWanted("moved"))
    await instance.offline_event.wait()
    assert instance.properties == {"port": 2}
    instance.change(spec, {"port": 3})
    instance.handle_event(phases.OnlineWanted())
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
    host.replica_folder = tmp_path
    instance = Instance(Open("r", "t", "r", {}), Troubled, {}, host)
    await instance.open()
    assert instance.replica is not None
    assert isinstance(instance._type, Troubled)
    for number in (1, 2, 3):
        while len(host.replicas) < number:
            host.moved.clear()
            await host.moved.wait()
        assert ("position" in instance._type.calls) == (number > 1)
        instance.replica.take(ReplicaStep("r", number, "seal"))
    assert host.replicas[0].has_data
    assert [report.problem[:15] for report in host.replicas[:3]] == ["", "", "a wrong setting"]
    assert len(host.replicas[2].problem) < 3_000, "the text goes into the cluster database"
    await instance.close()
