"""Find another program that uses a port of this node's database member, so that the member cannot start.

The ports are checked while the member should run but does not. A program on these ports may be the member itself, if it
has started a moment ago. So the result of a check counts only if two checks in a row agree.
"""

from __future__ import annotations

from quorate.files.listening import listening_program
from quorate.node.context import NodeContext
from quorate.runtime.threads import in_thread


class PortCheck:
    """Checks if another program uses a port of this node's database member."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._last = (0, 0, "")
        self.port = 0
        """The TCP port of the member that another program uses. 0 if no other program uses a port of the member."""
        self.program = ""
        """The name of the program that uses a port of the member."""

    async def check(self) -> None:
        """Check once if another program uses a port of the member."""
        processes = self._context.processes
        process = processes.get("etcd", 0) if processes else -1  # -1: the sentinel has not reported yet
        is_missing = not process and ((own := self._context.own_spec()).votes or own.vote_pending)
        found = (0, *await in_thread(self._find)) if is_missing else (process, 0, "")
        if found == self._last:
            self.port, self.program = found[1:]
        self._last = found

    def _find(self) -> tuple[int, str]:
        own = self._context.own_spec()
        for port in (own.client_port, own.peer_port):
            if program := listening_program(own.fabric_address, port):
                return port, program
        return 0, ""
