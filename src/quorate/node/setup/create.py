"""Create a cluster with this machine as its first node (`cluster create`).

`plan_cluster` builds the records of the cluster and its first node without changing the machine, or raises Refused with
all problems. `create_cluster` generates the keys, and `node.setup.install` writes all files in one step. The daemon
writes the records to the store when it first forms the cluster.
"""

from __future__ import annotations

import datetime as dt
import ipaddress
import uuid
from collections.abc import Iterable, Mapping
from typing import Final, cast

from quorate.adapters import pki
from quorate.adapters.contexts import ClientContext, save_context
from quorate.adapters.encryption import Keyring
from quorate.control.cluster.core_group import add_dns_name, change_cluster_address
from quorate.control.execution.change import ChangeContext
from quorate.control.execution.combine import TransactionBuilder
from quorate.control.execution.names import name_in_use_error, name_problems, unknown_name_error
from quorate.control.execution.read_context import format_rfc3339
from quorate.core.authority.timings import PROFILES
from quorate.core.validation.fabric import choose_fabric_prefix, fabric_prefix_problems
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import LocalValue, encode, replace
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec, ProfileName
from quorate.model.cluster.versions import PROTOCOL_RELEASE
from quorate.model.common_properties.cluster import CLUSTER_ADDRESS_PROPERTY
from quorate.model.problems import Problem, Refused, error, has_errors, quote_name, warning
from quorate.model.records import Put
from quorate.model.resources.properties import check_property_value
from quorate.model.resources.resource_type import check_properties, parse_type_properties
from quorate.model.security.users import MAX_VALIDITY_DAYS, UserCertificate
from quorate.node.config.identity import Identity, SavedCluster
from quorate.node.config.paths import FilePaths
from quorate.node.daemon.resource_types import InstalledTypes
from quorate.node.keys.certificate_signer import build_pki_files, issue_credentials
from quorate.node.keys.key_files import generate_keys, initial_keys
from quorate.node.setup.install import NodeInstallation, address_problems, install_node, machine_problems, resolve_ports
from quorate.node.setup.progress import ProgressCallback, ProgressReporter
from quorate.node.validation.fabric import claimed_ranges
from quorate.ports.secret_keys import SecretKeys
from quorate.resources import network_name

FIRST_USER_NAME: Final = "administrator"

SETUP_CHANGE_AUTHOR: Final = "cluster create"


class SetupOptions(LocalValue):
    """The unvalidated options of `cluster create`. Addresses include their prefix length."""

    name: str
    node_name: str
    networks: Mapping[str, str]
    client_networks: Mapping[str, str] = {}
    profile: str = "default"
    fabric_prefix: str = ""
    fabric: bool = True
    ports: Mapping[str, int] = {}
    check_addresses: bool = True
    address: str = ""
    """The cluster's virtual IP, at which clients reach it. Empty for none."""
    dns: Mapping[str, str] = {}
    """The properties of the Network Name that leads to `address`, with its secret `key`. Empty for none."""


def create_cluster(
    file_paths: FilePaths, options: SetupOptions, report: ProgressCallback = lambda _: None
) -> tuple[SavedCluster, tuple[Problem, ...]]:
    """Set up this machine as the first node of a new cluster. Return the initial records and any warnings.

    `report` is the progress callback. Raises Refused with all problems, leaving no files on the machine.
    """
    progress = ProgressReporter(report)
    progress.start("check the machine", options.node_name)
    ports, port_problems = resolve_ports(file_paths, options.ports)
    problems = machine_problems(file_paths) + port_problems
    for number, (network, address) in enumerate({**options.networks, **options.client_networks}.items()):
        progress.advance(network, min(10 + 5 * number, 45))
        problems += address_problems({network: address}) if options.check_addresses else []
    cluster_id = str(uuid.uuid4())
    held = initial_keys(generate_keys(cluster_id, 1))
    saved: SavedCluster | None = None
    try:
        saved = plan_cluster(options, cluster_id, ports, Keyring(held.secret_keys.encode))
    except Refused as refused:
        problems += refused.problems
    if saved is None or has_errors(problems):
        progress.fail()
        raise Refused(problems)
    progress.end(50)
    progress.start("create the keys", options.name)
    node = saved.nodes[0]
    key = pki.generate_key()
    request = pki.create_csr(key, node.name)
    node = replace(node, public_key=pki.csr_key_hash(request))
    credentials = issue_credentials(held, request.decode(), node)
    identity = Identity(cluster_id=cluster_id, cluster_name=options.name, node=node.node, name=node.name)
    admin_key = pki.generate_key()
    admin_request = pki.create_csr(admin_key, FIRST_USER_NAME)
    record = _first_user()
    saved = replace(saved, nodes=(node,), users={pki.csr_key_hash(admin_request): record})
    progress.end(80)
    progress.start("write the files", options.node_name)
    install_node(file_paths, NodeInstallation(identity, saved, build_pki_files(credentials, key), ports))
    users = pki.select_signing_ca(held.user_cas, held.user_ca_key.encode())
    administrator = pki.CertificateAndKey(
        pki.issue_user_certificate(users, admin_request, record.name, record.expires_s), admin_key
    )
    warnings = _save_administrator(held.node_cas, administrator, options.name, node)
    progress.end(100)
    return saved, warnings


