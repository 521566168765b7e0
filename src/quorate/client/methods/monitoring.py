"""The client's methods for alerts, incidents, drills and forecasts."""

from __future__ import annotations

from typing import Unpack

from quorate.client.changes import Options, Pending, Subject
from quorate.client.modes import Mode, method
from quorate.schema import api
from quorate.schema.alerts import AlertReceiverChange, AlertReceiverView, AlertTestResult, AlertView, NewAlertReceiver
from quorate.schema.drills import DrillView, NewDrill
from quorate.schema.incidents import IncidentSummary, IncidentView, NewIncidentNote
from quorate.schema.previews import Forecast, Preview


class Alerts[M: Mode](Subject[M]):
    """`quorate alert`: the receivers of alerts, such as a mail address or a webhook."""

    @method
    async def list(self) -> tuple[AlertReceiverView, ...]:
        """Return all receivers."""
        return (await self._connection.send(api.LIST_ALERT_RECEIVERS())).receivers

    @method
    async def show(self, name: str) -> AlertReceiverView:
        """Return a receiver, with the names but not the values of its secrets."""
        return await self._connection.send(api.SHOW_ALERT_RECEIVER(name))

    @method
    async def history(self) -> tuple[AlertView, ...]:
        """Return the latest alerts, each with its deliveries."""
        return (await self._connection.send(api.LIST_ALERTS())).alerts

    @method
    async def create(self, new: NewAlertReceiver, **options: Unpack[Options]) -> Pending[M]:
        """Create a receiver. Raise Refused with all invalid values."""
        return await self._change(api.CREATE_ALERT_RECEIVER(body=new), options)

    @method
    async def set(self, name: str, change: AlertReceiverChange, **options: Unpack[Options]) -> Pending[M]:
        """Change a receiver. Properties and secrets that the change omits stay unchanged."""
        return await self._change(api.CHANGE_ALERT_RECEIVER(name, body=change), options)

    @method
    async def test(self, name: str) -> AlertTestResult:
        """Send a test message to a receiver. A failed delivery does not raise: check `succeeded`."""
        return await self._connection.send(api.TEST_ALERT_RECEIVER(name))

    @method
    async def delete(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Delete a receiver with its secrets."""
        return await self._change(api.DELETE_ALERT_RECEIVER(name), options)


class Incidents[M: Mode](Subject[M]):
    """`quorate incident`: the reports of past failures."""

    @method
    async def list(self, *, group: str = "", after: str = "", limit: int | None = None) -> tuple[IncidentSummary, ...]:
        """Return the incidents, newest first. `group` selects those that affected this group.

        For paging, `limit` is the maximum number of incidents, and `after` is the last id of the previous page.
        """
        return (await self._connection.send(api.LIST_INCIDENTS(group=group, after=after, limit=limit))).incidents

    @method
    async def show(self, incident_id: str = "last") -> IncidentView:
        """Return an incident with its cause, its timeline and the affected groups. `last` is the newest one."""
        return await self._connection.send(api.SHOW_INCIDENT(incident_id))

    @method
    async def note(self, incident_id: str, text: str, **options: Unpack[Options]) -> Pending[M]:
        """Add a note of 1 to 2,000 characters to an incident."""
        return await self._change(api.ADD_INCIDENT_NOTE(incident_id, body=NewIncidentNote(text=text)), options)


class Drills[M: Mode](Subject[M]):
    """`quorate drill`: injects failures to test failover.

    A drill raises Refused unless the whole cluster works and no group would stay offline. `wait()` returns when the
    cluster has recovered.
    """

    @method
    async def list(self) -> tuple[DrillView, ...]:
        """Return the last drills and their results."""
        return (await self._connection.send(api.LIST_DRILLS())).drills

    @method
    async def drain(self, node: str, **options: Unpack[Options]) -> Pending[M]:
        """Move all groups away from a node. Afterwards, it takes groups again."""
        return await self._change(api.START_DRILL(body=NewDrill(kind="drain", target=node)), options)

    @method
    async def crash(self, resource: str, **options: Unpack[Options]) -> Pending[M]:
        """Kill the processes of a resource. The cluster starts it again."""
        return await self._change(api.START_DRILL(body=NewDrill(kind="crash", target=resource)), options)

    @method
    async def kill(self, node: str, **options: Unpack[Options]) -> Pending[M]:
        """Kill all processes of a node. Its groups fail over, and the node starts again by itself."""
        return await self._change(api.START_DRILL(body=NewDrill(kind="kill", target=node)), options)

    @method
    async def isolate(self, node: str, **options: Unpack[Options]) -> Pending[M]:
        """Partition a node from the others for some seconds. Its groups fail over."""
        return await self._change(api.START_DRILL(body=NewDrill(kind="isolate", target=node)), options)

    @method
    async def stop(self, drill_id: str, **options: Unpack[Options]) -> Pending[M]:
        """Stop a running drill, and undo it."""
        return await self._change(api.STOP_DRILL(drill_id), options)


class WhatIf[M: Mode](Subject[M]):
    """`quorate what-if`: predicts the effects of failures, and changes nothing."""

    @method
    async def forecast(self) -> Forecast:
        """Return the effects of each single failure: of a node, a fault domain and the quorum resource."""
        return await self._connection.send(api.FORECAST())

    @method
    async def node_loss(self, *nodes: str) -> Preview:
        """Return what would happen if these nodes failed at the same time."""
        return await self._connection.send(api.PREVIEW_NODE_LOSS(",".join(nodes)))

    @method
    async def site_loss(self, site: str) -> Preview:
        """Return what would happen if all nodes of a site failed."""
        return await self._connection.send(api.PREVIEW_SITE_LOSS(site))

    @method
    async def domain_loss(self, domain: str) -> Preview:
        """Return what would happen if all nodes of a rack, chassis or site failed."""
        return await self._connection.send(api.PREVIEW_DOMAIN_LOSS(domain))

    @method
    async def quorum_loss(self) -> Preview:
        """Return what would happen if the quorum storage or the witness failed."""
        return await self._connection.send(api.PREVIEW_QUORUM_LOSS())
