"""Keep what a task knows in a file in memory, so that the next daemon can continue with it."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.core.authority.forced_epoch import timeline_of
from quorate.model.base import CorruptData, Value, decode, encode
from quorate.node.config.identity import write_file_atomically
from quorate.node.context import NodeContext
from quorate.runtime.threads import in_thread

MIN_SAVE_INTERVAL_S: Final = 0.2


class _Saved[T](Value, frozen=True, kw_only=True):
    incarnation: str
    timeline: int
    state: T


class SavedState[T: Value]:
    """Saves the result of `current` after each change, and passes that of the previous daemon to `take_over`."""

    def __init__(
        self, context: NodeContext, path: Path, kind: type[T], current: Callable[[], T], take_over: Callable[[T], None]
    ) -> None:
        self._context, self._path, self._kind = context, path, kind
        self._current, self._take_over = current, take_over
        self._written: bytes | None = None
        self.has_changed = asyncio.Event()
        """The task sets this after each update of its state. The first update is the baseline for `take_over`."""

    async def run(self) -> None:
        """Restore the state once, and then save it after each change. Never returns."""
        await self.has_changed.wait()
        while self._context.report is None:
            await self._context.stepped()
        if self._written is None:
            self.restore()
        while True:
            self.has_changed.clear()
            await self.save()
            await asyncio.sleep(MIN_SAVE_INTERVAL_S)
            await self.has_changed.wait()

    def restore(self) -> None:
        """Read the saved state, unless it is obsolete.

        Other nodes have recorded what an ended incarnation knew. A forced quorum has discarded the previous timeline.
        """
        self._written = b""
        with contextlib.suppress(OSError, CorruptData):  # the file is in memory, so this cannot block
            saved = decode(self._path.read_bytes(), _Saved[self._kind])  # type: ignore[name-defined]
            if (saved.incarnation, saved.timeline) == (self._incarnation, self._timeline):
                self._take_over(saved.state)

    async def save(self) -> None:
        """Write the state to its file if it has changed. Ignore a write error."""
        content = encode(_Saved(incarnation=self._incarnation, timeline=self._timeline, state=self._current()))
        if content != self._written:
            with contextlib.suppress(OSError):
                await in_thread(write_file_atomically, self._path, content)
            self._written = content

    @property
    def _incarnation(self) -> str:
        return self._context.report.incarnation if self._context.report is not None else ""

    @property
    def _timeline(self) -> int:
        return timeline_of(self._context.view.authority.epoch)
