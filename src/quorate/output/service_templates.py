"""Service templates for `quorate add` and the console's wizard: input fields, and the resources to create."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping
from typing import Final

from quorate.model.base import LocalValue, replace
from quorate.model.common_properties.parsing import split_list
from quorate.model.problems import Problem, error, quote_name
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.replicated_disks import REPLICATED_DISK_TYPE, drbd_device_path
from quorate.schema import api
from quorate.schema.changes import ChangeRequest, PropertyChange
from quorate.schema.configuration import Configuration, GroupEntry, ResourceEntry
from quorate.schema.groups import NewGroup
from quorate.schema.resources import NewResource
from quorate.wire.configuration_file import serialize_configuration

FormValues = Mapping[str, str]
NODE_FIELD_PREFIX: Final = "node:"
"""Name prefix of the form fields that say whether a node is preferred, allowed or excluded."""


class TemplateField(LocalValue):
    """An input field of a service template. Errors in the resource property of the same name appear at this field."""

    name: str
    label: str
    hint: str = ""
    default: str = ""
    values: tuple[tuple[str, str], ...] = ()
    is_optional: bool = False
    option: str = ""
    """The `quorate add` option that supplies the answer. Without one, the command takes `NAME=VALUE`."""
    is_secret: bool = False
    is_routing: bool = False
    """True for questions about clouds and routed networks, which most users do not need."""


class ServiceTemplate(LocalValue):
    """A template for one kind of highly available service. `key` is its option name in `quorate add`."""

    key: str
    title: str
    description: str
    questions: tuple[TemplateField, ...]
    resources: Callable[[FormValues], tuple[NewResource, ...]]
    """Returns the group's resources in dependency order."""


SERVER_RESOURCE_NAME: Final = "server"
"""The name of the resource that runs the service's program."""
_NAME: Final = TemplateField("name", "Name", "of the group")
_ADDRESS: Final = TemplateField(
    "address",
    "Address",
    "clients reach the service here, on whichever node it runs, such as 192.0.2.10/24; empty: no address",
    is_optional=True,
    option="--address",
)
_MODES: Final = (("", "automatic"), ("routed", "by routes, such as those of BGP"))
_CLOUDS: Final = (
    ("", "none"),
    ("aws-route", "AWS: routes of a VPC"),
    ("aws-private", "AWS: secondary private address"),
    ("hetzner", "Hetzner: Floating IP"),
    ("command", "another provider, by a command"),
)
_ROUTING: Final = tuple(
    replace(one, is_optional=True, is_routing=True)
    for one in (
        TemplateField(
            "mode",
            "Traffic arrives",
            "automatic: by ARP, unless there is a probe port or a cloud",
            values=_MODES,
            option="--mode",
        ),
        TemplateField(
            "probe_port", "Probe port", "for a load balancer, such as 61000; empty: none", option="--probe-port"
        ),
        TemplateField("provider", "Cloud", "that must be told where the address is", values=_CLOUDS, option="--cloud"),
        TemplateField(
            "route_tables", "Route tables", "for routes of AWS, such as rtb-0a1b,rtb-0c2d", option="--route-tables"
        ),
        TemplateField("token", "API token", "for Hetzner", is_secret=True),
        TemplateField("cloud_command", "Cloud program", "for another provider", option="--cloud-command"),
    )
)
REPLICATED_DISK_RESOURCE_NAME: Final = "replicated-disk"
"""The name of the replicated disk under the file system `disk`, if the nodes have no shared disk."""
CLOUD_RESOURCE_NAME: Final = "cloud"
"""The name of the resource that tells the cloud provider where the virtual IP is."""
_HEALTH: Final = TemplateField(
    "health_check",
    "Health check",
    "such as http://192.0.2.96:8080/health or tcp://192.0.2.96:5432; empty: none",
    is_optional=True,
    option="--health-check",
)
_COMMON: Final = (
    _HEALTH,
    TemplateField(
        "disposable_paths",
        "Disposable paths",
        "on the node's own disk, whose data the service may lose when it moves, such as /var/lib/redis; empty: none",
        is_optional=True,
    ),
)
"""The questions about properties that every type of server has."""
_INSTANCES: Final = TemplateField(
    "instances",
    "Instances",
    "all, or a number: the service runs on so many nodes at once, and its address on one of them; empty: it runs once",
    is_optional=True,
    option="--instances",
)
BACKUPS_FIELD: Final = TemplateField(
    "backup_options",
    "Backups",
    "options of pgBackRest for a repository that all nodes reach, such as repo1-path=/mnt/backup/db; empty: no backups",
    is_optional=True,
)
_DISK: Final = (
    TemplateField(
        "device", "Disk", "a name below /dev/disk/by-id, a logical volume, or SERVER:/DIRECTORY", option="--disk"
    ),
    TemplateField(
        "replicated",
        "Kind of disk",
        "a replicated disk is formatted at its first start, and only its two nodes can run the service",
        values=(("", "shared: all nodes reach the same disk"), ("yes", "replicated: two nodes have one each")),
        is_optional=True,
        option="--replicated",
    ),
    TemplateField("minor", "Number of a replicated disk", "needed from the second one on; empty: 0", is_optional=True),
    TemplateField(
        "mount_point", "Mount point", "the directory where the file system is mounted", option="--mount-point"
    ),
    TemplateField(
        "file_system",
        "File system",
        "",
        "ext4",
        tuple((kind, kind) for kind in ("ext4", "xfs", "btrfs", "nfs", "cifs", "sshfs")),
        option="--file-system",
    ),
)


