"""The client's methods for the configuration and its history."""

from __future__ import annotations

from typing import Unpack

from quorate.client.changes import Options, Pending, Subject
from quorate.client.modes import Mode, method
from quorate.model.history.changes import ConfigurationDiff, PastChangeView, RevertRequest
from quorate.schema import api
from quorate.schema.history import PastChange
from quorate.schema.properties import ObjectProperties, ObjectPropertiesRequest, SetPropertiesRequest


class Config[M: Mode](Subject[M]):
    """`quorate config`: the properties of all objects, and the configuration as a file."""

    @method
    async def show(self, kind: str = "", name: str = "") -> tuple[ObjectProperties, ...]:
        """Return the properties of objects, each with its value, default, unit and range.

        `kind` selects a kind of object, such as `group`, and `name` one object of that kind.
        """
        return (await self._connection.send(api.LIST_PROPERTIES(kind=kind, object=name))).objects

    @method
    async def set(
        self, *objects: ObjectPropertiesRequest, ignore_agent: bool = False, **options: Unpack[Options]
    ) -> Pending[M]:
        """Set properties of several objects in one change. If one value is invalid, nothing is changed."""
        return await self._change(
            api.SET_PROPERTIES(body=SetPropertiesRequest(objects=objects), ignore_agent=ignore_agent), options
        )

    @method
    async def export(self, *, managed_by: str = "", states: bool = False) -> str:
        """Return the configuration as YAML, which `Cluster.apply` accepts. It has no values of secrets.

        `managed_by` selects the objects with this label. `states` adds each group's desired state.
        """
        return (await self._connection.send(api.EXPORT_CONFIGURATION(managed_by=managed_by, states=states))).text


class History[M: Mode](Subject[M]):
    """`quorate history`: who changed the configuration, when and why. A change is given by its revision or id."""

    @method
    async def list(
        self, *, about: str = "", text: str = "", after: int | str = "", limit: int | None = None
    ) -> tuple[PastChange, ...]:
        """Return past changes, newest first. `limit` is the maximum number, and defaults to 50.

        `about` selects the changes of the object with this name or id, and `text` those that contain it. For paging,
        `after` is the last change of the previous page.
        """
        return (
            await self._connection.send(api.LIST_HISTORY(object=about, text=text, after=str(after), limit=limit))
        ).changes

    @method
    async def show(self, change: int | str) -> PastChangeView:
        """Return a change with all previous and new values."""
        return await self._connection.send(api.SHOW_CHANGE(str(change)))

    @method
    async def diff(self, since: int | str, until: int | str = "", *, about: str = "") -> ConfigurationDiff:
        """Compare the configuration after the change `since` with that after `until`, by default the current one.

        `about` selects the object with this name or id.
        """
        return await self._connection.send(api.DIFF_HISTORY(since=str(since), until=str(until), object=about))

    @method
    async def revert(self, change: int | str, *, force: bool = False, **options: Unpack[Options]) -> Pending[M]:
        """Revert a change. Groups and resources that it deleted come back offline.

        Raise Refused if the same fields were changed later. With `force`, the later values are lost instead.
        """
        return await self._change(api.REVERT_CHANGE(str(change), body=RevertRequest(force=force)), options)
