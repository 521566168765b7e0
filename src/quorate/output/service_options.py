"""Turns the options of `quorate add` into resources, for the command line and the Python client."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Final

from quorate.model.base import replace
from quorate.model.problems import Refused, error
from quorate.model.resources.properties import PropertyValue
from quorate.output.service_templates import (
    CLOUD_RESOURCE_NAME,
    NODE_FIELD_PREFIX,
    REPLICATED_DISK_RESOURCE_NAME,
    SERVER_RESOURCE_NAME,
    SERVICE_TEMPLATES,
    ServiceTemplate,
)
from quorate.schema.resources import NewResource

SERVICE_TEMPLATE_OPTIONS: Final = (
    "unit",
    "program",
    "agent",
    "container",
    "vm",
    "share",
    "smb",
    "postgresql",
    "redis",
    "type",
)
Resources = tuple[NewResource, ...]
Values = Mapping[str, PropertyValue]


def plan_service(
    name: str,
    options: Mapping[str, object],
    preferred: Sequence[str],
    owners: Sequence[str],
    *,
    minor: PropertyValue,
    start: bool,
) -> tuple[dict[str, str], Resources]:
    """Return the form values and the resources of a new service. Raise Refused if the options do not fit together.

    `options` has names such as `mount_point`. `minor` is the number of a replicated disk.
    """
    template, answers = _select_template(
        {f"--{key.replace('_', '-')}": value for key, value in options.items() if value}
    )
    answers |= {"template": template.key, "name": name, "start": "yes" if start else "no", "minor": str(minor or "")}
    answers |= {NODE_FIELD_PREFIX + node: "first" for node in preferred}
    return answers, tuple(replace(one, possible_owners=tuple(owners)) for one in template.resources(answers))


def _select_template(given: Mapping[str, object]) -> tuple[ServiceTemplate, dict[str, str]]:
    """Return the service template that the options of `quorate add` select, and its inputs. May raise Refused."""
    chosen = [kind for kind in SERVICE_TEMPLATE_OPTIONS if f"--{kind}" in given]
    chosen = chosen or [kind for kind in ("disk", "address") if f"--{kind}" in given][:1]
    if len(chosen) != 1:
        raise Refused(
            [
                error(
                    "service_kind_unclear",
                    options=", ".join(f"--{kind}" for kind in (*SERVICE_TEMPLATE_OPTIONS, "disk", "address")),
                )
            ]
        )
    (template,) = (one for one in SERVICE_TEMPLATES if one.key == chosen[0])
    asked = {one.option: one.name for other in (*SERVICE_TEMPLATES, template) for one in other.questions}
    needed = [one.option for one in template.questions if one.option and not (one.is_optional or one.default)]
    if given.keys() & {"--disk", "--replicated", "--mount-point", "--file-system"}:
        needed += ["--disk", "--mount-point"]
    if given.keys() & {"--mode", "--cloud", "--route-tables", "--cloud-command"}:
        needed += ["--address", *(["--cloud"] if given.keys() & {"--route-tables", "--cloud-command"} else [])]
    if "--instances" in given and all(one.option != "--instances" for one in template.questions):
        raise Refused([error("service_cannot_be_cloned", option=f"--{template.key}")])
    if missing := [option for option in dict.fromkeys(needed) if option not in given]:
        raise Refused([error("option_missing", command="quorate add", option=option) for option in missing])
    return template, {
        asked[option]: "yes" if value is True else str(value) for option, value in given.items() if option in asked
    }


def main_resource(resources: Resources) -> NewResource:
    """Return the resource that gets the user's properties: the server, or else the disk or the address."""
    by_name = {one.name: one for one in resources}
    return by_name.get(SERVER_RESOURCE_NAME) or by_name.get("disk", resources[0])


def with_values(resources: Resources, properties: Values, common: Values, secrets: Values) -> Resources:
    """Give the main resource these values. The secret `token` is for the cloud, if the service has one."""
    main, own = main_resource(resources), dict(secrets)
    if "token" in own and (cloud := next((one for one in resources if one.name == CLOUD_RESOURCE_NAME), None)):
        with_token = replace(cloud, properties=cloud.properties | {"token": own.pop("token")})
        resources = tuple(with_token if one is cloud else one for one in resources)
    private = {**properties, **own}
    changed = replace(
        main,
        properties={**main.properties, **private},
        common={**main.common, **common},
        secrets=tuple(own),
    )
    return tuple(changed if one is main else one for one in resources)


def with_disk_values(resources: Resources, properties: Values, nodes: Sequence[str]) -> Resources:
    """Give the replicated disk these properties. Its possible owners default to `nodes`."""
    return tuple(
        replace(one, properties={**one.properties, **properties}, possible_owners=one.possible_owners or tuple(nodes))
        if one.name == REPLICATED_DISK_RESOURCE_NAME
        else one
        for one in resources
    )


def with_resource_locations(refused: Refused, resources: Resources) -> Refused:
    """Return the refusal of a new service with names of resources in place of the numbers of its changes."""
    names = {str(number): one.name for number, one in enumerate(resources, len({one.group for one in resources}))}
    return Refused(
        [
            replace(one, where=re.sub(r"^changes\.(\d+)", lambda found: names.get(found[1], "group"), one.where))
            for one in refused.problems
        ]
    )