def _resource(
    answers: FormValues, name: str, kind: str, needs: tuple[NewResource, ...], properties: Mapping[str, PropertyValue]
) -> NewResource:
    return NewResource(
        name=name,
        group=answers.get("name", ""),
        type=kind,
        properties={key: value for key, value in properties.items() if value},
        common={
            one.name: answers[one.name] for one in _COMMON if name == SERVER_RESOURCE_NAME and answers.get(one.name)
        },
        depends_on=" and ".join(
            f"[{one.name}]" for one in needs if one.name != REPLICATED_DISK_RESOURCE_NAME or name == "disk"
        ),
        possible_owners=_possible_owners(answers),
    )


def _pick(answers: FormValues, *names: str) -> dict[str, PropertyValue]:
    return {name: answers.get(name, "") for name in names}


def _address(answers: FormValues, needs: tuple[NewResource, ...] = ()) -> tuple[NewResource, ...]:
    address, _, prefix = answers.get("address", "").strip().partition("/")
    bits = int(prefix) if prefix.isascii() and prefix.isdigit() else prefix
    mode = answers.get("mode") or ("routed" if answers.get("provider") or answers.get("probe_port") else "")
    made = _resource(answers, "address", "ip_address", needs, {"address": address, "prefix_length": bits, "mode": mode})
    return (made,) if address else ()


def _routing_resources(answers: FormValues, service: tuple[NewResource, ...]) -> tuple[NewResource, ...]:
    """Return the resources that route traffic to the service: a cloud address and a health probe port, if set."""
    address = tuple(one for one in service if one.name == "address")
    cloud: dict[str, PropertyValue] = {
        **_pick(answers, "provider", "token"),
        "route_tables": [*answers.get("route_tables", "").replace(",", " ").split()],
        "command_line": answers.get("cloud_command", ""),
    }
    made = []
    if any(cloud.values()):
        cloud["address"] = address[0].properties["address"] if address else ""
        made.append(_resource(answers, CLOUD_RESOURCE_NAME, "cloud_address", address, cloud))
    if port := answers.get("probe_port", "").strip():
        needs = tuple(one for one in service if one.name != "disk")
        number = int(port) if port.isascii() and port.isdigit() else port
        made.append(_resource(answers, "probe", "probe_port", needs, {"port": number}))
    return tuple(made)


