"""The commands `quorate add` and `quorate remove`, for highly available services."""

from __future__ import annotations

import re
from shlex import quote
from typing import Final

import click

from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.kept_data import data_kept_warnings
from quorate.cli.lease_prompt import prompt_for_lease
from quorate.cli.prompts import prompt
from quorate.cli.property_values import read_secret_properties
from quorate.cli.remote_hosts import echo_progress_line
from quorate.cli.resource_settings import make_type_property_lookup, parse_resource_properties
from quorate.cli.secret_files import secret_file_option
from quorate.cli.session import (
    Session,
    ignore_agent_option,
    ignore_locked_option,
    modifying_command,
    parse_pairs,
    print_problem,
    reject_empty,
    split_names,
)
from quorate.cli.terminal import echo
from quorate.client.methods.services import address_groups
from quorate.client.modes import run_blocking
from quorate.client.preflight import preflight_warnings, with_preflight_warnings
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error
from quorate.model.resources.replicated_disks import REPLICATED_DISK_TYPE
from quorate.model.resources.resource_type import resolve_properties
from quorate.model.resources.units import unit_name_of_type
from quorate.output.instances import location_text
from quorate.output.service_options import (
    main_resource,
    plan_service,
    with_disk_values,
    with_resource_locations,
    with_values,
)
from quorate.output.service_templates import (
    REPLICATED_DISK_RESOURCE_NAME,
    service_creation_requests,
    virtual_ip_group_name,
)
from quorate.schema import api
from quorate.schema.changes import BatchRequest
from quorate.schema.objects import ResourceView
from quorate.schema.preflight import preflight_request

REPLICATED_DISK_PROPERTY_PATTERN: Final = re.compile(
    r"(minor|take_over_from|resync_rate_mib|disk_timeout_ms|device@[^=]+)="
)
FIRST_START_TIMEOUT_S: Final = 120.0
"""The default timeout of `quorate add`. The first start may create a database or pull an image."""

_MISSING_PROOF_CODES = frozenset(
    {"watchdog_missing", "fence_device_missing", "disk_needs_fencing", "mount_requires_proof"}
)


