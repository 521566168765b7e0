"""The check that a correct setup causes no false warning. A test that follows a recipe of the manual calls it."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Callable
from functools import partial

from real_nodes.made_labs import quorate

from quorate.lab.cluster import Lab

ABOUT_SERVICES = {
    *("node_not_ready", "replicas_cannot_connect", "config_drift", "failed_on_standby"),
    *("group_unreachable", "port_missing", "resource_hangs", "virtual_ip_unused"),
}
MAX_ATTEMPTS = 5
"""An emulated machine can need longer than one request waits."""


def check_no_false_warning(cluster: Lab | Callable[..., subprocess.CompletedProcess[str]], *groups: str) -> None:
    """Fail if a check of these groups fails on a node, finds drift, or crashes. `cluster` can also run `quorate`."""
    run = partial(quorate, cluster, 1) if isinstance(cluster, Lab) else cluster
    for group in groups:
        results = (json.loads(run("validate", "--group", group, "--json").stdout) for _ in range(MAX_ATTEMPTS))
        found = next(one for one in results if not one["late"])
        findings = [(node["node"], one) for node in found["nodes"] for one in node["findings"]]
        print(group, *findings, sep="\n")
        assert [one for one in findings if one[1]["result"] == "failed" or one[1]["code"] == "check_ended"] == []
        assert (found["drift"], {node["state"] for node in found["nodes"]}) == ([], {"ready"}), found
    problems = json.loads(run("status", "--json").stdout)["problems"]
    assert [one["what"] for one in problems if one["code"] in ABOUT_SERVICES] == []
