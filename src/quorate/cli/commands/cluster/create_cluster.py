"""The command `quorate cluster create`: for this machine alone, or for several machines over ssh."""

from __future__ import annotations

import ipaddress
import socket
from collections import Counter
from collections.abc import Mapping
from typing import TYPE_CHECKING

import click

from quorate.cli.commands.cluster.restore import map_node_option
from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.prompts import prompt
from quorate.cli.remote_hosts import (
    SshSettings,
    collect_validation_data,
    echo_progress_line,
    host_name_of,
    ssh_options,
    validate_hosts,
)
from quorate.cli.secret_files import passphrase_options, read_secret
from quorate.cli.session import Session, local_command, parse_pairs, print_problem, refuse_options, reject_empty
from quorate.cli.terminal import echo, echo_json
from quorate.core.authority.timings import PROFILES
from quorate.core.timings.timing_advice import RECOMMENDED_DISK_LEASE_MS
from quorate.core.validation.proposal import ClusterProposal, other_cluster_problems, propose_cluster
from quorate.core.validation.report import build_report
from quorate.model.base import replace, to_builtins_with_defaults
from quorate.model.problems import Problem, Refused, Severity, collect_refusal, error, has_errors, quote_name
from quorate.model.text.formatting import pluralize
from quorate.node.config.paths import FilePaths
from quorate.node.setup.progress import SetupProgress
from quorate.output.validation import report_problems
from quorate.runtime.command_lines import start_command_hint
from quorate.runtime.virtualization import is_virtual_machine

if TYPE_CHECKING:
    from quorate.cli.cluster_rebuild import ClusterRebuild
    from quorate.node.setup.create import SetupOptions

port_option = click.option(
    "--port",
    "ports",
    multiple=True,
    metavar="NAME=PORT",
    help="Defaults: api=7400, heartbeat=7401, client=7402, peer=7403.",
)
node_name_option = click.option(
    "--node-name", default="", callback=reject_empty, metavar="NAME", help="Name of this node. Default: its host name."
)


