"""Probe the virtual IPs of groups that run on other nodes, and report changes of the results."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import socket
import ssl
from typing import Final
from urllib.parse import urlsplit

from quorate.core.incidents.service_probes import (
    ProbeTarget,
    has_passed_from,
    probe_targets,
    probing_nodes,
    should_respond,
    source_subnet,
)
from quorate.core.network.network_state import network_statuses
from quorate.model.base import MutableState
from quorate.model.monitoring.service_probes import ProbeFailure, ServiceProbesStatus
from quorate.model.resources.workload import Assignment
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.reports import write_status
from quorate.ports.store import StoreError
from quorate.runtime.connection_errors import connection_failure
from quorate.runtime.direct_http import DirectHttpClient
from quorate.runtime.http_requests import HttpRequest, NoResponse
from quorate.runtime.service_checks import http_status_problem
from quorate.runtime.threads import in_thread

ROUND_INTERVAL_S: Final = 5.0
"""The time between two rounds. A probe that has begun to fail is repeated in each."""
ROUNDS_PER_PROBE: Final = 4
MIN_FAILURES: Final = 3
"""Failures in a row before a report. They take 10 s, in which switches and routers learn a new owner."""


class _Probe(MutableState):
    target: ProbeTarget
    assignment: Assignment
    due_round: int = 0
    problems: tuple[str, ...] = ()
    """The errors since the last success, the newest last."""
    failure: ProbeFailure | None = None


class ServiceProbeTask:
    """Runs the probes for which this node is chosen. It writes to the cluster database only if a result changes."""

    def __init__(self, context: NodeContext) -> None:
        self._context, self._view = context, context.view
        self._probes: dict[str, _Probe] = {}
        self._passed_from: dict[str, str] = {}
        self._round = 0
        self._planned_revision = -1

    async def run(self) -> None:
        """Run a round every few seconds. Never returns."""
        while True:
            await self._context.wait_for_next_check(ROUND_INTERVAL_S)
            await self._context.defer_to_leases()
            try:
                await self.run_round()
            except StoreError as problem:
                log.info("service probes", detail=f"the results of the probes of virtual IPs wait: {problem}")

    async def run_round(self) -> None:
        """Run the probes that are due, and write the results if they have changed. May raise StoreError."""
        context, view = self._context, self._view
        if not context.is_up():
            self._probes.clear()
            return
        self._round += 1
        # A maintenance can expire without a new revision.
        if self._planned_revision != view.position.revision or self._round % ROUNDS_PER_PROBE == 0:
            self._plan()
        await asyncio.gather(*(self._probe(one) for one in self._probes.values() if one.due_round <= self._round))
        failures = {key: one.failure for key, one in self._probes.items() if one.failure is not None}
        incarnation = view.authority.members[context.node].record.incarnation if failures and context.is_up() else ""
        status = ServiceProbesStatus(passed_from=self._passed_from, incarnation=incarnation, failures=failures)
        known = view.service_probes.get(context.node)
        if context.is_up() and status != (known.record if known is not None else ServiceProbesStatus()):
            await write_status(context, "probes", known, status)

    def _plan(self) -> None:
        view, node, wall_s = self._view, self._context.node, self._context.wall_time_s()
        known = view.service_probes.get(node)
        stored = known.record if known is not None and self._planned_revision < 0 else ServiceProbesStatus()
        self._planned_revision, passed_from = view.position.revision, stored.passed_from | self._passed_from
        targets = [
            (one.record, target) for one in view.assignments.values() for target in probe_targets(view, one.record)
        ]
        self._passed_from = {one.key: passed_from[one.key] for _, one in targets if one.key in passed_from}
        networks, previous, self._probes = network_statuses(view) if targets else (), self._probes, {}
        for assignment, target in targets:
            is_chosen = node in probing_nodes(view, networks, assignment.owner, target.address)
            if is_chosen and should_respond(view, assignment, target, wall_s):
                probe = previous.get(target.key)
                if probe is None or probe.assignment.number != assignment.number:
                    probe = _Probe(target, assignment, failure=stored.failures.get(target.key))  # survives a restart
                probe.target, self._probes[target.key] = target, probe

    async def _probe(self, probe: _Probe) -> None:
        target, spec = probe.target, probe.target.resource
        source, problem = await in_thread(try_target, target)
        subnet = source and source_subnet(self._view, self._context.node, source)
        # Whole multiples let all probes of a node share one wake-up. A long interval of the check is respected.
        period = ROUNDS_PER_PROBE * max(
            1, int(spec.health_check_interval_ms / 1000 / ROUND_INTERVAL_S / ROUNDS_PER_PROBE)
        )
        probe.due_round = self._round - self._round % period + period
        if not source:
            self._passed_from.pop(target.key, None)  # otherwise this node would seem to reach the group
        elif not problem:
            self._passed_from[target.key] = subnet
        is_cut_off = not source or not self._context.receives_heartbeats_from(probe.assignment.owner)
        if not problem or is_cut_off or not has_passed_from(self._view, target.key, subnet):
            probe.problems, probe.failure = (), None
            return
        needed = max(MIN_FAILURES, spec.health_check_failures)
        probe.problems, probe.due_round = (*probe.problems, problem)[-needed:], self._round + 1
        # Errors that alternate must not cause a write each.
        if len(probe.problems) == needed and (probe.failure is None or len(set(probe.problems)) == 1):
            probe.failure = ProbeFailure(group=probe.assignment.group, number=probe.assignment.number, problem=problem)


def try_target(target: ProbeTarget) -> tuple[str, str]:
    """Probe a target once, and block meanwhile. Return this node's source address, and the error or "".

    The address is empty, and nothing is sent, if this node has no route, has the virtual IP itself, or finds that
    the check's DNS name stands for another machine.
    """
    family = socket.AF_INET6 if ":" in target.address else socket.AF_INET
    timeout_s = target.resource.health_check_timeout_ms / 1000
    try:
        if target.dns_name and target.address not in {one[4][0] for one in socket.getaddrinfo(target.dns_name, None)}:
            return "", ""
        with socket.socket(family, socket.SOCK_DGRAM) as route:
            route.connect((target.address, target.port))  # sends nothing
            source = str(route.getsockname()[0])
    except OSError:
        return "", ""
    if source == target.address:
        return "", ""
    error: OSError | str = ""
    try:
        if target.url:
            error = _http_problem(target, timeout_s)
        else:
            socket.create_connection((target.address, target.port), timeout_s).close()
    except NoResponse as problem:
        return source, str(problem)  # it names both ends
    except OSError as problem:
        error = problem
    return source, connection_failure(target.address, target.port, error, timeout_s=timeout_s) if error else ""


def _http_problem(target: ProbeTarget, timeout_s: float) -> str:
    """Send the request of the health check to the virtual IP. The original host name selects the same virtual host."""
    parts, host = urlsplit(target.url), f"[{target.address}]" if ":" in target.address else target.address
    url, headers = parts._replace(netloc=f"{host}:{target.port}").geturl(), {"Host": parts.netloc}
    request = HttpRequest(
        "GET", url, timeout_s=timeout_s, max_bytes=0, truncate=True, headers=headers, server_name=parts.hostname or ""
    )
    with contextlib.closing(DirectHttpClient(_unverified_tls() if parts.scheme == "https" else None)) as client:
        return http_status_problem(client.send(request).status)


@functools.cache
def _unverified_tls() -> ssl.SSLContext:
    """Like the owner's check, a probe tests liveness and not identity."""
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    return tls
