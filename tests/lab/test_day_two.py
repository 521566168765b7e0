"""One story by the pages: patch and reboot twice, add a node, replace a dead one, lose the cluster, and rebuild it.

The machines have the real package, and the cluster runs nginx, a cloned HAProxy and PostgreSQL. A writer and
Prometheus run outside of it. `bench/day_two.py` measures the gaps.
"""

from __future__ import annotations

import contextlib
import json
import re
import shlex
from pathlib import Path

import pytest
from real_nodes.built_packages import build_package, execute, install
from real_nodes.day_two import (
    TIMEOUT_S,
    is_served,
    of_page,
    patch_and_reboot,
    power_switch,
    replicas_in_sync,
    run,
    set_up,
    sql,
    writer,
)
from real_nodes.made_labs import quorate, shown, voters_up, with_systemd
from real_nodes.under_watch import until
from servers.prometheus import job_of_the_page

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.plan import SHARED_MOUNT_POINT as SHARED
from quorate.lab.power_switch import FENCE_AGENT_NAME
from quorate.runtime.clock import boot_time_s

pytestmark = [
    pytest.mark.soak,
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.needs("systemd", "ssh", "nginx", "haproxy", "postgresql", "pgbackrest", "prometheus", "curl"),
]

NEW, MONITOR = 5, 6


def codes(lab: Lab) -> set[str]:
    return {one["code"] for one in shown(lab, "status").get("problems", [{"code": "no status"}])}


def give_files_to_prometheus(lab: Lab) -> None:
    run(lab, of_page("metrics.md", "user certificate prometheus") + f" --directory {SHARED}/new")
    execute(
        lab, MONITOR, f"mkdir -p /etc/prometheus/quorate; mv {SHARED}/new/* /etc/prometheus/quorate; rmdir {SHARED}/new"
    )


def query(lab: Lab, expression: str) -> dict[int, float]:
    """Return the values of a Prometheus query by the number of the scraped machine."""
    words = ("curl", "-s", "localhost:9090/api/v1/query", "--data-urlencode", f"query={expression}")
    with contextlib.suppress(ValueError):
        results = json.loads(backends.run(lab.backend, lab.machine(MONITOR), words, capture=True).stdout)["data"][
            "result"
        ]
        return {int(re.split("[.:]", one["metric"]["instance"])[3]): float(one["value"][1]) for one in results}
    return {}


def until_scraped(lab: Lab, *machines: int) -> None:
    until(f"Prometheus scrapes {machines}", lambda: query(lab, "up") == dict.fromkeys(machines, 1.0), TIMEOUT_S)
    until("no new file is needed", lambda: not any(code.startswith("scraper_") for code in codes(lab)), TIMEOUT_S)


def add_fence_device_and_prometheus(lab: Lab) -> None:
    execute(lab, 1, f"sed -i 's/ n{NEW}$/& new/' /etc/hosts")
    run(lab, "quorate node set n3 labels=gpu")
    run(lab, f"quorate fence create ipmi-n3 --agent {FENCE_AGENT_NAME} --node n3=node3")
    give_files_to_prometheus(lab)
    settings = f"global: {{scrape_interval: 2s}}\n{job_of_the_page()}"
    execute(lab, MONITOR, f"printf %s {shlex.quote(settings)} >/etc/prometheus/prometheus.yml")
    execute(
        lab,
        MONITOR,
        "systemd-run --working-directory=/tmp prometheus --config.file=/etc/prometheus/prometheus.yml",
    )
    until_scraped(lab, 1, 2, 3)
    sql(lab, "CREATE TABLE orders AS SELECT generate_series(1, 1000) AS id")


def patch_from_a_node_and_from_a_laptop(lab: Lab, package: Path) -> None:
    execute(lab, 1, f"cd /root; tar -cf {SHARED}/home.tar .ssh .config")
    execute(lab, MONITOR, f"cd /root; tar -xf {SHARED}/home.tar")
    with writer(lab):
        patch_and_reboot(lab, package, on=1)
        patch_and_reboot(lab, package, on=MONITOR)
        run(lab, "quorate group restart proxy")
    assert {one["version"] for one in shown(lab, "node", "list")["nodes"]} == {"0.2"}
    assert (shown(lab, "incident", "list")["incidents"], is_served(lab)) == ([], True)
    until_scraped(lab, 1, 2, 3)
    for machine in (4, NEW):
        install(lab, machine, package)


def give_wrong_input(lab: Lab) -> None:
    before = shown(lab, "history", "list")["changes"]
    assert "Could not resolve hostname" in run(lab, "quorate node add root@nowhere", status=2)
    assert "there is already" in run(lab, "quorate node add root@n4 --node-name n2", status=2)
    said = run(lab, "quorate node replace n3 root@nowhere --confirm-off", status=2)
    assert ("Could not resolve hostname" in said, "replaced_node_runs" in said) == (True, True)
    assert "machine_is_other_node" in run(lab, "quorate node replace n3 root@n2", status=2)
    assert "no obstacles" in run(lab, "quorate node add root@n4 --dry-run")
    assert shown(lab, "history", "list")["changes"] == before


