"""The metrics of a node, and Debian's Prometheus, which collects them for the dashboard and the alert rules."""

from __future__ import annotations

import asyncio
import json
import re
import subprocess
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Final

import pytest
from in_memory.commands_run import make_group, make_resource, run
from in_memory.database_group import DatabaseGroup
from servers.prometheus import prometheus
from servers.rest_server import Rest, codes, rest_server

from quorate.control.groups.group import start_group, stop_group
from quorate.control.groups.maintenance import set_group_maintenance
from quorate.core.authority.messages import Peer, PeerObservation, SentinelReport
from quorate.core.network.paths import PathState
from quorate.model import keys
from quorate.model.backup.archive import BackupStatus
from quorate.model.cluster.checks import CheckReport, CheckSpec
from quorate.model.monitoring.incident import PhaseDurations
from quorate.model.resources.replication import BackupTimes, Lag
from quorate.runtime.clock import boot_time_s
from quorate.schema.groups import MaintenanceRequest

ROOT: Final = Path(__file__).parents[2]
MONITORING: Final = ROOT / "packaging" / "monitoring"
ALERTS: Final = MONITORING / "prometheus-alerts.yaml"
PAGE: Final = ROOT / "docs" / "howto" / "metrics.md"
VARIABLES: Final = {"$cluster": ".*", "$__rate_interval": "1m", "$__range": "1m"}
"""What Grafana puts in place of each variable of the dashboard."""


@pytest.fixture
async def rest(tmp_path: Path) -> AsyncIterator[Rest]:
    """A coordinator with two groups: `web` is online, and `mail` has failed."""
    async with rest_server(tmp_path) as made:
        world = made.world
        for group, resource in (("web", "site"), ("mail", "smtp")):
            await make_group(world, group)
            await make_resource(world, resource, group)
            await world.assign(group, 1)
            await run(world, lambda view, context, group=group: start_group(view, group, context))
        await world.report_desired_states("web")
        await world.report_states("mail", {"smtp": "failed"})
        await world.put((keys.BACKUP_STATUS, BackupStatus(at_s=world.now_s - 60)))
        world.path_states = (PathState(2, "a", True, 9, 300, expected=64, missing=16),)
        world.measurements.count_failovers("node_lost", 3, PhaseDurations(detect_ms=600, start_ms=40))
        world.measurements.lease_left_s.observe(0.4, boot_time_s())
        world.measurements.restarts[next(iter(world.view.resources_of[world.group_id("mail")]))] += 2
        yield made


async def metrics_of(rest: Rest) -> dict[str, float]:
    """Return the value of each metric, by its name and labels."""
    async with rest.remote("viewer") as http:
        lines = (await http.get("/metrics")).raise_for_status().text.splitlines()
    return {name: float(value) for line in lines if line[0] != "#" for name, _, value in [line.rpartition(" ")]}


async def test_metrics_are_only_for_callers_with_a_certificate(rest: Rest) -> None:
    async with rest.remote(None) as http:
        answer = await http.get("/metrics")
    assert (answer.status_code, codes(answer)) == (403, {"certificate_unknown"})


async def test_metrics_say_what_the_node_has_counted_and_in_which_state_the_cluster_is(rest: Rest) -> None:
    found = await metrics_of(rest)
    assert {
        'quorate_cluster_group_available{group="web"}': 1,
        'quorate_cluster_group_available{group="mail"}': 0,
        'quorate_cluster_group_state{group="mail",owner="node1",state="failed"}': 1,
        'quorate_cluster_node_state{node="node3",state="up"}': 1,
        'quorate_failovers_total{cause="node_lost"}': 3,
        'quorate_failovers_total{cause="resource_failed"}': 0,
        'quorate_path_heartbeat_loss_ratio{network="a",peer="node2"}': 0.25,
        'quorate_resource_restarts_total{group="mail",resource="smtp"}': 2,
        'quorate_takeover_phase_duration_seconds_bucket{le="0.5",phase="detect"}': 0,
        'quorate_takeover_phase_duration_seconds_bucket{le="1.0",phase="detect"}': 1,
        'quorate_takeover_phase_duration_seconds_count{phase="fence"}': 0,
        "quorate_node_lease_lowest_remaining_seconds": 0.4,
    }.items() <= found.items()


async def test_group_that_people_keep_offline_or_in_maintenance_does_not_count_as_unavailable(rest: Rest) -> None:
    world, request = rest.world, MaintenanceRequest(on=True, for_s=60)
    await run(world, lambda view, context: stop_group(view, "web", context))
    await run(world, lambda view, context: set_group_maintenance(view, "mail", request, context), reason="disk")
    assert not [name for name in await metrics_of(rest) if name.startswith("quorate_cluster_group_available")]


