"""The socket on which resources register their processes and IP addresses before creating them.

The sentinel (the node's supervisor process) can then remove them even if the resource's code hangs (design §2 and §4
rule 10).
"""

from __future__ import annotations

import os
import selectors
import socket
import sys
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

from quorate.node.hardening import log
from quorate.node.sentinel.daemon_connection import listen
from quorate.node.sentinel.handles import HandleRegistry, close_and_reap, sort_for_termination, terminate_handle
from quorate.node.sentinel.processes import HOST_PROCESS_PREFIX, ChildProcessTable
from quorate.runtime.clock import boot_time_s
from quorate.wire import handles as messages
from quorate.wire.handles import Handle, OtherHandle

ORPHAN_CLEANUP_TIMEOUT_S: Final = 2.0
ORPHAN_CLEANUP_RETRY_S: Final = 1.0


def _peer_pid(connection: socket.socket) -> int:
    return int.from_bytes(connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)[:4], sys.byteorder)


class OrphanCleanupError(Exception):
    """A resource's process or address from this node's previous run could not be removed."""


class HandlesServer:
    """Registers the processes and addresses of one node's resources, and terminates them.

    `may_register` returns True while resources may add processes or addresses. `on_all_ended` is called when
    `terminate_all` has finished. `host_of` returns the name of the resource host process with a given PID, or "".
    """

    def __init__(
        self,
        handles: HandleRegistry,
        selector: selectors.BaseSelector,
        may_register: Callable[[], bool],
        on_all_ended: Callable[[str], None],
        host_of: Callable[[int], str] = lambda _: "",
    ) -> None:
        self.handles = handles
        self._selector = selector
        self._may_register = may_register
        self._on_all_ended = on_all_ended
        self._host_of = host_of
        self._connections: dict[socket.socket, messages.HandleMessageDecoder] = {}
        self._pending_descriptors: dict[str, set[int]] = {}
        self._terminating: set[Handle] = set()

    def listen(self, path: Path, previous: Iterable[int] = ()) -> None:
        """Listen on the Unix socket at `path`, and resume the `previous` connections after a re-exec."""
        for descriptor in previous:
            self._accept(socket.socket(fileno=descriptor))
        listen(path, self._selector, self._accept)

    def descriptors(self) -> tuple[int, ...] | None:
        """Return the file descriptors of the resource hosts' connections, to pass on in the sentinel's re-exec.

        Return None while a message is incomplete or a termination is in progress, because that state cannot be passed
        on.
        """
        if self._pending_descriptors or self._terminating:
            return None
        if any(splitter.is_incomplete for splitter in self._connections.values()):
            return None
        return tuple(connection.fileno() for connection in self._connections)

    def _accept(self, connection: socket.socket) -> None:
        splitter = self._connections[connection] = messages.HandleMessageDecoder()
        self._selector.register(connection, selectors.EVENT_READ, lambda: self._read(connection, splitter))

    def _read(self, connection: socket.socket, splitter: messages.HandleMessageDecoder) -> None:
        try:
            data = connection.recv(1 << 16)
            if responses := self._respond_to_all(splitter.feed(data), _peer_pid(connection)) if data else []:
                connection.sendall(b"".join(map(messages.encode, responses)))
        except OSError, messages.BadHandleMessage:
            data = b""
        if not data:
            del self._connections[connection]
            self._selector.unregister(connection)
            connection.close()

    def _respond_to_all(self, received: list[messages.HandleMessage], process: int) -> list[messages.Answer]:
        try:
            with self.handles.batch_writes():
                return [response for message in received if (response := self._respond(message, process)) is not None]
        except OSError as problem:
            requests = [message for message in received if isinstance(message, messages.Register | messages.Release)]
            return [messages.Answer(message.request_id, granted=False, detail=str(problem)) for message in requests]

    def _respond(self, message: messages.HandleMessage, process: int) -> messages.Answer | None:
        match message:
            case messages.Register(request_id=request, host=host, resource_id=resource, holding=handle):
                if not self._may_register():
                    return messages.Answer(request, granted=False, detail="this node has no lease")
                try:
                    self.handles.add(handle, self._host_of(process) or host, resource)
                except OSError as problem:
                    return messages.Answer(request, granted=False, detail=str(problem))
                return messages.Answer(request, granted=True)
            case messages.Release(request_id=request, holding=handle):
                self.handles.remove(handle)
                return messages.Answer(request, granted=True)
            case messages.Answer():
                return None

    # ---------------------------------------------------------------- termination

    def wait_for_orphans(self) -> str:
        """Block until all resource processes and addresses from this node's previous run are gone.

        The node must not join the cluster before that (design §4, rule 13). Return the previous run's incarnation ID,
        or "" if the registry file is missing, corrupt, or older than the last boot.
        """
        while True:
            try:
                return self.terminate_orphans()
            except OrphanCleanupError as problem:
                log(
                    f"programs or addresses are left from the last run of this node: {problem}; "
                    "this node joins no cluster until they are gone (a reboot removes them)"
                )
                time.sleep(ORPHAN_CLEANUP_RETRY_S)

    def terminate_orphans(self) -> str:
        """Terminate the resource processes and addresses that this node's previous run has left.

        Return that run's incarnation ID, or "" if it is unknown or predates the last boot. Raises `OrphanCleanupError`
        if something remains; the node must then not join the cluster (design §4, rule 13).
        """
        deadline = boot_time_s() + ORPHAN_CLEANUP_TIMEOUT_S
        while ending := self._start_terminating_orphans():
            with selectors.DefaultSelector() as poll:
                for descriptor in ending:
                    poll.register(descriptor, selectors.EVENT_READ)
                while poll.get_map() and boot_time_s() < deadline:
                    for key, _ in poll.select(deadline - boot_time_s()):
                        poll.unregister(key.fd)
            for descriptor in ending:
                close_and_reap(descriptor)
            if boot_time_s() >= deadline:
                raise OrphanCleanupError(f"still in use: {', '.join(map(str, ending.values()))}")
        self.handles.clear()
        return self.handles.incarnation if self.handles.same_boot else ""

    def _start_terminating_orphans(self) -> dict[int, Handle]:
        ending: dict[int, Handle] = {}
        for held in sort_for_termination(self.handles.held):
            try:
                descriptor = self.handles.terminate(held)
            except OSError as problem:
                raise OrphanCleanupError(f"{held} cannot be stopped: {problem}") from problem
            if descriptor >= 0:
                ending[descriptor] = held
        return ending

    def terminate_all(self, incarnation: str, children: ChildProcessTable) -> None:
        """Terminate all processes and addresses of resources. Call `on_all_ended` only when all are gone.

        Raises OSError if a termination fails. The calling process then exits, and the kernel kills its children. After
        its restart, the process terminates whatever is still registered on disk.
        """
        descriptors = self._terminate_held()
        for name, child in children.table.items():
            if name.startswith(HOST_PROCESS_PREFIX) and child.pidfd >= 0:
                descriptors[os.dup(child.pidfd)] = os.close  # `children` reaps the resource host
                children.kill(name)
        self._wait_for_exits(incarnation, descriptors)

    def _terminate_held(self) -> dict[int, Callable[[int], None]]:
        ordered = sort_for_termination(self.handles.held)
        return {descriptor: close_and_reap for held in ordered if (descriptor := self.handles.terminate(held)) >= 0}

    def _wait_for_exits(self, incarnation: str, descriptors: dict[int, Callable[[int], None]]) -> None:
        self._pending_descriptors[incarnation] = waiting = set(descriptors)
        for descriptor, close in descriptors.items():
            self._selector.register(
                descriptor, selectors.EVENT_READ, self._exit_handler(incarnation, descriptor, close)
            )
        if not waiting:
            self._finish_termination(incarnation)

    def _exit_handler(self, incarnation: str, descriptor: int, close: Callable[[int], None]) -> Callable[[], None]:
        def on_exit() -> None:
            self._selector.unregister(descriptor)
            close(descriptor)
            waiting = self._pending_descriptors.get(incarnation, set())
            waiting.discard(descriptor)
            if not waiting and incarnation in self._pending_descriptors:
                self._wait_for_exits(
                    incarnation, self._terminate_held()
                )  # also terminate what a resource host started while it was being killed

        return on_exit

    def _finish_termination(self, incarnation: str) -> None:
        del self._pending_descriptors[incarnation]
        self.handles.clear()
        log(f"all programs and addresses of incarnation {incarnation} are gone")
        self._on_all_ended(incarnation)

    def is_clear_of(self, host: str) -> bool:
        """Clean up after the dead resource host `host`. Return True once its processes and IPs are gone."""
        self.on_host_exit(host)
        left = (held for held, owner in self.handles.held.items() if owner == host)
        return all(isinstance(held, OtherHandle) and not self.is_terminating for held in left)

    @property
    def is_terminating(self) -> bool:
        """True while `terminate_all` is still waiting for processes or addresses of resources to disappear."""
        return bool(self._pending_descriptors)

    def on_host_exit(self, host: str) -> None:
        """Terminate the processes and addresses that a dead resource host (a process that runs resources) has left.

        They stay registered until they are gone, so that no resource is reported as stopped too early.
        """
        if self._pending_descriptors:
            return
        left = [
            held
            for held, owner in self.handles.held.items()
            # The next resource host starts the resource again here, and its type first removes what was left.
            if owner == host and held not in self._terminating and not isinstance(held, OtherHandle)
        ]
        for held in left:
            self._terminate_orphan(held)

    def _terminate_orphan(self, held: Handle) -> None:
        try:
            descriptor = terminate_handle(held)
        except OSError as problem:
            log(f"what a resource host has left cannot be stopped: {problem}")
            return  # it stays on the list until the whole incarnation is terminated
        if descriptor >= 0:
            self._terminating.add(held)
            self._selector.register(descriptor, selectors.EVENT_READ, self._removal_handler(held, descriptor))
        else:
            self.handles.remove(held)

    def _removal_handler(self, held: messages.Handle, descriptor: int) -> Callable[[], None]:
        def on_exit() -> None:
            self._selector.unregister(descriptor)
            close_and_reap(descriptor)
            self._terminating.discard(held)
            self._terminate_orphan(held)

        return on_exit
