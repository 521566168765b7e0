"""Re-execute the sentinel (the node's supervisor process) with the code of another release.

The PID stays the same, so the node's processes remain its children. While the new code starts, a fork of the old
sentinel, the *stand-in*, sends heartbeats and enforces the lease. The stand-in then passes its state and sockets to the
new sentinel, and exits.
"""

from __future__ import annotations

import contextlib
import os
import selectors
import signal
import socket
from collections.abc import Callable, Mapping
from typing import Final

from quorate.node.config.paths import FilePaths
from quorate.node.hardening import drop_priority, harden, log
from quorate.node.sentinel import hand_over
from quorate.node.sentinel.hand_over import HandOverState, InvalidHandOverState
from quorate.node.sentinel.loop import SentinelLoop
from quorate.node.sentinel.processes import STOP_SIGNALS, die_with_parent
from quorate.node.sentinel.startup_config import StartupConfig
from quorate.runtime.command_lines import python_module_argv
from quorate.wire import sentinel_channel as channel

SENTINEL_MODULE: Final = "quorate.node.sentinel.sentinel"
RESUME_OPTION: Final = "--continue"
"""The option of a re-executed sentinel. The descriptor of its socket to the stand-in follows."""
DRY_RUN_OPTION: Final = "--try"
"""The option for a dry run that only reads the running sentinel's state."""
READY_MESSAGE: Final = b"ready"
HAND_OVER_DONE_MESSAGE: Final = b"done"


class SentinelReexec:
    """Re-executes the sentinel (the node's supervisor process) with a new release when the daemon requests it.

    `options` holds the settings of node.toml. The callback `state` returns the state to keep, or None if it is too
    early. `respond` replies to the daemon. `stand_in` runs in a forked child, which supervises the node during the
    exec.
    """

    def __init__(
        self,
        file_paths: FilePaths,
        options: Mapping[str, object],
        selector: selectors.BaseSelector,
        state: Callable[[], HandOverState | None],
        respond: Callable[[channel.UpgradeStepResult], None],
        stand_in: Callable[[], None],
    ) -> None:
        self.pending: channel.ReexecSentinel | None = None
        """The request to execute after the next lease renewal."""
        self._file_paths = file_paths
        self._options = options
        self._selector = selector
        self._state = state
        self._respond = respond
        self._stand_in = stand_in

    def save_state(self) -> None:
        """Write the sentinel's state to a file, so that the new release can test resuming from it."""
        state = self._state()
        if state is None:
            self._respond(
                channel.UpgradeStepResult("the sentinel is killing processes or removing addresses right now")
            )
            return
        try:
            self._write(state)
        except OSError as problem:
            self._respond(channel.UpgradeStepResult(f"the state of the sentinel cannot be written: {problem}"))
        else:
            self._respond(channel.UpgradeStepResult())

    def execute_pending(self) -> None:
        """Re-execute this process with a new release, if the daemon has requested that.

        The call returns in a forked child, which does this process's work until the new release is ready. In the
        original process, the call returns only if the exec fails.
        """
        if self.pending is None:
            return
        pending, self.pending = self.pending, None
        next_program = self._execute(pending)
        harden(self._options)  # neither the stand-in nor, after a failed exec, this process has priority now
        if next_program is not None:
            self._stand_in()
            self._selector.register(
                next_program, selectors.EVENT_READ, lambda: self._hand_over(pending.request, next_program)
            )

    def _execute(self, pending: channel.ReexecSentinel) -> socket.socket | None:
        """Fork, and exec the new release in the parent. Return a socket to the parent in the child; None on error."""
        log(f"the sentinel replaces its program by {pending.python}")
        own, of_next = socket.socketpair()
        was_executed, executes = os.pipe()  # exec closes the write end, which tells the stand-in to start
        # Block signals until the new program can handle them. Their default action would kill the sentinel.
        previous = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
        parent, why = os.getpid(), ""
        try:
            stand_in = os.fork()
            if stand_in == 0:
                die_with_parent(parent)
                os.close(executes)
                of_next.close()
                if os.read(was_executed, 1):
                    os._exit(0)  # the exec failed, so the original process continues
                os.close(was_executed)
                return own
            of_next.set_inheritable(True)
            # Only the stand-in needs real-time priority. With it, the starting program would starve others.
            drop_priority()
            os.execv(  # noqa: S606
                pending.python,
                [pending.python, *python_module_argv(SENTINEL_MODULE, RESUME_OPTION, str(of_next.fileno()))[1:]],
            )
        except OSError as problem:
            why = f"{pending.python} cannot be executed: {problem}"
        os.write(executes, b"x")
        signal.pthread_sigmask(signal.SIG_SETMASK, previous)
        for descriptor in (was_executed, executes):
            os.close(descriptor)
        own.close()
        of_next.close()
        log(f"the sentinel keeps its program: {why}")
        self._respond(channel.UpgradeStepResult(why))
        return None

    def _hand_over(self, request: str, next_program: socket.socket) -> None:
        """Send the supervisor's state and sockets from this temporary fork to the re-executed parent, then exit.

        If the state is not ready yet, do nothing. The event loop will call this method again.
        """
        state = self._state()
        if state is None:
            return
        numbers = {descriptor: at for at, descriptor in enumerate(state.descriptors()[: hand_over.MAX_PASSED_SOCKETS])}
        try:
            self._write(hand_over.remap_descriptors(state, numbers, request, os.getpid()))
            socket.send_fds(next_program, [HAND_OVER_DONE_MESSAGE], list(numbers))
        except OSError as problem:
            log(f"the next program of the sentinel does not take over: {problem}")
            os._exit(1)
        os._exit(0)

    def _write(self, state: HandOverState) -> None:
        hand_over.write(self._file_paths.hand_over, state, self._file_paths.heartbeat_key.read_bytes())


