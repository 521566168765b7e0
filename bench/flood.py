"""Measure a takeover with and without a flood of a viewer's most costly requests.

    sudo .venv/bin/python bench/flood.py [--runs 3] [--groups 100] [--profile default|fast]

The owner of a web server loses power, and a client measures the outage. The other groups only make the requests costly.
Two viewers flood both surviving nodes over TLS. The requests of one mostly wait for workers. So the other asks only
for what the daemon computes itself. Runs with and without the flood take turns.
"""

from __future__ import annotations

import argparse
import contextlib
import itertools
import json
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from statistics import median

from real_nodes.overload import NodeLogs

import many_groups
from figures import exit_status, report, report_runs, sized
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.outages import longest_outage_ms, probes_since, read_probes
from quorate.lab.plan import default_directory
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, PROBE_TARGET, Scenario, prepend_venv_to_path

LAB = "flood"
SLOWDOWN = 1.2
TIMEOUT_S = 120.0
LEAD_S = sized(8.0, 2.0)
"""The time before each power loss, in which the flood reaches its full strength."""

VIEWER = """
import http.client, json, os, ssl, sys, threading, time

folder, address = sys.argv[1:]
tls = ssl.create_default_context(cafile=f"{folder}/node-ca.pem")
tls.load_cert_chain(f"{folder}/client.pem", f"{folder}/client.key")

def send(path, body):
    connection, data = http.client.HTTPSConnection(address, 7400, context=tls), body and json.dumps(body)
    while True:
        try:
            connection.request("POST" if body else "GET", f"/v1/{path}", data)
            response = connection.getresponse()
            response.read()
            os.write(1, f"{path} {response.status}\\n".encode())
        except (OSError, http.client.HTTPException):
            connection.close()
            time.sleep(0.1)

for request in json.load(open(f"{folder}/requests.json")):
    threading.Thread(target=send, args=request, daemon=True).start()
sys.stdin.read()
"""
"""Repeats each request on a connection of its own, until its input is closed."""


def requests() -> Sequence[tuple[str, object]]:
    """Return the paths and bodies of the flood."""
    disk = {"type": "file_system", "properties": {"device": f"a{':' * 100_000} x"}}
    files: tuple[object, ...] = ({"new": {"resources": {"disk": disk}}}, {f"new{number}": {} for number in range(1000)})
    paths = ("/v1/resources/rr{}/start", "/v1/groups/gg{}/start", "/v1/groups/g{}/start")
    return 2 * [
        *((path, None) for path in ("cluster", "properties", "forecast", "configuration", "history?text=g")),
        *(("configuration/compare", {"text": json.dumps({"groups": groups})}) for groups in files),
        *(("changes?preview=true", {"changes": [{"path": one.format(n)} for n in range(100)]}) for one in paths),
    ]


IN_SERVICE = ("cluster", "properties", "history?object=g1", *8 * ("events?idle_s=5",))
FLOODS = {"vera": requests(), "victor": 4 * [(path, None) for path in IN_SERVICE]}


@contextlib.contextmanager
def flood(lab: Lab) -> Iterator[None]:
    """Flood node1 and node3 during this block. Each gets its requests from the other machine."""
    with contextlib.ExitStack() as stack:
        log = stack.enter_context((lab.directory / "viewer.log").open("ab"))
        pairs = itertools.permutations((lab.machine(1), lab.machine(3)))
        for (source, target), viewer in itertools.product(pairs, FLOODS):
            words = (sys.executable, "-c", VIEWER, str(lab.directory / viewer), target.networks[0].address(target.host))
            stack.enter_context(subprocess.Popen(lab.backend.command(source, words), stdin=subprocess.PIPE, stdout=log))
        yield


def take_over(scenario: Scenario, *, is_flooded: bool) -> float:
    """Let node2 lose power with the group. Return the outage in ms."""
    lab = scenario.lab
    scenario.wait_until("three nodes vote", lambda: scenario.has_voters_up(3), TIMEOUT_S)
    if scenario.owner().name != "node2":
        scenario.cli(1, "group", "move", GROUP_NAME, "--to", "node2", "--wait")
    with flood(lab) if is_flooded else contextlib.nullcontext():
        time.sleep(LEAD_S)
        began_s = lab.power_off(2)
        scenario.wait_until("another node answers", lambda: scenario.serving_node() not in {"", "node2"}, TIMEOUT_S)
        time.sleep(0.4)  # the client records its latest results
        probes = probes_since(read_probes(scenario.record_path), began_s * 1000)
        outage_ms = longest_outage_ms(probes, only_certain=True)
    print(f"  {'with' if is_flooded else 'without'} the flood: {outage_ms:.0f} ms", flush=True)
    lab.power_on(2, program=CLI_ARGV)
    return outage_ms


def measure(scenario: Scenario, groups: int, runs: int, profile: str) -> None:
    """Prepare the cluster, and report the figures."""
    directory = scenario.lab.directory
    scenario.bring_up()
    scenario.allow_repeated_failures()
    scenario.create_group(failback=False)
    many_groups.create(scenario, groups)
    for viewer, sent in FLOODS.items():
        scenario.cli(1, "user", "certificate", viewer, "--role", "viewer", "--directory", str(directory / viewer))
        (directory / viewer / "requests.json").write_text(json.dumps(sent))
    logs = NodeLogs(directory)
    with run_prober(scenario.lab, PROBE_TARGET, scenario.record_path):
        times_ms = [take_over(scenario, is_flooded=flooded) for flooded in (False, True) * runs]
    responses = Counter((directory / "viewer.log").read_text().splitlines())
    assert responses, "the flood has reached no node"
    for line in (*(f"{count} responses: {what}" for what, count in sorted(responses.items())), *logs.stops()):
        print(f"  {line}")
    calm_ms, flooded_ms = times_ms[::2], times_ms[1::2]
    report_runs(f"takeover without a flood [{profile}]", calm_ms, "ms")
    report_runs(f"takeover under a viewer's flood [{profile}]", flooded_ms, "ms")
    report(f"slowdown by a viewer's flood [{profile}]", median(flooded_ms) / median(calm_ms), "times", SLOWDOWN)
    report(f"unnecessary stops under a viewer's flood [{profile}]", len(logs.stops()), "stops", 0)


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=int, default=sized(3, 1))
    parser.add_argument("--groups", type=int, default=sized(100, 3))
    parser.add_argument("--profile", choices=("default", "fast"), default="default")
    chosen = parser.parse_args()
    prepend_venv_to_path()
    directory = default_directory(LAB)
    if directory.exists():
        destroy_lab(directory)
    scenario = Scenario(Lab.create(LAB, 3, chosen.profile, namespaces=True), lambda _: None)
    try:
        measure(scenario, chosen.groups, chosen.runs, chosen.profile)
    finally:
        destroy_lab(directory)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
