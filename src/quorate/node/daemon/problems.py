"""Collect the problems that only this node can detect, such as a failed etcd member or an expired lease."""

from __future__ import annotations

import datetime as dt

from quorate.control.nodes.rebuild_member import failed_tasks_warning, member_failure_error, stale_member_data_error
from quorate.control.queries.stale_data import (
    force_quorum_remedy,
    store_outage_problem,
    store_outage_remedy,
    unpaired_node_remedy,
)
from quorate.core.explain.remedies import version_mismatch_remedy
from quorate.core.failover.maintenance import is_keep_running_maintenance
from quorate.core.membership.returning_site import silent_site_problems
from quorate.core.membership.versions import functional_level, incompatibility_reason
from quorate.core.quorum.member_health import port_in_use_message
from quorate.core.quorum.recovery import plan_force_quorum
from quorate.model.base import LocalValue
from quorate.model.cluster.versions import LOCAL_SOFTWARE_INFO
from quorate.model.problems import Problem, error
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID
from quorate.model.quorum.store_member import EtcdMemberStatus
from quorate.node.config.settings import check_proxy_password_exposure
from quorate.node.context import NodeContext
from quorate.node.daemon.api_listeners import ApiListeners
from quorate.node.daemon.background import BackgroundTasks
from quorate.node.daemon.forced_quorum import split_brain_problems
from quorate.node.daemon.link_wait import LinkWaiter, addresses_if_all_links_down, addresses_with_carrier
from quorate.node.keys.certificate_renewal import check_certificate_not_before
from quorate.node.quorum.fenced_pair import FencedPairTask
from quorate.node.quorum.light_witness import LightWitnessTask
from quorate.node.quorum.quorum_resource import QuorumResourceTask
from quorate.runtime import file_status
from quorate.runtime.clock import boot_time_s


class LocalProblemCollector(LocalValue):
    """Collects the errors and warnings that this node detects locally and may be unable to write to etcd."""

    context: NodeContext
    background: BackgroundTasks
    listeners: ApiListeners
    links: LinkWaiter
    light: LightWitnessTask
    pair: FencedPairTask
    quorum: QuorumResourceTask

    def all(self) -> tuple[Problem, ...]:
        """Return all current problems of this node."""
        background = self.background
        waits = None if self.context.is_up() else self.links.problem
        silence, reported = self._store_unreachable(), self.context.view.store_member_status(self.context.node)
        found = (
            background.certificate.problem,
            self._clock_problem() if silence is not None else None,
            silence,
            self._quorum_storage_problem() if silence is not None else None,
            None if reported and reported.lost_changes else background.store_snapshot.rollback_problem,
            background.store_snapshot.problem,
            waits,
            self.light.problem(),
            self.pair.problem(),
            self.quorum.witness.problem,
            self._blocked_member_problem(),
            background.member_health.problem(),
            self._port_conflict_problem(),
            self._older_release(),
            self.listeners.console_problem(),
            self._failed_tasks(),
            check_proxy_password_exposure(
                self.context.settings, self.context.file_paths.settings, self.context.identity.name
            ),
        )
        return (
            *split_brain_problems(self.context),
            *silent_site_problems(self.context.view),
            *background.compaction.problems,
            *background.servers.problems(),
            *background.peer_reachability.problems(),
            *(problem for problem in found if problem is not None),
        )

    def _store_unreachable(self) -> Problem | None:
        context, report = self.context, self.context.report
        lease_over = report is not None and report.lease_until <= boot_time_s()
        nodes, own, age = context.nodes(), context.local_spec(), self.background.member_age
        lost = addresses_if_all_links_down(own.addresses, context.non_heartbeat_networks(), addresses_with_carrier())
        runs = "etcd" in context.processes
        voters = frozenset(spec.node for spec in nodes if spec.votes)
        voters |= {QUORUM_RESOURCE_VOTER_ID} if context.quorum_spec.votes else set()
        remedy = store_outage_remedy(
            report,
            nodes,
            own,
            voters,
            missing_addresses=lost,
            member_is_running=runs,
            failure_of=context.etcd_client.connection_failure,
        )
        forcing = plan_force_quorum(
            own.node,
            age.local_log,
            context.heard(),
            nodes=[spec.node for spec in nodes],
            voters=voters,
            has_data=bool(own.weight) and not age.is_corrupt and file_status.exists(context.file_paths.store),
            is_blocked=age.blocked_by is not None
            or self.light.has_forbidden_start
            or (age.is_corrupt and any(one.log and not one.silent for one in context.heard())),
        )
        is_planned = is_keep_running_maintenance(context.view, context.wall_time_s())
        if is_planned:
            remedy = f"this is expected while you work on the network. Otherwise, {remedy}"
        elif forcing is not None and lease_over and not (lost or self.pair.problem() or self.pair.state.survivor):
            peer = self.pair.fencer.peer
            is_unpaired = context.quorum_spec.model == "fenced_pair" and peer.node in forcing.absent
            remedy = unpaired_node_remedy(peer) if is_unpaired else f"{remedy}. {force_quorum_remedy(forcing, nodes)}"
        has_responded = bool(context.cache_updated_at)
        return store_outage_problem(
            context.cache_age_s(),
            lease_over=lease_over,
            has_responded=has_responded,
            remedy=remedy,
            keeps_running=report is not None and report.runs_without_lease,
        )

    def _clock_problem(self) -> Problem | None:
        context = self.context
        return check_certificate_not_before(
            context.file_paths.pki / "node.pem", context.local_spec().name, dt.datetime.now(dt.UTC)
        )

    def _quorum_storage_problem(self) -> Problem | None:
        status = self.quorum.storage_status
        if not status.code:
            return None
        return error("quorum_storage_blocks", where="quorum", why=status.problem, steps=status.remedy)

    def _blocked_member_problem(self) -> Problem | None:
        context = self.context
        what, known = self.background.member_age.problem(), context.view.store_member_status(context.node)
        if not what or (known is not None and known.fails):
            return None  # the store already reports this problem to every node
        return stale_member_data_error(context.local_spec().name, what)

    def _failed_tasks(self) -> Problem | None:
        """Return a warning about failed background tasks, unless etcd already records such a failure."""
        failed, known = self.context.supervisor.failures(), self.context.view.store_member_status(self.context.node)
        if not failed or (known is not None and known.failed_tasks):
            return None
        return failed_tasks_warning(self.context.local_spec().name, failed)

    def _older_release(self) -> Problem | None:
        """Return an error if this node runs a Quorate release that is too old for the cluster.

        Such a node does not try to join, so the other nodes never learn its release and cannot report the error.
        """
        view, name = self.context.view, self.context.local_spec().name
        if functional_level(view) <= LOCAL_SOFTWARE_INFO.release:
            return None
        why, steps = (
            incompatibility_reason(view, self.context.node, LOCAL_SOFTWARE_INFO),
            version_mismatch_remedy(view, name),
        )
        return error("software_incompatible", where=f"node.{name}", node=name, why=why, steps=steps)

    def _port_conflict_problem(self) -> Problem | None:
        ports, own = self.background.ports, self.context.local_spec()
        known = self.context.view.store_member_status(own.node)
        if not ports.port or (known is not None and known.fails):
            return None  # the store already reports this problem to every node
        detail = port_in_use_message(ports.port, ports.program)
        status = EtcdMemberStatus(node=own.node, incarnation="", fails=True, detail=detail, port=ports.port)
        return member_failure_error(own.name, status)
