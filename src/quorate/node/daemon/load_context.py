"""Read this node's files, and create the context that all components of its daemon share."""

from __future__ import annotations

import os
import secrets

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.store import EtcdStore
from quorate.core.authority.membership import Membership
from quorate.core.network.discovery import timings_of
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.problems import Refused
from quorate.model.quorum.etcd_versions import NodeEtcdVersions
from quorate.node.config.identity import load_identity, load_saved_cluster
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import hide_proxy_password, load
from quorate.node.context import NodeContext, key_prefix
from quorate.node.etcd.release_check import ETCD_VERSION_ENV_VAR, load_versions
from quorate.node.log import log
from quorate.node.store_client import PrefixedStore, tls_context
from quorate.runtime import file_status
from quorate.runtime.clock import boot_time_s
from quorate.runtime.virtualization import is_virtual_machine
from quorate.telemetry import Measurements

PREVENT_QUORUM_ENV_VAR = "QUORATE_PREVENT_QUORUM"
"""The environment variable that makes a node join an active cluster and never form one.

`quorate node run --prevent-quorum` sets it to 1."""

CAN_RESTART_ENV_VAR = "QUORATE_CAN_RESTART"


def load_context(file_paths: FilePaths) -> NodeContext:
    """Return this node's context. Raises Refused if its settings or files are invalid."""
    settings = load(file_paths.settings)
    hide_proxy_password(settings, file_paths.settings)
    log.set_level(settings.log_level)  # the level of the cluster is not known yet
    identity = load_identity(file_paths)
    if identity is None:
        raise Refused([])
    saved = load_saved_cluster(file_paths, identity)
    log.set_level(settings.log_level, saved.cluster.log_level)
    membership = Membership(
        identity.node,
        timings_of(saved.cluster),
        boot_id=file_paths.boot_id.read_text() if file_status.exists(file_paths.boot_id) else "",
        new_incarnation=lambda: f"{identity.node}.{secrets.token_hex(6)}",
        now=boot_time_s(),
    )
    etcd_client = EtcdClient((), tls=tls_context(file_paths.pki), connect_s=timings_of(saved.cluster).connect_timeout_s)
    etcd = EtcdStore(etcd_client, generation=identity.store_generation)
    prevents_quorum = os.environ.get(PREVENT_QUORUM_ENV_VAR, "").casefold() in {"1", "true", "yes"}
    membership.may_form = not prevents_quorum
    known = load_versions(file_paths.etcd_versions)
    versions = NodeEtcdVersions(
        installed=os.environ.get(ETCD_VERSION_ENV_VAR, ""),
        running=known.members.get(identity.name, ""),
        data=known.data,
    )
    membership.software = replace(
        membership.software,
        can_restart=os.environ.get(CAN_RESTART_ENV_VAR) == "1",
        is_virtual=is_virtual_machine(),
        etcd=versions,
    )
    measurements = Measurements()
    return NodeContext(
        file_paths,
        settings,
        identity,
        saved,
        membership,
        ClusterView(),
        etcd_client,
        PrefixedStore(etcd, key_prefix(identity.cluster_id), measurements.store_latency),
        measurements=measurements,
        prevents_quorum=prevents_quorum,
    )
