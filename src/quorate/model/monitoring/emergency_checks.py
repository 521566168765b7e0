"""The results of the regular checks of what only an emergency needs: fence devices and alert receivers."""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value


class CheckSubject(Value, frozen=True, kw_only=True):
    """An alert receiver, or one plug of a fence device, with the settings of one revision."""

    kind: Literal["fence_device", "alert_receiver"]
    name: str
    """The name in lower case."""
    revision: int
    node: int = 0
    """The number of the node on the plug."""


class FailedCheck(Value, frozen=True, kw_only=True):
    """Why a subject has failed its last check."""

    subject: CheckSubject
    problem: str
    says_off: bool = False
    """True if the device has called a running node off. It would confirm a power-off, and switch nothing."""


class EmergencyChecksStatus(Value, frozen=True, kw_only=True):
    """The checks that fail from one node."""

    failures: tuple[FailedCheck, ...] = ()