def add_node_with_an_interruption(lab: Lab) -> None:
    add = of_page("remove-a-node.md", "node add")
    with writer(lab):
        execute(lab, 4, "systemctl mask quorate --runtime; mv /etc/systemd/system/quorate.service /root || :")
        assert "continues from here" in run(lab, add, status=1)
        execute(lab, 4, "systemctl unmask quorate --runtime; mv /root/quorate.service /etc/systemd/system || :")
        assert "n4 is up" in run(lab, add)
    until("the status asks for new files", lambda: "scraper_lacks_node" in codes(lab), TIMEOUT_S)
    give_files_to_prometheus(lab)
    until_scraped(lab, 1, 2, 3, 4)
    assert shown(lab, "incident", "list")["incidents"] == []


def replace_dead_node(lab: Lab) -> None:
    configuration, began_s = run(lab, "quorate config export"), boot_time_s()
    replace = of_page("remove-a-node.md", "node replace")
    with writer(lab):
        lab.power_off(3)
        until(
            "n3 is fenced",
            lambda: shown(lab, "group", "show", "web").get("owner") == "n2" and is_served(lab),
            TIMEOUT_S,
        )
        said = run(lab, f"env SUDO_USER=ann {replace}", typed="n3\n")
    assert ("fence_device_untested" in said, "scraper_trusts_evicted_node" in said) == (True, True)
    assert run(lab, "quorate config export") == configuration
    assert "ann (sudo)" in run(lab, "quorate history list")
    assert "n3 is up" in run(lab, replace)
    window_s = int(boot_time_s() - began_s)  # before it, the nodes have rebooted
    assert query(lab, f"min_over_time(up[{window_s}s])").items() >= {(1, 1.0), (2, 1.0)}
    give_files_to_prometheus(lab)
    until_scraped(lab, 1, 2, 4, NEW)

    assert "off, but the node runs" in run(lab, of_page("remove-a-node.md", "fence test"), status=1)
    run(lab, f"quorate fence set ipmi-n3 --node n3=node{NEW}")
    run(lab, of_page("remove-a-node.md", "fence test"))
    until("the new machine votes", lambda: "n3" in voters_up(lab), TIMEOUT_S)
    run(lab, "quorate group move web --to n3 --wait")
    until("the replicas are in sync", lambda: len(replicas_in_sync(lab)) >= 3, TIMEOUT_S)
    assert (is_served(lab), "fence_device_untested" in codes(lab)) == (True, False)


def rebuild_lost_cluster(lab: Lab) -> None:
    run(lab, "quorate postgresql backup db")
    sql(lab, "INSERT INTO orders VALUES (1001)")
    run(lab, "quorate postgresql backup db")
    execute(lab, 1, "echo 'a long enough passphrase' >/root/phrase")
    run(lab, "quorate cluster backup --to /root/alpha.tar --passphrase-file /root/phrase")
    lab.power_off(4)
    for machine in (1, 2, NEW):  # as if the machines were installed again
        execute(lab, machine, "systemctl disable quorate; sync")
        lab.power_off(machine)
    for machine in (1, 2, NEW):
        lab.power_on(machine)
        execute(lab, machine, "rm -rf /var/lib/quorate/* /var/lib/postgresql/quorate /root/.config")

    create = of_page("rebuild-a-cluster.md", "cluster create").replace("root@n3", f"root@n{NEW}")
    create = create.replace("alpha.tar --passphrase", "/root/alpha.tar --passphrase-file /root/phrase")
    assert "backup_node_unknown" in run(lab, f"{create} --map-node n9=n{NEW}", status=2)
    assert "not configured" in quorate(lab, 1, "node", "state").stdout
    assert "is rebuilt on n1, n2, n5" in run(lab, f"{create} --map-node n3=n{NEW}", typed="yes\n")
    run(lab, "quorate status")
    run(lab, "quorate group start web --wait --timeout 5s", status=3)
    assert not is_served(lab)

    run(lab, of_page("rebuild-a-cluster.md", "node confirm-off"), typed="alpha\n")
    until("clients are served", lambda: is_served(lab), TIMEOUT_S)
    run(lab, of_page("rebuild-a-cluster.md", "postgresql restore"), typed="db\n")
    run(lab, of_page("rebuild-a-cluster.md", "postgresql backup"), typed="db\n")
    run(lab, "quorate status")
    assert sql(lab, "SELECT count(*) FROM orders") == "1001"


def test_day_two(tmp_path: Path) -> None:
    first, second = build_package(tmp_path, "0.1"), build_package(tmp_path, "0.2")
    with with_systemd("day-two", MONITOR) as lab, power_switch(lab):
        set_up(lab, first)
        add_fence_device_and_prometheus(lab)
        patch_from_a_node_and_from_a_laptop(lab, second)
        give_wrong_input(lab)
        add_node_with_an_interruption(lab)
        replace_dead_node(lab)
        rebuild_lost_cluster(lab)
