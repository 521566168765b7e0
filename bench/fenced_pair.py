"""Measure clusters that rely on fencing, with Debian's fence_redfish. Prints one line per figure.

    sudo .venv/bin/python bench/fenced_pair.py [--runs 3] [--disk-runs 3] [--silence 300] [--faults 100] [--seed N]

A value of 0 leaves that measurement out. The management controllers are simulated, and cut the power at once. The
times include the start of the web server, and the mount of a file system on a shared disk.

Pacemaker has `two_node`, a token time of 1 s, the same devices, and a `priority-fencing-delay` of 5 s, which is the
shortest turn of a fenced pair. `--disk-runs` measures the same group among three nodes, where nobody needs that delay.
To measure Quorate with the profile `fast`, set `QUORATE_TEST_PROFILE=fast`.
"""

from __future__ import annotations

import argparse
import random
import re
import sys
import time
from collections.abc import Callable, Mapping
from functools import partial

from real_nodes.fence_devices import Devices, fence_devices
from real_nodes.fenced_clusters import MOUNT_POINT, FencedCluster, fenced_cluster, run_random_faults, watched
from real_nodes.made_labs import PROFILE, shown

from figures import exit_status, report, report_runs, sized
from other_clusters import machines, outage_ms, require
from pacemaker import CONFIGURATION, SHORT_TOKEN, Pacemaker
from quorate.core.fencing.pair_waits import MIN_TURN_S
from quorate.lab import outages
from quorate.lab.scenario import GROUP_NAME, prepend_venv_to_path
from quorate.lab.shared_disks import SharedDisks, disk_path

FILE_SYSTEM = f"""
<primitive id="data" class="ocf" provider="heartbeat" type="Filesystem"><instance_attributes id="data-settings">
  <nvpair id="data-device" name="device" value="{disk_path("one")}"/>
  <nvpair id="data-directory" name="directory" value="{MOUNT_POINT}"/>
  <nvpair id="data-type" name="fstype" value="ext4"/>
</instance_attributes></primitive>"""
LOSSES: dict[str, Callable[[Devices], object]] = {
    "loses power": lambda devices: devices.power_off(2),
    "hangs": lambda devices: devices.lab.freeze(2),
}


def report_gap(cluster: FencedCluster, name: str) -> None:
    """Report the longest outage, or 0. `undisturbed` has checked that one process has answered every probe."""
    gap_ms = outages.longest_outage_ms(outages.read_probes(cluster.scenario.record_path))
    report(f"{name}: longest outage", gap_ms, "ms", note="no restart, no failed probe")


def measure_silence(length_s: float) -> None:
    """Take both cluster networks of three nodes down."""
    with fenced_cluster("bench-silence", 3) as cluster:
        cluster.prove_devices()
        cluster.scenario.cli(1, "cluster", "set", "without_majority=keep_running")
        cluster.add_web_with_file_system()
        with watched(cluster), cluster.undisturbed():
            cluster.lab.partition_all(("a", "b"))
            time.sleep(length_s)
            cluster.repair()
        report_gap(cluster, f"keep_running, all cluster networks silent for {length_s:g} s")


def measure_losses(runs: int) -> None:
    """Let a pair lose its idle node, and its owner."""
    with fenced_cluster("bench-pair", 2) as pair:
        pair.begin_pair()
        pair.add_web_with_file_system()
        with watched(pair), pair.undisturbed():
            pair.devices.power_off(1)
            pair.until_alone(2)
            pair.repair()
        report_gap(pair, "fenced pair, the idle node loses power")
        bound_ms = 1000 * shown(pair.lab, "status")["takeover_bound_s"]
        for name, fail in LOSSES.items():
            found, errors = list[float](), list[float]()
            for _ in range(runs):
                found.append(outage_ms(pair.scenario, partial(fail, pair.devices)))
                pair.repair()
                errors.append(abs(shown(pair.lab, "incident", "show")["duration_ms"] - found[-1]))
                pair.scenario.cli(1, "group", "move", GROUP_NAME, "--to", "node2", "--wait")
            report_runs(f"fenced pair, the owner {name}", found, "ms", bound_ms, bound_ms)
            report(f"fenced pair, the owner {name}: error of the incident's duration", max(errors), "ms", 1000)