@click.command()
@click.argument("name", metavar="NAME")
@click.argument("properties", nargs=-1, metavar="[PROPERTY=VALUE]...")
@click.option("--unit", metavar="UNIT", callback=reject_empty, help="Run this systemd unit, such as nginx.")
@click.option("--program", metavar="COMMAND", callback=reject_empty, help="Run this command. Needs user=USER.")
@click.option("--agent", metavar="AGENT", callback=reject_empty, help="Run this OCF agent, such as heartbeat:nginx.")
@click.option("--container", metavar="IMAGE", callback=reject_empty, help="Run this image with Podman.")
@click.option("--vm", metavar="FILE", callback=reject_empty, help="Run the virtual machine in this XML file.")
@click.option("--share", metavar="DIR", callback=reject_empty, help="Export this over NFS. Needs clients=NET.")
@click.option("--smb", metavar="DIR", callback=reject_empty, help="Share this over SMB. Needs users.")
@click.option("--postgresql", is_flag=True, help="Create a PostgreSQL database with replicas.")
@click.option("--redis", is_flag=True, help="Create Redis with replicas. Needs password.")
@click.option("--type", metavar="TYPE", callback=reject_empty, help="Run a resource of this custom type.")
@click.option("--address", metavar="ADDRESS/PREFIX", callback=reject_empty, help="The virtual IP for clients.")
@click.option("--mode", type=click.Choice(["arp", "routed"]), help="How the virtual IP is announced. BGP: routed.")
@click.option("--probe-port", metavar="PORT", callback=reject_empty, help="Port for a load balancer's health probes.")
@click.option(
    "--cloud",
    type=click.Choice(["aws-route", "aws-private", "hetzner", "command"]),
    metavar="PROVIDER",
    help="aws-route, aws-private, hetzner or command.",
)
@click.option("--route-tables", metavar="ID,ID", callback=reject_empty, help="The tables for --cloud aws-route.")
@click.option("--cloud-command", metavar="COMMAND", callback=reject_empty, help="The program for --cloud command.")
@click.option(
    "--health-check", metavar="CHECK", callback=reject_empty, help="Probe, such as http://ADDRESS/ or tcp://ADDRESS:80."
)
@click.option(
    "--instances", metavar="NUMBER|all", callback=reject_empty, help="Run this many instances, each on its own node."
)
@click.option("--disk", metavar="DEVICE", callback=reject_empty, help="Mount this disk first.")
@click.option("--replicated", is_flag=True, help="Format --disk, and mirror it on two nodes.")
@click.option("--mount-point", metavar="DIR", callback=reject_empty, help="Mount the disk here.")
@click.option("--file-system", metavar="KIND", callback=reject_empty, help="File system of the disk. Default: ext4.")
@click.option("--preferred", default="", metavar="NODE,NODE", callback=reject_empty, help="Prefer these nodes.")
@click.option(
    "--possible-owner", default="", metavar="NODE,NODE", callback=reject_empty, help="Run only on these nodes."
)
@click.option("--no-start", is_flag=True, help="Leave the new group offline.")
@secret_file_option
@ignore_agent_option
@modifying_command
def add(
    session: Session,
    /,
    name: str,
    properties: tuple[str, ...],
    preferred: str,
    possible_owner: str,
    no_start: bool,
    secrets: tuple[str, ...],
    ignore_agent: bool,
    **options: str | bool | None,
) -> None:
    r"""Make a service highly available.

    The command creates the group NAME with the resources server, address and disk, starts it, and waits. Properties are
    those of the server: see `quorate resource type show TYPE`.

    \b
    Examples:
      quorate add web --unit nginx --address 192.0.2.10/24
      quorate add db --postgresql --address 192.0.2.11/24
    """
    of_disk = tuple(
        word for word in properties if options["replicated"] and REPLICATED_DISK_PROPERTY_PATTERN.match(word)
    )
    minor = parse_pairs("PROPERTY", of_disk).get("minor")
    answers, resources = plan_service(
        name, options, split_names(preferred), split_names(possible_owner), minor=minor, start=not no_start
    )
    find = make_type_property_lookup(session, main_resource(resources).type)
    private, common = parse_resource_properties(tuple(word for word in properties if word not in of_disk), (), {}, find)
    resources = with_values(resources, private, common, read_secret_properties(secrets, find))
    if options["replicated"]:
        values, _ = parse_resource_properties(of_disk, (), {}, make_type_property_lookup(session, REPLICATED_DISK_TYPE))
        resources = with_disk_values(resources, values, [node.name for node in session.cluster.nodes.list()])
    found = tuple(
        one for new in resources for one in run_blocking(preflight_warnings(session.connection, preflight_request(new)))
    )
    request = BatchRequest(changes=service_creation_requests(answers, resources), title=name)
    try:
        if not (no_start or session.preview):
            if not session.as_json:  # a refusal must come before the announcement
                session.change(api.APPLY_BATCH(body=request, ignore_agent=ignore_agent), dry_run=True)
                echo_progress_line(f"creating and starting {name}: {', '.join(one.name for one in resources)}")
            source = click.get_current_context().get_parameter_source("timeout_s")
            session.wait_s = (
                FIRST_START_TIMEOUT_S if source is click.core.ParameterSource.DEFAULT else session.timeout_s
            )
        changed = session.change(api.APPLY_BATCH(body=request, ignore_agent=ignore_agent))
    except Refused as refused:
        raise with_resource_locations(refused, resources) from None
    changed = with_preflight_warnings(prompt_for_lease(session, changed), found)
    is_running = any(one.code == "instance_unchanged" for one in changed.problems)
    fault = "not all its instances start" if is_running else "it does not start"
    failed = f"created, but {fault}. Correct it, or remove it with: quorate remove {quote(name)}"
    if session.preview and not session.as_json:
        for disk in (one.properties for one in resources if one.name == REPLICATED_DISK_RESOURCE_NAME):
            if not disk.get("take_over_from"):
                echo(f"The first start would format {disk['device']}, and copy it to the other node.")
        for unit in filter(None, (unit_name_of_type(one.type) for one in resources)):
            echo(f"Only the cluster could start {unit}. It would stop on all nodes that do not run the group.")
    if session.as_json and changed.outcome == "done" and (local := _local_state(_group_problems(session, name))):
        changed = replace(changed, outcome="failed", problems=(*changed.problems, *local))
    if session.as_json or session.preview or changed.outcome not in {"done", "accepted"}:
        session.finish(changed, "created", failed=failed)
    for problem in changed.warnings:
        print_problem(problem)
    front = virtual_ip_group_name(answers) if answers.get("address") else name
    _print_next_steps(session, name, front, answers.get("address", ""), is_started=not no_start)


