"""Detect that this node's etcd member cannot start because another program uses one of its ports.

Two consecutive checks must find the conflict, because one check could mistake a starting etcd for another program.
"""

from __future__ import annotations

from quorate.files.listening import listening_program
from quorate.node.context import NodeContext
from quorate.runtime.threads import in_thread


class PortConflictDetector:
    """Detects another program on a port of this node's etcd member."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._last = (0, 0, "")
        self.port = 0
        """The member's TCP port that another program occupies, or 0."""
        self.program = ""
        """The name of the program that occupies the port."""

    async def check(self) -> None:
        """Check whether another program listens on the etcd member's ports, and update `port` and `program`."""
        processes = self._context.processes
        process = processes.get("etcd", 0) if processes else -1  # -1: the sentinel has not reported yet
        is_missing = not process and ((own := self._context.local_spec()).votes or own.vote_pending)
        found = (0, *await in_thread(self._find)) if is_missing else (process, 0, "")
        if found == self._last:
            self.port, self.program = found[1:]
        self._last = found

    def _find(self) -> tuple[int, str]:
        own = self._context.local_spec()
        for port in (own.client_port, own.peer_port):
            if program := listening_program(own.fabric_address, port):
                return port, program
        return 0, ""
