"""One story by the pages: add a node, replace a dead one, lose the cluster, and rebuild it.

The cluster runs nginx, a cloned HAProxy and PostgreSQL. A writer and Prometheus run on a machine outside of it.
"""

from __future__ import annotations

import contextlib
import json
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.built_packages import execute
from real_nodes.made_labs import quorate, shown, voters_up, with_systemd
from real_nodes.ssh_servers import allow_logins
from real_nodes.under_watch import until
from servers.prometheus import job_of_the_page

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.plan import SHARED_MOUNT_POINT as SHARED
from quorate.lab.power_switch import FENCE_AGENT_NAME

pytestmark = [
    pytest.mark.soak,
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.timeout(900),
    pytest.mark.needs("systemd", "ssh", "nginx", "haproxy", "postgresql", "pgbackrest", "prometheus", "curl"),
]

PAGES = Path(__file__).parents[2] / "docs/howto"
TIMEOUT_S = 180.0
NEW, MONITOR = 5, 6
WEB, DATABASE, PROXY = "10.77.9.100", "10.77.9.101", "10.77.9.102"
FRONT_END = "frontend web\n  bind :8080\n  http-request return status 200 content-type text/plain string proxy\n"
SETUP = f"""
cluster create alpha root@n1 root@n2 root@n3 --client-network front=10.77.9.0/24 --yes
cluster set lease_ms=12000
node set n3 labels=gpu
fence create ipmi-n3 --agent {FENCE_AGENT_NAME} --node n3=node3
add web --unit nginx --address {WEB}/24 --preferred n3,n2
add proxy --unit haproxy --instances all --address {PROXY}/24
add db --postgresql --address {DATABASE}/24 --preferred n2 backup_options=repo1-path={SHARED}/backups
"""


def run(lab: Lab, command: str, *, on: int = 1, typed: str = "", status: int = 0) -> str:
    """Run a command line as a person would, and print the whole screen."""
    line = f"printf %s {shlex.quote(typed)} | {command} 2>&1"
    done = backends.run(lab.backend, lab.machine(on), ("sh", "-c", line), timeout_s=600.0, capture=True)
    print(f"$ {command}\n{done.stdout}")
    assert done.returncode == status, done.stdout
    return done.stdout


def of_page(page: str, start: str) -> str:
    """Return the command of a page that begins with these words."""
    found = re.search(rf"^ +(quorate {re.escape(start)}.*)$", (PAGES / page).read_text(), re.MULTILINE)
    assert found is not None, start
    return found[1]


def codes(lab: Lab) -> set[str]:
    return {one["code"] for one in shown(lab, "status").get("problems", [{"code": "no status"}])}


def sql(lab: Lab, statement: str) -> str:
    owner = int(shown(lab, "group", "show", "db")["owner"].removeprefix("n"))
    machine = NEW if owner == 3 else owner
    login = "runuser -u postgres -- psql -Atq"
    return execute(lab, machine, f"cd /; {login} -c {shlex.quote(statement)}").strip()


def replicas_in_sync(lab: Lab) -> set[str]:
    replicas = (shown(lab, "group", "show", "db").get("replication") or {}).get("replicas", ())
    return {one["node"] for one in replicas if one["role"] in {"primary", "complete"}}


def is_served(lab: Lab) -> bool:
    both = f"curl -sfm 2 -o /dev/null http://{WEB}/ && curl -sfm 2 -o /dev/null http://{PROXY}:8080/"
    return backends.run(lab.backend, lab.machine("client"), ("sh", "-c", both)).returncode == 0


def give_files_to_prometheus(lab: Lab) -> None:
    run(lab, of_page("metrics.md", "user certificate prometheus").replace("prometheus-alpha", f"{SHARED}/new"))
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


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with with_systemd("day-two", MONITOR) as made:
        allow_logins(made, 1)
        execute(made, 1, f"sed -i 's/ n{NEW}$/& new/' /etc/hosts; install -d -o postgres {SHARED}/backups")
        for machine in range(1, MONITOR):
            execute(made, machine, f"mkdir -p /var/log/nginx; printf '{FRONT_END}' >>/etc/haproxy/haproxy.cfg")
        for command in SETUP.strip().splitlines():
            run(made, f"quorate {command}")
        give_files_to_prometheus(made)
        settings = f"global: {{scrape_interval: 2s}}\n{job_of_the_page()}"
        execute(made, MONITOR, f"printf %s {shlex.quote(settings)} >/etc/prometheus/prometheus.yml")
        execute(
            made,
            MONITOR,
            "systemd-run --working-directory=/tmp prometheus --config.file=/etc/prometheus/prometheus.yml",
        )
        until_scraped(made, 1, 2, 3)
        sql(made, "CREATE TABLE orders AS SELECT generate_series(1, 1000) AS id")
        yield made


