"""The daemon's connection to one resource host: commands become messages, and reports become states."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest

from quorate.core.group_run import BringOnline, ForceOffline, TakeOffline, UpdateSpec
from quorate.model.base import replace
from quorate.model.resources.workload import ResourceSpec
from quorate.node.daemon.decisions.outputs import SHARED_HOST_NAME, resource_host_name
from quorate.node.daemon.host_connection import HostConnection, ResourceContext, build_open_message
from quorate.wire import host_channel as channel

WEB = ResourceSpec(
    id="3f6e1c2a-web", name="web", type="generic_application", group="g", stored_properties={"command": "serve"}
)
OTHER = ResourceSpec(id="77aa00bb-db", name="db", type="generic_application", group="g")


def state(resource: str, word: str, detail: str = "") -> channel.StateReport:
    return channel.StateReport(resource, 1, channel.ReportedState(word), detail, 1.0)


def inventory(*states: channel.StateReport) -> channel.InventoryReport:
    return channel.InventoryReport(SHARED_HOST_NAME, 1, states, {})


class Host:
    """A resource host, with the commands that it received, and what the daemon learned from its reports."""

    def __init__(self, directory: Path) -> None:
        self.path = directory / f"{SHARED_HOST_NAME}.sock"
        self.heard: list[channel.ResourceHostCommand] = []
        self.seen: list[tuple[str, str, str]] = []
        self.lost: list[str] = []
        self.inventories: list[tuple[str, frozenset[str]]] = []
        self.logged: list[tuple[str, str, str]] = []
        self.connection = HostConnection(
            SHARED_HOST_NAME,
            directory,
            lambda *what: self._happened(self.seen.append, what[:3]),
            lambda host: self._happened(self.lost.append, host),
            lambda *what: self._happened(self.inventories.append, what),
            lambda *what: self._happened(self.logged.append, what),
        )
        self.writer: asyncio.StreamWriter | None = None
        self.handlers: set[asyncio.Task[None]] = set()
        self._news = asyncio.Condition()
        self._background: set[asyncio.Task[None]] = set()

    def _happened[T](self, keep: Callable[[T], None], what: T) -> None:
        keep(what)
        task = asyncio.ensure_future(self._tell())
        self._background.add(task)
        task.add_done_callback(self._background.discard)

    async def _tell(self) -> None:
        async with self._news:
            self._news.notify_all()

    async def until(self, so: Callable[[], bool]) -> None:
        """Wait until the condition is true."""
        async with asyncio.timeout(60), self._news:
            await self._news.wait_for(so)

    async def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        handler = asyncio.current_task()
        assert handler is not None
        self.handlers.add(handler)
        self.writer = writer
        await self._tell()
        decoder = channel.command_decoder()
        with suppress(ConnectionError):
            while data := await reader.read(65536):
                self.heard += decoder.feed(data)
                await self._tell()
        writer.close()
        with suppress(ConnectionError):
            await writer.wait_closed()

    def say(self, *reports: channel.ResourceHostReport) -> None:
        assert self.writer is not None
        for report in reports:
            self.writer.write(channel.encode(report))

    async def hang_up(self) -> None:
        assert self.writer is not None
        self.writer.close()
        self.writer = None


@asynccontextmanager
async def connected(
    directory: Path, *, before: Callable[[HostConnection], None] = lambda connection: None
) -> AsyncIterator[Host]:
    """Start a host and connect the daemon to it. `before` is called while there is no connection yet."""
    host = Host(directory)
    before(host.connection)
    async with await asyncio.start_unix_server(host.accept, host.path):
        running = asyncio.create_task(host.connection.run())
        try:
            await host.until(lambda: host.writer is not None)
            yield host
        finally:
            running.cancel()
            await asyncio.gather(running, return_exceptions=True)
            host.connection._drop()
            await asyncio.gather(*host.handlers)


def test_resource_with_a_separate_monitor_shares_its_host_with_no_other() -> None:
    assert resource_host_name(WEB) == resource_host_name(OTHER) == SHARED_HOST_NAME
    assert resource_host_name(replace(WEB, separate_monitor=True)) == "own-3f6e1c2a"
    assert resource_host_name(replace(OTHER, separate_monitor=True)) == "own-77aa00bb"


def test_open_message_contains_the_specification_the_group_and_dependencies() -> None:
    spec = ResourceSpec(
        id="i", name="n", type="t", group="g", stored_properties={"a": 1}, looks_alive_poll_interval_ms=1,
        is_alive_poll_interval_ms=2, pending_timeout_ms=3, deadlock_timeout_ms=4,
    )  # fmt: skip
    assert build_open_message(spec) == channel.Open("i", "t", "n", {"a": 1}, 1, 2, 3, 4, group_id="g")
    related_names = ResourceContext("web", {"p": "disk"})
    opened = build_open_message(spec, related_names)
    assert (opened.group, opened.depends_on) == ("web", {"p": "disk"})


async def test_host_inventory_shows_which_resources_run(tmp_path: Path) -> None:
    async with connected(tmp_path) as host:
        assert host.connection.running == frozenset()
        host.say(inventory(state(WEB.id, "online", "since yesterday"), state(OTHER.id, "offline")))
        await host.until(lambda: len(host.seen) == 2)
        assert host.seen == [(WEB.id, "online", "since yesterday"), (OTHER.id, "offline", "")]
        assert host.connection.running == {WEB.id}
        host.say(state(WEB.id, "failed"))
        await host.until(lambda: host.connection.running == frozenset())


async def test_resource_is_opened_once_and_again_after_its_specification_changed(tmp_path: Path) -> None:
    changed = ResourceSpec(id=WEB.id, name="web", type=WEB.type, group="g", stored_properties={"command": "other"})
    async with connected(tmp_path) as host:
        for spec, token in ((WEB, 1), (WEB, 2), (changed, 3)):
            host.connection.send(BringOnline(spec, token))
        await host.until(lambda: len(host.heard) == 5)
        assert host.heard == [
            build_open_message(WEB),
            channel.Online(WEB.id, 1),
            channel.Online(WEB.id, 2),
            build_open_message(changed),
            channel.Online(WEB.id, 3),
        ]


async def test_maintenance_of_a_resource_is_sent_to_its_host_only_once(
    tmp_path: Path,
) -> None:
    kept = build_open_message(WEB, maintained=True)
    async with connected(tmp_path) as host:
        host.say(inventory(state(WEB.id, "online")))
        await host.until(lambda: host.connection.has_reported)
        host.connection.send(UpdateSpec(WEB, maintained=True))
        host.connection.send(UpdateSpec(WEB, maintained=True))
        host.say(replace(state(WEB.id, "online"), maintained=True))
        await host.until(lambda: len(host.seen) == 2)
        host.connection.send(UpdateSpec(WEB))
        host.connection.send(TakeOffline(WEB.id, 1, "request"))
        await host.until(lambda: len(host.heard) == 2)
        assert host.heard == [kept, channel.Offline(WEB.id, 1)]
        host.say(state(WEB.id, "offline"))
        await host.until(lambda: len(host.seen) == 3)
        host.connection.send(BringOnline(WEB, 1))
        await host.until(lambda: len(host.heard) == 4)
        assert host.heard[2:] == [build_open_message(WEB), channel.Online(WEB.id, 1)]


async def test_running_resource_stays_online_if_its_host_refuses_a_changed_property(tmp_path: Path) -> None:
    async with connected(tmp_path) as host:
        host.say(inventory(state(WEB.id, "online")))
        await host.until(lambda: host.connection.has_reported)
        host.connection.send(UpdateSpec(WEB))
        refused = channel.CommandRefused(WEB.id, "open", channel.RefusalCode.PROPERTIES_INVALID, "no such property")
        host.say(refused, state(OTHER.id, "online"))
        await host.until(lambda: len(host.seen) == 2)
        assert host.seen == [(WEB.id, "online", ""), (OTHER.id, "online", "")]
        assert host.logged[0][0] == WEB.id
        host.connection.send(UpdateSpec(WEB))
        await host.until(lambda: len(host.heard) == 2)
        assert host.heard == [build_open_message(WEB)] * 2, "it is tried again"


async def test_prepared_resource_is_not_opened_again_when_it_comes_online(tmp_path: Path) -> None:
    async with connected(tmp_path) as host:
        host.connection.prepare(WEB)
        host.connection.prepare(WEB)
        host.connection.send(BringOnline(WEB, 1))
        await host.until(lambda: len(host.heard) == 4)
        prepare = channel.Prepare(WEB.id)
        assert host.heard == [build_open_message(WEB), prepare, prepare, channel.Online(WEB.id, 1)]


@pytest.mark.parametrize(
    ("cause", "reason"),
    [
        ("moved", channel.OfflineReason.MOVE),
        ("drained", channel.OfflineReason.MOVE),
        ("failback", channel.OfflineReason.MOVE),
        ("resource_failed", channel.OfflineReason.FAILOVER),
        ("shutdown", channel.OfflineReason.SHUTDOWN),
        ("request", channel.OfflineReason.REQUEST),
        ("a cause of a newer version", channel.OfflineReason.REQUEST),
    ],
)
async def test_host_learns_why_a_resource_goes_offline_and_where_its_group_moves(
    tmp_path: Path, cause: str, reason: channel.OfflineReason
) -> None:
    async with connected(tmp_path) as host:
        host.connection.send(TakeOffline("r", 5, cause, to=2))
        host.connection.send(ForceOffline("r", 6))
        await host.until(lambda: len(host.heard) == 2)
        assert host.heard == [channel.Offline("r", 5, reason, moves_to="2"), channel.Terminate("r", 6)]


async def test_lost_host_is_reported_and_connected_again(tmp_path: Path) -> None:
    async with connected(tmp_path) as host:
        host.say(inventory(state(WEB.id, "online"), state(OTHER.id, "offline")))
        host.connection.send(BringOnline(WEB, 1))
        await host.until(lambda: len(host.seen) == 2 and len(host.heard) == 2)
        await host.hang_up()
        await host.until(lambda: SHARED_HOST_NAME in host.lost)
        await host.until(lambda: host.writer is not None)
        host.heard.clear()
        host.say(inventory())
        host.connection.send(BringOnline(WEB, 2))
        await host.until(lambda: len(host.heard) == 2)
        assert host.heard == [build_open_message(WEB), channel.Online(WEB.id, 2)]


async def test_resource_is_opened_when_a_lost_request_is_repeated_after_connecting(tmp_path: Path) -> None:
    async with connected(tmp_path, before=lambda connection: connection.send(BringOnline(WEB, 1))) as host:
        host.connection.send(BringOnline(WEB, 1))
        await host.until(lambda: len(host.heard) == 2)
        assert host.heard == [build_open_message(WEB), channel.Online(WEB.id, 1)]


async def test_state_sent_before_the_host_read_an_online_command_is_not_its_response(tmp_path: Path) -> None:
    """The state responds to the open command before it. Otherwise a group would be reported as stopped."""
    async with connected(tmp_path) as host:
        host.say(inventory())
        await host.until(lambda: bool(host.inventories))
        host.connection.send(BringOnline(WEB, 5))
        host.say(state(WEB.id, "offline"), state(OTHER.id, "offline"))
        await host.until(lambda: len(host.seen) == 1)
        assert host.seen == [(OTHER.id, "offline", "")]
        assert WEB.id in host.connection.running
        host.say(state(WEB.id, "starting"), state(WEB.id, "offline"))
        await host.until(lambda: len(host.seen) == 3)
        assert [word for _, word, _ in host.seen[1:]] == ["starting", "offline"]
        assert WEB.id not in host.connection.running


async def test_refused_open_ends_the_online_attempt_and_the_next_attempt_opens_again(tmp_path: Path) -> None:
    async with connected(tmp_path) as host:
        host.say(inventory())
        await host.until(lambda: bool(host.inventories))
        host.connection.send(BringOnline(WEB, 1))
        host.say(channel.CommandRefused(WEB.id, "open", channel.RefusalCode.OPEN_FAILED, "no disk"))
        host.say(channel.CommandRefused(WEB.id, "online", channel.RefusalCode.NOT_OPEN, "not open", 1))
        await host.until(lambda: bool(host.seen))
        assert host.seen == [(WEB.id, "cannot_here", "open_failed: no disk")]
        host.connection.send(BringOnline(WEB, 2))
        await host.until(lambda: len(host.heard) == 4)
        assert host.heard[2:] == [build_open_message(WEB), channel.Online(WEB.id, 2)]


async def test_every_new_inventory_of_a_host_reaches_the_daemon(tmp_path: Path) -> None:
    async with connected(tmp_path) as host:
        host.say(inventory(state(WEB.id, "online")), inventory(state(OTHER.id, "online")))
        await host.until(lambda: (SHARED_HOST_NAME, frozenset({OTHER.id})) in host.inventories)


@pytest.mark.parametrize(
    ("command", "code", "becomes"),
    [
        ("online", channel.RefusalCode.OPEN_FAILED, "cannot_here"),
        ("open", channel.RefusalCode.TYPE_UNKNOWN, "cannot_here"),
        ("open", channel.RefusalCode.PROPERTIES_INVALID, "failed"),
        ("online", channel.RefusalCode.LEASE_OVER, "failed"),
        ("offline", channel.RefusalCode.STALE_TOKEN, None),
    ],
)
async def test_refusal_is_logged_and_changes_the_state_if_it_ends_an_attempt(
    tmp_path: Path, command: str, code: channel.RefusalCode, becomes: str | None
) -> None:
    async with connected(tmp_path) as host:
        host.say(channel.CommandRefused(WEB.id, command, code, "because"))
        await host.until(lambda: bool(host.logged))
        assert host.logged == [(WEB.id, "warning", f"{command} refused ({code.value}): because")]
        assert [(resource, word) for resource, word, _ in host.seen] == ([(WEB.id, becomes)] if becomes else [])


async def test_log_lines_of_a_resource_reach_the_daemon(tmp_path: Path) -> None:
    async with connected(tmp_path) as host:
        host.say(channel.LogRecord(WEB.id, "info", "hello", 1.0), channel.ControlResponse(1))
        await host.until(lambda: bool(host.logged))
        assert host.logged == [(WEB.id, "info", "hello")]


async def test_host_that_breaks_the_protocol_is_disconnected_and_connected_again(tmp_path: Path) -> None:
    async with connected(tmp_path) as host:
        first = host.writer
        assert first is not None
        first.write(b"\xff" * 8)
        await host.until(lambda: host.writer is not first)


async def test_operation_of_a_type_gets_its_response_and_fails_if_the_host_exits(tmp_path: Path) -> None:
    async with connected(tmp_path) as host:

        def asked() -> list[channel.ControlRequest]:
            return [one for one in host.heard if isinstance(one, channel.ControlRequest)]

        first, second = (asyncio.create_task(host.connection.control("db", "job", number)) for number in (1, 2))
        await host.until(lambda: len(asked()) == 2)
        host.say(channel.ControlResponse(asked()[0].request_id, "done"))
        assert (await first).body == "done"
        third = asyncio.create_task(host.connection.control("db", "job", 3))
        await host.until(lambda: len(asked()) == 3)
        host.say(channel.ControlResponse(asked()[2].request_id))
        assert not (await third).problem, "a verb may return None"
        await host.hang_up()
        assert "was lost" in (await second).problem
