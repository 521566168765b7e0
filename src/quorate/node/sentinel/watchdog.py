"""Arm the watchdog after the node's admission, signal it while the node is safe, and disarm it when the node stops.

The node is safe if its lease is valid, or if all its resources have certainly ended. If the sentinel hangs, or if the
lease is over and resources do not end, nothing signals the watchdog. The watchdog then resets the machine after its
timeout (design §4 rule 7, decision 0066).

The watchdog is never armed before the node was admitted. The cluster does not admit a node that is reset again and
again, so the watchdog of such a node is not armed any more.

If a sentinel is killed, the watchdog stays armed. The next sentinel finds a note about the watchdog on disk. This
sentinel ends all resources that were left, and then disarms the watchdog. The sentinel loads this module, so this
module uses only Python's standard library.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.adapters.kernel.watchdog import Watchdog, WatchdogRefused, open_watchdog
from quorate.node.hardening import log

SIGNALS_PER_TIMEOUT: Final = 10


class WatchdogFeeder:
    """Arms, signals and disarms the watchdog of one machine. If no watchdog is configured, the methods do nothing."""

    def __init__(self, path: str, timeout_s: int, note: Path, boot_id: str, now: Callable[[], float]) -> None:
        self.armed_s = 0.0
        """The timeout of the watchdog in seconds while the watchdog is armed, otherwise 0.0."""
        self._path = Path(path) if path else None
        self._timeout_s = timeout_s
        self._note = note
        self._boot_id = boot_id
        self._now = now
        self._device: Watchdog | None = None
        self._refused = False
        self._signalled_at = 0.0

    def take_over(self) -> None:
        """Disarm the watchdog that a former sentinel left armed. Log if the watchdog may have reset the machine.

        Call this function only after all resources of a former incarnation have ended.
        """
        try:
            left = json.loads(self._note.read_text())
        except (OSError, ValueError):
            return
        if left.get("boot_id") != self._boot_id:
            log(
                "the watchdog was armed when this machine went down: the watchdog reset the machine, or the "
                "power failed"
            )
        else:
            try:
                open_watchdog(Path(str(left.get("path", ""))), self._now).disarm()
                log("a previous sentinel had left the watchdog armed; it is disarmed now")
            except (OSError, WatchdogRefused) as problem:
                log(f"a previous sentinel had left the watchdog armed, and it cannot be disarmed: {problem}")
        self._note.unlink(missing_ok=True)

    def arm(self) -> None:
        """Arm the watchdog, because this node was admitted. From now on the watchdog needs signals.

        If the device cannot be armed, the reason is logged once.
        """
        if self._path is None or self._device is not None or self._refused:
            return
        try:
            device = open_watchdog(self._path, self._now)
            self._note.write_text(json.dumps({"boot_id": self._boot_id, "path": str(self._path)}))
            self.armed_s = device.arm(self._timeout_s)
        except (OSError, WatchdogRefused) as problem:
            self._refused = True
            self._note.unlink(missing_ok=True)
            log(f"the watchdog is not armed: {problem}")
            return
        self._device, self._signalled_at = device, self._now()
        log(
            f"the watchdog {self._path} is armed; it resets this machine after {self.armed_s:g} s without a "
            "signal of the sentinel"
        )

    def step(self, *, safe: bool) -> None:
        """Signal the watchdog if that is due and the node is safe.

        The sentinel calls this function in every step of its loop.
        """
        now = self._now()
        if self._device is None or not safe or now - self._signalled_at < self.armed_s / SIGNALS_PER_TIMEOUT:
            return
        try:
            self._device.signal()
            self._signalled_at = now
        except OSError as problem:
            log(f"the sentinel cannot signal the watchdog: {problem}; the watchdog will reset this machine")

    def disarm_if_safe(self, *, safe: bool) -> None:
        """Disarm the watchdog, because the node is being stopped.

        If resources may still run, the watchdog stays armed.
        """
        if self._device is None:
            return
        if not safe:
            log("some programs or addresses cannot be removed: the watchdog stays armed and will reset this machine")
            return
        try:
            self._device.disarm()
            self._note.unlink(missing_ok=True)
        except OSError as problem:
            log(f"the watchdog cannot be disarmed: {problem}; it will reset this machine")
        self._device, self.armed_s = None, 0.0