def test_all_obstacles_are_listed_before_the_first_step(lab: Lab) -> None:
    before = shown(lab, "history", "list")["changes"]
    assert "Could not resolve hostname" in run(lab, "quorate node add root@nowhere", status=2)
    assert "there is already" in run(lab, "quorate node add root@n4 --node-name n2", status=2)
    said = run(lab, "quorate node replace n3 root@nowhere --confirm-off", status=2)
    assert ("Could not resolve hostname" in said, "replaced_node_runs" in said) == (True, True)
    assert "machine_is_other_node" in run(lab, "quorate node replace n3 root@n2", status=2)
    assert "no obstacles" in run(lab, "quorate node add root@n4 --dry-run")
    assert shown(lab, "history", "list")["changes"] == before


def test_node_is_added_and_an_interrupted_command_continues(lab: Lab) -> None:
    add = of_page("remove-a-node.md", "node add")
    execute(lab, 4, "systemctl mask quorate --runtime; mv /etc/systemd/system/quorate.service /root || :")
    assert "continues from here" in run(lab, add, status=1)
    execute(lab, 4, "systemctl unmask quorate --runtime; mv /root/quorate.service /etc/systemd/system || :")
    assert "n4 is up" in run(lab, add)
    until("the status asks for new files", lambda: "scraper_lacks_node" in codes(lab), TIMEOUT_S)
    give_files_to_prometheus(lab)
    until_scraped(lab, 1, 2, 3, 4)
    assert shown(lab, "incident", "list")["incidents"] == []


def test_dead_node_is_replaced_and_prometheus_misses_no_scrape_of_the_others(lab: Lab) -> None:
    configuration = run(lab, "quorate config export")
    lab.power_off(3)
    until("n3 is fenced", lambda: shown(lab, "group", "show", "web").get("owner") == "n2" and is_served(lab), TIMEOUT_S)
    replace = of_page("remove-a-node.md", "node replace")
    said = run(lab, f"env SUDO_USER=ann {replace}", typed="n3\n")
    assert ("fence_device_untested" in said, "scraper_trusts_evicted_node" in said) == (True, True)
    assert run(lab, "quorate config export") == configuration
    assert "ann (sudo)" in run(lab, "quorate history list")
    assert "n3 is up" in run(lab, replace)
    assert query(lab, "min_over_time(up[2m])").items() >= {(1, 1.0), (2, 1.0)}
    give_files_to_prometheus(lab)
    until_scraped(lab, 1, 2, 4, NEW)

    assert "off, but the node runs" in run(lab, of_page("remove-a-node.md", "fence test"), status=1)
    run(lab, f"quorate fence set ipmi-n3 --node n3=node{NEW}")
    run(lab, of_page("remove-a-node.md", "fence test"))
    until("the new machine votes", lambda: "n3" in voters_up(lab), TIMEOUT_S)
    run(lab, "quorate group move web --to n3 --wait")
    until("the replicas are in sync", lambda: len(replicas_in_sync(lab)) >= 3, TIMEOUT_S)
    assert (is_served(lab), "fence_device_untested" in codes(lab)) == (True, False)


def test_lost_cluster_is_rebuilt_and_starts_nothing_before_the_confirmation(lab: Lab) -> None:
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
        lab.power_on(machine, None)
        execute(
            lab, machine, "rm -rf /var/lib/quorate/* /var/lib/postgresql/quorate /root/.config; systemctl start ssh"
        )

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
    run(lab, of_page("rebuild-a-cluster.md", "postgresql backup"))
    run(lab, "quorate status")
    assert sql(lab, "SELECT count(*) FROM orders") == "1001"
