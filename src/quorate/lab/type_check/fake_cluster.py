"""An in-memory fake of the cluster API for resource programs, used to test a resource type."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import Value, encode
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import error
from quorate.model.records import StorePosition, WatchEvent
from quorate.model.resources.properties import PropertyValue
from quorate.node.daemon.pacemaker_status import pacemaker_status
from quorate.resource_host.lifecycle.program_reports import ProgramStatusTracker
from quorate.wire.program_requests import (
    NO_CONTENT_RESPONSE,
    ProgramAnswer,
    ProgramRequest,
    error_response,
    json_response,
)

NODE_NAME: Final = "node1"
KEYS_PATH: Final = "/v1/keys"
DATA_API_URL_PREFIXES: Final = (f"{KEYS_PATH}/", "/v1/locks", "/v1/node-attributes/")


class FakeCluster:
    """A fake one-node cluster that serves the API calls of the programs of the resource under test."""

    def __init__(self, properties: Mapping[str, PropertyValue]) -> None:
        self.reports = ProgramStatusTracker()
        self._properties = properties
        self._stored: dict[tuple[str, ...], ProgramAnswer] = {}

    async def handle(self, request: ProgramRequest) -> ProgramAnswer:
        """Handle a request. `GET /v1/stopping` blocks until the resource is about to stop."""
        match request.method, request.path:
            case "GET", "/v1/state":
                names = {"cluster": "trial", "node": NODE_NAME, "group": "trial", "resource": "trial", "assignment": 1}
                stopping = self.reports.stopping
                return json_response(
                    {**names, "lease_valid": True, "stopping": stopping, "properties": dict(self._properties)}
                )
            case "GET", "/v1/pacemaker-status":
                return ProgramAnswer(body=pacemaker_status(_one_node(), "trial", ()))
            case "PUT", "/v1/ready":
                self.reports.set_ready()
            case "PUT", "/v1/failed":
                self.reports.set_failed(f"a program has reported a failure: {request.text}")
            case "GET", "/v1/stopping":
                await self.reports.wait_for_stop()
            case "PUT", "/v1/finished":
                self.reports.set_finished()
            case "PUT", "/v1/progress" | "/v1/disks":
                pass
            case "GET", path if path == KEYS_PATH:
                names_of_keys = [
                    place[0].removeprefix(f"{KEYS_PATH}/") for place in self._stored if KEYS_PATH in place[0]
                ]
                return json_response(
                    [name for name in names_of_keys if name.startswith(request.query.get("prefix", ""))]
                )
            case method, path if path.startswith(DATA_API_URL_PREFIXES):
                return self._handle_stored(method, request)
            case method, path:
                return error_response(404, error("program_path_unknown", method=method, path=path))
        return NO_CONTENT_RESPONSE

    def _handle_stored(self, method: str, request: ProgramRequest) -> ProgramAnswer:
        path = request.path.replace(KEYS_PATH, "values", 1) if request.sender == "type" else request.path
        place = (path, *(f"{name}={value}" for name, value in sorted(request.query.items())))
        name, current = request.path.rpartition("/")[2], self._stored.get(place)
        version = current.version if current is not None else "0"
        if request.condition not in ("", version):
            return error_response(
                412, error("group_key_changed", key=name, version=version, expected=request.condition)
            )
        if method == "PUT":
            self._stored[place] = ProgramAnswer(body=request.body, version=str(int(version) + 1))
            return ProgramAnswer(status=204, version=self._stored[place].version)
        if method == "DELETE":
            self._stored.pop(place, None)
            return NO_CONTENT_RESPONSE
        return current or error_response(404, error("group_key_unknown", key=name))


def _one_node() -> ClusterView:
    view = ClusterView()
    records: dict[str, Value] = {
        f"{keys.SPEC_NODE}1": NodeSpec(node=1, name=NODE_NAME),
        keys.member_key(1): MemberRecord(node=1, state="up", incarnation="1.trial"),
    }
    view.apply(StorePosition(1, 1), [WatchEvent(key, encode(value), 1) for key, value in records.items()])
    return view