def _with_routing(template: ServiceTemplate) -> ServiceTemplate:
    if all(one.name != "address" for one in template.questions):
        return template

    def resources(answers: FormValues) -> tuple[NewResource, ...]:
        service = template.resources(answers)
        return (*service, *_routing_resources(answers, service))

    return replace(template, questions=(*template.questions, *_ROUTING), resources=resources)


def _with_instances(template: ServiceTemplate) -> ServiceTemplate:
    """Add the input field for the number of instances, if the template's service can be cloned."""
    if template.key not in {"unit", "program", "agent", "container", "type"}:
        return template

    def resources(answers: FormValues) -> tuple[NewResource, ...]:
        found = template.resources(answers)
        if not _is_cloned(answers):
            return found
        # The virtual IP and the resources that direct traffic to it are not cloned, so they get their own group.
        front, inner = virtual_ip_group_name(answers), {SERVER_RESOURCE_NAME, "disk"}
        return tuple(
            replace(
                one,
                group=one.group if one.name in inner else front,
                depends_on=" and ".join(
                    part
                    for part in one.depends_on.split(" and ")
                    if part and (part[1:-1] in inner) == (one.name in inner)
                ),
            )
            for one in found
        )

    return replace(template, questions=(*template.questions, _INSTANCES), resources=resources)


def _is_cloned(answers: FormValues) -> bool:
    return answers.get("instances", "").strip() not in {"", "1"}


def virtual_ip_group_name(answers: FormValues) -> str:
    """Return the name of the group that holds the service's virtual IP."""
    return answers.get("name", "") + ("-address" if _is_cloned(answers) else "")


def group_settings(answers: FormValues, resources: tuple[NewResource, ...]) -> dict[str, dict[str, PropertyValue]]:
    """Return the properties of each group of a new service, by group name. Preferred owners are not included."""
    name = answers.get("name", "")
    if not _is_cloned(answers) or _INSTANCES not in selected_template(answers).questions:
        return {name: {}}
    instances = answers["instances"].strip()
    found: dict[str, dict[str, PropertyValue]] = {
        name: {"instances": int(instances) if instances.isdecimal() else instances}
    }
    return found | {one.group: {"needs_instance_of": [name]} for one in resources if one.group != name}


def _disk(answers: FormValues) -> tuple[NewResource, ...]:
    values = _pick(answers, "device", "mount_point", "file_system")
    if not answers.get("device") or not answers.get("replicated"):
        return (_resource(answers, "disk", "file_system", (), values),) if answers.get("device") else ()
    minor = answers.get("minor", "").strip()
    own = {"device": values["device"], "file_system": values["file_system"] or "ext4"}
    own["minor"] = int(minor) if minor.isascii() and minor.isdigit() else minor
    below = _resource(answers, REPLICATED_DISK_RESOURCE_NAME, REPLICATED_DISK_TYPE, (), own)
    below = replace(below, possible_owners=_allowed_nodes(answers))
    return below, _resource(
        answers, "disk", "file_system", (below,), values | {"device": drbd_device_path(own["minor"])}
    )


def _server(answers: FormValues, kind: str, properties: Mapping[str, PropertyValue]) -> tuple[NewResource, ...]:
    first = (*_disk(answers), *_address(answers))
    return (*first, _resource(answers, SERVER_RESOURCE_NAME, kind, first, properties))


def _unit(answers: FormValues) -> tuple[NewResource, ...]:
    *first, server = _server(answers, f"systemd:{answers.get('type', '').removesuffix('.service')}", {})
    if _is_cloned(answers) and not answers.get("device"):  # it needs nothing first, so a running unit can stay
        server = replace(server, common={**server.common, "already_running_action": "adopt"})
    return (*first, server)


def _agent(answers: FormValues) -> tuple[NewResource, ...]:
    agent = answers.get("type", "").removeprefix("ocf:")
    kind = f"ocf:{agent}" if ":" in agent else f"ocf:heartbeat:{agent}"
    return _of_type({**answers, "type": kind})


