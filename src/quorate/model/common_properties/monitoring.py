"""The built-in properties of node checks, fence devices and alert receivers."""

from __future__ import annotations

from functools import partial
from typing import Final, get_args

from quorate.model.cluster.checks import CheckSpec
from quorate.model.cluster.fencing import MAX_CALL_TIMEOUT_S, FenceDevice
from quorate.model.common_properties.builders import DESCRIPTION_PROPERTY, PropertySchema, settable_property
from quorate.model.monitoring.alerts import AlertMode, AlertReceiver
from quorate.model.resources.properties import PropertyDefinition, PropertyKind

check_property: Final = partial(settable_property, CheckSpec)
device_property: Final = partial(settable_property, FenceDevice)
receiver_property: Final = partial(settable_property, AlertReceiver)
_MANAGED_BY: Final = check_property(
    "managed_by", "", "mark of the configuration file that has the object; empty: no file"
)

# fmt: off
CHECK_SCHEMA: Final = PropertySchema("check", (
    check_property("targets", "", "what the check probes, such as ping://192.0.2.1; one that succeeds is enough"),
    check_property("user", "", "user that runs the targets which are commands"),
    check_property("interval_ms", "", "time between two attempts", 100, 3_600_000, "ms"),
    check_property("timeout_ms", "", "time after which an attempt has failed", 100, 600_000, "ms"),
    check_property("failures", "", "consecutive failed attempts after which the check has failed", 1, 100),
    check_property("recovery_ms", "", "time without a failed attempt after which the check passes again",
        0, 86_400_000, "ms"),
    DESCRIPTION_PROPERTY,
    _MANAGED_BY,
))

FENCE_DEVICE_SCHEMA: Final = PropertySchema("fence_device", (
    PropertyDefinition(name="agent", kind=PropertyKind.STRING, words="name of the fence agent", required=True,
        example="fence_ipmilan"),
    device_property("action", "", "what the device does with a lost node"),
    device_property("level", "", "devices with a lower level are used first; all of one level must succeed", 1, 9),
    device_property("delay_ms", "", "delay before the first call; a node that returns during it is not fenced",
        0, 60_000, "ms"),
    device_property("retries", "", "further calls of the agent after a failure", 0, 10),
    device_property("timeout_s", "", "timeout for one call of the agent; the default grows if the agent needs more",
        1, MAX_CALL_TIMEOUT_S, "s"),
    _MANAGED_BY,
))

ALERT_RECEIVER_SCHEMA: Final = PropertySchema("alert_receiver", (
    PropertyDefinition(name="mode", kind=PropertyKind.STRING, words="how alerts are sent", required=True,
        choices=get_args(AlertMode), example="mail"),
    PropertyDefinition(name="target", kind=PropertyKind.STRING, default="",
        words="mail addresses, URL of the webhook, or path of the command; empty if the URL is a secret"),
    receiver_property("severity", "", "lowest severity that the receiver gets"),
    receiver_property("kinds", "", "kinds of alerts that the receiver gets; empty: all"),
    receiver_property("server", "", "mail server as HOST or HOST:PORT; empty: that of the sending node"),
    receiver_property("sender", "", "mail address of the sender; empty: one made from the name of the node"),
    receiver_property("user", "", "user at the mail server, or user that runs the command"),
    receiver_property("alive_every_s", "",
        "if not 0, the receiver is a monitor that gets a heartbeat at this interval, and no alerts", unit="s"),
    _MANAGED_BY,
))
# fmt: on
