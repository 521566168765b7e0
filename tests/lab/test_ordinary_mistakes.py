"""A catalogue of ordinary mistakes on machines with systemd. The status must name the node and the cause of each.

All groups run on node1 and never move. The tests ask for a check instead of waiting ten minutes for the periodic one.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from typing import Final, NamedTuple

import pytest
from real_nodes.made_labs import quorate, quorate_output, shown, sync_disk, with_systemd
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.plan import SHARED_MOUNT_POINT
from quorate.lab.scenario import Scenario
from quorate.lab.shared_disks import SharedDisks, disk_path

pytestmark = [
    pytest.mark.soak,
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.needs("systemd", "nginx", "haproxy", "apache", "postgresql", "redis", "ocf", "curl"),
]

TIMEOUT_S: Final = 90.0
NODES: Final = (1, 2, 3)
SITE: Final = "/etc/nginx/sites-available/shop"
PROXY: Final = "/etc/haproxy/haproxy.cfg"
UNIT: Final = "/etc/systemd/system/shop.service"
NEW_KEY: Final = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop 2>/dev/null"
PREPARE: Final = f"""
mkdir -p /var/log/nginx /var/log/apache2 /etc/shop /opt/shop /srv/shop /run/haproxy
cp {SHARED_MOUNT_POINT}/shop.* /etc/shop/
cat >{SITE} <<END
server {{
  listen 10.77.9.100:443 ssl;
  ssl_certificate /etc/shop/shop.pem;
  ssl_certificate_key /etc/shop/shop.key;
  root /var/www/html;
}}
END
ln -s {SITE} /etc/nginx/sites-enabled/shop
printf 'frontend shop\\n  bind :8082\\n  http-request return status 200\\n' >>{PROXY}
echo 'Listen 8081' >/etc/apache2/ports.conf
useradd --system --uid 801 --user-group shop
printf '#!/bin/sh\\nexec sleep infinity\\n' | tee /opt/shop/server >/opt/shop/worker
printf '#!/bin/sh\\ngrep -q ^port= /etc/shop/shop.conf || ! echo "error: shop.conf has no port"\\n' >/opt/shop/check
chmod +x /opt/shop/*
echo a-long-password | install -m 600 /dev/stdin /etc/shop/password
echo port=1 >/etc/shop/shop.conf
echo A=1 >/etc/default/shop
mkdir /var/lib/shop
cat >{UNIT} <<END
[Service]
User=shop
WorkingDirectory=/var/lib/shop
EnvironmentFile=/etc/default/shop
ExecStart=/opt/shop/server /srv/shop/data
END
systemctl daemon-reload
"""
GROUPS: Final = {
    "web": "--unit nginx --address 10.77.9.100/24 --health-check http://10.77.9.100/",
    "proxy": "--unit haproxy --address 10.77.9.101/24",
    "site": "--unit apache2",
    "shop": f"--unit shop --disk {disk_path('disk')} --mount-point /srv/shop",
    "worker": "--program /opt/shop/worker user=nobody",
    "agent": "--agent heartbeat:anything binfile=/opt/shop/worker pidfile=/run/anything.pid",
    "cache": "--redis --secret-file password=/etc/shop/password --address 10.77.9.103/24",
    "db": "--postgresql --address 10.77.9.102/24",
}


class Mistake(NamedTuple):
    """A shell command on one node, the command that undoes it, and the words with which the status names it."""

    group: str
    do: str
    undo: str
    cause: str
    report: str = ""
    """A public report of somebody who has met this problem."""
    node: int = 3


def edit(path: str, command: str) -> tuple[str, str]:
    """Return the commands that change a file or directory, and restore it."""
    reload = "; systemctl daemon-reload" if "systemd" in path else ""
    return f"cp -a {path} /root/saved; {command}{reload}", f"rm -rf {path}; mv /root/saved {path}{reload}"


def removed(path: str) -> tuple[str, str]:
    return edit(path, f"rm -r {path}")


def in_site(line: str) -> tuple[str, str]:
    return edit(SITE, f"sed -i '2i {line}' {SITE}")


def listener(port: int) -> tuple[str, str]:
    start = f"systemd-run -q --unit other /usr/bin/python3 -m http.server {port}"
    return f"{start}; until curl -so /dev/null localhost:{port}; do sleep 0.1; done", "systemctl stop other"


def firewall(rule: str) -> tuple[str, str]:
    chain = "add chain inet site input { type filter hook input priority 0; }"
    return f"nft 'add table inet site; {chain}; add rule inet site input {rule}'", "nft delete table inet site"


GITHUB: Final = "https://github.com"
MISTAKES: Final = {
    "typing error for nginx": Mistake(
        "web", *in_site("lisen 80;"), 'nginx -t fails: unknown directive "lisen" in /etc/'
    ),
    "typing error on the owner": Mistake("web", *in_site("lisen 80;"), 'unknown directive "lisen"', node=1),
    "certificate not copied": Mistake(
        "web",
        *removed("/etc/shop/shop.pem"),
        'cannot load certificate "/etc/shop/shop.pem"',
        f"{GITHUB}/engintron/engintron/issues/1511",
    ),
    "key of another certificate": Mistake(
        "web",
        *edit("/etc/shop/shop.key", f"{NEW_KEY} -keyout /etc/shop/shop.key"),
        "key values mismatch",
        f"{GITHUB}/andreaswolf/ansible-role-letsencrypt/issues/31",
    ),
    "upstream does not resolve": Mistake(
        "web",
        *in_site("location /a { proxy_pass http://backend.invalid; }"),
        'host not found in upstream "backend.invalid"',
        f"{GITHUB}/mempool/mempool/issues/1452",
    ),
    "module of nginx not installed": Mistake(
        "web",
        *edit("/etc/nginx/nginx.conf", "echo 'stream {}' >>/etc/nginx/nginx.conf"),
        'unknown directive "stream"',
        f"{GITHUB}/minibolt-guide/minibolt/issues/99",
    ),
    "log directory deleted": Mistake(
        "web", *removed("/var/log/nginx"), "/var/log/nginx/", f"{GITHUB}/GSA/data.gov/issues/2173"
    ),
    "enabled site deleted": Mistake("web", *removed(SITE), '"/etc/nginx/sites-enabled/shop" failed'),
    "another web server on port 80": Mistake(
        "web", *listener(80), "of other.service) uses port 80", f"{GITHUB}/StreisandEffect/streisand/issues/91"
    ),
    "unit masked": Mistake(
        "web",
        "systemctl mask nginx",
        "systemctl unmask nginx",
        "masked",
        f"{GITHUB}/cloudpanel-io/cloudpanel-ce/issues/473",
    ),
    "no interface in the subnet": Mistake(
        "web",
        "ip address del 10.77.9.3/24 dev $(ip -o a | awk '/10.77.9.3/{print $2}' | tee /root/nic)",
        "ip address add 10.77.9.3/24 dev $(cat /root/nic)",
        "no working network interface for 10.77.9.100/24",
        f"{GITHUB}/ClusterLabs/resource-agents/issues/52",
    ),
    "last line of haproxy.cfg cut": Mistake(
        "proxy",
        *edit(PROXY, f"truncate -s -1 {PROXY}"),
        "Missing LF on last line",
        f"{GITHUB}/ryanhay/ocp4-metal-install/issues/31",
    ),
    "error page of HAProxy missing": Mistake(
        "proxy",
        *removed("/etc/haproxy/errors/503.http"),
        "/etc/haproxy/errors/503.http",
        f"{GITHUB}/QubitProducts/bamboo/issues/224",
    ),
    "backend of HAProxy does not resolve": Mistake(
        "proxy",
        *edit(PROXY, f"printf 'backend b\\n  server s gone.invalid:80\\n' >>{PROXY}"),
        "could not resolve address 'gone.invalid'",
        f"{GITHUB}/vfarcic/docker-flow-proxy/issues/224",
    ),
    "typing error for HAProxy": Mistake(
        "proxy", *edit(PROXY, f"echo '  defualt_backend b' >>{PROXY}"), "'defualt_backend'"
    ),
    "program of the package deleted": Mistake(
        "proxy", *removed("/usr/sbin/haproxy"), "/usr/sbin/haproxy is not installed"
    ),
    "module of Apache not enabled": Mistake(
        "site",
        *edit("/etc/apache2/ports.conf", "echo 'SSLEngine on' >>/etc/apache2/ports.conf"),
        "Invalid command 'SSLEngine'",
        f"{GITHUB}/outroll/vesta/issues/115",
    ),
    "unit not installed": Mistake(
        "shop",
        *removed(UNIT),
        "the systemd unit shop.service does not exist",
        f"{GITHUB}/sap-linuxlab/community.sap_install/issues/961",
    ),
    "user of the unit not created": Mistake(
        "shop",
        *edit("/etc/passwd", "sed -i /^shop:/d /etc/passwd"),
        "the user shop does not exist",
        f"{GITHUB}/pendulum-project/ntpd-rs/issues/354",
    ),
    "program of the unit not executable": Mistake(
        "shop",
        *edit("/opt/shop/server", "chmod -x /opt/shop/server"),
        "/opt/shop/server is not installed (it is not an executable file)",
        f"{GITHUB}/patroni/patroni/issues/1430",
    ),
    "working directory missing": Mistake(
        "shop",
        *removed("/var/lib/shop"),
        "/var/lib/shop does not exist",
        f"{GITHUB}/c4software/raspberry-rtlsdr-server/issues/2",
    ),
    "environment file missing": Mistake(
        "shop",
        *removed("/etc/default/shop"),
        "/etc/default/shop does not exist",
        f"{GITHUB}/philyuchkoff/HAProxy-2-RPM-builder/issues/15",
    ),
    "user has another id": Mistake(
        "shop",
        *edit("/etc/passwd", "sed -i s/^shop:x:801/shop:x:802/ /etc/passwd"),
        "the UID of the user shop is not the same as on node1",
        f"{GITHUB}/chef/chef-server/issues/132",
    ),
    "shared disk in fstab": Mistake(
        "shop",
        "echo '/dev/sdz /srv/shop ext4 defaults 0 0' >>/etc/fstab",
        "sed -i /shop/d /etc/fstab",
        "it is in /etc/fstab",
    ),
    "shared disk not attached": Mistake(
        "shop",
        f"mv {disk_path('disk')} /dev/gone",
        f"mv /dev/gone {disk_path('disk')}",
        f"the disk {disk_path('disk')} does not exist",
    ),
    "disk of the data full": Mistake(
        "shop",
        "mount -t tmpfs -o size=4k full /var/lib/shop; ! cat /dev/zero >/var/lib/shop/big",
        "umount /var/lib/shop",
        "/var/lib/shop cannot be written (its file system is full)",
    ),
    "disk of the logs read-only": Mistake(
        "web", "mount -t tmpfs -o ro logs /var/log/nginx", "umount /var/log/nginx", "its file system is read-only"
    ),
    "own test fails": Mistake(
        "shop", *edit("/etc/shop/shop.conf", "echo prot=1 >/etc/shop/shop.conf"), "shop.conf has no port"
    ),
    "typing error beside the virtual IP": Mistake(
        "proxy", *edit(PROXY, f"echo '  bind 10.77.9.101:81 sssl' >>{PROXY}"), "'sssl'"
    ),
    "required unit missing": Mistake(
        "shop", *edit(UNIT, f"printf '[Unit]\\nRequires=gone.service\\n' >>{UNIT}"), "gone.service cannot be loaded"
    ),
    "condition not met": Mistake(
        "shop", *edit(UNIT, f"printf '[Unit]\\nConditionPathExists=/etc/gone\\n' >>{UNIT}"), "/etc/gone does not exist"
    ),
    "interpreter missing": Mistake(
        "worker", *edit("/opt/shop/worker", "sed -i 1s/sh/sh2/ /opt/shop/worker"), "its interpreter /bin/sh2"
    ),
    "Redis removed under its replica": Mistake(
        "cache", *removed("/usr/bin/redis-server"), "redis-server is not installed"
    ),
    "program not deployed": Mistake("worker", *removed("/opt/shop/worker"), "/opt/shop/worker is not installed"),
    "agent not installed": Mistake("agent", *removed("/usr/lib/ocf/resource.d/heartbeat/anything"), "anything"),
    "program of an agent missing": Mistake("agent", *removed("/opt/shop/worker"), "/opt/shop/worker does not exist"),
    "firewall drops new replication": Mistake(
        "db", *firewall("iifname != lo tcp dport 5432 tcp flags syn / syn,ack drop"), ":5432 failed: no response"
    ),
    "PostgreSQL removed under its replica": Mistake(
        "db", "chmod -x /usr/lib/postgresql/*/bin/postgres", "chmod +x /usr/lib/postgresql/*/bin/postgres", "postgres"
    ),
    "older configuration": Mistake(
        "proxy",
        *edit(PROXY, f"echo '  maxconn 10' >>{PROXY}"),
        f"{PROXY} on node1 and node2 differs from that on node3",
        f"{GITHUB}/paunin/PostDock/issues/115",
    ),
    "site added on the owner only": Mistake(
        "web",
        "echo '# new' >/etc/nginx/conf.d/new.conf",
        "rm /etc/nginx/conf.d/new.conf",
        "/etc/nginx/conf.d/new.conf is missing on node2 and node3",
        node=1,
    ),
    "document root not created": Mistake("web", *removed("/var/www/html"), "/var/www/html exists on node1 and node2"),
    "certificate renewed on the owner only": Mistake(
        "web",
        *edit("/etc/shop/shop.pem", "openssl req -x509 -key /etc/shop/shop.key -subj /CN=shop -out /etc/shop/shop.pem"),
        "/etc/shop/shop.pem on node2 and node3 differs from that on node1",
        node=1,
    ),
    "unit edited on one node": Mistake(
        "shop", *edit(UNIT, f"echo LimitNOFILE=99 >>{UNIT}"), f"{UNIT} on node1 and node2 differs"
    ),
    "package upgraded on one node": Mistake(
        "proxy",
        *edit(
            "/var/lib/dpkg/status",
            "sed -i '/^Package: haproxy$/,/^$/s/^Version: .*/&+1/' /var/lib/dpkg/status;"
            " touch /var/lib/dpkg/info/haproxy.list",
        ),
        "the version of package haproxy on node1 and node2 differs",
    ),
    "firewall drops the clients": Mistake(
        "web",
        *firewall("iifname != lo tcp dport 80 drop"),
        "10.77.9.100",
        f"{GITHUB}/acassen/keepalived/issues/474",
        node=1,
    ),
    "server stopped by a signal": Mistake(
        "site", "systemctl kill -s STOP apache2", "systemctl kill -s CONT apache2", "site/server", node=1
    ),
}