def _of_type(answers: FormValues) -> tuple[NewResource, ...]:
    pairs = (word.partition("=") for word in _parameter_words(answers))
    return _server(answers, answers.get("type", ""), {name: value for name, _, value in pairs})


def _virtual_machine(answers: FormValues) -> tuple[NewResource, ...]:
    domain = answers.get("domain") or answers.get("name", "")
    return _server(answers, "virtual_machine", {**_pick(answers, "definition"), "domain": domain})


def _share(answers: FormValues, kind: str, properties: Mapping[str, PropertyValue]) -> tuple[NewResource, ...]:
    """Return the resources of a file share. The virtual IP starts last, so that no client connects too early."""
    disk = _disk(answers)
    server = _resource(answers, SERVER_RESOURCE_NAME, kind, disk, {**_pick(answers, "directory"), **properties})
    return (*disk, server, *_address(answers, (server,)))


def _nfs_share(answers: FormValues) -> tuple[NewResource, ...]:
    return _share(answers, "nfs_share", {"clients": [*answers.get("clients", "").replace(",", " ").split()]})


def _smb_share(answers: FormValues) -> tuple[NewResource, ...]:
    name, user = answers.get("share_name") or answers.get("name", ""), answers.get("users")
    return _share(answers, "samba_share", {"share_name": name, "users": [user] if user else []})


def backup_options(answers: FormValues) -> list[str]:
    """Return the options in the field for the backups of a database."""
    return [one.strip() for one in split_list(answers.get(BACKUPS_FIELD.name, "")) if one.strip()]


def _redis(answers: FormValues) -> tuple[NewResource, ...]:
    return _server(answers, "redis", _pick(answers, "password"))


def _parameter_words(answers: FormValues) -> list[str]:
    text = answers.get("parameters", "")
    try:
        return shlex.split(text)
    except ValueError:  # the user is still typing a quoted value
        return text.split()


def validate_answers(template: ServiceTemplate, answers: FormValues) -> tuple[Problem, ...]:
    """Validate the input for a service template. Return the errors for missing and malformed values."""
    missing = [
        error("answer_missing", where=one.name)
        for one in template.questions
        if not one.is_optional and not answers.get(one.name, one.default).strip()
    ]
    words = _parameter_words(answers) if template.key in {"agent", "type"} else ()
    wrong = [word for word in words if not word.partition("=")[0] or "=" not in word]
    return (*missing, *(error("agent_parameter_form", where="parameters", word=quote_name(word)) for word in wrong[:1]))


