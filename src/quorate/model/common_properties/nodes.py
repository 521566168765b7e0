"""The built-in properties of nodes. `NodeSpec` has their types and defaults."""

from __future__ import annotations

from functools import partial
from typing import Final

from quorate.model.cluster.nodes import NodeSpec
from quorate.model.common_properties.builders import (
    DESCRIPTION_PROPERTY,
    STATE_PROPERTY,
    PropertySchema,
    read_only_property,
    settable_property,
)
from quorate.model.resources.properties import PropertyForm

node_property: Final = partial(settable_property, NodeSpec)

# fmt: off
NODE_PROPERTIES: Final = (
    DESCRIPTION_PROPERTY,
    node_property("weight", "NodeWeight", "1: the node may vote; 0: it never does", 0, 1),
    node_property("site", "Site", "site of the node; all nodes without a site count as one site"),
    node_property("fault_domain", "",
        "rack of the node, and its chassis if it is in one; the site follows from the rack", form=PropertyForm.WORD),
    node_property("labels", "", "words that describe the node, for needs_labels of groups", form=PropertyForm.WORD),
    node_property("capacity", "", "capacity that the node offers to groups, as NAME=NUMBER"),
)
# fmt: on

NODE_SCHEMA: Final = PropertySchema(
    "node",
    NODE_PROPERTIES,
    (
        read_only_property("id", "NodeId", "number of the node, which is never used again"),
        read_only_property("name", "NodeName", "to change it, use the command rename"),
        STATE_PROPERTY,
        read_only_property("node_instance_id", "NodeInstanceID", "current incarnation of the node"),
        read_only_property("dynamic_weight", "DynamicWeight", "current votes of the node"),
        read_only_property(
            "node_drain_status",
            "NodeDrainStatus",
            "not initiated, draining, completed or failed (no other node can take the remaining groups)",
        ),
        read_only_property(
            "node_drain_target",
            "NodeDrainTarget",
            "node that takes the groups of a drain; -1: the best node for each group",
        ),
        read_only_property(
            "node_highest_version", "NodeHighestVersion", "the newest release that its software can write"
        ),
        read_only_property(
            "node_lowest_version", "NodeLowestVersion", "the oldest release that its software works with"
        ),
        read_only_property(
            "fault_domain_path", "FaultDomain", "fault domains that contain the node, the largest first"
        ),
        read_only_property("addresses", "", "addresses of the node, by network"),
    ),
)
