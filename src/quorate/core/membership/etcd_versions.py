"""Collect the etcd versions that nodes report, and reject unsafe upgrades and downgrades."""

from __future__ import annotations

from quorate.core.membership.versions import reported_software
from quorate.core.view.cluster_view import ClusterView
from quorate.model.problems import Problem, error
from quorate.model.quorum.etcd_versions import EtcdVersions, check_etcd_upgrade, parse_etcd_version


def etcd_versions(view: ClusterView) -> EtcdVersions:
    """Return the etcd versions of all members, including those on nodes that are temporarily down."""
    reports = {node: reported_software(view, node).etcd for node in sorted(view.nodes)}
    members = {
        view.nodes[node].record.name: report.running
        for node, report in reports.items()
        if report.running and view.nodes[node].record.votes
    }
    coordinator = view.authority.coordinator
    report = reports.get(coordinator.record.node) if coordinator is not None else None
    if report is not None and report.of_quorum_resource and view.quorum_spec.votes:
        members["the quorum resource"] = report.of_quorum_resource
    return EtcdVersions(
        data=max((one.data for one in reports.values()), key=parse_etcd_version, default=""), members=members
    )


def etcd_upgrade_problems(known: EtcdVersions, machine: str, offered: str) -> list[Problem]:
    """Return an error if it is unsafe to change etcd on `machine` to the version `offered`."""
    step = check_etcd_upgrade(known, offered)
    if step is None:
        return []
    steps = f"install etcd {step.install} on {machine}"
    if step.everywhere:
        steps += ". When all nodes and the witness host run it, continue with the next series of etcd"
    return [
        error("etcd_step_refused", where=f"node.{machine}", node=machine, version=offered, why=step.why, steps=steps)
    ]


def installed_etcd_problems(view: ClusterView, node: int) -> list[Problem]:
    """Return an error if the etcd version installed on `node` is unsafe to start."""
    known = view.nodes.get(node)
    installed = reported_software(view, node).etcd.installed
    return etcd_upgrade_problems(etcd_versions(view), known.record.name, installed) if known is not None else []
