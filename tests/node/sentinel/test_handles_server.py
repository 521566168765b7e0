"""The sentinel's server for the handles of resource hosts, with real processes and a real socket."""

from __future__ import annotations

import os
import selectors
import signal
import socket
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest
from real_nodes.real_processes import SLEEPS, close_sockets, forked, has_ended, turn_until, wait_until

from quorate.adapters.process.proc import process_state, start_time_ticks
from quorate.node.sentinel.handles import HandleRegistry
from quorate.node.sentinel.handles_server import HandlesServer, OrphanCleanupError
from quorate.node.sentinel.processes import HOST_PROCESS_PREFIX, ChildProcess, ChildProcessTable
from quorate.wire.handles import Answer, HandleMessageDecoder, OtherHandle, ProcessHandle, Register, Release, encode

BOOT = "boot-1"


class ServerUnderTest:
    """The server of a sentinel. The test decides if the lease is valid."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.selector = selectors.DefaultSelector()
        self.lease_held = True
        self.confirmed: list[str] = []
        self.server = HandlesServer(
            HandleRegistry(directory / "holdings", BOOT), self.selector, self._held, self.confirmed.append
        )
        self.server.handles.begin_incarnation("1.a")
        self.children = ChildProcessTable(directory / "log", self._started, lambda child, status: None)
        self.stack = ExitStack()
        self.connection: socket.socket | None = None

    def _held(self) -> bool:
        return self.lease_held

    def _started(self, child: ChildProcess) -> None:
        self.selector.register(child.pidfd, selectors.EVENT_READ, lambda: self._reap(child))

    def _reap(self, child: ChildProcess) -> None:
        self.selector.unregister(child.pidfd)
        self.children.reap(child.name, 0.0)

    def process(self) -> ProcessHandle:
        """Start a process, as a resource host does."""
        pid = self.stack.enter_context(forked(*SLEEPS))
        return ProcessHandle(pid, start_time_ticks(pid))

    def connect(self) -> socket.socket:
        path = self.directory / "holdings.sock"
        if self.connection is None:
            self.server.listen(path)
        self.connection = self.stack.enter_context(socket.socket(socket.AF_UNIX))
        self.connection.connect(str(path))
        self.connection.setblocking(False)
        return self.connection

    def ask(self, *requests: Register | Release) -> list[Answer]:
        connection = self.connection or self.connect()
        connection.sendall(b"".join(map(encode, requests)))
        splitter, answers = HandleMessageDecoder(), list[Answer]()

        def answered() -> bool:
            with suppress(BlockingIOError):
                answers.extend(one for one in splitter.feed(connection.recv(65536)) if isinstance(one, Answer))
            return len(answers) == len(requests)

        turn_until(self.selector, answered)
        return answers

    def closed(self) -> bool:
        """Return True if the sentinel has ended the connection."""
        assert self.connection is not None
        try:
            return self.connection.recv(65536) == b""
        except BlockingIOError:
            return False
        except ConnectionResetError:
            return True

    def close(self) -> None:
        for name in self.children.table:
            self.children.stop(name, signal.SIGKILL)
        turn_until(self.selector, lambda: not self.children.running())
        self.stack.close()
        close_sockets(self.selector)


@pytest.fixture
def server(tmp_path: Path) -> Iterator[ServerUnderTest]:
    made = ServerUnderTest(tmp_path)
    yield made
    made.close()


def children(pid: int) -> list[int]:
    return [int(word) for word in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


@contextmanager
def hanging_process() -> Iterator[tuple[int, Callable[[], None]]]:
    """Run a process that SIGKILL does not end, as if it hung in the kernel, and a function that lets it end.

    It is the init process of a PID namespace. The kernel lets it exit only after the parents of all other processes
    there have read their exit status, and the parent of one of them is stopped.
    """
    with forked("/usr/bin/unshare", "--user", "--map-root-user", "--pid", "--fork", *SLEEPS) as outside:
        wait_until(lambda: bool(children(outside)))
        (first,) = children(outside)
        enter = ("/usr/bin/nsenter", "--target", str(first), "--user", "--preserve-credentials", "--pid")
        with forked(*enter, *SLEEPS) as parent:
            wait_until(lambda: bool(children(parent)))
            os.kill(parent, signal.SIGSTOP)
            wait_until(lambda: process_state(parent) == "T")
            yield first, lambda: os.kill(parent, signal.SIGCONT)


def open_files() -> int:
    return len(os.listdir("/proc/self/fd"))  # noqa: PTH208


def test_handle_is_on_disk_when_it_is_granted(server: ServerUnderTest) -> None:
    handle = server.process()
    (answer,) = server.ask(Register(7, "shared", "web", handle))
    assert answer == Answer(7, granted=True)
    assert list(HandleRegistry(server.directory / "holdings", BOOT).held) == [handle]


@pytest.mark.slow
def test_changes_that_only_a_type_can_undo_prevent_the_proof_but_no_new_resource_host(server: ServerUnderTest) -> None:
    process, changes = server.process(), OtherHandle("r")
    server.ask(Register(1, "shared", "r", process), Register(2, "shared", "r", changes))
    server.server.on_host_exit("shared")
    turn_until(server.selector, lambda: server.server.is_clear_of("shared"))
    assert list(server.server.handles.held) == [changes]
    server.server.terminate_all("1.a", server.children)
    with pytest.raises(OrphanCleanupError, match="OtherHandle"):
        HandlesServer(
            HandleRegistry(server.directory / "holdings", BOOT), server.selector, bool, print
        ).terminate_orphans()
    assert server.confirmed == []


def test_handle_is_refused_without_a_lease(server: ServerUnderTest) -> None:
    server.lease_held = False
    (answer,) = server.ask(Register(7, "shared", "web", server.process()))
    assert not answer.granted
    assert "lease" in answer.detail
    assert server.server.handles.held == {}


def test_handle_is_refused_if_the_list_cannot_be_written(server: ServerUnderTest) -> None:
    (server.directory / "holdings.new").mkdir()
    (answer,) = server.ask(Register(7, "shared", "web", server.process()))
    assert not answer.granted
    assert answer.detail


def test_released_handle_leaves_the_list_and_can_be_released_again(server: ServerUnderTest) -> None:
    handle = server.process()
    answers = server.ask(
        Register(1, "shared", "web", handle),
        Release(2, "shared", "web", handle),
        Release(3, "shared", "web", handle),
    )
    assert [answer.granted for answer in answers] == [True, True, True]
    assert HandleRegistry(server.directory / "holdings", BOOT).held == {}


def test_invalid_line_ends_the_connection_and_a_new_connection_works(server: ServerUnderTest) -> None:
    bad = server.connect()
    bad.sendall(b"nonsense\n")
    turn_until(server.selector, server.closed)
    server.connect()
    (answer,) = server.ask(Register(1, "shared", "web", server.process()))
    assert answer.granted


def test_termination_of_all_handles_is_confirmed_when_processes_and_hosts_are_gone(server: ServerUnderTest) -> None:
    handles = [server.process() for _ in range(3)]
    for held in handles:
        server.server.handles.add(held, "shared")
    server.children.keep_running(f"{HOST_PROCESS_PREFIX}shared", SLEEPS, 0.0)
    server.children.keep_running("service", SLEEPS, 0.0)
    host, service = server.children.running().values()
    server.server.terminate_all("1.a", server.children)
    assert server.confirmed == []
    turn_until(server.selector, lambda: bool(server.confirmed))
    assert server.confirmed == ["1.a"]
    assert all(has_ended(handle.pid) for handle in handles)
    assert has_ended(host) or server.children.running().get(f"{HOST_PROCESS_PREFIX}shared") != host
    assert not has_ended(service)
    assert server.server.handles.held == {}


def test_exit_status_of_a_resource_host_can_be_read_after_all_handles_are_terminated(server: ServerUnderTest) -> None:
    """Otherwise the sentinel crashes, because it is the parent of the resource host and reads the exit status later."""
    name = f"{HOST_PROCESS_PREFIX}shared"
    server.children.keep_running(name, SLEEPS, 0.0)
    server.selector.unregister(server.children.table[name].pidfd)
    server.server.terminate_all("1.a", server.children)
    turn_until(server.selector, lambda: bool(server.confirmed))
    server.children.stop(name)
    server.children.reap(name, 0.0)
    assert server.children.running() == {}


def test_termination_is_confirmed_immediately_if_there_are_no_handles(server: ServerUnderTest) -> None:
    server.server.terminate_all("1.a", server.children)
    assert server.confirmed == ["1.a"]


def test_end_that_was_requested_twice_is_confirmed_once(server: ServerUnderTest) -> None:
    before = open_files()
    handle = server.process()
    server.server.handles.add(handle, "shared")
    server.server.terminate_all("1.a", server.children)
    server.server.terminate_all("1.a", server.children)
    turn_until(server.selector, lambda: bool(server.confirmed))
    assert has_ended(handle.pid)
    turn_until(server.selector, lambda: open_files() == before)  # both requests have learned of the end
    assert server.confirmed == ["1.a"]


def test_terminating_all_handles_leaves_no_file_descriptor_open(server: ServerUnderTest) -> None:
    server.server.terminate_all("1.a", server.children)
    before = open_files()
    for number in range(5):
        server.server.handles.add(server.process(), "shared")
        server.server.terminate_all(f"1.{number}", server.children)
        turn_until(server.selector, lambda number=number: f"1.{number}" in server.confirmed)
    assert open_files() == before


def test_handle_of_a_dead_host_stays_on_the_list_until_it_is_gone(server: ServerUnderTest) -> None:
    """If it left the list too early, the sentinel could confirm that everything has ended while it still exists."""
    mine, other = server.process(), server.process()
    server.server.handles.add(mine, "shared")
    server.server.handles.add(other, "own-1")
    server.server.on_host_exit("shared")
    assert mine in server.server.handles.held or has_ended(mine.pid)
    turn_until(server.selector, lambda: mine not in server.server.handles.held)
    assert has_ended(mine.pid)
    assert list(server.server.handles.held) == [other]
    assert not has_ended(other.pid)


@pytest.mark.needs("pid-namespaces")
def test_new_host_must_wait_until_the_handles_of_the_previous_host_are_gone(server: ServerUnderTest) -> None:
    """A new host reports that it runs nothing. The daemon concludes from this that everything has stopped."""
    with hanging_process() as (pid, end):
        server.server.handles.add(ProcessHandle(pid, start_time_ticks(pid)), "shared")
        assert server.server.is_clear_of("own-1")
        assert not server.server.is_clear_of("shared")
        before = open_files()
        assert not server.server.is_clear_of("shared")
        assert open_files() == before, "it is waited for once"
        end()
        turn_until(server.selector, lambda: server.server.is_clear_of("shared"))
    assert server.server.handles.held == {}


def test_dead_host_leaves_no_file_descriptor_open(server: ServerUnderTest) -> None:
    before = open_files()
    server.server.handles.add(server.process(), "shared")
    server.server.on_host_exit("shared")
    turn_until(server.selector, lambda: not server.server.handles.held)
    assert open_files() == before


# ---------------------------------------------------------------- handles of a previous sentinel


def restarted(directory: Path, boot: str = BOOT) -> HandlesServer:
    return HandlesServer(
        HandleRegistry(directory / "holdings", boot), selectors.DefaultSelector(), lambda: False, lambda number: None
    )


def test_handles_of_a_previous_sentinel_are_terminated_and_that_is_confirmed(server: ServerUnderTest) -> None:
    handle = server.process()
    server.server.handles.add(handle, "shared")
    assert restarted(server.directory).terminate_orphans() == "1.a"
    assert has_ended(handle.pid)
    assert HandleRegistry(server.directory / "holdings", BOOT).held == {}


def test_after_a_reboot_no_process_is_killed_and_no_end_is_confirmed(server: ServerUnderTest) -> None:
    handle = server.process()
    server.server.handles.add(handle, "shared")
    assert restarted(server.directory, "boot-2").terminate_orphans() == ""
    assert not has_ended(handle.pid)


def test_process_with_a_reused_pid_is_not_killed_at_the_start(server: ServerUnderTest) -> None:
    handle = server.process()
    server.server.handles.add(ProcessHandle(handle.pid, handle.start_time_ticks + 1), "shared")
    assert restarted(server.directory).terminate_orphans() == "1.a"
    assert not has_ended(handle.pid)


def test_no_termination_is_confirmed_if_the_list_of_handles_is_truncated(server: ServerUnderTest) -> None:
    server.server.handles.add(server.process(), "shared")
    path = server.directory / "holdings"
    path.write_bytes(path.read_bytes()[:-9])
    assert restarted(server.directory).terminate_orphans() == ""


@pytest.mark.needs("pid-namespaces")
@pytest.mark.slow
def test_start_fails_if_a_process_of_a_previous_sentinel_does_not_end(server: ServerUnderTest) -> None:
    with hanging_process() as (pid, _):
        server.server.handles.add(ProcessHandle(pid, start_time_ticks(pid)), "shared")
        with pytest.raises(OrphanCleanupError, match=str(pid)):
            restarted(server.directory).terminate_orphans()
        assert len(HandleRegistry(server.directory / "holdings", BOOT).held) == 1
