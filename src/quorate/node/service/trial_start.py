"""Dry-run this release before an upgrade, without affecting the running node.

The running release starts this program, which imports the new code, reads the node's files, and prints the new version.
If the program fails, the upgrade is cancelled.
"""

from __future__ import annotations

import importlib
import sys
from typing import Final

from quorate.model.base import encode
from quorate.model.cluster.versions import LOCAL_SOFTWARE_INFO
from quorate.model.problems import Refused
from quorate.node.config.paths import FilePaths
from quorate.node.daemon.load_context import load_context
from quorate.node.etcd.release_check import check_etcd_of_node

ENTRY_POINT_MODULES: Final = ("quorate.node.daemon.main", "quorate.resource_host.runner", "quorate.web.server")


def main() -> int:
    """Check before an upgrade that this release can load its code and the node's files. Return 0 if so."""
    for name in ENTRY_POINT_MODULES:
        importlib.import_module(name)
    try:
        context = load_context(FilePaths.from_environment())
        problems = check_etcd_of_node(context.file_paths, context.settings, context.identity.name).problems
    except Refused as refused:
        problems = refused.problems
    if problems:
        sys.stderr.write("; ".join(f"{problem.what} ({problem.remedy})" for problem in problems) + "\n")
        return 1
    sys.stdout.write(encode(LOCAL_SOFTWARE_INFO).decode() + "\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
