"""A small cloud on one port: the metadata services and APIs of AWS and Hetzner, and a proxy that causes faults.

moto has the route tables. It does not take a secondary address from its previous interface, so these addresses and
Hetzner have fakes. A machine is known by the last number of its address, or by a path that begins with its number.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import threading
from collections.abc import Callable
from typing import Any, Final

from werkzeug.serving import make_server
from werkzeug.wrappers import Request, Response

ADDRESS: Final = "192.0.2.10"
SUBNET: Final = "10.77.9.0/24"
TOKEN: Final = "t" * 64
REGION: Final = "us-east-1"


class Cloud:
    """`/hold` holds back the next change of a machine until `/release`. `/refuse` and `/accept` switch the APIs."""

    def __init__(self) -> None:
        self.may_only_read = False
        self.interfaces = {machine: f"eni-{machine}" for machine in "123"}
        self.device_numbers = {"02:00": 0}
        self.is_moving = False
        """True while the API of AWS shows the new owner of an address, but the metadata service does not."""
        self.tables: list[str] = []
        self.owner = self.held_machine = ""
        self.changes: list[str] = []
        self.refuses = self.is_holding = self.sets_routes = False
        self.released, self.moto_lock = threading.Event(), threading.Lock()
        self.moto: Callable[..., Any] | None = None

    def start_moto(self) -> None:
        os.environ["MOTO_EC2_LOAD_DEFAULT_AMIS"] = "false"
        from moto.ec2.models import ec2_backends
        from moto.moto_server.werkzeug_app import create_backend_app

        ec2: Any = ec2_backends["123456789012"][REGION]
        vpc = ec2.create_vpc(SUBNET)
        subnet = ec2.create_subnet(vpc.id, SUBNET)
        self.interfaces = {machine: ec2.create_network_interface(subnet, None).id for machine in "123"}
        for interface in self.interfaces.values():  # as the manual says
            ec2.get_network_interface(interface).source_dest_check = False
        self.tables = [ec2.create_route_table(vpc.id).id for _ in range(2)]
        self.moto = create_backend_app("ec2")

    def answer(self, request: Request) -> Response:
        parts = request.path.strip("/").split("/")
        machine = parts.pop(0) if parts[0].isdigit() else str(request.remote_addr).rpartition(".")[2]
        match parts:
            case ["hold" | "release" | "refuse" | "accept" | "state" as verb]:
                return self._control(verb, machine)
            case ["latest", "api", "token"] if request.method == "PUT":
                return Response(TOKEN)
            case ["latest", "meta-data", *path] if request.headers.get("X-aws-ec2-metadata-token") == TOKEN:
                known = {"region": REGION, "mac": "02:00", "interface-id": self.interfaces[machine]}
                known["macs"] = "\n".join(f"{mac}/" for mac in self.device_numbers)
                known["device-number"] = str(self.device_numbers.get(path[-2])) if path[1:] else ""
                has_it = machine == self.owner and not self.is_moving
                known["local-ipv4s"] = f"10.77.9.{machine}" + "\n10.77.9.80" * has_it
                return Response(known.get(path[-1], SUBNET))
            case ["hetzner", "v1", "metadata", "instance-id"]:
                return Response(machine)
            case ["floating_ips" | "actions" | "servers", *_]:
                return self._hetzner(request, parts)
            case [] | [""]:
                return self._aws(request, machine)
            case _:
                return Response(status=404)

    def _control(self, verb: str, machine: str) -> Response:
        self.refuses = {"refuse": True, "accept": False}.get(verb, self.refuses)
        if verb == "hold":
            self.held_machine = machine
        elif verb == "release":
            self.released.set()
        state = {"tables": self.tables, "owner": self.owner, "changes": self.changes, "is_holding": self.is_holding}
        return Response(json.dumps(state))

    def _point_at(self, machine: str) -> None:
        self.owner = machine
        self.changes.append(machine)
        if self.sets_routes:
            subprocess.run(("ip", "route", "replace", ADDRESS, "via", f"10.77.9.{machine}"), check=True)

    def _aws(self, request: Request, machine: str) -> Response:
        body, action = request.get_data(), request.form["Action"]
        if self.refuses or (self.may_only_read and not action.startswith("Describe")):
            error = "<Code>UnauthorizedOperation</Code><Message>You are not authorized.</Message>"
            return Response(f"<Response><Errors><Error>{error}</Error></Errors></Response>", 403)
        if request.form.get("DryRun") == "true":
            error = "<Code>DryRunOperation</Code><Message>The request would have succeeded.</Message>"
            return Response(f"<Response><Errors><Error>{error}</Error></Errors></Response>", 412)
        if machine == self.held_machine and not action.startswith("Describe"):
            self.held_machine, self.is_holding = "", True
            self.released.wait()
        if self.moto is None:
            if action == "AssignPrivateIpAddresses" and (request.form["AllowReassignment"] == "true" or not self.owner):
                self._point_at(request.form["NetworkInterfaceId"].removeprefix("eni-"))
            has_it = request.form.get("NetworkInterfaceId.1") == f"eni-{self.owner}"
            own = f"<item><privateIpAddress>10.77.9.{80 if has_it else machine}</privateIpAddress></item>"
            addresses = f"<privateIpAddressesSet>{own}</privateIpAddressesSet>"
            card = f"<item><sourceDestCheck>true</sourceDestCheck>{addresses}</item>"
            return Response(f"<Response><networkInterfaceSet>{card}</networkInterfaceSet></Response>")
        with self.moto_lock:
            passed_on = Request.from_values("/", method="POST", data=body, headers=list(request.headers))
            answer = Response.from_app(self.moto, passed_on.environ, buffered=True)
            if (
                answer.status_code == 200
                and action.endswith("Route")
                and request.form["RouteTableId"] == self.tables[0]
            ):
                target = request.form["NetworkInterfaceId"]
                self._point_at(next(number for number, own in self.interfaces.items() if own == target))
        return answer

    def _hetzner(self, request: Request, parts: list[str]) -> Response:
        floating = {"id": 7, "ip": ADDRESS, "type": "ipv4", "server": int(self.owner or 0) or None, "home_location": {}}
        made: dict[str, object] = {"action": {"id": 1, "status": "success", "progress": 100}}
        status = 200
        if request.headers.get("Authorization") != f"Bearer {TOKEN}":
            made, status = {"error": {"code": "unauthorized", "message": "unable to authenticate"}}, 401
        elif self.may_only_read and request.method != "GET":
            made, status = {"error": {"code": "token_readonly", "message": "token is readonly"}}, 403
        elif parts[-1] == "assign" and self.refuses:
            made, status = {"error": {"code": "locked", "message": "another action is running"}}, 423
        elif parts[-1] == "assign":
            self._point_at(str(request.get_json()["server"]))
        elif parts[0] == "servers":
            made = {"server": {"id": int(parts[1])}}
        elif parts[0] == "floating_ips":
            other = {**floating, "id": 6, "ip": "2001:db8::/64", "type": "ipv6", "server": None}
            made = {"floating_ip": floating, "floating_ips": [other, floating]}
        else:
            made["actions"] = [made["action"]]
        return Response(json.dumps(made), status, content_type="application/json")


def main() -> None:
    """Serve at an address and a port until killed. Further words: `moto`, and `routes` to change the own routes."""
    cloud = Cloud()
    cloud.sets_routes = "routes" in sys.argv
    if "moto" in sys.argv:
        cloud.start_moto()
    make_server(sys.argv[1], int(sys.argv[2]), Request.application(cloud.answer), threaded=True).serve_forever()


if __name__ == "__main__":
    main()
