"""Simulate the connection between the sentinel and the daemon of a node."""

from __future__ import annotations

from collections.abc import Callable

from quorate.core.authority.messages import RenewLease, SentinelDesiredState, SentinelReport, SuspendLimits
from quorate.core.authority.watchdog_promise import WatchdogOrder
from simulator.fault_effects import Troubles
from simulator.local_socket import Pipe
from simulator.machine import Machine

ToSentinel = SentinelDesiredState | RenewLease | SuspendLimits | WatchdogOrder | None


class Channel:
    """Simulates the connection between the sentinel and the daemon of one node, with delays and breaks (design §2).

    The simulated connection works like `node.sentinel.daemon_connection` and `node.daemon.sentinel_connection`. Only
    the first report of a connection contains the order that a previous daemon left. A daemon exits if its connection to
    the sentinel breaks. The sentinel still reads what a daemon wrote before it exited.
    """

    def __init__(
        self,
        machine: Machine,
        delay_s: float,
        *,
        troubles: Troubles,
        on_connect: Callable[[], None],
        on_report: Callable[[SentinelReport], None],
        on_message: Callable[[ToSentinel], None],
    ) -> None:
        self.connected = False
        self._machine = machine
        self._troubles = troubles
        self._on_connect = on_connect
        self._up: Pipe[SentinelReport] = Pipe(machine, delay_s, "service", on_report)
        self._down: Pipe[ToSentinel] = Pipe(machine, delay_s, "sentinel", on_message)

    def connect(self) -> None:
        """Connect the sentinel with a new daemon, and send the new daemon a first report."""
        self._up.clear()
        self._down.clear()
        self.connected = True
        self._on_connect()

    def service_ended(self) -> None:
        """Close the daemon's end of the connection.

        Reports to the daemon are lost, but the sentinel still reads what the daemon wrote.
        """
        self._up.clear()
        self.connected = False

    def end(self) -> None:
        """Close the sentinel's end of the connection, or both ends if the node lost power."""
        self._up.clear()
        self._down.clear()
        self._up.stalled_until = self._down.stalled_until = 0.0
        self.connected = False

    def stall(self, until: float) -> None:
        """Delay all messages between sentinel and daemon until `until`. No message is lost."""
        self._troubles.interrupt(self._machine.number, until - self._machine.timeline.now)
        self._up.stalled_until = self._down.stalled_until = until

    # ---------------------------------------------------------------- messages

    def report(self, report: SentinelReport) -> None:
        """Send a report to the daemon.

        If the daemon is reading, a newer report replaces a report that is still on its way.
        """
        if not self.connected:
            return
        last = self._up.last()
        if last is not None and last.order is None and report.order is None and self._up.flows:
            self._up.replace_last(report)
        else:
            self._up.send(report)

    @property
    def has_newer_report(self) -> bool:
        """True if the daemon reads a further report together with the current one."""
        return self._up.has_arrived

    def send(self, message: ToSentinel) -> None:
        """Send an order, a renewal or only a sign of progress (None) from the daemon to the sentinel."""
        if self.connected and not (message is None and self._down.waits):
            self._down.send(message)