_SERVICES: Final = (
    ServiceTemplate(
        "unit",
        "systemd unit",
        "The cluster starts a service that is installed on the nodes, such as nginx.",
        (_NAME, TemplateField("type", "Unit", "its name without .service", option="--unit"), _ADDRESS, *_COMMON),
        _unit,
    ),
    ServiceTemplate(
        "program",
        "Program",
        "The cluster starts a command, and watches it.",
        (
            _NAME,
            TemplateField("command_line", "Command", "must stay in the foreground", option="--program"),
            TemplateField("user", "User", "of the operating system, as whom the program runs"),
            _ADDRESS,
            *_COMMON,
        ),
        lambda answers: _server(answers, "generic_application", _pick(answers, "command_line", "user")),
    ),
    ServiceTemplate(
        "agent",
        "OCF agent",
        "The cluster uses an agent that was written for Pacemaker.",
        (
            _NAME,
            TemplateField("type", "Agent", "its provider and name, such as heartbeat:nginx", option="--agent"),
            TemplateField(
                "parameters", "Parameters", "such as configfile=/etc/nginx/web.conf port=80", is_optional=True
            ),
            _ADDRESS,
            *_COMMON,
        ),
        _agent,
    ),
    ServiceTemplate(
        "container",
        "Container",
        "The cluster runs an image with Podman.",
        (
            _NAME,
            TemplateField("image", "Image", "such as docker.io/library/nginx:1.27", option="--container"),
            _ADDRESS,
            *_COMMON,
        ),
        lambda answers: _server(answers, "container", _pick(answers, "image")),
    ),
    ServiceTemplate(
        "vm",
        "Virtual machine",
        "The cluster runs a virtual machine of libvirt.",
        (
            _NAME,
            TemplateField(
                "definition", "Definition", "a file on every node, created with virsh dumpxml", option="--vm"
            ),
            TemplateField("domain", "Name in libvirt", "empty: the name of the group", is_optional=True),
            *_COMMON,
        ),
        _virtual_machine,
    ),
    ServiceTemplate(
        "disk",
        "Disk and service",
        "A file system on a shared or replicated disk moves with the service that uses it.",
        (
            _NAME,
            *_DISK,
            TemplateField("type", "systemd unit", "that uses the disk; empty: add it later", "", (), True, "--unit"),
            _ADDRESS,
            *_COMMON,
        ),
        lambda answers: _unit(answers) if answers.get("type") else (*_disk(answers), *_address(answers)),
    ),
    ServiceTemplate(
        "share",
        "NFS share",
        "Clients use a directory of a shared or replicated disk over NFS.",
        (
            _NAME,
            *_DISK,
            TemplateField("directory", "Shared directory", "below the mount point", option="--share"),
            TemplateField("clients", "Clients", "their addresses or networks, such as 192.0.2.0/24"),
            _ADDRESS,
        ),
        _nfs_share,
    ),
    ServiceTemplate(
        "smb",
        "SMB share",
        "Clients, such as Windows, use a directory of a shared or replicated disk over SMB.",
        (
            _NAME,
            *_DISK,
            TemplateField("directory", "Shared directory", "below the mount point", option="--smb"),
            TemplateField("share_name", "Name of the share", "empty: the name of the group", is_optional=True),
            TemplateField("users", "First user", "as NAME=password; every node must have this user", is_secret=True),
            _ADDRESS,
        ),
        _smb_share,
    ),
    ServiceTemplate(
        "postgresql",
        "PostgreSQL",
        "A new database with a replica on every node. It needs no shared disk.",
        (_NAME, _ADDRESS, BACKUPS_FIELD),
        lambda answers: _server(answers, "postgresql", {"backup_options": [*backup_options(answers)]}),
    ),
    ServiceTemplate(
        "redis",
        "Redis",
        "A new database with a replica on every node. A failover can lose the newest changes.",
        (_NAME, TemplateField("password", "Password", "with which clients log in", is_secret=True), _ADDRESS),
        _redis,
    ),
    ServiceTemplate(
        "address",
        "Address only",
        "An address moves between nodes whose programs the cluster does not control.",
        (_NAME, TemplateField("address", "Address", "such as 192.0.2.10/24", option="--address")),
        _address,
    ),
    ServiceTemplate(
        "type",
        "Custom type",
        "The cluster runs a resource of a type that you have registered.",
        (
            _NAME,
            TemplateField("type", "Resource type", "such as static_site", option="--type"),
            TemplateField("parameters", "Properties", "such as directory=/srv/www port=80", is_optional=True),
            _ADDRESS,
            *_COMMON,
        ),
        _of_type,
    ),
    ServiceTemplate("hand", "By hand", "An empty group, to which you add resources yourself.", (_NAME,), lambda _: ()),
)
SERVICE_TEMPLATES: Final = tuple(_with_instances(_with_routing(one)) for one in _SERVICES)


def selected_template(answers: FormValues) -> ServiceTemplate:
    """Return the service template that the form selects, by default the first one."""
    return next((one for one in SERVICE_TEMPLATES if one.key == answers.get("template")), SERVICE_TEMPLATES[0])


def service_resources(answers: FormValues) -> tuple[NewResource, ...]:
    """Return the resources that the selected service template creates from the form values."""
    template = selected_template(answers)
    asked = {one.name for one in template.questions}
    return template.resources(
        {key: value for key, value in answers.items() if key in asked or key.startswith(NODE_FIELD_PREFIX)}
    )


