"""Every example of the page about the Python client works, and prints what the page says."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest
from in_memory.two_nodes import TwoNodes

from quorate.client import open_cluster

PAGE: Final = Path(__file__).parents[2] / "docs/howto/python-client.md"
EXAMPLE: Final = re.compile(r"```python\n(.*?)```\n(?:\n```text\n(.*?)```)?", re.DOTALL)
TIMEOUT_S: Final = 60.0


@pytest.mark.slow
def test_examples_work_one_after_the_other_and_print_what_the_page_says(nodes: TwoNodes) -> None:
    found = [(program, printed) for program, printed in EXAMPLE.findall(PAGE.read_text())]
    assert len(found) == 6
    for program, expected in found:
        command = [sys.executable, "-W", "error", "-c", program]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as running:
            assert running.stdout is not None
            try:
                if "Keep the group web on the node" in program:  # this program has no end
                    with open_cluster("alpha") as cluster:
                        cluster.groups.move("database", to="node1").wait()
                    assert running.stdout.readline() == "web runs on node1 now\n"
                    continue
                printed, _ = running.communicate(timeout=TIMEOUT_S)
                assert running.returncode == 0
                assert printed == expected or (not expected and printed.endswith("web runs on node2\n"))
            finally:
                running.kill()
