"""The event loop of a resource host. Its clock is paused while the sentinel has frozen the host."""

from __future__ import annotations

import asyncio

from quorate.runtime.clock import running_time_s
from quorate.runtime.overriding import override


class PausableLoop(asyncio.SelectorEventLoop):
    """An event loop whose timers and timeouts, including those of resource types, exclude time spent suspended."""

    @override
    def time(self) -> float:
        """Return the time of the loop, in seconds."""
        return running_time_s(super().time)
