"""Lists the names on which scripts, programs and files of users may rely (docs/reference/compatibility.md).

`scripts/promise-names` adds the present names to the list. It never removes one: after a deliberate break, delete the
name by hand, and write the upgrade step into CHANGELOG.md.
"""

from __future__ import annotations

import dataclasses
import importlib
import inspect
import json
import pkgutil
import re
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Final, get_args

import click
import msgspec
from pages.type_reference_page import PAGE

from quorate import client, model, node, resource_host, resources, wire
from quorate.api.openapi.document import build_openapi_document
from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.main import main
from quorate.core.authority.messages import InDoubtTransaction
from quorate.core.authority.timings import Timings
from quorate.model.base import LocalValue, MutableState, Value
from quorate.model.common_properties import PROPERTY_SCHEMAS
from quorate.node.config.settings import Settings
from quorate.node.sentinel.hand_over import ShutdownState
from quorate.node.sentinel.heartbeat_sockets import HeartbeatSocket
from quorate.node.sentinel.processes import SavedChildProcess
from quorate.resources import BUILT_IN_TYPES, find_manifest
from quorate.schema.configuration import Configuration
from quorate.sdk import application, author
from quorate.wire.sentinel_channel import ToDaemon, ToSentinel, message_tag

LIST: Final = Path(__file__).parents[2] / "style/promised_names.json"
BETWEEN_NODES: Final = re.compile(r"/v1/(join|keys|witness-\w+)")
Names = dict[str, set[str]]
"""For each place, such as a command: its names, such as the options."""
Places = Iterator[tuple[str, Iterable[str]]]


def promised() -> Names:
    """Return the names that a release has promised."""
    return {place: set(names.split()) for place, names in json.loads(LIST.read_text()).items()}


def current() -> Names:
    """Return the names that the product has now."""
    places = (*_commands("quorate", main), *_api(), *_files(), *_python(), *_monitoring(), *_encodings())
    return {place: set(names) for place, names in places}


def broken(before: Names, now: Names) -> list[str]:
    """Return the places and names that have gone."""
    names = [f"{place}: {name}" for place in before.keys() & now.keys() for name in before[place] - now[place]]
    return sorted((*(before.keys() - now.keys()), *names))


def _commands(words: str, command: click.Command) -> Places:
    options = [one for one in command.params if isinstance(one, click.Option) and not one.hidden]
    yield words, (name for one in options for name in (*one.opts, *one.secondary_opts))
    if isinstance(command, click.Group) and words != "quorate lab":
        context = click.Context(command)
        for name in command.list_commands(context):
            if (below := command.get_command(context, name)) and not below.hidden:
                yield from _commands(f"{words} {name}", below)


def _api() -> Places:
    document: dict[str, Any] = build_openapi_document("test")
    for path, methods in document["paths"].items():
        for method, one in () if BETWEEN_NODES.fullmatch(path) else methods.items():
            yield f"{method.upper()} {path}", (one["operationId"], *(p["name"] for p in one.get("parameters", ())))
    yield "codes of problems", re.findall(r"^- \*\*`(\w+)`", PAGE.with_name("messages.md").read_text(), re.MULTILINE)
    for name, schema in document["components"]["schemas"].items():
        yield f"JSON {name}", schema.get("properties", ())


def _monitoring() -> Places:
    yield "exit statuses", (f"{status.name}={status.value}" for status in ExitStatus)
    yield "metrics", re.findall(r"^\| `(quorate_\w+)", (PAGE.parents[1] / "howto/metrics.md").read_text(), re.MULTILINE)


def _files() -> Places:
    yield "node.toml", Settings.__struct_fields__
    for name, schema in msgspec.json.schema(Configuration)["$defs"].items():
        yield f"configuration file {name}", schema.get("properties", ())  # and the properties of its kind
    for kind in PROPERTY_SCHEMAS.values():
        yield f"properties of a {kind.name}", [one.name for one in kind.settable]
    for name in BUILT_IN_TYPES:
        yield f"type {name}", [one.name for one in find_manifest(name).properties]


def _encodings() -> Places:
    """Yield the tag and the encoded field names of all that nodes store, or send to each other or to their processes.

    If you rename or move such a class, rename its key in the list. To rename a field, give it `field(name="old")`.
    """
    for package in (model, wire, node, resource_host, resources):
        for found in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
            module = importlib.import_module(found.name.removesuffix(".__main__"))
            for name, kind in inspect.getmembers(module, inspect.isclass):
                is_encoded = kind.__module__ == found.name and not issubclass(kind, LocalValue | MutableState)
                if is_encoded and issubclass(kind, msgspec.Struct if package is wire else Value):
                    tag = kind.__struct_config__.tag
                    yield f"encoding {found.name}.{name}", (*kind.__struct_encode_fields__, *[f"tag={tag}"] * bool(tag))
    # The sentinel encodes dataclasses, its messages with their tags.
    messages = (*get_args(ToSentinel | ToDaemon), Timings, InDoubtTransaction)
    for kind in (*messages, SavedChildProcess, HeartbeatSocket, ShutdownState):
        yield f"encoding of the sentinel's {message_tag(kind)}", [one.name for one in dataclasses.fields(kind)]


def _python() -> Places:
    for module in (author, client):
        yield module.__name__, module.__all__
    for name, text in re.findall(r"^## [^\n]*`(\w+)`$(.*?)(?=^## )", PAGE.read_text(), re.MULTILINE | re.DOTALL):
        yield f"{author.__name__}.{name}", re.findall(r"^- `(?:await )?(\w+)", text, re.MULTILINE)
    for kind in (client.Cluster, client.AsyncCluster, application.Cluster):
        yield f"{kind.__module__}.{kind.__name__}", [name for name, _ in inspect.getmembers(kind) if name[0] != "_"]


if __name__ == "__main__":
    both = promised()
    for found, new in current().items():
        both.setdefault(found, set()).update(new)
    target = Path(sys.argv[1]) if sys.argv[1:] else LIST
    target.write_text(json.dumps({one: " ".join(sorted(both[one])) for one in sorted(both)}, indent=1) + "\n")