def _possible_owners(answers: FormValues) -> tuple[str, ...]:
    """Return the nodes that the form allows for the service, or () if it allows all nodes."""
    return (
        _allowed_nodes(answers)
        if any(key.startswith(NODE_FIELD_PREFIX) and value == "never" for key, value in answers.items())
        else ()
    )


def _allowed_nodes(answers: FormValues) -> tuple[str, ...]:
    return tuple(
        key.removeprefix(NODE_FIELD_PREFIX)
        for key, value in answers.items()
        if key.startswith(NODE_FIELD_PREFIX) and value != "never"
    )


def _preferred(answers: FormValues) -> tuple[str, ...]:
    return tuple(
        key.removeprefix(NODE_FIELD_PREFIX)
        for key, value in answers.items()
        if key.startswith(NODE_FIELD_PREFIX) and value == "first"
    )


def service_creation_requests(answers: FormValues, resources: tuple[NewResource, ...]) -> tuple[ChangeRequest, ...]:
    """Return the API requests that create a service's groups and resources, and optionally start them."""
    groups = [
        NewGroup(name=name, preferred_owners=_preferred(answers), properties=settings)
        for name, settings in group_settings(answers, resources).items()
    ]
    changes = [api.CREATE_GROUP(body=group) for group in groups]
    if lease_ms := answers.get("lease_ms"):
        changes.append(api.CHANGE_CLUSTER(body=PropertyChange(properties={"lease_ms": lease_ms})))
    changes += [api.CREATE_RESOURCE(body=one) for one in resources]
    if resources and answers.get("start", "yes") == "yes":
        changes += [api.START_GROUP(group.name) for group in groups]
    return tuple(one.in_batch() for one in changes)


def equivalent_command(answers: FormValues) -> str:
    """Return the CLI command that creates the same service as the wizard. Secrets become file placeholders."""
    name, template = answers.get("name", ""), selected_template(answers)
    argv = ["quorate", "add", name] if service_resources(answers) else ["quorate", "group", "create", name]
    if not any(one.option == f"--{template.key}" for one in template.questions) and argv[1] == "add":
        argv.append(f"--{template.key}")
    for one in template.questions[1:]:
        if one.is_secret:
            argv += ["--secret-file", f"{one.name}=FILE"] if answers.get(one.name) or not one.is_optional else []
        elif one.name == "parameters":
            argv += _parameter_words(answers)
        elif one.name == "replicated":
            argv += [one.option] if answers.get(one.name) else []
        elif (given := answers.get(one.name, "")) not in {"", one.default}:
            argv += [one.option, given] if one.option else [f"{one.name}={given}"]
    argv += ["--preferred", ",".join(_preferred(answers))] if _preferred(answers) else []
    if argv[1] == "add":
        argv += ["--possible-owner", ",".join(_possible_owners(answers))] if _possible_owners(answers) else []
        argv += ["--no-start"] if answers.get("start", "yes") != "yes" else []
    lease = ["quorate", "cluster", "set", f"lease_ms={answers['lease_ms']}"] if answers.get("lease_ms") else []
    return " && ".join(shlex.join(command) for command in (lease, argv) if command)


def equivalent_config_file(answers: FormValues) -> str:
    """Return a configuration file for `quorate apply` that creates the same service."""
    secrets = {one.name for one in selected_template(answers).questions if one.is_secret}
    resources, preferred = service_resources(answers), _preferred(answers)
    entries = {
        (one.group, one.name): ResourceEntry(
            type=one.type,
            properties={name: value for name, value in one.properties.items() if name not in secrets},
            secrets=tuple(secrets.intersection(one.properties)),
            depends_on=one.depends_on,
            possible_owners=one.possible_owners,
            settings=dict(one.common),
        )
        for one in resources
    }
    groups = {
        name: GroupEntry(
            resources={own: entry for (group, own), entry in entries.items() if group == name},
            settings={**settings, "preferred_owners": list(preferred)} if preferred else settings,
        )
        for name, settings in group_settings(answers, resources).items()
    }
    return serialize_configuration(Configuration(groups=groups))
