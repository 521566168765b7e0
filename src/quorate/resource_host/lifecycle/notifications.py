"""Notify a resource type that its resource's name, group or dependencies have changed (decision 0112)."""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Iterator
from functools import partial
from typing import Any

from quorate.sdk.resource_type import ResourceType
from quorate.wire.host_channel import Open

Notification = tuple[str, Callable[[], Coroutine[Any, Any, None]]]
"""The name of a notification, for logs and timeouts, and the callback that delivers it."""


def spec_change_notifications(type_object: ResourceType, before: Open, now: Open) -> Iterator[Notification]:
    """Yield, in order, the notifications that a resource type must get after a spec change.

    Other resources appear under their current names, or under their last names if they no longer exist.
    """
    if before.name != now.name:
        yield "renamed", partial(type_object.renamed, before.name)
    if before.group_id != now.group_id:
        yield "leaving group", partial(type_object.leaving_group, before.group)
        yield "joining group", partial(type_object.joining_group, now.group)
    for other in sorted(before.depends_on.keys() - now.depends_on.keys()):
        yield "dependency removed", partial(type_object.dependency_removed, other, before.depends_on[other])
    for other in sorted(now.depends_on.keys() - before.depends_on.keys()):
        yield "dependency added", partial(type_object.dependency_added, other, now.depends_on[other])
