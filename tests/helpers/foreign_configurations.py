"""Configurations of Pacemaker and keepalived for tests of the import, and short ways to write more of them."""

from __future__ import annotations

import functools
from typing import NamedTuple

from quorate.api.handlers.configuration_input import read_configuration
from quorate.cli.commands.config.importing import load_manifest_or_error
from quorate.importers.pacemaker import import_pacemaker
from quorate.importers.report import ImportResult
from quorate.schema.configuration import Configuration, ResourceEntry

installed_type = functools.cache(load_manifest_or_error)


class Result(NamedTuple):
    """The file that an import has written, and its report."""

    configuration: Configuration
    imported: ImportResult

    @classmethod
    def of(cls, imported: ImportResult) -> Result:
        configuration, content = read_configuration(imported.text)
        assert not content.problems
        return cls(configuration, imported)

    @property
    def codes(self) -> set[str]:
        """The codes of the problems, without `import_`. Only tests of fencing ask why nodes have no device."""
        return {one.code.removeprefix("import_") for one in self.imported.not_carried_over} - {"unfenced"}

    @property
    def resources(self) -> dict[str, ResourceEntry]:
        return {name: one for group in self.configuration.groups.values() for name, one in group.resources.items()}


def values(tag: str, text: str) -> str:
    """Return a set of values for a text such as `a=1 b=2`. `~` in a value stands for a space."""
    found = (word.replace("~", " ").partition("=") for word in text.split())
    return f"<{tag}>" + "".join(f'<nvpair name="{name}" value="{value}"/>' for name, _, value in found) + f"</{tag}>"


def primitive(name: str, kind: str = "ocf:heartbeat:Dummy", given: str = "", meta: str = "", ops: str = "") -> str:
    family, *provider, agent = kind.split(":")
    start = f'<primitive id="{name}" class="{family}" type="{agent}"' + "".join(f' provider="{p}"' for p in provider)
    inside = values("instance_attributes", given) + values("meta_attributes", meta) + f"<operations>{ops}</operations>"
    return f"{start}>{inside}</primitive>"


def clone(name: str, inside: str, meta: str = "promotable=true") -> str:
    return f'<clone id="{name}">{values("meta_attributes", meta)}{inside}</clone>'


def cib(resources: str, constraints: str = "", options: str = "", more: str = "", nodes: str = "n1 n2 n3") -> str:
    """Return a CIB. `more` has further sections."""
    listed = "".join(f'<node id="{node}" uname="{node}"/>' for node in nodes.split())
    return (
        f"<cib><configuration><crm_config>{values('cluster_property_set', options)}</crm_config><nodes>{listed}</nodes>"
        f"<resources>{resources}</resources><constraints>{constraints}</constraints>{more}</configuration></cib>"
    )


def from_pacemaker(text: str) -> Result:
    return Result.of(import_pacemaker(text.encode(), "cib.xml", installed_type))


def _usual_cib() -> str:
    start, stop = '<op name="start" interval="0s" timeout="{}"/>', '<op name="stop" timeout="{}" on-fail="fence"/>'
    monitor = '<op name="monitor" interval="10s" role="Started" enabled="true"/>'
    deep = f'<op name="monitor" interval="1min" timeout="70">{values("instance_attributes", "OCF_CHECK_LEVEL=10")}</op>'
    amounts = values("utilization", "ram=8")
    machine = "config=/etc/libvirt/qemu/mail.xml hypervisor=qemu:///system migration_transport=ssh"
    resources = (
        f'<template id="t" class="ocf" provider="heartbeat" type="Delay">{amounts}</template>',
        f'<primitive id="slow" template="t">{values("instance_attributes", "startdelay=40")}</primitive>',
        f'<group id="shop">{values("meta_attributes", "target-role=Started ordered=true")}',
        primitive("lv", "ocf:heartbeat:LVM-activate", "vgname=shop vg_access_mode=system_id"),
        primitive("data", "ocf:heartbeat:Filesystem", "device=-L~shop directory=/srv fstype=xfs options=noatime"),
        primitive("old", "ocf:heartbeat:nginx", "port=8080", ops=deep),
        primitive("web", "systemd:nginx", meta="migration-threshold=3 failure-timeout=2h", ops=stop.format(90)),
        "</group>",
        primitive("ip", "ocf:heartbeat:IPaddr2", "ip=192.0.2.9 nic=eth0", ops=monitor + start.format("40s")),
        primitive("vm", "ocf:heartbeat:VirtualDomain", machine, "allow-migrate=true"),
        clone("db-clone", primitive("db", "ocf:heartbeat:pgsqlms", "pgdata=/srv/db"), "promotable=true clone-max=2"),
        clone("cache-clone", primitive("cache", "ocf:heartbeat:redis", "port=6380"), "promotable=true notify=true"),
        clone("state-clone", primitive("state", "ocf:heartbeat:Stateful")),
        primitive("pdu", "stonith:fence_apc", "ip=192.0.2.200 password=hunter2 pcmk_host_map=n1:1;n2:2;n3:3 delay=5"),
    )
    constraints = (
        '<rsc_colocation id="c1" rsc="ip" with-rsc="db-clone" with-rsc-role="Promoted" score="INFINITY"/>',
        '<rsc_colocation id="c2" score="-INFINITY"><resource_set><resource_ref id="vm"/><resource_ref id="shop"/>',
        "</resource_set></rsc_colocation>",
        '<rsc_order id="o1" first="db-clone" first-action="promote" then="ip" then-action="start" kind="Mandatory"/>',
        '<rsc_order id="o2"><resource_set sequential="true"><resource_ref id="slow"/><resource_ref id="shop"/>',
        "</resource_set></rsc_order>",
        '<rsc_location id="l1" rsc="shop" node="n2" score="500"/>',
        '<rsc_location id="l2" rsc="vm"><rule score="-INFINITY" boolean-op="and">',
        '<expression attribute="#uname" operation="eq" value="n3" type="string"/></rule></rsc_location>',
    )
    more = (
        f"<rsc_defaults>{values('meta_attributes', 'resource-stickiness=50')}</rsc_defaults>",
        f"<op_defaults>{values('meta_attributes', 'timeout=60s')}</op_defaults>",
        '<fencing-topology><fencing-level target="n1" index="2" devices="pdu"/></fencing-topology>',
        '<alerts><alert id="tell" path="/usr/bin/tell"/></alerts>',
    )
    options = "stonith-enabled=true stonith-action=off placement-strategy=balanced no-quorum-policy=stop dc-version=2"
    return cib("".join(resources), "".join(constraints), options, "".join(more)).replace("><", ">\n<")


USUAL_CIB = _usual_cib()
"""A CIB with every kind of element that the import carries over, each on its own line. Nothing of it is left out."""

USUAL_KEEPALIVED = """global_defs {
    router_id a
    script_user watcher
    enable_script_security
}
vrrp_script web {
    script "killall -0 haproxy"
    interval 2
    timeout 1
    fall 3
    rise 1
    weight 0
}
vrrp_instance inside {
    state BACKUP
    interface lo
    virtual_router_id 7
    priority 150
    preempt_delay 60
    authentication {
        auth_type PASS
        auth_pass hunter2
    }
    unicast_peer {
        192.0.2.2
    }
    virtual_ipaddress {
        192.0.2.10/24
        192.0.2.11/24 dev eth2
    }
    track_interface {
        eth2
    }
    track_script {
        web
    }
}
vrrp_instance outside {
    interface eth0
    nopreempt
    virtual_ipaddress_excluded {
        2001:db8::10
    }
}
vrrp_sync_group router {
    group {
        outside
    }
}
"""
"""The same for keepalived."""