def _first_user() -> UserCertificate:
    now = dt.datetime.now(dt.UTC)
    return UserCertificate(
        name=FIRST_USER_NAME,
        role="administrator",
        issued_at=format_rfc3339(now.timestamp()),
        expires_s=int((now + dt.timedelta(days=MAX_VALIDITY_DAYS)).timestamp()),
        days=MAX_VALIDITY_DAYS,
        author="cluster create",
    )


def _save_administrator(
    ca: str, administrator: pki.CertificateAndKey, cluster: str, node: NodeSpec
) -> tuple[Problem, ...]:
    """Save the first administrator's certificate and key in the CLI's configuration, for remote access."""
    profile = ClientContext(
        cluster=cluster,
        servers=(node.public_key,),
        endpoints=tuple(f"https://{_host(address)}:{node.api_port}" for address in node.addresses.values()),
        certificate=administrator.certificate.decode(),
        key=administrator.key.decode(),
        authority=ca,
    )
    try:
        save_context(profile)
    except OSError as problem:
        return (warning("context_not_saved", problem=problem),)
    return ()


def _host(address: str) -> str:
    return f"[{address}]" if ":" in address else address


def option_problems(options: SetupOptions, nodes: Iterable[str]) -> list[Problem]:
    """Validate the cluster name, node names and IP options, without checking the machine. Return all problems."""
    problems = name_problems(options.name, "name")
    problems += [one for node in nodes for one in name_problems(node, f"node.{node}", host=True)]
    problems += check_property_value(CLUSTER_ADDRESS_PROPERTY, options.address, "address") if options.address else []
    problems += fabric_prefix_problems(options.fabric_prefix, {}) if options.fabric and options.fabric_prefix else []
    return problems + _dns_problems(options)


def _dns_problems(options: SetupOptions) -> list[Problem]:
    if not options.dns:
        return []
    given = parse_type_properties(network_name.MANIFEST, {**options.dns, "address": options.address})
    return list(check_properties(network_name.MANIFEST, given, "dns"))


def plan_cluster(
    options: SetupOptions, cluster_id: str, ports: Mapping[str, int], secret_keys: SecretKeys
) -> SavedCluster:
    """Build the initial records of the cluster and its first node. Raises Refused if the options are invalid."""
    problems = name_problems(options.name, "name") + name_problems(options.node_name, "node_name", host=True)
    if options.profile not in PROFILES:
        problems.append(unknown_name_error("profile", options.profile, PROFILES, "profile"))
    everything, network_problems = _parse_interfaces(options.networks, options.client_networks)
    problems += network_problems + _dns_problems(options)
    interfaces = {name: interface for name, interface in everything.items() if name in options.networks}
    prefix = ""
    if options.fabric:
        prefix, fabric_problems = _fabric_prefix(options, cluster_id, everything)
        problems += fabric_problems
    elif options.fabric_prefix:
        problems.append(error("fabric_contradiction", where="fabric_prefix"))
    if problems:
        raise Refused(problems)
    addresses = {network: str(interface.ip) for network, interface in interfaces.items()}
    cluster = ClusterSpec(
        name=options.name,
        id=cluster_id,
        profile=cast("ProfileName", options.profile),
        settled_profile=options.profile,
        networks={network: str(interface.network) for network, interface in interfaces.items()},
        client_networks={n: str(i.network) for n, i in everything.items() if n not in interfaces},
        fabric_prefix=prefix,
        functional_level=PROTOCOL_RELEASE,
    )
    fabric = str(ipaddress.ip_network(prefix)[1]) if prefix else next(iter(addresses.values()))
    node = NodeSpec(
        node=1, name=options.node_name, addresses=addresses, fabric_address=fabric, votes=1,
        api_port=ports["api_port"], heartbeat_port=ports["heartbeat_port"],
        client_port=ports["client_port"], peer_port=ports["peer_port"],
    )  # fmt: skip
    core_group = cluster_ip_group_records(cluster, node, options, secret_keys) if options.address else {}
    return SavedCluster(cluster_id=cluster_id, cluster=cluster, nodes=(node,), core_group=core_group)


