"""Simulate one direction of a local socket, whose messages arrive late but in order, and wait for a stopped reader.

The simulated socket works like a Unix socket. No single message is lost. If the connection breaks, all unread messages
are lost (`clear`). A full buffer refuses new messages, as `node.sentinel.daemon_connection.DaemonConnection.tell`
does.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from simulator.machine import Machine, ProcessName

BACKLOG = 150
"""The number of messages for which a socket's buffer has room: about 200 kB of reports of 1.4 kB."""


class Pipe[M]:
    """Carries messages from one process of a node to another."""

    def __init__(self, machine: Machine, delay_s: float, reader: ProcessName, take: Callable[[M], None]) -> None:
        self.stalled_until = 0.0
        """The time before which no message is read. A fault sets this time to delay the connection."""
        self._machine = machine
        self._timeline = machine.timeline
        self._delay_s = delay_s
        self._reader: ProcessName = reader
        self._take = take
        self._waiting: deque[tuple[float, M]] = deque()
        self._generation = 0
        self._due = False

    def clear(self) -> None:
        """Drop all unread messages, because the connection is closed."""
        self._waiting.clear()
        self._generation += 1
        self._due = False

    @property
    def flows(self) -> bool:
        """True if the reader reads each message as soon as it arrives."""
        return self._timeline.now >= self.stalled_until and self._machine.running(self._reader)

    @property
    def waits(self) -> bool:
        """True if there are unread messages."""
        return bool(self._waiting)

    @property
    def has_arrived(self) -> bool:
        """True if a message can be read now."""
        return bool(self._waiting) and self._waiting[0][0] <= self._timeline.now

    def last(self) -> M | None:
        """Return the newest unread message; None if all messages were read."""
        return self._waiting[-1][1] if self._waiting else None

    def replace_last(self, message: M) -> None:
        """Replace the newest unread message by `message`."""
        self._waiting[-1] = (self._waiting[-1][0], message)

    def send(self, message: M) -> None:
        """Send a message, which arrives after all earlier messages."""
        if len(self._waiting) >= BACKLOG:
            return
        arrival = self._timeline.now + self._timeline.chance.uniform(0.2, 1.0) * self._delay_s
        if self._waiting:
            arrival = max(arrival, self._waiting[-1][0])
        self._waiting.append((arrival, message))
        self._schedule(arrival)

    def _schedule(self, when: float) -> None:
        if self._due:
            return
        self._due = True
        generation = self._generation

        def drain() -> None:
            if generation == self._generation:
                self._due = False
                self._drain()

        self._timeline.at(when, drain)

    def _drain(self) -> None:
        waiting, generation = self._waiting, self._generation
        while waiting:
            ready = max(waiting[0][0], self.stalled_until)
            if ready > self._timeline.now or not self._machine.running(self._reader):
                self._schedule(max(ready, self._machine.resumes_at(self._reader)))
                return
            self._take(waiting.popleft()[1])
            if generation != self._generation:
                return
