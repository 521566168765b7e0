"""A script that loads one custom resource type and prints its manifest. The daemon runs it as a subprocess."""

from __future__ import annotations

import os
import sys

from quorate.model.base import encode
from quorate.resources.loading.custom_types import (
    ManifestResult,
    TypeLoadError,
    load_manifest_from_source,
    load_versioned_manifest,
)


def main() -> None:
    """Load the type named by the first argument, and print a `ManifestResult`. Discard the type's own output.

    If the second argument is `-`, read the type's source code from stdin.
    """
    name, code = sys.argv[1], sys.stdin.buffer.read() if sys.argv[2:] == ["-"] else None
    with os.fdopen(os.dup(1), "wb") as stdout, open(os.devnull, "wb") as devnull:  # noqa: PTH123 - a device
        os.dup2(devnull.fileno(), 1)
        try:
            found = ManifestResult(
                manifest=load_versioned_manifest(name) if code is None else load_manifest_from_source(name, code)
            )
        except TypeLoadError as problem:
            found = ManifestResult(problem=str(problem))
        stdout.write(encode(found))


if __name__ == "__main__":
    main()