def read_state(file_paths: FilePaths) -> HandOverState:
    """Read the state that the sentinel saved for its re-exec. Raises `InvalidHandOverState`."""
    try:
        key = file_paths.heartbeat_key.read_bytes()
    except OSError as problem:
        raise InvalidHandOverState(str(problem)) from problem
    return hand_over.read(file_paths.hand_over, key)


def take_over(file_paths: FilePaths, descriptor: int) -> HandOverState:
    """Resume supervising the node after a re-exec: receive the state and sockets from the temporary fork.

    The fork supervised the node while this process was starting. May raise OSError or `InvalidHandOverState`.
    """
    with socket.socket(fileno=descriptor) as stand_in:
        stand_in.sendall(READY_MESSAGE)
        reply, sockets, _, _ = socket.recv_fds(stand_in, len(HAND_OVER_DONE_MESSAGE), hand_over.MAX_PASSED_SOCKETS)
    if reply != HAND_OVER_DONE_MESSAGE:
        raise InvalidHandOverState("the previous program has exited")
    for one in sockets:
        os.set_inheritable(one, False)
    state = read_state(file_paths)
    with contextlib.suppress(ChildProcessError):
        os.waitpid(state.stand_in, 0)
    return hand_over.remap_descriptors(state, dict(enumerate(sockets)), state.request, 0)


def dry_run_resume(file_paths: FilePaths, now: float) -> None:
    """Test that this release can resume from the running sentinel's saved state. Raise if it cannot."""
    state, known = read_state(file_paths), StartupConfig.read(file_paths)
    loop = SentinelLoop(
        known.node,
        known.timings,
        session=state.loop.session,
        boot_id="",
        ended=state.loop.lease.ended,
        paces=known.paces,
        now=now,
    )
    networks = {node: tuple(addresses) for node, addresses in known.addresses.items() if node != known.node}
    loop.set_peers(networks, now)
    loop.resume(state.loop, now)
    loop.tick(now)
    loop.report_now(now)
    loop.take_outputs()
