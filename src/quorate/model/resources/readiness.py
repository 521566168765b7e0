"""Readiness: whether an existing resource would start on a node, and how the node's files compare.

A node's daemon sends a `ReadinessBatch` to a subprocess, and stores the results in one `ReadinessStatus`.
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import Value
from quorate.model.resources.properties import PropertyValue

CONFIG_TEST_TIMEOUT_S: Final = 20.0
RESOURCE_CHECK_TIMEOUT_S: Final = 45
"""How long all checks of one resource may take. After that, the resource counts as not checked."""
USER_ID_CHECK_CODE: Final = "user_id_agrees"
PACKAGE_ITEM_PREFIX: Final = "package "
"""The name of a compared item is an absolute path, or this prefix and the name of a package."""


class Finding(Value, frozen=True, kw_only=True):
    """A requirement of a resource that a node does not meet, or could not check."""

    code: str
    what: str
    """The finding as a sentence without the node, such as `nginx -t fails`. Every user may see it."""
    output: str = ""
    """What a test has printed. It can quote a configuration file, so only operators may see it."""
    is_checked: bool = True
    """False if the check was not possible. Such a finding never makes a node unready."""
    peer: str = ""
    """The name of the node that the finding counts against, if it is not the reporting node."""


class ComparedItem(Value, frozen=True, kw_only=True):
    """A file or package on one node, for comparison with the other nodes."""

    digest: str
    """A keyed digest of the content or version. Empty if the node had the item, but has it no longer."""
    changed_s: float = 0.0
    """The Unix time of the last change, by the file system."""
    seen_s: float = 0.0
    """The Unix time at which the node first found this content."""


class ResourceReadiness(Value, frozen=True, kw_only=True):
    """One node's results for one resource. The default value means that all checks have passed."""

    findings: tuple[Finding, ...] = ()
    items: dict[str, ComparedItem] | None = None
    """The files and packages by name. None if there is nothing to compare."""
    file_owners: dict[str, str] = {}
    """The users that own files on a mounted file system, each with its id as `UID:GID`."""
    was_running: bool = False
    """True if a check has failed while the resource ran on the node. That the resource runs then disproves nothing."""
    lacks_append_only_file: bool = False
    """True if the resource runs a Redis without that file. This is no finding, because the resource would start."""


class ReadinessStatus(Value, frozen=True, kw_only=True):
    """A node's readiness for all resources that it could own. It is written only when it changes."""

    incarnation: str
    as_of: int
    """The node has checked every resource that was last changed at or before this revision, except `pending`."""
    pending: tuple[str, ...] = ()
    requested_s: float = 0.0
    """The time of the newest request for a check that these results include, by the node's clock."""
    key: str = ""
    """The name of the key of the digests. Only digests with the same key can be compared."""
    resources: dict[str, ResourceReadiness] = {}
    """The results by resource id, without those that have the default value."""


class ReadinessRequest(Value, frozen=True, kw_only=True):
    """What a node needs to know to check one resource. `ResourceType.check_readiness` receives it."""

    resource_id: str
    type: str
    name: str
    properties: dict[str, PropertyValue] = {}
    """The stored properties with this node's own values, without defaults and secrets."""
    secret_names: tuple[str, ...] = ()
    """The names of the secret properties that are set."""
    is_running: bool = False
    """True if the resource, or its replica, runs on this node. It then uses its own ports and disks."""
    waits_for: tuple[str, ...] = ()
    """The names of the resources that it depends on, and that do not run on this node, except virtual IPs."""
    peers: dict[str, str] = {}
    """The fabric addresses of the other nodes with a working replica, by node name."""
    ports: tuple[tuple[str, int], ...] = ()
    """The addresses and TCP ports on which the resource listens on its owner."""
    mount_point: str = ""
    """The directory on which the resource mounts a file system, if it does."""
    file_owners: dict[str, str] = {}
    """The `file_owners` that the node `file_owners_node` has reported."""
    file_owners_node: str = ""
    health_check_program: str = ""
    """The program of a health check that has passed on some node. A mistyped check must not make all nodes unready."""
    health_check_user: str = ""
    config_test: str = ""
    config_paths: tuple[str, ...] = ()
    config_paths_excluded: tuple[str, ...] = ()
    has_node_values: bool = False
    """True if a property has different values on some nodes. The files that properties name may then differ."""


class ReadinessBatch(Value, frozen=True, kw_only=True):
    """The input of the subprocess that checks resources."""

    node: str
    requests: tuple[ReadinessRequest, ...]
    secrets: dict[str, dict[str, PropertyValue]] = {}
    """The decrypted secret properties, by resource id."""
    digest_key: bytes = b""
    moving_paths: tuple[str, ...] = ()
    """The mount points and checkpoints of all resources. Their content moves with a group, so it is not compared."""
    absent: tuple[str, ...] = ()
    """The paths and virtual IPs of the resources that do not run on this node."""