async def test_only_a_node_that_hears_no_coordinator_describes_the_cluster_beside_the_coordinator(rest: Rest) -> None:
    def report(*, lease_s: float, silent: bool) -> SentinelReport:
        heard = PeerObservation(Peer(2, "2.a"), epoch=1, up=True, acting=True, silent=silent)
        return SentinelReport(1, 0.0, "1.a", boot_time_s() + lease_s, "", 0, acting=False, heard=(heard,))

    rest.world.is_coordinator = False
    rest.world.last_report = report(lease_s=60, silent=False)
    assert not [name for name in await metrics_of(rest) if name.startswith("quorate_cluster")]
    rest.world.last_report, rest.world.age_s = report(lease_s=-1, silent=True), 60
    found = await metrics_of(rest)
    assert found["quorate_cluster_has_quorum"] == 0
    assert found["quorate_cluster_voters_up"] < found["quorate_cluster_voters_needed"]
    assert found['quorate_cluster_group_available{group="web"}'] == 0, "without a lease, the node has ended it"


async def test_check_has_a_value_for_each_node_with_a_result(rest: Rest) -> None:
    await rest.world.put(
        (keys.SPEC_CHECK + "gateway", CheckSpec(name="gateway")),
        (keys.check_status_key(1, "gateway"), CheckReport(incarnation="1.a", state="passed")),
        (keys.check_status_key(2, "gateway"), CheckReport(incarnation="2.a", state="recovering")),
        (keys.check_status_key(3, "gateway"), CheckReport(incarnation="former", state="passed")),
    )
    found = {name: value for name, value in (await metrics_of(rest)).items() if "check_passed" in name}
    name = 'quorate_cluster_check_passed{{check="gateway",node="node{}"}}'
    assert found == {name.format(1): 1, name.format(2): 0}


def promtool(*words: object, text: str = "") -> None:
    """Check something with Prometheus's own tool, which reports problems in its output."""
    checked = subprocess.run(["promtool", *map(str, words)], check=False, input=text, capture_output=True, text=True)
    assert checked.returncode == 0, checked.stdout + checked.stderr


@pytest.mark.needs("prometheus")
async def test_names_of_metrics_follow_the_conventions_and_the_page_lists_them_all(rest: Rest) -> None:
    async with rest.remote("viewer") as http:
        text = (await http.get("/metrics")).text
    promtool("check", "metrics", text=text)
    assert set(re.findall(r"\n\| `(quorate_\w+)", PAGE.read_text())) == set(re.findall(r"# TYPE (\w+)", text))


@pytest.mark.needs("prometheus")
def test_each_alert_rule_notices_its_problem_and_nothing_else() -> None:
    rules = Path(__file__).with_name("alert_rules.yaml")
    promtool("test", "rules", rules)
    names = set(re.findall(r"alert: (\w+)", ALERTS.read_text()))
    assert names == set(re.findall(r'alertname="(\w+)"', rules.read_text()))
    assert names == set(re.findall(r"\n\| `(Quorate\w+)", PAGE.read_text()))


def test_alert_rules_name_a_resource_with_its_group() -> None:
    """`quorate add` calls the resource of each service `server`, so a command refuses that name alone."""
    named = re.findall(r"(\{\{ \$labels\.group \}\}/)?\{\{ \$labels\.resource \}\}", ALERTS.read_text())
    assert named
    assert all(named)


@pytest.mark.needs("prometheus")
@pytest.mark.slow
async def test_prometheus_gets_data_for_each_query_of_the_dashboard_and_the_alert_rules(
    rest: Rest, tmp_path: Path
) -> None:
    await (await DatabaseGroup(rest.world).start()).details(1, lags={"node2": Lag()}, backups=BackupTimes())
    panels = json.loads((MONITORING / "grafana-dashboard.json").read_text())["panels"]
    queries = {target["expr"] for panel in panels for target in panel["targets"]}
    for variable, value in VARIABLES.items():
        queries = {query.replace(variable, value) for query in queries}
    assert not [query for query in queries if "$" in query]
    queries |= set(re.findall(r"\b(?:quorate_\w+|up\b)", re.sub(r"(?m)^ *#.*", "", ALERTS.read_text())))
    files = {"ca_file": "node-ca.pem", "cert_file": "client.pem", "key_file": "client.key"}
    job = {
        "job_name": "quorate",
        "scheme": "https",
        "tls_config": {key: f"{rest.root}/viewer/{file}" for key, file in files.items()},
        "static_configs": [{"targets": [f"127.0.0.1:{rest.port}"], "labels": {"cluster": "alpha"}}],
    }
    async with prometheus(tmp_path, {"rule_files": [str(ALERTS)], "scrape_configs": [job]}) as http:
        while queries:
            for query in tuple(queries):
                answer = (await http.get("/query", params={"query": query})).json()
                assert answer["status"] == "success", answer
                if answer["data"]["result"]:
                    queries.remove(query)
            await asyncio.sleep(0.5)
        rules = (await http.get("/rules")).json()["data"]["groups"][0]["rules"]
    assert {rule["health"] for rule in rules} == {"ok"}