def measure_three_nodes(runs: int) -> None:
    """Let the owner of a group with a disk lose power. The group requires fencing."""
    with fenced_cluster("bench-disk", 3) as cluster:
        cluster.add_web_with_file_system()
        found = list[float]()
        for _ in range(runs):
            found.append(outage_ms(cluster.scenario, partial(cluster.devices.power_off, 2)))
            cluster.repair()
            cluster.scenario.cli(1, "group", "move", GROUP_NAME, "--to", "node2", "--wait")
        report_runs(f"three nodes, the owner of a disk loses power [{PROFILE}]", found, "ms")


def measure_faults(count: int, seed: int) -> None:
    """Inject random faults. Two owners, or a lost commit, end the benchmark with an error."""
    with fenced_cluster("bench-faults", 2) as pair:
        pair.begin_pair()
        counts = run_random_faults(pair, count, seed)
    note = f"seed {seed}; none of {counts['acknowledged']} commits lost"
    for name in ("both off", "operator needed"):
        report(f"fenced pair with PostgreSQL, {count} random faults: {name}", counts[name], "times", note=note)


def fenced_configuration(devices: Devices) -> str:
    """Return Pacemaker's configuration with one device for each node. The owner wins a partition."""
    stonith = ""
    for node, controller in devices.controllers.items():
        values = controller.parameters | {
            "password": controller.password,
            "pcmk_host_list": f"node{node}",
            "pcmk_host_argument": "none",
        }
        pairs = "".join(f'<nvpair id="{name}{node}" name="{name}" value="{value}"/>' for name, value in values.items())
        settings = f'<instance_attributes id="settings{node}">{pairs}</instance_attributes>'
        stonith += f'<primitive id="bmc{node}" class="stonith" type="fence_redfish">{settings}</primitive>'
    delay = f'<nvpair id="delay" name="priority-fencing-delay" value="{MIN_TURN_S:g}s"/>'
    priority = '<meta_attributes id="meta"><nvpair id="priority" name="priority" value="10"/></meta_attributes>'
    text = re.sub(r'<primitive id="fence".*?</primitive>', stonith, CONFIGURATION, flags=re.DOTALL)
    text = text.replace('<primitive id="address"', f'{priority}{FILE_SYSTEM}<primitive id="address"')
    is_pair = len(devices.controllers) == 2
    return text.replace("</cluster_property_set>", f"{delay * is_pair}</cluster_property_set>")


def measure_pacemaker(nodes: int, token: str, losses: Mapping[str, Callable[[Devices], object]], runs: int) -> None:
    """Let Pacemaker lose the owner of the group. `losses` has the faults by the names of their figures."""
    require(
        "Pacemaker", ("pacemakerd", "crm_mon", "corosync", "modprobe"), "pacemaker pacemaker-cli-utils corosync kmod"
    )
    with (
        machines("bench-stonith", nodes) as scenario,
        fence_devices(scenario.lab, SharedDisks(scenario.lab, ("one",))) as devices,
    ):
        cluster = Pacemaker(scenario, token)
        cluster.form(fenced_configuration(devices))
        for name, fail in losses.items():
            found = [cluster.lose("node2", partial(fail, devices), partial(devices.power_on, 2)) for _ in range(runs)]
            report_runs(f"{name} [Pacemaker{'' if token else ', default settings'}]", found, "ms")


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--runs", type=int, default=sized(3, 1))
    parser.add_argument("--disk-runs", type=int, default=sized(3, 1))
    parser.add_argument("--silence", type=float, default=sized(300.0, 5.0))
    parser.add_argument("--faults", type=int, default=sized(100, 1))
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    options = parser.parse_args()
    prepend_venv_to_path()
    require("fence_redfish", ("fence_redfish",), "fence-agents")
    if options.silence:
        measure_silence(options.silence)
    if options.faults:
        measure_faults(options.faults, options.seed)
    if options.runs:
        measure_losses(options.runs)
        losses = {f"fenced pair, the owner {name}": fail for name, fail in LOSSES.items()}
        measure_pacemaker(2, SHORT_TOKEN, losses, options.runs)
    if options.disk_runs:
        measure_three_nodes(options.disk_runs)
        for token in (SHORT_TOKEN, ""):
            losses = {"three nodes, the owner of a disk loses power": LOSSES["loses power"]}
            measure_pacemaker(3, token, losses, options.disk_runs)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
