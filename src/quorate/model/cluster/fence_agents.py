"""What the success of each fence agent proves, according to its source in fence-agents 4.16 (Debian 13).

An agent on none of these lists counts only after its power-off test. That is on purpose for `fence_ovh` and
`fence_ecloud`, which have no usable `status`, and for `fence_ibmz`, `fence_lpar` and `fence_zvmip`, which call some
running machines off.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.model.cluster.fencing import FenceDevice


def _agents(names: str) -> frozenset[str]:
    return frozenset(f"fence_{name}" for name in names.split())


PACEMAKER_ONLY_AGENTS: Final = _agents("scsi mpath sbd watchdog compute evacuate")
"""Agents that rely on Pacemaker for unfencing, or for running other services."""
AGENTS_WITHOUT_POWER_OFF: Final = _agents(
    "kdump heuristics_ping ack_manual dummy virtd "  # they switch nothing
    "brocade cisco_mds sanbox2 ifmib aws_vpc_net "  # they close a port, or a firewall
    "crosslink skalar "  # they call a machine off if they cannot reach it, or its host
    "rcd_serial"  # it pulses a reset pin, and always succeeds
)
"""Agents that can succeed without powering off the machine."""

CLOUD_AGENTS: Final = _agents("aliyun aws azure_arm gce ibm_powervs ibm_vpc")
AGENTS_THAT_SAY_ALREADY_OFF: Final = CLOUD_AGENTS | _agents(
    # management controllers
    "alom amt amt_ws bladecenter cisco_ucs drac drac5 hds_cb hpblade ibmblade idrac ilo ilo2 ilo3 ilo3_ssh ilo4 "
    "ilo4_ssh ilo5 ilo5_ssh ilo_moonshot ilo_mp ilo_ssh imm intelmodular ipmilan ipmilanplus ironic redfish rsa rsb "
    # power switches
    "apc apc_snmp cdu cyberpower_ssh eaton_snmp eaton_ssh emerson eps epsr2 ipdu lindypdu netio powerman raritan "
    "raritan_px3 tripplite_snmp wti "
    # hypervisors
    "docker kubevirt ldom nutanix_ahv openstack ovm pve rhevm vbox virsh vmware vmware_rest vmware_soap vmware_vcloud "
    "xenapi"
)
"""Agents on the project's Python library. Their `off` reads the state, cuts the power, and waits until it is off."""
ALREADY_OFF: Final = "Success: Already OFF"
"""What these agents print if they had nothing to do."""
POWER_AGENTS: Final = AGENTS_THAT_SAY_ALREADY_OFF | _agents("virt xvm lab")
"""The agents that count without a power-off test. `fence_lab` is that of `lab.power_switch`."""

_UNSAFE_PARAMETERS: Final = {
    "fence_azure_arm": "network_fencing",  # succeeds once the network is blocked
    "fence_gce": "baremetalsolution",  # never reads the state
    "fence_vbox": "missing_as_off",  # succeeds if the guest has moved to another host
    "fence_virsh": "missing_as_off",
}


def unsafe_parameter(agent: str, names: Iterable[str]) -> str:
    """Return the parameter with which the agent can succeed while the machine runs, or "".

    Its value does not matter: the agents only check whether it is present.
    """
    return next((name for name in names if name.replace("-", "_") == _UNSAFE_PARAMETERS.get(agent)), "")


def unsafe_setting(device: FenceDevice) -> str:
    """Return the agent, with its parameter if that is to blame, if it can succeed while the node runs. Else empty."""
    if device.agent in PACEMAKER_ONLY_AGENTS | AGENTS_WITHOUT_POWER_OFF:
        return device.agent
    name = unsafe_parameter(device.agent, (*device.parameters, *device.secrets))
    return name and f"{device.agent} with {name}"
