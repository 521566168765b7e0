"""Measure the outage if one of two nodes loses power, and it has the group *and* the quorum storage.

    sudo .venv/bin/python bench/two_nodes.py [--profile fast|default] [--runs 5]

If the lock ends with its holder, real nodes and a real directory are measured. The prober's record is used, without the
web server's own start.

If a claim must be watched instead, the simulation is used, because such a storage (NFS, a shared device) is not
possible on one machine. The start of the simulated resources, 60 ms, is subtracted too. An NFSv4 server releases the
lock of a dead client only after its own lease, usually 90 s. The outage is then as long, and this case is simulated as
well.

Prints one line per figure.
"""

from __future__ import annotations

import argparse
import sys
import time

from simulator.options import Options
from simulator.scenarios.storage_scenarios import holder
from simulator.world import World

from figures import exit_status, report, report_runs, sized
from quorate.core.authority.timings import PROFILES
from quorate.lab import outages
from quorate.lab.cluster import Lab, destroy_lab
from quorate.lab.plan import default_directory
from quorate.lab.probes.probing import run_prober
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME, PROBE_TARGET, Scenario, prepend_venv_to_path
from quorate.model.base import replace
from recovery_times import recovery_ms
from server_start import server_start_ms

LAB = "bench-two"
SIM_START_S = 0.06
NFS_LEASE_S = sized(90.0, 5.0)


def real(profile: str, runs: int) -> tuple[list[float], int]:
    """Return the outages in milliseconds, and the number of probes that prove two active nodes.

    The web server's own start is subtracted.
    """
    directory = default_directory(LAB)
    if directory.exists():
        destroy_lab(directory)
    scenario = Scenario(Lab.create(LAB, 2, profile, namespaces=True, quorum="directory"), lambda _: None)
    found: list[float] = []
    both = 0
    try:
        scenario.bring_up()
        scenario.allow_repeated_failures()
        scenario.create_group(failback=False)
        start_ms = server_start_ms()
        for _ in range(runs):
            owner = str(scenario.cli_json("quorum", "show")["holder"])
            if scenario.owner().name != owner:
                scenario.cli(1, "group", "move", GROUP_NAME, "--to", owner, "--wait")
            time.sleep(1.0)
            scenario.record_path.unlink(missing_ok=True)
            with run_prober(scenario.lab, PROBE_TARGET, scenario.record_path):
                time.sleep(0.3)
                scenario.wait_online(scenario.lab.power_off(owner))
                time.sleep(0.5)
            probes = outages.read_probes(scenario.record_path)
            both += len(outages.find_split_brain(probes))
            found.append(max(0.0, recovery_ms(probes) - start_ms))
            scenario.lab.power_on(owner, program=CLI_ARGV)
            scenario.wait_until("all three vote", lambda: scenario.has_voters_up(3), 60.0)
            time.sleep(1.5)
    finally:
        destroy_lab(directory)
    return found, both


def simulated(profile: str, runs: int, *, storage: str, lock_held_s: float = 0.0) -> list[float]:
    """Return the outages of simulated clusters in milliseconds, without the start of their resources."""
    found: list[float] = []
    for seed in range(runs):
        base = Options(seed=seed, nodes=2, groups=1, timings=PROFILES[profile], drift=0.01, end_s=1e9)
        world = World(replace(base, storage="lock" if storage == "lock" else "claim", quiet_after_s=1e8))
        world.run(until=8.0 + seed * 0.013)
        victim = holder(world)
        owner = world.nodes[victim]
        if all(owner.host.states.get(("g1", f"g1{part}")) != "online" for part in "ab"):
            continue  # the group is on the other node, so it has no outage
        assert world.storage is not None
        start = world.storage.holder
        owner.power_off()
        if lock_held_s:
            world.storage.holder = start
            world.at(world.now + lock_held_s, lambda world=world, n=victim: world.storage.drop(n))
        began = world.now
        while world.offline_groups():
            world.run(until=world.now + 0.005)
        found.append((world.now - began - SIM_START_S) * 1000)
    return found


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--profile", choices=("fast", "default"), default="fast")
    parser.add_argument("--runs", type=int, default=sized(5, 1))
    parser.add_argument("--simulated-only", action="store_true")
    options = parser.parse_args()
    prepend_venv_to_path()
    profile, is_fast = options.profile, options.profile == "fast"
    name = "owner of group and quorum storage loses power"
    if not options.simulated_only:
        values, both = real(profile, options.runs)
        report_runs(f"{name}, lock released [{profile}]", values, "ms", 1400 if is_fast else None)
        report(f"{name}, answered by two nodes at the same time [{profile}]", both, "probes", 0)
    watched = simulated(profile, sized(40, 4), storage="claim")
    report_runs(f"{name}, shared device, simulated [{profile}]", watched, "ms", 2000 if is_fast else None)
    held = simulated(profile, 4, storage="claim", lock_held_s=NFS_LEASE_S)
    if held:
        report_runs(f"{name}, NFSv4 releases the lock after {NFS_LEASE_S:g} s, simulated [{profile}]", held, "ms")


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