def shell(lab: Lab, node: int, command: str) -> str:
    done = backends.run(lab.backend, lab.machine(node), ("sh", "-ec", command), timeout_s=TIMEOUT_S, capture=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def cluster(lab: Lab, words: str) -> str:
    return quorate_output(lab, 2, *shlex.split(words))


def problems(lab: Lab) -> list[str]:
    """Return the problems of the status, except the true warning that a lab has no watchdog for the group's disk."""
    return [one["what"] for one in shown(lab, "status")["problems"] if one["code"] != "watchdog_missing"]


def until_named(lab: Lab, node: int, cause: str) -> None:
    seen = list[str]()

    def is_named() -> bool:
        seen[:] = problems(lab)
        return any(f"node{node}" in one and cause in one for one in seen)

    try:
        until(f"the status says: {cause}", is_named, TIMEOUT_S)
    finally:
        print(*seen, sep="\n")


def until_quiet(lab: Lab) -> None:
    try:
        until("the status has no problem", lambda: not problems(lab), TIMEOUT_S)
    finally:
        print(*problems(lab), sep="\n")


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """Three machines with the same services. Each has passed its checks, and the status has no problem."""
    with with_systemd("mistakes", 3) as made:
        disks = SharedDisks(made, ["disk"])
        shell(made, 1, f"cd {SHARED_MOUNT_POINT}; {NEW_KEY} -keyout shop.key -out shop.pem")
        for node in NODES:
            disks.attach(node)
            shell(made, node, PREPARE)
        shell(made, 1, f"mount {disk_path('disk')} /srv/shop; install -d -o shop /srv/shop/data; umount /srv/shop")
        Scenario(made, print).bring_up()
        cluster(made, "cluster set lease_ms=12000")  # as the status recommends for a group with a disk
        for group, words in GROUPS.items():
            cluster(made, f"add {group} {words} --preferred node1")
            cluster(made, f"resource set {group}/server drift_delay_s=0")
        cluster(made, "resource set shop/server config_test=/opt/shop/check")
        yield made


def test_correct_machines_are_ready_and_cause_no_warning(lab: Lab) -> None:
    until_quiet(lab)
    for group in GROUPS:
        print(cluster(lab, f"validate --group {group}"))
        found = shown(lab, "validate", "--group", group)
        assert ([one["state"] for one in found["nodes"]], found["drift"]) == (["ready"] * 3, [])
    assert problems(lab) == []
    assert "10.77.9.100 is there only where its group runs" in " ".join(cluster(lab, "validate --group web").split())


@pytest.mark.parametrize("name", MISTAKES)
def test_status_names_the_node_and_the_cause_and_nothing_moves(lab: Lab, name: str) -> None:
    mistake = MISTAKES[name]
    before = shown(lab, "group", "show", mistake.group)["assignment"]
    shell(lab, mistake.node, mistake.do)
    try:
        quorate(lab, 2, "validate", "--group", mistake.group)
        until_named(lab, mistake.node, mistake.cause)
        assert "valkey" not in str(problems(lab))  # no machine has it
    finally:
        shell(lab, mistake.node, mistake.undo)
        quorate(lab, 2, "validate", "--group", mistake.group)
    until_quiet(lab)
    after = shown(lab, "group", "show", mistake.group)
    assert (after["assignment"], after["state"]) == (before, "online")


def test_second_host_with_the_virtual_ip_is_named(lab: Lab) -> None:
    change = "ip address {} 10.77.9.101/24 dev $(ip -o a | awk '/10.77.9.3\\//{{print $2}}')"
    shell(lab, 3, change.format("add"))
    try:
        quorate(lab, 2, "validate", "--group", "proxy")
        until_named(lab, 1, "the address 10.77.9.101 is not only on this node")
    finally:
        shell(lab, 3, change.format("del"))
    until_quiet(lab)


def test_node_that_boots_with_a_mistake_is_found_without_a_request_and_gets_no_group(lab: Lab) -> None:
    shell(lab, 2, in_site("lisen 80;")[0])
    sync_disk(lab, 2)
    lab.power_off(2)
    lab.power_on(2)
    until_named(lab, 2, 'unknown directive "lisen"')
    refused = quorate(lab, 1, "group", "move", "web", "--to", "node2")
    assert (refused.returncode, "--force" in refused.stderr) == (2, True)
    quorate_output(lab, 1, "group", "set", "web", "preferred_owners=node1,node2,node3")
    quorate_output(lab, 1, "group", "move", "web", "--wait")
    assert shown(lab, "group", "show", "web")["owner"] == "node3"
