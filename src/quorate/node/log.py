"""Write the service's log: one line of JSON for each event, on standard error, which the sentinel redirects to a file.

The name of an event is fixed and has a few words, so that people can filter log lines by the event. The sentence for
people is in the field `detail` of a log line.

The property `log_level` of the cluster sets the lowest level of the log lines that are written. `log_level` in
node.toml can choose more lines for one node.

This module imports little, so that the service starts fast. A service that was killed must start again and renew the
node's lease before the lease ends. A logging library took a fifth of the service's start time (docs/decisions/0024).
"""

from __future__ import annotations

import json
import logging
import sys
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Final

from quorate.model.line_limit import LineLimit
from quorate.runtime.clock import boot_time_s
from quorate.runtime.overriding import override

LEVELS: Final = ("trace", "debug", "info", "warning", "error")
"""The levels of log lines, from the most detailed to the most severe.

The log contains the lines of the chosen level and of all more severe levels.
"""

NORMAL: Final = 3
"""The normal `log_level` of a cluster. The values from 5 to 1 stand for the levels in `LEVELS`, 0 stands for none."""

RETRY_PERIOD_S: Final = 60.0


class ServiceLog:
    """Writes the log of the service process."""

    def __init__(self, now_s: Callable[[], float] = boot_time_s) -> None:
        self._now_s = now_s
        self._min_level = LEVELS.index("info")
        self._retries: dict[tuple[str, str], float] = {}
        """The events and reasons of the retries that were logged lately, and until when they are not repeated."""

    def set_level(self, own: str, of_cluster: int = NORMAL) -> None:
        """From now on, log only events of a certain level and of more severe levels.

        `own` is the level that node.toml names, or empty. `of_cluster` is the cluster's `log_level`. The one that asks
        for more lines counts.
        """
        level = len(LEVELS) - of_cluster
        self._min_level = min(level, LEVELS.index(own)) if own else level

    def trace(self, event: str, **fields: object) -> None:
        """Log something that happens all the time, such as a request."""
        self._write("trace", event, fields)

    def debug(self, event: str, **fields: object) -> None:
        """Log a detail that helps to find a fault."""
        self._write("debug", event, fields)

    def info(self, event: str, **fields: object) -> None:
        """Log a normal event."""
        self._write("info", event, fields)

    def retry(self, event: str, *, detail: str) -> None:
        """Log why a task tries something again. The same reason is logged only once in `RETRY_PERIOD_S`."""
        now_s = self._now_s()
        self._retries = {retry: until_s for retry, until_s in self._retries.items() if now_s < until_s}
        if (event, detail) not in self._retries:
            self._retries[event, detail] = now_s + RETRY_PERIOD_S
            self.info(event, detail=detail)

    def warning(self, event: str, **fields: object) -> None:
        """Log an event that somebody should look at."""
        self._write("warning", event, fields)

    def error(self, event: str, **fields: object) -> None:
        """Log an event that must not happen."""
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
            pass  # a full disk loses log lines, but must not end the service


log: Final = ServiceLog()
"""The log into which all parts of the service write."""


class LibraryLog(logging.Handler):
    """Writes the log messages of the web server, asyncio and the REST API in the same form as all other log lines.

    A machine without a certificate can cause a log message of the web server with every request. So each place in the
    code may write only a few log lines a minute. If log lines were left out, the next line from the same place contains
    their number.
    """

    def __init__(self, target: ServiceLog, now_s: Callable[[], float] = boot_time_s) -> None:
        super().__init__(logging.WARNING)
        self._target, self._now_s = target, now_s
        self._limit = LineLimit()

    @override
    def emit(self, record: logging.LogRecord) -> None:
        """Write a log message of a library, or only count it if the same place in the code has caused too many."""
        counted = self._limit.admit((record.pathname, record.lineno), self._now_s())
        if counted is None:
            return
        fields: dict[str, object] = {"logger": record.name, "detail": record.getMessage(), **counted}
        if record.exc_info:
            fields["traceback"] = logging.Formatter().formatException(record.exc_info)
        write = self._target.error if record.levelno >= logging.ERROR else self._target.warning
        write("library", **fields)