IpInterface = ipaddress.IPv4Interface | ipaddress.IPv6Interface


def _parse_interfaces(
    networks: Mapping[str, str], client_networks: Mapping[str, str]
) -> tuple[dict[str, IpInterface], list[Problem]]:
    names = [*networks, *client_networks]
    problems = [
        name_in_use_error("network", name, f"network.{name}" if number < len(networks) else f"client_network.{name}")
        for number, name in enumerate(names)
        if name.casefold() in map(str.casefold, names[:number])
    ]
    interfaces: dict[str, IpInterface] = {}
    if not networks:
        problems.append(error("no_network_given", where="network"))
    for network, given in {**client_networks, **networks}.items():
        where = f"network.{network}" if network in networks else f"client_network.{network}"
        problems += name_problems(network, where)
        try:
            interface = ipaddress.ip_interface(given)
        except ValueError:
            problems.append(
                error("network_address_form", where=where, address=quote_name(given), example="10.77.1.1/24")
            )
            continue
        if interface.network.prefixlen == interface.max_prefixlen:
            address, length = interface.ip, 24 if interface.version == 4 else 64
            problems.append(error("network_prefix_missing", where=where, given=given, address=address, length=length))
        for other, known in interfaces.items():
            if known.network.overlaps(interface.network):
                problems.append(
                    error(
                        "networks_overlap",
                        where=where,
                        first=quote_name(other),
                        second=quote_name(network),
                        first_subnet=known.network,
                        second_subnet=interface.network,
                    )
                )
        interfaces[network] = interface
    return interfaces, problems


def _fabric_prefix(
    options: SetupOptions, cluster_id: str, interfaces: Mapping[str, IpInterface]
) -> tuple[str, list[Problem]]:
    claimed = () if options.fabric_prefix else claimed_ranges()
    if not (prefix := options.fabric_prefix or str(choose_fabric_prefix(cluster_id, claimed) or "")):
        return "", [error("fabric_ranges_claimed", where="fabric_prefix", claimed=", ".join(claimed))]
    problems = fabric_prefix_problems(prefix, {name: interface.network for name, interface in interfaces.items()})
    return "" if problems else str(ipaddress.ip_network(prefix)), problems


def cluster_ip_group_records(
    cluster: ClusterSpec, node: NodeSpec, options: SetupOptions, secret_keys: SecretKeys
) -> dict[str, bytes]:
    """Return the etcd keys and values that define the built-in group for the cluster's virtual IP and DNS name.

    May raise Refused. etcd is not running yet, so the caller saves the result in a file for the daemon's first start.
    """
    if problems := check_property_value(CLUSTER_ADDRESS_PROPERTY, options.address, "address"):
        raise Refused(problems)
    view = ClusterView().copy_with_writes(
        [(keys.SPEC_CLUSTER, encode(cluster)), (f"{keys.SPEC_NODE}{node.node}", encode(node))]
    )
    now_s = dt.datetime.now(dt.UTC).timestamp()
    change_context = ChangeContext(
        author=SETUP_CHANGE_AUTHOR,
        reason="",
        at=format_rfc3339(now_s),
        at_s=now_s,
        id=str(uuid.uuid4()),
        audit_id="",
        types=InstalledTypes(),
        secret_keys=secret_keys,
    )
    combined = TransactionBuilder(view)
    combined.add(change := change_cluster_address(view, options.address, change_context))
    if options.dns:
        combined.add(add_dns_name(combined.view, options.dns, change_context))
    return {write.key: write.value for write in combined.build(change.result).writes if isinstance(write, Put)}
