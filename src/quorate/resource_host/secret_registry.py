"""Track the secrets that resource types have read, and mask them in everything that a resource host reports.

In a resource's output, only that resource's own secrets are masked. Otherwise a program could guess another resource's
secret, by printing candidates and seeing which one gets masked.
"""

from __future__ import annotations

import io
import os
from collections.abc import Buffer, Sequence
from functools import partial
from typing import Any, Final, assert_never, override

from quorate.model.base import replace
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.replication import PROGRAM_OUTPUT_FIELDS
from quorate.model.security.secret_mask import SecretMask
from quorate.wire import host_channel as channel

MAX_MASKED_VALUES_PER_SECRET: Final = 4
"""How many values of one property are masked. A program can still be using a previous value."""
MAX_LOG_LINE_LENGTH: Final = 500
"""The maximum length of a log line from a resource type, in characters."""
MAX_STATUS_DETAIL_LENGTH: Final = 2000
_EMPTY_MASK: Final = SecretMask()


class SecretRegistry:
    """Tracks the secret values of a resource host's resources, and masks them in logs and reports."""

    def __init__(self) -> None:
        self._values: dict[str, dict[str, list[Sequence[str]]]] = {}
        self._masks: dict[str, SecretMask] = {}

    def add(self, resource_id: str, name: str, parts: Sequence[str]) -> None:
        """Register the strings that make up a secret property, so that they are masked in the resource's output."""
        properties = self._values.setdefault(strip_instance_suffix(resource_id), {})
        previous = properties.get(name, [])
        if parts not in previous:
            properties[name] = [*previous, parts][-MAX_MASKED_VALUES_PER_SECRET:]
            self._masks[strip_instance_suffix(resource_id)] = SecretMask(
                part for values in properties.values() for value in values for part in value
            )

    def forget(self, resource_id: str) -> None:
        """Forget the secrets of a resource that was deleted."""
        self._values.pop(strip_instance_suffix(resource_id), None)
        self._masks.pop(strip_instance_suffix(resource_id), None)

    def mask_of(self, resource_id: str) -> SecretMask:
        """Return the filter that masks one resource's secrets. All instances of a cloned resource share it."""
        return self._masks.get(strip_instance_suffix(resource_id), _EMPTY_MASK)

    def mask_all(self, text: str) -> str:
        """Return `text` with the secrets of all resources masked. Only root may see the result."""
        for mask in tuple(self._masks.values()):
            text = mask.mask(text)
        return text

    def mask_report(self, report: channel.ResourceHostReport) -> channel.ResourceHostReport:
        """Return a report with secrets masked in its text fields. Long fields are truncated after masking."""
        match report:
            case channel.StateReport():
                return self._mask_state(report)
            case channel.InventoryReport():
                return replace(report, states=tuple(map(self._mask_state, report.states)))
            case channel.LogRecord():
                return replace(
                    report, text=self._mask_and_truncate(report.resource_id, report.text, MAX_LOG_LINE_LENGTH)
                )
            case channel.ReplicaReport():
                hide = partial(self._mask_and_truncate, report.resource_id)
                texts: dict[str, Any] = {name: hide(getattr(report.details, name)) for name in PROGRAM_OUTPUT_FIELDS}
                details = replace(report.details, **texts)
                return replace(report, problem=hide(report.problem), details=details)
            case channel.CommandRefused():
                return replace(report, detail=self._mask_and_truncate(report.resource_id, report.detail))
            case channel.ControlResponse() | channel.RequestToCluster():
                return report  # a response does not name its resource (see `mask_response`); requests are data
            case _ as unreachable:
                assert_never(unreachable)

    def mask_response(self, resource_id: str, response: channel.ControlResponse) -> channel.ControlResponse:
        """Mask a resource's secrets in the error text and string body of a control operation's response."""
        hide = self.mask_of(resource_id).mask
        body = hide(response.body) if isinstance(response.body, str) else response.body
        return replace(response, body=body, problem=self._mask_and_truncate(resource_id, response.problem))

    def _mask_state(self, state: channel.StateReport) -> channel.StateReport:
        hide = partial(self._mask_and_truncate, state.resource_id)
        check = state.check and replace(state.check, problem=hide(state.check.problem))
        found = hide(state.found, MAX_LOG_LINE_LENGTH)
        seen = state.processes and replace(state.processes, hang=hide(state.processes.hang))
        return replace(
            state, detail=hide(state.detail), locked=hide(state.locked), found=found, check=check, processes=seen
        )

    def _mask_and_truncate(self, resource_id: str, text: str, limit: int = MAX_STATUS_DETAIL_LENGTH) -> str:
        return self.mask_of(resource_id).mask_and_truncate(text, limit)

    def masked_stderr(self) -> io.TextIOWrapper:
        """Return a stderr stream that masks all secrets, for tracebacks and `print` calls in a type."""
        return io.TextIOWrapper(
            io.BufferedWriter(_MaskingStderr(self)), encoding="utf-8", errors="backslashreplace", line_buffering=True
        )


class _MaskingStderr(io.RawIOBase):
    def __init__(self, secrets: SecretRegistry) -> None:
        self._secrets = secrets

    @override
    def writable(self) -> bool:
        return True

    @override
    def fileno(self) -> int:
        return 2

    @override
    def write(self, data: Buffer, /) -> int:
        os.write(2, self._secrets.mask_all(bytes(data).decode(errors="replace")).encode())
        return memoryview(data).nbytes
