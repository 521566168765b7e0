"""Preflight checks: whether a node could run a resource that does not exist yet."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from quorate.model.base import Value, field, set_frozen_field
from quorate.model.formats import WholeUnixTime
from quorate.model.resources.local_state import StatePath
from quorate.model.resources.properties import PropertyValue
from quorate.model.stored_names import with_current_names, with_stored_names

PATH_SAFE_CHECK_CODE: Final = "path_safe"
"""The code of the check that no ordinary user can change a path that root uses."""
NOT_YET_RUNNING_CHECK_CODE: Final = "not_running"
"""The code of the check that the resource does not run on a node already. See `Manifest.must_not_run_twice`."""
VALID_PROPERTIES_CHECK_CODE: Final = "values_work"
"""The code of the check that the program of the resource accepts its properties. See `Manifest.tries_values`."""
SAME_DISK_CHECK_CODE: Final = "disk_unused"
"""The code of a failed check whose `reason` is one of `PreflightRequest.other_disks`."""
PREFLIGHT_TIMEOUT_S: Final = 8.0
"""Seconds in which a node must finish its checks. A busy machine needs several to start their process."""
_NEGATIONS: Final = {
    " there is a ": " there is no ",
    " there is an ": " there is no ",
    " is ": " is not ",
    " can ": " cannot ",
    " exists ": " does not exist ",
    " passes ": " fails ",
}


class NodeCheck(Value, frozen=True, kw_only=True):
    """One requirement of a resource, and whether the node meets it."""

    code: str
    """A word in snake_case that never changes its meaning, such as `program_installed`."""
    words: str
    """What the resource needs, as the beginning of a sentence: `/opt/shop/server is installed`.

    The cluster adds the nodes: "on 6 of the 7 nodes that are up, not on node3". Use the verb *is*, *can* or
    *exists*, so that the cluster can also say the opposite.
    """
    passed: bool
    """True if the node meets the requirement."""
    reason: str = ""
    """Why the check has failed, if `words` do not say it already."""
    property: str = ""
    """The property that names what the resource needs. `type` means the resource type itself."""
    if_different: str = ""
    """If not empty, `words` must be the same on all nodes, and this is the remedy if they differ."""
    is_shared: bool = False
    """True if the check is about something that all nodes share, such as a network.

    Then one node that notices a fault is enough, and `reason` must be a whole sentence.
    """
    not_checked: str = ""
    """In a readiness check: why the node cannot know this now. `passed` then has no meaning."""
    output: str = ""
    """In a readiness check: what a program has printed. Unlike `reason`, it is shown only to operators."""
    file: str = ""
    """In a readiness check: the path of a program or file that should be the same on all possible owners."""
    version: str = ""
    """In a readiness check: if set, `file` is only a name, such as `the image shop:1.4`, and this text is compared."""
    version_s: WholeUnixTime = 0
    """The Unix time at which `version` was made."""
    peer: str = ""
    """In a readiness check: the node that a failure counts against, if it is another one."""


def negated(words: str) -> str:
    """Turn the `words` of a check into the description of its failure: `X is installed` into `X is not installed`."""
    for verb, opposite in _NEGATIONS.items():
        if verb in f" {words} ":
            return f" {words} ".replace(verb, opposite, 1).strip()
    return f'the check "{words}" fails'


class PreflightResult(Value, frozen=True, kw_only=True):
    """One node's preflight results, or why it cannot use the resource type."""

    checks: tuple[NodeCheck, ...] = ()
    """Each requirement of the resource, and whether the node meets it."""
    unusable: str = ""
    """Why the node could not load or check the resource type. Empty if it could."""
    local_state: tuple[StatePath, ...] = ()
    """The response to `PreflightRequest.finds_state`."""
    lacks_append_only_file: bool = False
    """The response to `PreflightRequest.checks_persistence`."""


class PreflightRequest(Value, frozen=True, kw_only=True):
    """A preflight request: a resource type and properties that a node checks without starting anything."""

    type: str
    """The name of the resource type, such as `ip_address` or `systemd:nginx`."""
    name: str = ""
    """The name that the resource would have. It may be empty."""
    node: str = ""
    """The name of the responding node, which fills it in."""
    stored_properties: Mapping[str, PropertyValue] = field(default_factory=dict, name="properties")
    """All properties with their defaults, except secret ones."""
    is_patient: bool = False
    """Has no effect. Nodes of version 2.0 send it, and a request with an unknown field is refused."""
    other_disks: tuple[str, ...] = ()
    """Disks that are in use. If given, the node checks only whether `properties` have other names for them."""
    finds_state: bool = False
    """If true, the node only reports where on its own disk the resource would keep data."""
    ignored_paths: tuple[str, ...] = ()
    """The paths that `finds_state` leaves out."""
    checks_persistence: bool = False
    """If true, the node only reports whether the resource would run a Redis without an append-only file."""

    def __post_init__(self) -> None:
        set_frozen_field(self, "stored_properties", with_stored_names(self.type, self.stored_properties))

    @property
    def properties(self) -> Mapping[str, PropertyValue]:
        """Return the type-specific properties under the names that users see."""
        return with_current_names(self.type, self.stored_properties)
