"""A plugin of pytest that measures the coverage in each worker, except during tests with the mark `no_cover`.

pytest-cov cannot pause in a worker, because it measures twice there.
"""

from __future__ import annotations

import os
from collections.abc import Generator
from typing import Final

import pytest
from coverage import Coverage

_IS_WORKER: Final = "PYTEST_XDIST_WORKER" in os.environ
_COVERAGE: Final = Coverage(data_suffix=True)
if _IS_WORKER:
    _COVERAGE.start()  # now, because the next plugin loads the product


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None]:
    if not item.get_closest_marker("no_cover"):
        return (yield)
    _COVERAGE.stop()
    try:
        return (yield)
    finally:
        _COVERAGE.start()


def pytest_sessionfinish() -> None:
    if _IS_WORKER:
        _COVERAGE.stop()
        _COVERAGE.save()
