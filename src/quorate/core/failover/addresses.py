"""Give each virtual IP to one group, whatever type provides it and however it got into the configuration.

A start does not pass through the coordinator, so the owner enforces this. It claims the addresses in the group's
status, and starts their resources only when its cache shows that claim. Transactions that change a claim are
serialized. The claim in the newest status passes to the next owner, so a failover needs no write.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from functools import cached_property

from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.records import Guard, unchanged_guard
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.virtual_ips import VIRTUAL_IP_PROPERTIES, virtual_ips
from quorate.model.resources.workload import STOPPED_STATES, Reason, ResourceSpec, should_be_online

type Claim = dict[str, tuple[str, ...]]
"""The addresses of a group, by resource."""


class AddressHolders:
    """Tells which group holds which virtual IP. Caches results, so it is valid for one cluster state."""

    def __init__(self, view: ClusterView) -> None:
        self._view = view

    def held_by(self, group: str) -> Claim:
        """Return the claim in the group's newest status."""
        view = self._view
        status = max((one for _, one in view.group_statuses(group)), key=lambda one: one.number, default=None)
        if status is None:
            return {}
        # An owner with an older release claims nothing.
        running = (
            spec
            for spec in self._providers(group)
            if spec.id not in status.addresses
            and (known := status.resources.get(spec.id)) is not None
            and known.state not in STOPPED_STATES
        )
        return self._configured(running) | status.addresses

    def next_claim(self, group: str, active: Collection[str]) -> Claim:
        """Return what the owner should claim. `active` holds the resources that may be running on it.

        A running resource keeps the address with which it was started, even if it was changed or deleted since.
        """
        free = {r: own for r, own in self.wanted(group).items() if r not in active and not self._rival(group, own)}
        configured = self._configured(spec for spec in self._providers(group) if spec.id in active)
        return free | configured | {r: own for r, own in self.held_by(group).items() if r in active}

    def unclaimed(self, group: str, active: Collection[str]) -> list[str]:
        """Return the stopped resources that must not start, because their group does not hold their addresses."""
        idle = {r: own for r, own in self.wanted(group).items() if r not in active}
        held = self.held_by(group) if idle else {}
        return [r for r, own in idle.items() if held.get(r) != own or self._rival(group, own)]

    def obstacle(self, group: str) -> Reason | None:
        """Return a reason if another group holds an address that a stopped resource of `group` needs."""
        known = self._view.assignments.get(group)
        status = self._view.group_status(known.record) if known is not None else None
        active = {r for r, one in status.resources.items() if one.state not in STOPPED_STATES} if status else ()
        rivals = (self._rival(group, own) for r, own in self.wanted(group).items() if r not in active)
        return next(filter(None, rivals), None)

    def try_claim(self, group: str, claim: Claim, active: Collection[str]) -> bool:
        """Note the claim as written. Return False if another group has taken one of its new addresses."""
        if any(self._rival(group, own) for resource, own in claim.items() if resource not in active):
            return False
        _add_holder(self._holders, group, claim)
        return True

    def wanted(self, group: str) -> Claim:
        """Return the configured addresses of the group's resources that should be online."""
        intent = self._view.intent(group)
        return self._configured(spec for spec in self._providers(group) if should_be_online(spec, intent))

    def _providers(self, group: str) -> list[ResourceSpec]:
        return [spec for spec in self._view.resources_of.get(group, {}).values() if spec.type in VIRTUAL_IP_PROPERTIES]

    def _configured(self, specs: Iterable[ResourceSpec]) -> Claim:
        return {spec.id: own for spec in specs if (own := virtual_ips(spec))}

    def _rival(self, group: str, addresses: Iterable[str]) -> Reason | None:
        for address in addresses:
            for other in sorted(self._holders.get(address, set()) - {strip_instance_suffix(group)}):
                return Reason(code="address_held", subject=self._view.group_name(other), detail=address)
        return None

    @cached_property
    def _holders(self) -> dict[str, set[str]]:
        view, found = self._view, dict[str, set[str]]()
        for group in view.groups:
            known = view.assignments.get(group)
            if known is None and keys.ASSIGNMENT + group not in view.corrupt:
                continue
            claim = self.held_by(group)
            if claim and known and not view.owner_is_up(known.record) and fencing_shortfall(view, group) is None:
                # Nothing of the group runs, and it may never get an owner that could release the rest.
                claim = {r: own for r, own in self.wanted(group).items() if claim.get(r) == own}
            _add_holder(found, group, claim)
        return found


def _add_holder(holders: dict[str, set[str]], group: str, claim: Mapping[str, Iterable[str]]) -> None:
    for addresses in claim.values():
        for address in addresses:
            holders.setdefault(address, set()).add(strip_instance_suffix(group))


def claim_guards(view: ClusterView, group: str) -> tuple[Guard, ...]:
    """Return the guards of a transaction that changes a group's claim. It must also write `ASSIGNMENT_WRITE_GUARD`.

    The first guard fails if another claim or an owner has changed. The others keep a delayed release from taking an
    address that the group needs again.
    """
    stored = strip_instance_suffix(group)
    return (
        unchanged_guard(keys.ASSIGNMENT_WRITE_GUARD, view.last_assigned),
        unchanged_guard(keys.LAST_SPEC_WRITE, view.last_specified),
        unchanged_guard(keys.INTENT_GROUP + stored, view.intents.get(stored)),
    )
