"""A subprocess that loads one resource type and prints its manifest. The daemon starts it (`custom_types`)."""

from __future__ import annotations

import os
import sys

from quorate.model.base import encode
from quorate.resources.loading.custom_types import ManifestResult, TypeUnusable, manifest_in_code, versioned_manifest


def main() -> None:
    """Load the type named by the first argument, and print a `ManifestResult`. Discard the type's own output.

    If the second argument is `-`, read the type's source code from stdin.
    """
    name, code = sys.argv[1], sys.stdin.buffer.read() if sys.argv[2:] == ["-"] else None
    with os.fdopen(os.dup(1), "wb") as stdout, open(os.devnull, "wb") as devnull:  # noqa: PTH123 - a device
        os.dup2(devnull.fileno(), 1)
        try:
            found = ManifestResult(manifest=versioned_manifest(name) if code is None else manifest_in_code(name, code))
        except TypeUnusable as problem:
            found = ManifestResult(problem=str(problem))
        stdout.write(encode(found))


if __name__ == "__main__":
    main()
