"""A person at the screen of `quorate top`."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from textual.pilot import Pilot

from quorate.cli.top.app import TopApp

TIMEOUT_S = 60.0


class Person:
    """Somebody who looks at the screen, and presses keys."""

    def __init__(self, app: TopApp, pilot: Pilot[None]) -> None:
        self.app, self.pilot = app, pilot

    @property
    def lines(self) -> list[str]:
        """Return the lines of the screen."""
        return [strip.text for strip in self.app.screen._compositor.render_strips()]

    async def sees(self, *texts: str) -> None:
        """Wait until all texts are on the screen."""
        try:
            async with asyncio.timeout(TIMEOUT_S):
                while not all(text in "\n".join(self.lines) for text in texts):
                    await self.pilot.pause(0.02)
        except TimeoutError:
            pytest.fail("\n".join([f"not on the screen: {texts}", *self.lines]))

    async def select(self, name: str) -> None:
        """Press the arrow key until an object is selected."""
        for _ in self.lines:
            if any(line.startswith(f"▸ {name} ") for line in self.lines):
                return
            await self.pilot.press("down")
        pytest.fail(f"{name} cannot be selected")

    async def click(self, text: str, button: int = 1, times: int = 1) -> None:
        """Click on a text."""
        y, x = next((y, line.index(text)) for y, line in enumerate(self.lines) if text in line)
        assert await self.pilot.click(offset=(x, y), button=button, times=times)


@asynccontextmanager
async def person_at(socket: Path, columns: int = 80, lines: int = 24) -> AsyncIterator[Person]:
    """Open `quorate top` for the daemon behind this socket."""
    app = TopApp(f"unix:{socket}")
    async with app.run_test(size=(columns, lines), notifications=True) as pilot:
        yield Person(app, pilot)
