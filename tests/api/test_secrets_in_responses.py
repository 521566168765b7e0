"""No response to a viewer or an operator depends on a secret."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource
from servers.rest_server import Rest, rest_server

from quorate.api.routes import METRICS_PATH, ROUTES, Route
from quorate.model.security.users import Role
from quorate.node.config.paths import FilePaths

FIRST = {"pdu": "fence-1111", "chat": "token-1111", "site": "own-11111111", "other": "other-1111"}
SECOND = {name: "zz-" + secret[::-1] * 3 for name, secret in FIRST.items()}
"""The secrets of the two clusters, by object. They also differ in their lengths."""
GUESSES = [
    *(secret for name, secret in FIRST.items() if name != "site"),
    *(guess for secret in FIRST.values() for guess in (secret[:-1], f"{secret[:6]}…", f"…{secret[-6:]}")),
    *("x" * before + FIRST["site"][:-1] + "?" * 9 for before in range(485, 500)),
]
"""What a client gets into the log of `site`: the secrets of others, pieces of all, and a piece where a line is cut."""
NAMES = {"groups": "web", "resources": "site", "fence": "pdu", "alert-receivers": "chat", "nodes": "1"}
NAMES |= {"what-if": "node1", "resource-types": "generic_application"}
OF_MACHINES = ("/v1/me/certificate", "/v1/join", "/v1/witness-")
"""These routes need a certificate request or the secret of a token."""
RANDOM = re.compile(r'(?m)BEGIN CERT[^"]*|[0-9a-f]{64}|"code":"[^"]*[0-9A-Z][^"]*"|^(process_|quorate_api_req).*')
"""The public keys, the code of a sign-in link, and measurements of the process."""


async def store_secrets(rest: Rest, secrets: dict[str, str]) -> None:
    await make_group(rest.world)
    async with rest.local() as http:
        for name in ("site", "other"):
            await make_resource(rest.world, name)
            properties = {"secret_environment": [f"TOKEN={secrets[name]}"]}
            (await http.patch(f"/v1/resources/{name}", json={"properties": properties})).raise_for_status()
        device = {
            "properties": {"agent": "fence_ipdu"},
            "plugs": {"node1": "1"},
            "secrets": {"password": secrets["pdu"]},
        }
        (await http.post("/v1/fence", json={"name": "pdu", **device})).raise_for_status()
        receiver = {
            "properties": {"mode": "webhook", "target": "https://chat.example.org"},
            "secrets": {"token": secrets["chat"]},
        }
        (await http.post("/v1/alert-receivers", json={"name": "chat", **receiver})).raise_for_status()
    await rest.world.assign("web", 1)


def write_log(rest: Rest, lines: list[str]) -> str:
    """Write the log of `site`, and return the id of this resource."""
    site = next(own for own, known in rest.world.view.resources.items() if known.record.name == "site")
    entry = {"resource": site, "level": "info", "timestamp": "2027-01-15T08:00:00.000001Z"}
    (directory := FilePaths(rest.root).log).mkdir(parents=True, exist_ok=True)
    (directory / "service.log").write_text("".join(json.dumps(entry | {"text": line}) + "\n" for line in lines))
    return site


def body_of(route: Route, site: str) -> dict[str, object]:
    """Return a body that has the secrets of the first cluster wherever the route could compare them."""
    device = {"agent": "fence_ipdu", "plugs": {"node1": "1"}, "parameters": {"password": FIRST["pdu"]}}
    secrets = {"password": FIRST["pdu"]}
    fields: dict[str, object] = {
        "resource": site,
        "limit": 100,
        "groups": [],
        "digest": "d",
        "token": "t",
        "progress": {"remaining": []},
        "name": "node1",
        "node": "node1",
        "secrets": {"pdu": {"password": [FIRST["pdu"]]}},
        "text": json.dumps({"fence_devices": {"pdu": device}}),
        "changes": [{"method": "PATCH", "path": "/v1/fence/pdu", "body": {"secrets": secrets}}],
    }
    return {name: value for name, value in fields.items() if name in route.input_type.__struct_fields__}


async def responses(directory: Path, role: str, secrets: dict[str, str]) -> dict[str, str]:
    found = {}
    async with rest_server(directory) as rest, rest.remote(role) as http:
        await store_secrets(rest, secrets)
        site = write_log(rest, [*GUESSES, f"my token is {secrets['site']}"])
        changes = [change["id"] for change in (await http.get("/v1/history")).json()["changes"]]
        values = {"text": FIRST["pdu"][:6], "preview": "true", "all": "true", "limit": "100", "since": changes[-1]}
        batch = {"changes": [{"path": "/v1/groups/web/start"}], "title": FIRST["pdu"]}
        found["batch"] = (await http.post("/v1/changes?preview=true", json=batch)).raise_for_status().text
        needed = {"reason": "a test", "on": "other", "without": "node1"}
        for route in sorted(ROUTES, key=lambda route: route.changes):
            kind, query = route.path.split("/")[2], {key: values[key] for key in route.query if key in values}
            always = {key: needed[key] for key in route.query if key in needed}
            names = changes if kind == "history" else [NAMES.get(kind, "web")]
            for path in dict.fromkeys(route.path.format(name=name) for name in names):
                for given in (query, {}) if query and route.preview_role <= Role[role.upper()] else ({},):
                    body = body_of(route, site) if route.changes else None
                    response = await http.request(route.method, path, params=always | given, json=body)
                    assert "field_missing" not in response.text or path.startswith(OF_MACHINES), path
                    found[f"{route.method} {path} {given}"] = f"{response.status_code} {response.text}"
        found[METRICS_PATH] = (await http.get(METRICS_PATH)).text
        found["events"] = repr(rest.world.recent_events(1000))
    return {request: RANDOM.sub("", text) for request, text in found.items()}


@pytest.mark.slow
@pytest.mark.parametrize("role", ["viewer", "operator"])
async def test_clusters_that_differ_only_in_their_secrets_give_the_same_responses(
    tmp_path_factory: pytest.TempPathFactory, role: str
) -> None:
    first, second = [await responses(tmp_path_factory.mktemp("c"), role, secrets) for secrets in (FIRST, SECOND)]
    assert first == second
    assert any("my token is ***" in text for text in first.values()) == (role == "operator")
    assert first["POST /v1/nodes/1/resource-log {}"].startswith("200" if role == "operator" else "403")
    assert first["POST /v1/configuration/compare {}"].startswith("200")
