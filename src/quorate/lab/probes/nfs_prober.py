"""Writes to a file on an NFS share every 50 ms, and records each result.

    python -m quorate.lab.probes.nfs_prober --target 10.77.9.104:2049 --file /srv/files/public/record --record FILE

The prober appends the numbers 0, 1, 2, ... and retries each until the server confirms it, so a gap reveals a lost
write. Results go to `FILE` in the format of `lab.probes.prober`. `result` is `ok`, `grace` during the NFS server's
grace period, or `error`.
"""

from __future__ import annotations

import argparse
import json
import signal
import sys
import threading
from pathlib import Path
from typing import Final

from quorate.lab.probes.nfs_file import NfsFile
from quorate.runtime.clock import boot_time_s

WRITE_INTERVAL_S: Final = 0.05
LINE_FORMAT: Final = "{:9d}\n"


def main(arguments: list[str]) -> None:
    """Append lines to a file on an NFS share and record each result, until SIGTERM or SIGINT."""
    parser = argparse.ArgumentParser(
        prog="quorate.lab.probes.nfs_prober", description="Write to an NFS share without a pause."
    )
    parser.add_argument("--target", required=True, metavar="ADDR:PORT", help="address and port of the server")
    parser.add_argument("--file", required=True, type=Path, metavar="PATH", help="file on the share")
    parser.add_argument("--record", required=True, type=Path, metavar="FILE", help="append the results to this file")
    parser.add_argument("--limit-ms", type=float, default=500.0, help="timeout of a request")
    given = parser.parse_args(arguments)
    host, _, port = given.target.rpartition(":")
    stopped = threading.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stopped.set())
    file: NfsFile | None = None
    confirmed = 0
    with given.record.open("a", buffering=1) as record:
        while not stopped.wait(WRITE_INTERVAL_S):
            began_s, result = boot_time_s(), "ok"
            try:
                file = file or NfsFile(
                    host, int(port), str(given.file.parent), given.file.name, timeout_s=given.limit_ms / 1000
                )
                line = LINE_FORMAT.format(confirmed).encode()
                file.write(confirmed * len(line), line)
                confirmed += 1
            except OSError as problem:
                result = "grace" if "GRACE" in str(problem) else "error"
                if file is not None:
                    file.close()
                    file = None
            latency_ms = (boot_time_s() - began_s) * 1000
            line_of_record = {"sent_ms": round(began_s * 1000, 3), "result": result, "latency_ms": round(latency_ms, 3)}
            record.write(json.dumps(line_of_record) + "\n")


if __name__ == "__main__":
    main(sys.argv[1:])