def _print_next_steps(session: Session, name: str, front: str, address: str, *, is_started: bool) -> None:
    group = session.call(api.SHOW_GROUP(name))
    owner = group.owner or session.call(api.SHOW_GROUP(front)).owner
    place = f"{name} runs on {location_text(group)}" + (f", at {address.partition('/')[0]}" if address else "")
    place += f", which is on {owner} (group {front})" if front != name else ""
    echo(place if is_started else f"{name} is created, and offline")
    for database in (one for one in group.resources if one.type == "postgresql"):
        echo(f"to create users and databases, log in on {group.owner if is_started else 'its node after the start'}:")
        echo(f"  {_psql_login_command(database)}")
    if is_started and any(one.type == REPLICATED_DISK_TYPE for one in group.resources):
        echo(f"the other node can take over when it has its copy of the disk: quorate group show {quote(name)}")
    problems = _group_problems(session, group.name)
    lacks_proof = [one for one in problems if one.code in _MISSING_PROOF_CODES]
    for problem in lacks_proof:
        print_problem(problem)
    if local := _local_state(problems):
        session.fail(local, ExitStatus.FAILED)
    if not is_started:
        starts = (f"quorate group start {quote(one)} --wait" for one in dict.fromkeys((name, front)))
        return echo(f"next: {'; '.join(starts)}")
    if any(len(one.possible_owners) == 1 for one in group.resources):
        return None  # there is no failover to test
    has_watchdog = group.properties.get("required_proof") == "watchdog" and not any(
        one.code == "watchdog_missing" for one in lacks_proof
    )
    node = owner or "NODE"
    drill = f"quorate drill isolate {node} --wait" if has_watchdog else f"quorate drill kill {node} --wait"
    return echo(f"next: when quorate status shows no problems, test a failover: {drill}")


def _group_problems(session: Session, name: str) -> list[Problem]:
    where = f"group.{name}".casefold()
    return [one for one in session.call(api.SHOW_CLUSTER()).problems if one.where.casefold() == where]


def _local_state(problems: list[Problem]) -> list[Problem]:
    """Only the start of a service can show these."""
    return [one for one in problems if one.code == "group_has_local_state"]


def _psql_login_command(database: ResourceView) -> str:
    from quorate.resources.postgresql.config.manifest import MANIFEST

    values = resolve_properties(MANIFEST, database.properties)
    return f"sudo -u {values['user']} psql -p {values['port']} postgres"


@click.command()
@click.argument("name", metavar="GROUP")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@ignore_locked_option
@modifying_command
def remove(session: Session, name: str, yes: bool, ignore_locked: bool) -> None:
    r"""Remove a service, and show which data stay.

    The opposite of `quorate add`: the command stops the group, and deletes it with its resources, secrets and
    checkpoints. It does the same with GROUP-address, the group with the virtual IP of a cloned service. Data on disks,
    database directories and backups are not deleted.

    The command always waits. If a group is not offline after --timeout, the cluster deletes it later.

    \b
    Examples:
      quorate remove web
      quorate remove db --dry-run
    """
    group = session.call(api.SHOW_GROUP(name))
    fronts = run_blocking(address_groups(session.connection, group))
    kept = data_kept_warnings(session, group, *fronts)
    if not (yes or session.preview):
        removed = " and ".join(one.name for one in (group, *fronts))
        if prompt(f"To stop and delete {removed}, type {group.name}", "--yes") != group.name:
            raise Refused([error("group_deletion_not_confirmed", group=group.name)])
    session.wait_s = session.timeout_s
    for front in fronts:
        changed = session.change(api.DESTROY_GROUP(front.name, ignore_locked=ignore_locked))
        if changed.outcome not in {"done", "preview"}:
            session.finish(changed, "removed")
        echo_progress_line(f"{front.name}: {'would be removed' if session.preview else 'removed'}")
    # In a dry run, the address group still exists, so the cluster would refuse to delete the group that it needs.
    is_blocked = session.preview and bool(fronts)
    operation = api.STOP_GROUP if is_blocked else api.DESTROY_GROUP
    changed = session.change(operation(group.name, ignore_locked=ignore_locked, force=is_blocked))
    done = "removed; " + ("its data stay" if kept else "its programs and their files stay on the nodes")
    session.finish(replace(changed, warnings=(*changed.warnings, *kept)), done)
