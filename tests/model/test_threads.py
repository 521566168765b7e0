"""Values can be decoded and encoded in several threads concurrently."""

from __future__ import annotations

import subprocess
import sys

PROGRAM = """
import sys, threading, msgspec
from quorate.model.base import Value, decode, encode_all_fields

def work():
    together.wait()
    encode_all_fields(decode(b'{"f7": {"a": 1}}', kind))

sys.setswitchinterval(1e-6)
for _ in range(200):
    inner = [msgspec.defstruct("Inner", [("a", int, 0)], bases=(Value,)) for _ in range(8)]
    kind = msgspec.defstruct("Outer", [(f"f{n}", one | None, None) for n, one in enumerate(inner)], bases=(Value,))
    together = threading.Barrier(3)
    threads = [threading.Thread(target=work) for _ in range(3)]
    for step in (threading.Thread.start, threading.Thread.join):
        for thread in threads:
            step(thread)
"""


def test_first_use_of_a_type_by_several_threads_does_not_crash_the_process() -> None:
    done = subprocess.run((sys.executable, "-c", PROGRAM), capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