@click.command()
@click.argument("name", metavar="NAME")
@click.argument("hosts", nargs=-1, metavar="[HOST]...", callback=validate_hosts)
@click.option(
    "--network",
    "networks",
    multiple=True,
    metavar="NAME=ADDR/PREFIX",
    help="Network between the nodes. Repeat it for more. Default: all that the machines share.",
)
@click.option(
    "--client-network", "client_networks", multiple=True, metavar="NAME=ADDR/PREFIX", help="Network without heartbeats."
)
@click.option(
    "--profile",
    type=click.Choice(tuple(PROFILES)),
    default="default",
    metavar="PROFILE",
    help="Timings: default, fast (one switch, fast disks) or wide (distant sites).",
)
@click.option(
    "--address", default="", callback=reject_empty, metavar="ADDRESS", help="Virtual IP of the cluster itself."
)
@click.option("--dns-name", default="", callback=reject_empty, metavar="NAME", help="DNS name of this virtual IP.")
@click.option("--dns", multiple=True, metavar="NAME=VALUE", help="Its properties, such as server and key_name.")
@click.option("--dns-key-file", default="", callback=reject_empty, metavar="FILE", help="Its secret TSIG key.")
@click.option(
    "--fabric-prefix",
    default="",
    callback=reject_empty,
    metavar="SUBNET",
    help="Subnet for the internal addresses of the cluster database. Default: a /24 that no route claims.",
)
@click.option("--no-fabric", is_flag=True, help="Use this in a cloud, and if routers are between the nodes.")
@click.option(
    "--from",
    "backup",
    callback=reject_empty,
    metavar="BACKUP",
    help="Rebuild a lost cluster from this backup. Nothing starts until you confirm that the old machines are off.",
)
@map_node_option
@passphrase_options
@port_option
@node_name_option
@click.option("--no-check", is_flag=True, help="Continue even if a check of a machine fails.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@ssh_options
@local_command
def create(
    session: Session,
    name: str,
    hosts: tuple[str, ...],
    networks: tuple[str, ...],
    client_networks: tuple[str, ...],
    profile: str,
    address: str,
    dns_name: str,
    dns: tuple[str, ...],
    dns_key_file: str,
    fabric_prefix: str,
    no_fabric: bool,
    backup: str | None,
    mapped: tuple[str, ...],
    pass_phrase_file: str | None,
    ask: bool,
    ports: tuple[str, ...],
    node_name: str,
    no_check: bool,
    yes: bool,
    ssh: str,
    sudo: bool,
) -> None:
    r"""Create a cluster.

    With HOSTs, the command checks these machines over ssh, proposes names and networks, asks once, and starts all
    nodes. After an interruption, run it again to continue.

    Without HOST, this machine becomes the first node.

    \b
    Examples:
      quorate cluster create alpha root@n1 root@n2 root@n3
      quorate cluster create alpha root@n1 root@n2 root@n3 --from alpha.tar --passphrase
      quorate cluster create alpha --network a=10.77.1.1/24
    """
    from quorate.node.setup.create import SetupOptions

    options = SetupOptions(
        name=name,
        node_name=node_name or short_host_name(),
        networks=parse_pairs("--network", networks),
        client_networks=parse_pairs("--client-network", client_networks),
        profile=profile,
        fabric_prefix=fabric_prefix,
        fabric=not no_fabric,
        ports=parse_number_pairs("--port", ports),
        check_addresses=not no_check,
        address=address,
        dns=_dns_properties(address, dns_name, dns, dns_key_file),
    )
    if backup is None:
        refuse_options("without --from", "mapped", "pass_phrase_file", "ask")
    if hosts:
        refuse_options("with names of machines", "node_name")
        rebuild, problems = None, list[Problem]()
        if backup is not None:
            from quorate.cli.cluster_rebuild import read_rebuild

            refuse_options("with --from: the backup has this setting", "address", "dns_name", "dns", "dns_key_file")
            map_nodes = dict[str, str]()
            with collect_refusal(problems):
                map_nodes = parse_pairs("--map-node", mapped)
            with collect_refusal(problems):
                rebuild = read_rebuild(backup, map_nodes, pass_phrase_file, ask=ask)
        checked = _checked_proposal(options, hosts, SshSettings(ssh, sudo), rebuild, problems)
        _create_over_ssh(session, options, SshSettings(ssh, sudo), hosts, *checked, rebuild, is_confirmed=yes)
    else:
        refuse_options("without names of machines", "ssh", "sudo", "yes", "backup")
        _create_locally(session, options)


def _dns_properties(address: str, name: str, properties: tuple[str, ...], key_file: str) -> dict[str, str]:
    """Return the properties of the cluster's Network Name, or none if no option asks for it. May raise Refused."""
    if not (name or properties or key_file):
        return {}
    needed, command = {"--address": address, "--dns-name": name, "--dns-key-file": key_file}, "quorate cluster create"
    if missing := [option for option, given in needed.items() if not given]:
        raise Refused([error("option_missing", command=command, option=option) for option in missing])
    return {**parse_pairs("--dns", properties), "name": name, "key": read_secret("--dns-key-file", key_file)[0]}


def _create_locally(session: Session, options: SetupOptions) -> None:

    from quorate.node.setup.create import create_cluster
    from quorate.node.validation.facts import reachable_cidrs

    def report(progress: SetupProgress) -> None:
        if session.as_json:
            echo_json(to_builtins_with_defaults(progress), err=True)
        elif progress.type == "end" and progress.severity == "info":
            echo_progress_line(f"{progress.percent:3} %  {progress.phase}: done")

    def with_local_addresses(networks: Mapping[str, str]) -> dict[str, str]:
        """Replace each subnet in `networks` with this machine's address in it. Keep subnets without one."""
        in_subnet = {str(ipaddress.ip_interface(one).network): one for one in reversed(reachable_cidrs())}
        return {name: in_subnet.get(given, given) for name, given in networks.items()}

    networks, client_networks = with_local_addresses(options.networks), with_local_addresses(options.client_networks)
    options = replace(options, networks=networks, client_networks=client_networks)
    own = [one for one in reachable_cidrs() if ":" not in one and one not in options.client_networks.values()]
    if not options.networks and len(own) == 1:  # with more, only the other machines could show which ones are shared
        options = replace(options, networks={"a": own[0]})
    replica, warnings = create_cluster(FilePaths.from_environment(), options, report)
    if session.as_json:
        return session.print_json(replica)
    for problem in warnings:
        print_problem(problem)
    echo(f"cluster {options.name} is created, and this machine is its node {options.node_name}")
    _print_timings(options.profile)
    echo(f"next: start this node: {start_command_hint()}")
    return echo("then, for each further node: quorate token create")


def _create_over_ssh(
    session: Session,
    options: SetupOptions,
    ssh: SshSettings,
    hosts: tuple[str, ...],
    proposal: ClusterProposal,
    tried_prefix: str,
    rebuild: ClusterRebuild | None,
    *,
    is_confirmed: bool,
) -> None:
    from quorate.cli.cluster_setup import ClusterSetup, SetupStepFailed, ssh_runner
    from quorate.cli.pair_setup import STEP_TIMEOUT_S, offer_two_node_choices

    run = ssh_runner(ssh, hosts)
    if any(not node.is_node for node in proposal.nodes) and not is_confirmed:
        verb = "Add the new nodes to" if proposal.nodes[0].is_node else "Create"
        if prompt(f"{verb} cluster {options.name}? (yes/no)", "--yes").casefold() not in {"y", "yes"}:
            raise Refused([error("setup_not_confirmed")])
    first = [
        *("--profile", options.profile),
        *(("--address", options.address) if options.address else ()),
        *(("--fabric-prefix", prefix) if (prefix := options.fabric_prefix or tried_prefix) else ()),
        *(() if options.fabric else ("--no-fabric",)),
    ]
    dns = dict(options.dns)
    key = dns.pop("key", "").encode()  # it must not appear in a list of processes
    if dns:
        first += [f"--dns-name={dns.pop('name')}", "--dns-key-file=-", *(f"--dns={n}={v}" for n, v in dns.items())]
    each = [f"--port={name}={port}" for name, port in options.ports.items()]
    try:
        status = ClusterSetup(options.name, proposal, first, each, run, echo_progress_line, secret=key).execute()
        if rebuild is not None:
            status = rebuild.restore(run, proposal.nodes[0].machine)
    except SetupStepFailed as failed:
        session.fail([failed.problem], ExitStatus.FAILED)
    if session.as_json:
        return session.print_json(status)
    if rebuild is not None:
        return rebuild.print_next_steps(status)
    for problem in status.problems:
        print_problem(problem)
    echo(f"cluster {status.name} runs on {', '.join(node.name for node in status.nodes)}")
    _print_timings(status.profile)
    if len(status.nodes) == 2 and not (status.store.further_losses or status.store.is_fenced_pair):
        machines = {node.name: node.machine for node in proposal.nodes}
        try:
            run = ssh_runner(ssh, hosts, STEP_TIMEOUT_S)
            if not offer_two_node_choices(status.nodes, machines, run, may_ask=not is_confirmed):
                return None
        except SetupStepFailed as failed:
            session.fail([failed.problem], ExitStatus.FAILED)
    return echo("next, on one of the nodes: quorate add web --unit nginx --address ADDRESS/PREFIX")


def _checked_proposal(
    options: SetupOptions,
    hosts: tuple[str, ...],
    ssh: SshSettings,
    rebuild: ClusterRebuild | None,
    known: list[Problem],
) -> tuple[ClusterProposal, str]:
    """Validate the machines, and print the proposal. Return it with the tried fabric prefix.

    Raise Refused with all obstacles, including the `known` ones.
    """
    import asyncio

    from quorate.cli.cluster_setup import ssh_runner
    from quorate.node.setup.create import option_problems
    from quorate.node.setup.install import PORT_SETTING_KEYS

    twice = [name for name, count in Counter(map(host_name_of, hosts)).items() if count > 1]
    problems = [error("name_given_twice", option="HOST", name=name) for name in twice]
    if problems := problems + option_problems(options, ()):
        raise Refused([*known, *problems])
    ports = {key: port for name, key in PORT_SETTING_KEYS.items() if 0 < (port := options.ports.get(name, 0)) < 65536}
    prefix = options.fabric_prefix if options.fabric else None
    measured = asyncio.run(collect_validation_data(hosts, ssh, fabric_prefix=prefix, ports=ports))
    found = [one for one in report_problems(build_report(measured, "")) if one.code != "validation_machine_is_node"]
    errors = [one for one in found if one.severity is Severity.ERROR]
    problems = known + other_cluster_problems(options.name, measured)
    if rebuild is not None:
        members = (machine for machine, facts in measured.machines.items() if facts.cluster == options.name)
        problems += rebuild.used_cluster_problems(ssh_runner(ssh, hosts), members) + rebuild.problems(measured)
    if measured.unreachable or (errors and options.check_addresses) or has_errors(problems):
        raise Refused([*errors, *problems])
    for problem in problems:
        print_problem(problem)
    networks, client_networks = options.networks, options.client_networks
    if rebuild is not None and not (networks or client_networks):
        networks, client_networks = rebuild.networks(measured)
    proposal = propose_cluster(options.name, measured, networks, client_networks)
    if problems := option_problems(options, [node.name for node in proposal.nodes]):
        raise Refused(problems)
    for code in dict.fromkeys(one.code for one in found):
        first, *others = (one for one in found if one.code == code)
        print_problem(first)
        if others:
            echo_progress_line(f"  ({pluralize(len(others), 'more warning')} of this kind; quorate validate shows all)")
    nodes = (node.name + (" (is a node already)" if node.is_node else "") for node in proposal.nodes)
    echo_progress_line("")
    echo_progress_line(f"{pluralize(len(proposal.nodes), 'node')}: {', '.join(nodes)}")
    for use, chosen in (("heartbeats and clients", proposal.networks), ("clients only", proposal.client_networks)):
        for name, address in chosen.items() if not proposal.nodes[0].is_node else ():
            echo_progress_line(f"network {name}: {ipaddress.ip_interface(address).network}, for {use}")
    if measured.fabric_prefix:
        echo_progress_line(f"fabric prefix: {measured.fabric_prefix}, for the cluster database")
    return proposal, measured.fabric_prefix


def _print_timings(profile: str) -> None:
    timings = PROFILES[profile]
    echo(
        f"profile {profile}: a takeover takes up to {timings.takeover_bound_s:.1f} s; a node that stalls for "
        f"{timings.lease_s:g} s counts as lost"
    )
    if is_virtual_machine():
        echo("keep this lease, unless groups must survive longer pauses of this virtual machine, as for snapshots:")
        echo(f"  quorate cluster set lease_ms={RECOMMENDED_DISK_LEASE_MS}    # survives pauses and outages of 10 s")


def short_host_name() -> str:
    """Return the host name of this machine without its domain."""
    return socket.gethostname().partition(".")[0]


def parse_number_pairs(option: str, given: tuple[str, ...]) -> dict[str, int]:
    """Parse `NAME=NUMBER` options into a dictionary. Raise Refused if one is malformed."""
    pairs = parse_pairs(option, given, "NAME=NUMBER")
    wrong = {name: text for name, text in pairs.items() if not text.isdigit()}
    if wrong:
        raise Refused(
            [error("number_form", option=option, name=name, value=quote_name(text)) for name, text in wrong.items()]
        )
    return {name: int(text) for name, text in pairs.items()}
