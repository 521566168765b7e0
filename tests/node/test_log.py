"""The log of the daemon: lines in JSON that programs can read, and a log level."""

from __future__ import annotations

import contextlib
import json
import logging

import pytest

from quorate.model.common_properties.cluster import CLUSTER_PROPERTIES
from quorate.model.resources.properties import check_property_value
from quorate.model.text.log_rate_limit import MAX_LINES_PER_PERIOD, RATE_LIMIT_PERIOD_S
from quorate.node.hardening import log as sentinel_log
from quorate.node.log import LEVELS, RETRY_LOG_INTERVAL_S, DaemonLog, LibraryLogHandler


def lines(capsys: pytest.CaptureFixture[str]) -> list[dict[str, object]]:
    return [json.loads(line) for line in capsys.readouterr().err.splitlines()]


def test_log_line_contains_the_event_its_fields_and_both_clocks(capsys: pytest.CaptureFixture[str]) -> None:
    DaemonLog().info("assignment", group="g", owner=2, what=ValueError("odd"))
    (line,) = lines(capsys)
    assert (line["event"], line["level"], line["group"], line["owner"]) == ("assignment", "info", "g", 2)
    assert line["what"] == "odd"
    assert {"timestamp", "at_s"} <= line.keys()


@pytest.mark.parametrize("level", LEVELS)
def test_lines_below_the_log_level_are_not_written(capsys: pytest.CaptureFixture[str], level: str) -> None:
    log = DaemonLog()
    log.set_level(level, 0)
    write_each(log)
    assert "".join(str(line["event"]) for line in lines(capsys)) == "abcde"[LEVELS.index(level) :]


def test_same_reason_for_a_retry_is_logged_once_a_minute(capsys: pytest.CaptureFixture[str]) -> None:
    clock = [0.0]
    log = DaemonLog(lambda: clock[0])
    for clock[0], detail in (
        (0.0, "slow"),
        (0.5, "slow"),
        (1.0, "gone"),
        (1.5, "slow"),
        (1.0 + RETRY_LOG_INTERVAL_S, "gone"),
    ):
        log.retry("votes", detail=detail)
    assert [line["detail"] for line in lines(capsys)] == ["slow", "gone", "gone"]


def write_each(log: DaemonLog) -> None:
    log.trace("a")
    log.debug("b")
    log.info("c")
    log.warning("d")
    log.error("e")


def test_level_of_the_cluster_changes_the_amount_of_log_lines(capsys: pytest.CaptureFixture[str]) -> None:
    log, amounts = DaemonLog(), list[int]()
    for level in range(6):
        log.set_level("", level)
        write_each(log)
        amounts.append(len(lines(capsys)))
    assert amounts == [0, 1, 2, 3, 4, 5]
    definition = next(one for one in CLUSTER_PROPERTIES if one.reference_alias == "ClusterLogLevel")
    assert check_property_value(definition, 6, "log_level")


def test_writing_to_the_log_raises_no_error_if_the_disk_is_full(monkeypatch: pytest.MonkeyPatch) -> None:
    with open("/dev/full", "w") as full:  # noqa: PTH123 - a device
        monkeypatch.setattr("sys.stderr", full)
        DaemonLog().warning("nobody will read this")
        sentinel_log("nor this")
        monkeypatch.undo()
        with pytest.raises(OSError, match="No space"):
            full.flush()
        with contextlib.suppress(OSError):
            full.close()


def record(text: str, error: BaseException | None = None) -> logging.LogRecord:
    level = logging.WARNING if error is None else logging.ERROR
    return logging.LogRecord(
        "uvicorn.error", level, "h11_impl.py", 7, text, (), (type(error), error, None) if error else None
    )


def test_log_lines_of_libraries_are_limited_and_omitted_lines_are_counted(capsys: pytest.CaptureFixture[str]) -> None:
    now_s = 100.0
    library = LibraryLogHandler(DaemonLog(), lambda: now_s)
    for at in range(3 * MAX_LINES_PER_PERIOD):
        library.handle(record(f"Invalid HTTP request {at}"))
    now_s += RATE_LIMIT_PERIOD_S
    library.handle(record("once more"))
    written = lines(capsys)
    assert len(written) == MAX_LINES_PER_PERIOD + 1
    assert [written[0][name] for name in ("event", "detail", "level")] == [
        "library",
        "Invalid HTTP request 0",
        "warning",
    ]
    assert written[-1]["left_out"] == 2 * MAX_LINES_PER_PERIOD


def test_traceback_of_a_library_is_part_of_its_log_line(capsys: pytest.CaptureFixture[str]) -> None:
    LibraryLogHandler(DaemonLog()).handle(record("POST /v1/groups", ValueError("odd")))
    (line,) = lines(capsys)
    assert (line["detail"], line["level"]) == ("POST /v1/groups", "error")
    assert "ValueError: odd" in str(line["traceback"])


def test_sentinel_log_shows_control_characters_as_text(capsys: pytest.CaptureFixture[str]) -> None:
    """A witness host logs names that come from the clusters of others."""
    sentinel_log("cluster \x1b[2J\nforged")
    assert capsys.readouterr().err.endswith(r"cluster \x1b[2J\nforged" + "\n")
