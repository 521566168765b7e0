"""Report the progress while a cluster is created."""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal

from quorate.model.base import Value

SetupPhase = Literal["check the machine", "create the keys", "write the files"]


class SetupProgress(Value, frozen=True, kw_only=True):
    """A progress event of a command that sets up a machine."""

    phase: SetupPhase
    type: Literal["start", "continue", "end"]
    """Whether the phase starts, continues or ends."""
    severity: Literal["info", "error"]
    """*error* if the phase has failed."""
    percent: int
    """How much of the whole command is done."""
    object: str
    """The name of the node, network or cluster that the phase works on."""


ProgressCallback = Callable[[SetupProgress], None]


class ProgressReporter:
    """Sends a progress event to a callback as each phase of a setup command starts, advances and ends."""

    def __init__(self, report: ProgressCallback) -> None:
        self._report = report
        self._phase: SetupPhase = "check the machine"
        self._object = ""
        self._percent = 0

    def start(self, phase: SetupPhase, about: str) -> None:
        """Report the start of a setup phase. `about` names the node, network or cluster that it works on."""
        self._phase, self._object = phase, about
        self._send("start", about)

    def advance(self, about: str, percent: int) -> None:
        """Report that the current setup phase now works on the node or network named `about`."""
        self._percent = percent
        self._send("continue", about)

    def end(self, percent: int) -> None:
        """Report that the current setup phase has succeeded."""
        self._percent = percent
        self._send("end", self._object)

    def fail(self) -> None:
        """Report that the current setup phase has failed."""
        self._send("end", self._object, "error")

    def _send(
        self, kind: Literal["start", "continue", "end"], about: str, severity: Literal["info", "error"] = "info"
    ) -> None:
        self._report(
            SetupProgress(phase=self._phase, type=kind, severity=severity, percent=self._percent, object=about)
        )
