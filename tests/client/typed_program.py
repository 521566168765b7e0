"""A user's program, which never runs. mypy fails if a type is lost, and also if an expected error is missing."""

from typing import assert_type

from quorate.client import AsyncCluster, AsyncPendingChange, Cluster, PendingChange
from quorate.schema import api
from quorate.schema.changes import ChangeResponse
from quorate.schema.events import Event
from quorate.schema.groups import MoveRequest, NewGroup
from quorate.schema.objects import GroupView


async def use(blocking: Cluster, with_asyncio: AsyncCluster) -> None:
    assert_type(blocking.groups.show("web"), GroupView)
    assert_type(await with_asyncio.groups.show("web"), GroupView)
    assert_type(blocking.groups.move("web", to="n2"), PendingChange)
    assert_type(await with_asyncio.groups.move("web", to="n2"), AsyncPendingChange)
    assert_type(await (await with_asyncio.groups.stop("web")).wait(), ChangeResponse)
    assert_type(next(blocking.watch()), Event)
    assert_type(await anext(with_asyncio.watch()), Event)
    assert_type(blocking.call(api.SHOW_GROUP("web")), GroupView)
    blocking.groups.move("web", to=2)  # type: ignore[arg-type]
    api.MOVE_GROUP("web")  # type: ignore[call-arg]
    api.MOVE_GROUP("web", body=NewGroup(name="web"))  # type: ignore[arg-type]
    api.MOVE_GROUP("web", body=MoveRequest(), ignore_locked="yes")  # type: ignore[arg-type]
    blocking.change(api.SHOW_GROUP("web"))  # type: ignore[arg-type]
