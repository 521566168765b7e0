"""Write the daemon's log: one JSON line per event on standard error, which is redirected to a file.

Event names are short and fixed, for filtering. The human-readable message is in the `detail` field. The cluster
property `log_level` sets the minimum level, and `log_level` in node.toml can make one node more verbose.

A third-party logging library would slow down the daemon's start. After a crash, the daemon must be back before the
node's lease expires.
"""

from __future__ import annotations

import json
import logging
import sys
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Final, override

from quorate.model.text.log_rate_limit import LogRateLimiter
from quorate.runtime.clock import boot_time_s

LEVELS: Final = ("trace", "debug", "info", "warning", "error")

DEFAULT_LOG_LEVEL: Final = 3
"""A cluster's default `log_level`. The values 5 to 1 stand for the levels in `LEVELS`, and 0 for no logging."""

RETRY_LOG_INTERVAL_S: Final = 60.0


class DaemonLog:
    """The daemon's structured logger."""

    def __init__(self, now_s: Callable[[], float] = boot_time_s) -> None:
        self._now_s = now_s
        self._min_level = LEVELS.index("info")
        self._retries: dict[tuple[str, str], float] = {}
        """The recently logged retries by event and reason, and until when each is suppressed."""

    def set_level(self, node_level: str, cluster_level: int = DEFAULT_LOG_LEVEL) -> None:
        """Set the log level to the more verbose of the two levels. `node_level` is "" if node.toml sets none."""
        level = len(LEVELS) - cluster_level
        self._min_level = min(level, LEVELS.index(node_level)) if node_level else level

    def trace(self, event: str, **fields: object) -> None:
        """Log a high-frequency event, such as a request, at trace level."""
        self._write("trace", event, fields)

    def debug(self, event: str, **fields: object) -> None:
        """Log an event at debug level."""
        self._write("debug", event, fields)

    def info(self, event: str, **fields: object) -> None:
        """Log an event at info level."""
        self._write("info", event, fields)

    def retry(self, event: str, *, detail: str) -> None:
        """Log why a task retries. The same reason is logged at most once per `RETRY_LOG_INTERVAL_S`."""
        now_s = self._now_s()
        self._retries = {retry: until_s for retry, until_s in self._retries.items() if now_s < until_s}
        if (event, detail) not in self._retries:
            self._retries[event, detail] = now_s + RETRY_LOG_INTERVAL_S
            self.info(event, detail=detail)

    def warning(self, event: str, **fields: object) -> None:
        """Log an event at warning level."""
        self._write("warning", event, fields)

    def error(self, event: str, **fields: object) -> None:
        """Log an event at error level."""
        self._write("error", event, fields)

    def _write(self, level: str, event: str, fields: dict[str, object]) -> None:
        if LEVELS.index(level) < self._min_level:
            return
        stamp = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        # The time since boot never jumps, and all nodes of a lab share it.
        line = {**fields, "event": event, "level": level, "timestamp": stamp, "at_s": round(boot_time_s(), 6)}
        try:
            sys.stderr.write(json.dumps(line, default=str) + "\n")
            sys.stderr.flush()
        except OSError:
            pass  # a full disk loses log lines, but must not crash the daemon


log: Final = DaemonLog()
"""The logger that the whole daemon uses."""


class LibraryLogHandler(logging.Handler):
    """Forwards `logging` records of the web server, asyncio and the REST API to the daemon's log.

    Each logging call site is limited to a few lines a minute, so that unauthenticated clients cannot flood the log. The
    next line that is logged says how many were dropped.
    """

    def __init__(self, target: DaemonLog, now_s: Callable[[], float] = boot_time_s) -> None:
        super().__init__(logging.WARNING)
        self._target, self._now_s = target, now_s
        self._limit = LogRateLimiter()

    @override
    def emit(self, record: logging.LogRecord) -> None:
        """Write a library's log record, or only count it if its call site is over the rate limit."""
        counted = self._limit.admit((record.pathname, record.lineno), self._now_s())
        if counted is None:
            return
        fields: dict[str, object] = {"logger": record.name, "detail": record.getMessage(), **counted}
        if record.exc_info:
            fields["traceback"] = logging.Formatter().formatException(record.exc_info)
        write = self._target.error if record.levelno >= logging.ERROR else self._target.warning
        write("library", **fields)
