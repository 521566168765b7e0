"""Cause random failures under a Replicated Disk on virtual machines, and measure how long writes wait.

    sudo .venv/bin/python bench/replicated_disk.py [--failures 16] [--seed 4711] [--only KIND]

Two nodes and a witness host run Debian's kernel, with no watchdog or fence device. A program writes numbered blocks,
and syncs each one. The benchmark fails if an acknowledged block is lost, if the cluster does not recover by itself, or
if the disks differ at the end. Times are those of the machines, and end with the first new block: they include the
mount and the start of the program. Without KVM, a failure takes about a minute.
"""

from __future__ import annotations

import argparse
import random
import shutil
import sys
from collections import defaultdict

from real_nodes.replicated_disks import FAILURES, written_disk

from figures import LEFT_OUT, exit_status, report, report_runs, sized
from quorate.core.authority.timings import WIDE_TIMINGS

KINDS = sorted(FAILURES.keys() - {"move"})
TAKEOVER_TARGET_S = WIDE_TIMINGS.takeover_bound_s + 2.0


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--failures", type=int, default=sized(len(KINDS), 1))
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    parser.add_argument("--only", choices=[kind.replace(" ", "-") for kind in KINDS], help="cause only this failure")
    options = parser.parse_args()
    if not shutil.which("qemu-system-x86_64"):
        print(f"{LEFT_OUT}QEMU is missing; `scripts/setup etcd namespaces qemu` installs it")
        return
    kinds = [kind for kind in KINDS if options.only in (None, kind.replace(" ", "-"))]
    chance, left, pauses_s = random.Random(options.seed), list[str](), defaultdict[str, list[float]](list)
    print(f"seed {options.seed}; the machines start", flush=True)
    with written_disk() as disk:
        for number in range(1, options.failures + 1):
            left = left or chance.sample(kinds, len(kinds))  # each kind comes once before any comes again
            name = left.pop()
            pause_s = FAILURES[name](disk, disk.until_protected())
            waited = "" if pause_s is None else f"writes waited {pause_s:.1f} s; "
            print(f"{number}/{options.failures} {name}: {waited}all {disk.check_nothing_lost()} blocks", flush=True)
            if pause_s is not None:
                pauses_s[name].append(pause_s)
        disk.check_disks_equal()
    report(
        "replicated disk: failures without a loss, and with equal disks", options.failures, "", larger_is_better=True
    )
    for name, values in sorted(pauses_s.items()):
        report_runs(f"replicated disk, {name} [wide]", values, "s", TAKEOVER_TARGET_S, TAKEOVER_TARGET_S)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
