"""Make a service highly available: the questions for each kind of service, and the changes that they lead to."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping
from typing import Final
from urllib.parse import quote

from quorate.model.base import LocalValue, replace, with_all_fields
from quorate.model.problems import Problem, error, quoted
from quorate.schema.changes import ChangeRequest
from quorate.schema.configuration import Configuration, GroupEntry, ResourceEntry
from quorate.schema.groups import NewGroup
from quorate.schema.resources import NewResource

Answers = Mapping[str, str]
NODE: Final = "node:"
"""The beginning of the name of the field that says what a node is for this service."""


class Question(LocalValue):
    """One question of the assistant. Problems with the property of the same name appear beside it."""

    name: str
    words: str
    hint: str = ""
    default: str = ""
    values: tuple[tuple[str, str], ...] = ()
    is_optional: bool = False


class Template(LocalValue):
    """One kind of service."""

    key: str
    title: str
    words: str
    questions: tuple[Question, ...]
    resources: Callable[[Answers], tuple[NewResource, ...]]
    """Return the resources of the group, each after those that it depends on."""


TYPE_TITLES: Final = {
    "ip_address": "IP Address",
    "generic_application": "Generic Application",
    "file_system": "File System",
}
_NAME: Final = Question("name", "Name", "of the group; its resources get names from it")
_ADDRESS: Final = Question(
    "address",
    "Address",
    "clients reach the service here, on whichever node it runs; empty: no address",
    is_optional=True,
)
_HEALTH: Final = Question(
    "health_check",
    "Health check",
    "such as http://192.0.2.96:8080/health or tcp://192.0.2.96:5432; empty: none",
    is_optional=True,
)


def _resource(answers: Answers, part: str, kind: str, needs: tuple[NewResource, ...], **properties: str) -> NewResource:
    """Return a resource of the service. It depends on the resources `needs`."""
    name = answers.get("name", "")
    return NewResource(
        name=f"{name}-{part}",
        group=name,
        type=kind,
        properties={key: value for key, value in properties.items() if value},
        common={"health_check": answers["health_check"]} if part == "server" and answers.get("health_check") else {},
        depends_on=" and ".join(f"[{one.name}]" for one in needs),
        possible_owners=_possible_owners(answers),
    )


def _with_address(answers: Answers) -> tuple[NewResource, ...]:
    """Return the address of the service, or nothing if it has none."""
    address, _, prefix = answers.get("address", "").strip().partition("/")
    if not address:
        return ()
    made = _resource(answers, "address", "ip_address", (), address=address)
    bits = int(prefix) if prefix.isascii() and prefix.isdigit() else 0
    return (replace(made, properties={**made.properties, "prefix_length": bits}),)


def _program(answers: Answers) -> tuple[NewResource, ...]:
    first = _with_address(answers)
    own = {key: answers.get(key, "") for key in ("command_line", "user")}
    return (*first, _resource(answers, "server", "generic_application", first, **own))


def _unit(answers: Answers) -> tuple[NewResource, ...]:
    first = _with_address(answers)
    return (*first, _resource(answers, "server", f"systemd:{answers.get('type', '')}", first))


def _parameter_words(answers: Answers) -> list[str]:
    text = answers.get("parameters", "")
    try:
        return shlex.split(text)
    except ValueError:  # somebody is still typing a quoted value
        return text.split()


def answer_problems(template: Template, answers: Answers) -> tuple[Problem, ...]:
    """Return what is wrong with the answers, as far as the cluster cannot say it: missing and unreadable ones."""
    missing = [
        error("answer_missing", where=one.name)
        for one in template.questions
        if not one.is_optional and not answers.get(one.name, one.default).strip()
    ]
    words = _parameter_words(answers) if template.key == "agent" else ()
    wrong = [word for word in words if not word.partition("=")[0] or "=" not in word]
    return (*missing, *(error("agent_parameter_form", where="parameters", word=quoted(word)) for word in wrong[:1]))


def _agent(answers: Answers) -> tuple[NewResource, ...]:
    first = _with_address(answers)
    pairs = (word.partition("=") for word in _parameter_words(answers))
    parameters = {name: value for name, _, value in pairs}
    return (*first, _resource(answers, "server", f"ocf:{answers.get('type', '')}", first, **parameters))


def _disk(answers: Answers) -> tuple[NewResource, ...]:
    own = {key: answers.get(key, "") for key in ("device", "mount_point", "file_system")}
    first = (_resource(answers, "disk", "file_system", (), **own), *_with_address(answers))
    if not answers.get("type"):
        return first
    return (*first, _resource(answers, "server", f"systemd:{answers['type']}", first))


TEMPLATES: Final = (
    Template(
        "program",
        "Program with an address",
        "The cluster starts a command, and watches it.",
        (
            _NAME,
            Question("command_line", "Command", "must stay in the foreground; everything that it starts ends with it"),
            Question("user", "User", "of the operating system, as whom the program runs"),
            _ADDRESS,
            _HEALTH,
        ),
        _program,
    ),
    Template(
        "unit",
        "systemd unit",
        "The cluster starts a service that is installed on the nodes, such as nginx or postgresql@15-main.",
        (_NAME, Question("type", "Unit", "its name without .service"), _ADDRESS, _HEALTH),
        _unit,
    ),
    Template(
        "agent",
        "OCF agent",
        "The cluster uses an agent that was written for Pacemaker.",
        (
            _NAME,
            Question("type", "Agent", "its provider and name, such as heartbeat:nginx"),
            Question("parameters", "Parameters", "such as configfile=/etc/nginx/web.conf port=80", is_optional=True),
            _ADDRESS,
            _HEALTH,
        ),
        _agent,
    ),
    Template(
        "disk",
        "Disk and service",
        "A file system on a shared disk moves with the service that uses it.",
        (
            _NAME,
            Question("device", "Disk", "a name below /dev/disk/by-id, or SERVER:/FOLDER"),
            Question("mount_point", "Folder", "where the file system is mounted"),
            Question(
                "file_system",
                "File system",
                "",
                "ext4",
                tuple((kind, kind) for kind in ("ext4", "xfs", "btrfs", "nfs", "cifs", "sshfs")),
            ),
            Question("type", "systemd unit", "that uses the disk; empty: add it later", is_optional=True),
            _ADDRESS,
            _HEALTH,
        ),
        _disk,
    ),
    Template("hand", "By hand", "An empty group, to which you add resources yourself.", (_NAME,), lambda _: ()),
)


def template_of(answers: Answers) -> Template:
    """Return the chosen template."""
    return next((one for one in TEMPLATES if one.key == answers.get("template")), TEMPLATES[0])


def _possible_owners(answers: Answers) -> tuple[str, ...]:
    """Return the nodes that may run the service, or nothing if all may."""
    nodes = {key.removeprefix(NODE): value for key, value in answers.items() if key.startswith(NODE)}
    return tuple(node for node, value in nodes.items() if value != "never") if "never" in nodes.values() else ()


def _preferred(answers: Answers) -> tuple[str, ...]:
    return tuple(key.removeprefix(NODE) for key, value in answers.items() if key.startswith(NODE) and value == "first")


def changes_of(answers: Answers) -> tuple[ChangeRequest, ...]:
    """Return the changes that make the service."""
    name, resources = answers.get("name", ""), template_of(answers).resources(answers)
    group = NewGroup(name=name, preferred_owners=_preferred(answers))
    changes = [ChangeRequest(path="/v1/groups", body=with_all_fields(group))]
    changes += [ChangeRequest(path="/v1/resources", body=with_all_fields(one)) for one in resources]
    if resources and answers.get("start", "yes") == "yes":
        changes.append(ChangeRequest(path=f"/v1/groups/{quote(name, safe='')}/start"))
    return tuple(changes)


def commands_of(answers: Answers) -> tuple[str, ...]:
    """Return the commands that do the same."""
    name, resources = answers.get("name", ""), template_of(answers).resources(answers)
    preferred = ",".join(_preferred(answers))
    lines = [("quorate", "group", "create", name, *(("--preferred", preferred) if preferred else ()))]
    for one in resources:
        settings = [f"{key}={value}" for key, value in one.properties.items()]
        common = [(f"--{key.replace('_', '-')}", str(value)) for key, value in one.common.items()]
        lines.append((
            "quorate", "resource", "create", one.name, "--group", name, "--type", one.type,
            *(word for setting in settings for word in ("--set", setting)),
            *(word for pair in common for word in pair),
            *(("--depends-on", one.depends_on) if one.depends_on else ()),
            *(word for node in one.possible_owners for word in ("--possible-owner", node)),
        ))  # fmt: skip
    if resources and answers.get("start", "yes") == "yes":
        lines.append(("quorate", "group", "start", name, "--wait"))
    return tuple(shlex.join(line) for line in lines)


def file_of(answers: Answers) -> str:
    """Return a configuration file for `quorate apply` that makes the same service."""
    from quorate.wire.configuration_file import write_file  # its library costs memory, and only the assistant needs it

    entries = {
        one.name: ResourceEntry(
            type=one.type,
            properties=dict(one.properties),
            depends_on=one.depends_on,
            possible_owners=one.possible_owners,
            settings=dict(one.common),
        )
        for one in template_of(answers).resources(answers)
    }
    preferred = _preferred(answers)
    group = GroupEntry(resources=entries, settings={"preferred_owners": list(preferred)} if preferred else {})
    return write_file(Configuration(groups={answers.get("name", ""): group}))
