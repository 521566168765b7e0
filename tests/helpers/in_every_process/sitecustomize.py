"""Python loads this module in every process that a test starts, because `hidden_faults` has set PYTHONPATH."""

import importlib
import os
import sys

_SERVERS = (
    "quorate.node.daemon.main",
    "quorate.resource_host",
    "quorate.web.server",
    "quorate.node.quorum.storage_process",
)

if any(word in _SERVERS for word in sys.orig_argv):
    for module in ("loop_watch", "inner_faults", "heap_search"):
        importlib.import_module(module).install()

if "QUORATE_TEST_COVERAGE" in os.environ:
    _is_server = any(word in (*_SERVERS, "quorate.node.sentinel.sentinel") for word in sys.orig_argv)
    importlib.import_module("process_coverage").install(is_server=_is_server)
