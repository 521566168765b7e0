"""Find the fence devices and alert receivers to check, and the failed checks that still apply."""

from __future__ import annotations

from collections.abc import Iterator

from quorate.core.view.cluster_view import ClusterView
from quorate.model.monitoring.emergency_checks import CheckSubject, FailedCheck


def check_subjects(view: ClusterView, me: int) -> Iterator[CheckSubject]:
    """Yield all that the node `me` could need. It never fences itself, and external monitors are in constant use."""
    for name, device in view.fence_devices.items():
        for node in sorted({*map(int, device.record.plugs)} - {me}):
            yield CheckSubject(kind="fence_device", name=name, revision=device.revision, node=node)
    for name, receiver in view.active_receivers.items():
        if not receiver.record.alive_every_s:
            yield CheckSubject(kind="alert_receiver", name=name, revision=receiver.revision)


def failed_checks(view: ClusterView) -> Iterator[tuple[int, FailedCheck]]:
    """Yield the failures that nodes which are up report about the current settings, each after its node."""
    for node, known in sorted(view.emergency_checks.items()):
        for failure in known.record.failures if node in view.authority.up() else ():
            subject = failure.subject
            spec = (view.fence_devices if subject.kind == "fence_device" else view.alert_receivers).get(subject.name)
            if spec is not None and spec.revision == subject.revision:
                yield node, failure
