"""An instance attracts traffic only while its server and its node pass their checks, unless no other is better."""

from __future__ import annotations

from typing import Any, Literal

import pytest

from decisions.group_stage import GroupStage
from quorate.core.explain.clones import describe_instances
from quorate.core.explain.group import explain_group
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.health_check import HealthCheckResult
from quorate.model.resources.probation import health_check_digest
from quorate.model.resources.workload import ResourceFlags


class Anycast:
    """Three instances of a server and of an address that depends on it. All checks have passed."""

    def __init__(self, kind: str = "ip_address", asks: str = "127.0.0.1", order: str = "server,address") -> None:
        self.stage = GroupStage()
        self.cluster, self.view = self.stage.cluster, self.stage.cluster.view
        self.stage.nodes("3")
        self.stage.new_check("gateway")
        self.stage.group("dns", f"instances=all needs_checks=gateway with {order}")
        self.change("address", type=kind, stored_properties={"address": "192.0.2.53"})
        self.change("server", health_check=f"http://{asks}/")
        for node in (1, 2, 3):
            self.server(node, passes=True)

    def change(self, resource: str, **fields: Any) -> None:
        self.cluster.put(keys.SPEC_RESOURCE + resource, replace(self.view.resources[resource].record, **fields))

    def server(self, node: int, *, passes: bool) -> list[int]:
        """Let the health check pass, or fail until the server has restarted. Return the nodes with the address."""
        own, check_id = f"server@{node}", health_check_digest(self.view.resources["server"].record)
        result = HealthCheckResult(check_id=check_id, state="passing", has_passed=True)
        if not passes:
            result = HealthCheckResult(check_id=check_id, state="failing", problem="HTTP status 404")
        self.cluster.flags[own] = ResourceFlags(check=result)
        self.cluster.reports(own, "online" if passes else "failed", "")
        return self.announcing()

    def gateway(self, node: int, state: Literal["passed", "failed", "recovering"]) -> list[int]:
        self.stage.result(f"n{node}", "gateway", state)
        return self.announcing()

    def announcing(self) -> list[int]:
        self.stage.settle()
        statuses = {node: self.view.facts[node, f"dns@{node}"].record for node in sorted(self.view.authority.up())}
        return [node for node, status in statuses.items() if status.resources[f"address@{node}"].state == "online"]

    def missing(self) -> list[str]:
        return [
            one.why for one in describe_instances(self.view, self.view.groups["dns"].record).nodes if one.is_missing
        ]


@pytest.mark.parametrize("kind", ["ip_address", "probe_port"])
def test_restarted_server_gets_no_traffic_until_its_health_check_passes(kind: str) -> None:
    dns = Anycast(kind)
    assert dns.server(3, passes=False) == [1, 2]
    assert dns.server(2, passes=False) == [1]
    assert dns.server(1, passes=False) == [1, 2, 3], "the check itself may be wrong"
    assert dns.server(3, passes=True) == [3]


def test_instance_awaiting_its_health_check_after_a_failure_is_missing_with_a_reason() -> None:
    dns = Anycast()
    dns.server(3, passes=False)
    assert dns.missing() == ["resource server on n3: its health check does not pass: HTTP status 404"]


@pytest.mark.parametrize("settings", [{"asks": "192.0.2.53"}, {"order": "address,server"}])
def test_address_stays_if_the_server_cannot_recover_without_it(settings: dict[str, str]) -> None:
    assert Anycast(**settings).server(3, passes=False) == [1, 2, 3]


def test_node_with_a_failed_check_withdraws_while_a_better_instance_works() -> None:
    dns = Anycast()
    assert dns.gateway(2, "failed") == [1, 2, 3], "the other nodes may not have noticed the same failure yet"
    assert dns.gateway(1, "passed") == [1, 3]
    assert dns.missing() == ["resource address is withdrawn: n2 does not pass check gateway: no answer"]
    explained = explain_group(dns.view, "dns@2", DecisionTime(dns.cluster.wall_s()))
    assert list(explained.findings) == dns.missing()
    assert "quorate node check list gateway" in explained.what_would_help[0]
    assert dns.gateway(2, "recovering") == [1, 3]
    assert dns.gateway(2, "passed") == [1, 2, 3]
    dns.gateway(2, "failed")
    dns.gateway(3, "failed")
    assert dns.gateway(1, "passed") == [1]
    dns.cluster.down(1)
    assert dns.announcing() == [2, 3]


def test_remedy_for_the_health_check_of_an_instance_names_the_stored_resource() -> None:
    dns = Anycast()
    dns.server(3, passes=False)
    assert "resource set server " in explain_group(dns.view, "dns@3", DecisionTime(0.0)).what_would_help[0]
