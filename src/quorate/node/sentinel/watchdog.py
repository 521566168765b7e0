"""Arm the watchdog when the node joins the cluster, feed it while the node is safe, and disarm it on shutdown.

The node is safe if its lease is valid, or if all its resources are frozen or terminated. The watchdog resets the
machine if the node is unsafe, or if its supervisor process, the sentinel, hangs (design §4, rule 7).

Arming only after the join prevents a reboot loop, because the cluster does not admit a node that keeps being reset.

If the sentinel is killed, the watchdog stays armed. The next sentinel terminates all leftover resources, and then
disarms the watchdog.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.adapters.kernel.watchdog import Watchdog, WatchdogUnusable, open_watchdog
from quorate.node.hardening import log

WATCHDOG_FEEDS_PER_TIMEOUT: Final = 10


class WatchdogFeeder:
    """Arms, feeds and disarms one machine's watchdog. Without a configured watchdog, the methods do nothing."""

    def __init__(self, path: str, timeout_s: int, marker: Path, boot_id: str, now: Callable[[], float]) -> None:
        self.armed_s = 0.0
        """The timeout of the watchdog in seconds while the watchdog is armed, otherwise 0.0."""
        self._path = Path(path) if path else None
        self._timeout_s = timeout_s
        self._marker = marker
        self._boot_id = boot_id
        self._now = now
        self._device: Watchdog | None = None
        self._refused = False
        self._fed_at = 0.0

    def take_over(self) -> None:
        """Disarm the watchdog if a previous supervisor process of this node left it armed.

        Call this only after all leftover resources are terminated. After a reboot, only log that it had been armed.
        """
        try:
            left = json.loads(self._marker.read_text())
        except OSError, ValueError:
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
            except (OSError, WatchdogUnusable) as problem:
                log(f"a previous sentinel had left the watchdog armed, and it cannot be disarmed: {problem}")
        self._marker.unlink(missing_ok=True)

    def arm(self) -> None:
        """Arm the watchdog. Call this once the node has joined the cluster. A failure is logged once."""
        if self._path is None or self._device is not None or self._refused:
            return
        try:
            device = open_watchdog(self._path, self._now)
            self._marker.write_text(json.dumps({"boot_id": self._boot_id, "path": str(self._path)}))
            self.armed_s = device.arm(self._timeout_s)
        except (OSError, WatchdogUnusable) as problem:
            self._refused = True
            self._marker.unlink(missing_ok=True)
            log(f"the watchdog is not armed: {problem}")
            return
        self._device, self._fed_at = device, self._now()
        log(
            f"the watchdog {self._path} is armed; it resets this machine after {self.armed_s:g} s without a "
            "signal of the sentinel"
        )

    def step(self, *, safe: bool) -> None:
        """Feed the watchdog if it is due, but only if `safe`: the lease is valid, or no resource runs."""
        now = self._now()
        if self._device is None or not safe or now - self._fed_at < self.armed_s / WATCHDOG_FEEDS_PER_TIMEOUT:
            return
        try:
            self._device.signal()
            self._fed_at = now
        except OSError as problem:
            log(f"the sentinel cannot signal the watchdog: {problem}; the watchdog will reset this machine")

    def disarm_if_safe(self, *, safe: bool) -> None:
        """Disarm the watchdog at shutdown, unless resources may still be running (`safe` is False)."""
        if self._device is None:
            return
        if not safe:
            log("some programs or addresses cannot be removed: the watchdog stays armed and will reset this machine")
            return
        try:
            self._device.disarm()
            self._marker.unlink(missing_ok=True)
        except OSError as problem:
            log(f"the watchdog cannot be disarmed: {problem}; it will reset this machine")
        self._device, self.armed_s = None, 0.0
