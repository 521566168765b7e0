"""The services that go through the history: each built-in type and each recipe of the manual, with its defaults.

A test fails if a type, or a how-to page that adds a service, is neither in `SERVICES` nor in `SHOWN_ELSEWHERE`.
Each service has its own addresses and ports, because they all run on the same node.
"""

from __future__ import annotations

import re
import shlex
import sys
from functools import partial
from pathlib import Path
from typing import Final

from histories import clients
from histories.clients import Guest, Nfs, Published, Web
from histories.history import MOVE, PLACES, STALE_NODE, START, Service
from kit_cases import LIBVIRT
from real_nodes.day_two import PAGES
from servers import ledger_program
from servers.postgresql_programs import PROGRAMS

from quorate.lab.plan import SHARED_MOUNT_POINT
from quorate.lab.shared_disks import disk_path

LEDGER: Final = f"{sys.executable} -I {ledger_program.__file__}"
CLIENT: Final = "10.77.9.254"
FOR_NOBODY: Final = "install -d -o nobody data"
KEY: Final = "dGhlIGtleSBvZiB0aGUgem9uZQ=="


def write(path: str, text: str) -> str:
    return f"mkdir -p {Path(path).parent}; printf %s {shlex.quote(text)} >{path}; chmod 755 {path}\n"


def blocks(page: str) -> list[str]:
    return re.findall(r"```\w+\n(.*?)```", (PAGES / page).read_text(), re.DOTALL)


def address(number: int) -> str:
    return f"10.77.9.{number}"


def add(name: str, number: int, options: str) -> str:
    return f"quorate add {name} {options} --address {address(number)}/24 {PLACES} --timeout 180s\n"


def disk(name: str, mount_point: str = "") -> str:
    return f"--disk {disk_path(name)} --mount-point {mount_point or f'/srv/{name}'}"


def ledger(name: str, port: int) -> str:
    """Return the command of a ledger with its file in /srv/NAME/data."""
    return f"{LEDGER} {port} /srv/{name}/data/numbers"


def program(name: str, port: int) -> str:
    """Return the options for a ledger on a shared disk."""
    return f"--program '{ledger(name, port)}' user=nobody {disk(name)}"


def unit(name: str, port: int) -> str:
    return write(f"/etc/systemd/system/{name}.service", f"[Service]\nUser=nobody\nExecStart={ledger(name, port)}\n")


def create(group: str, options: str) -> str:
    return f"quorate resource create {options} --group {group}; quorate group start {group} --wait --timeout 180s\n"


def refused(name: str, options: str, reason: str, *covers: str, setup: str = "") -> Service:
    command = f"quorate add {name} {options} {PLACES}"
    return Service(name=name, covers=covers, add=command, setup=setup, reasons={START: reason})


SCRIPT: Final = f"""#!/bin/sh
daemon() {{ start-stop-daemon --pidfile /tmp/script.pid "$@"; }}
case $1 in
  start) daemon --start --oknodo --background --make-pidfile --startas {ledger("script", 8103).replace(" ", " -- ", 1)}
    until "$0" status; do sleep 0.1; done ;;
  stop) daemon --stop --oknodo --retry 5 --remove-pidfile ;;
  status) daemon --status ;;
esac
"""

CGI: Final = """#!/bin/busybox sh
set -e
if [ "$QUERY_STRING" ]; then echo "$QUERY_STRING" >>/data/numbers; /bin/busybox sync /data/numbers /data; fi
printf 'Content-Type: text/plain\\r\\n\\r\\n'
[ "$QUERY_STRING" ] || /bin/busybox cat /data/numbers
"""
IMAGE: Final = f"""{write("/srv/image/cgi-bin/ledger", CGI)}
install -D /bin/busybox /srv/image/bin/busybox; ln -s busybox /srv/image/bin/sh; cd /etc/containers
printf '[storage]\\ndriver="vfs"\\nrunroot="/run/podman"\\ngraphroot="/var/lib/containers/lab"\\n' >storage.conf
printf '[containers]\\ncgroups="disabled"\\ndefault_ulimits=["nofile=1024:1024", "nproc=1024:1024"]\\n' >containers.conf
cd /srv/image
import() {{ tar -c . | podman import -q --change "CMD /bin/busybox $2" --change STOPSIGNAL=9 - localhost/$1:1.4; }}
import box 'httpd -f -p 8107'; import shop 'httpd -f -p 8080'; import worker 'sleep 86395'
"""
"""A machine of the lab may lack the rights to raise limits and to load BPF programs, which Podman does by default."""
COMPOSE, COMPOSE_UNIT = blocks("compose.md")
COMPOSE_WITH_DISK: Final = COMPOSE.replace("example.com", "localhost").replace(
    "    ports:", '    volumes: ["/srv/sales/data:/data"]\n    ports:'
)

MACHINE: Final = """<domain type="qemu"><name>{name}</name><memory unit="MiB">32</memory>
<os><type arch="x86_64" machine="pc">hvm</type></os><devices>
<disk type="file"><driver type="raw" name="qemu" cache="writethrough"/><source file="{file}"/><target dev="hda"/></disk>
<serial type="tcp"><source mode="bind" host="0.0.0.0" service="8109"/><protocol type="raw"/></serial>
</devices></domain>"""
"""The guest has no driver that could flush a cache. It has no ACPI either, so it ignores a shutdown."""

PROXY: Final = f"""global
  user haproxy
listen ledger
  mode http
  timeout client 5s
  timeout server 5s
  timeout connect 1s
  bind :8211
  server ledger {address(111)}:8111
"""

NAME_SERVER: Final = f"""options {{ directory "/run/zone"; pid-file none; session-keyfile none; recursion no;
  dnssec-validation no; listen-on {{ 127.0.0.1; {CLIENT}; }}; listen-on-v6 {{ none; }}; }};
controls {{ }};
key quorate {{ algorithm hmac-sha256; secret "{KEY}"; }};
zone example.test {{ type primary; file "zone"; update-policy {{ grant quorate name www.example.test. A AAAA; }}; }};
"""
ZONE: Final = f"$TTL 60\n@ SOA ns admin 1 3600 600 86400 60\n@ NS ns\nns A {CLIENT}\n"

CLOUD: Final = f"""#!/bin/sh
case $1 in
  assign) echo "$QUORATE_NODE" >{SHARED_MOUNT_POINT}/cloud ;;
  check) grep -sx "$QUORATE_NODE" {SHARED_MOUNT_POINT}/cloud || exit 3 ;;
esac
"""

BIRD: Final = blocks("bgp.md")[0].replace("198.51.100.254", CLIENT).replace("198.51.100.1", "10.77.9.NUMBER")
ROUTER: Final = f"""router id {CLIENT};
protocol device {{}}
protocol kernel {{ ipv4 {{ export all; }}; }}
protocol bfd {{ interface "*" {{ interval 300 ms; multiplier 3; }}; }}
template bgp nodes {{ local as 64500; bfd on; passive on; error wait time 1, 2; ipv4 {{ import all; export none; }}; }}
protocol bgp from nodes {{ neighbor 10.77.9.1 as 64501; }}
protocol bgp from nodes {{ neighbor 10.77.9.2 as 64501; }}
"""

POSTGRESQL_ON_DISK: Final = f"""
install -d -o postgres main
setpriv --reuid postgres --regid postgres --clear-groups {PROGRAMS}/initdb --no-sync -A trust -D main
echo "host all all all trust" >>main/pg_hba.conf
printf '%s\\n' "listen_addresses = '*'" "recovery_init_sync_method = syncfs" >>main/postgresql.conf
"""

ON_OWN_DISK: Final = "local_state_refused"

SERVICES: Final = (
    Service(
        name="wiki",
        covers=(
            *("systemd:", "file_system", "ip_address"),
            *("services.md", "shared-disks.md", "three-machines.md"),
        ),
        setup=unit("wiki", 8101)
        + write(
            "/etc/nginx/sites-enabled/default", f"server {{ location / {{ proxy_pass http://{address(101)}:8101; }} }}"
        ),
        on_disk=FOR_NOBODY,
        add=add("wiki", 101, f"--unit wiki {disk('wiki')}") + add("wiki-front", 201, "--unit nginx"),
        groups=("wiki-front",),
        client=Web(address(201), 80),
    ),
    Service(
        name="balanced",
        covers=("generic_application", "probe_port"),
        on_disk=FOR_NOBODY,
        add=f"quorate add balanced {program('balanced', 8102)} --probe-port 61000 {PLACES}",
        client=Web(partial(clients.by_probe_port, 61000), 8102),
    ),
    Service(
        name="script",
        covers=("generic_script",),
        setup=write("/usr/local/bin/script", SCRIPT),
        on_disk=FOR_NOBODY,
        add=add("script", 103, f"--type generic_script script=/usr/local/bin/script user=nobody {disk('script')}"),
        client=Web(address(103), 8103),
    ),
    Service(
        name="agent",
        covers=("ocf:",),
        on_disk=POSTGRESQL_ON_DISK,
        add=add(
            "agent",
            104,
            f"--agent heartbeat:pgsql pgctl={PROGRAMS}/pg_ctl psql={PROGRAMS}/psql pgdata=/srv/agent/main "
            f"socketdir=/var/run/postgresql {disk('agent')}",
        ),
        client=clients.sql(f"{PROGRAMS}/psql", "-h", address(104), "-U", "postgres", "-XAtqc"),
    ),
    Service(
        name="maria",
        covers=("local-data.md",),
        setup=write(
            "/etc/mysql/mariadb.conf.d/90.cnf", "[mysqld]\nbind-address=0.0.0.0\ninit-file=/etc/mysql/shop.sql\n"
        )
        + write(
            "/etc/mysql/shop.sql",
            "CREATE DATABASE IF NOT EXISTS shop;\nGRANT ALL ON shop.* TO shop IDENTIFIED BY 'word';\n",
        ),
        on_disk="cp -a /var/lib/mysql/. .",
        add=add("maria", 105, f"--unit mariadb {disk('maria', '/var/lib/mysql')}"),
        client=clients.sql("mariadb", "--no-defaults", "-h", address(105), "-ushop", "-pword", "shop", "-Ne"),
    ),
    Service(
        name="cache",
        covers=("ocf-replicated:",),
        setup="sed -i 's/^bind .*/bind */; s/^protected-mode yes/protected-mode no/' /etc/redis/redis.conf\n"
        "sed 's/^appendonly no/appendonly yes/' /etc/redis/redis.conf >/etc/redis/durable.conf",
        add=add("cache", 106, "--type ocf-replicated:heartbeat:redis config=/etc/redis/durable.conf"),
        client=clients.Program(
            ("sh", "-c"), f"redis-cli -e -h {address(106)} SADD n {{}}", f"redis-cli -e -h {address(106)} SMEMBERS n"
        ),
        reasons={STALE_NODE: "node1"},
        may_lose_s=3.0,
    ),
    Service(
        name="box",
        covers=("container", "containers.md"),
        setup=IMAGE,
        on_disk="mkdir data",
        add=add("box", 107, f"--container localhost/box:1.4 volumes=/srv/box/data:/data {disk('box')}"),
        client=Web(address(107), 8107, "/cgi-bin/ledger"),
    ),
    Service(
        name="shop",
        covers=("compose.md",),
        setup=IMAGE,
        boot=write("/srv/shop/compose.yaml", COMPOSE_WITH_DISK)
        + write("/etc/systemd/system/shop.service", COMPOSE_UNIT)
        + "systemctl daemon-reload",
        on_disk="mkdir data",
        add=add("shop", 108, f"--unit shop {disk('shop', '/srv/sales')}"),
        client=Web(address(108), 8080, "/cgi-bin/ledger"),
    ),
    Service(
        name="guest",
        covers=("virtual_machine", "virtual-machines.md"),
        setup=write("/etc/guest.xml", MACHINE.format(name="guest", file="/srv/guest/image")),
        boot=f"set -- $NUMBER ''\n{LIBVIRT}",
        on_disk=f"printf '{''.join(f'\\x{byte:02x}' for byte in clients.GUEST)}' >image; truncate --size 1M image",
        add=add("guest", 109, f"--vm /etc/guest.xml stop_grace_s=1 {disk('guest')}"),
        client=Guest(address(109), 8109),
    ),
    Service(
        name="site",
        covers=("write-a-resource-type.md",),
        setup=write("/root/static_site.py", blocks("write-a-resource-type.md")[0]),
        on_disk=FOR_NOBODY,
        add="quorate resource type register /root/static_site.py\n"
        + add("site", 110, f"--type static_site directory=/srv/site/data {disk('site')}")
        + create(
            "site",
            f"editor --type generic_application 'command_line={ledger('site', 8110)}' user=nobody --depends-on disk",
        ),
        client=Published(Web(address(110), 8110), Web(address(110), 8000, "/numbers")),
    ),
    Service(
        name="backend",
        covers=("copies.md",),
        setup=write("/etc/haproxy/haproxy.cfg", PROXY),
        on_disk=FOR_NOBODY,
        add=add("backend", 111, program("backend", 8111)) + add("proxy", 211, "--unit haproxy --instances all"),
        groups=("proxy-address",),
        client=Web(address(211), 8211),
    ),
    Service(
        name="reports",
        covers=("scheduled_job", "scheduled-jobs.md"),
        setup=write(
            "/usr/local/bin/report", "#!/bin/sh -e\ncd /srv/reports/data; cp numbers new; sync new; mv new report\n"
        ),
        on_disk=f"{FOR_NOBODY}; touch data/report",
        add=add("reports", 112, program("reports", 8112))
        + create(
            "reports",
            "job --type scheduled_job 'schedule=* * * * *' command_line=/usr/local/bin/report "
            "user=nobody --depends-on server",
        )
        + create(
            "reports",
            "reader --type generic_application 'command_line=/bin/busybox httpd -f -p 8212 -h /srv/reports/data' "
            "user=nobody --depends-on disk",
        ),
        client=Published(Web(address(112), 8112), Web(address(112), 8212, "/report"), delay_s=150.0),
    ),
    Service(
        name="exports",
        covers=("nfs_share", "shares.md"),
        on_disk="install -d -m 777 public",
        add=add("exports", 113, f"--share /srv/exports/public clients=10.77.9.0/24 {disk('exports')}"),
        client=Nfs(address(113), "/srv/exports/public"),
    ),
    Service(
        name="office",
        covers=("samba_share",),
        setup="useradd --no-log-init --uid 4321 ann; echo ann=word >/root/share.users",
        on_disk="install -d -o ann public",
        add=add("office", 114, f"--smb /srv/office/public --secret-file users=/root/share.users {disk('office')}"),
        client=clients.smb(f"//{address(114)}/office", "ann%word"),
    ),
    Service(
        name="named",
        covers=("network_name", "names.md", "addresses.md"),
        setup=f"printf %s {KEY} >/root/quorate.key",
        boot="ip address add 10.77.1$NUMBER.1/24 dev net-client",
        outside=write("/run/zone/named.conf", NAME_SERVER)
        + write("/run/zone/zone", ZONE)
        + "for n in 1 2; do ip address add 10.77.1$n.254/24 dev net-client; done; named -n 1 -c /run/zone/named.conf",
        on_disk=FOR_NOBODY,
        add=f"""quorate add named {program("named", 8115)} {PLACES} --no-start
            quorate resource create north --group named --type ip_address address=10.77.11.7
            quorate resource create south --group named --type ip_address address=10.77.12.7
            quorate resource set named/server --depends-on '[disk] and ([north] or [south])'
            """
        + create(
            "named",
            "www --type network_name --depends-on '[north] or [south]' name=www.example.test address=10.77.11.7 "
            f"other_addresses=10.77.12.7 server={CLIENT} key_name=quorate --secret-file key=/root/quorate.key",
        ),
        client=Web(partial(clients.by_name, "www.example.test"), 8115),
    ),
    Service(
        name="clouded",
        covers=("cloud_address", "cloud.md"),
        setup=write("/usr/local/sbin/move-address", CLOUD),
        on_disk=FOR_NOBODY,
        add=f"quorate add clouded {program('clouded', 8116)} --address 203.0.113.80 {PLACES} "
        "--cloud command --cloud-command /usr/local/sbin/move-address",
        client=Web(partial(clients.by_cloud, "203.0.113.80"), 8116),
    ),
    Service(
        name="routed",
        covers=("bgp.md",),
        boot=f"echo {shlex.quote(BIRD)} | sed s/NUMBER/$NUMBER/ >/etc/bird/bird.conf; systemctl start bird",
        outside=write("/run/bird.conf", ROUTER) + "bird -c /run/bird.conf -s /run/bird.socket",
        on_disk=FOR_NOBODY,
        add=f"quorate add routed {program('routed', 8117)} --address 192.0.2.80 --mode routed {PLACES}",
        client=Web("192.0.2.80", 8117),
    ),
    Service(
        name="keys",
        covers=("use-the-cluster-from-a-program.md",),
        add=add("keys", 118, f"--program '{LEDGER} 8118' user=nobody"),
        client=Web(address(118), 8118),
    ),
    Service(
        name="saved",
        covers=("checkpoints.md",),
        setup="install -d -o nobody /srv/saved/data",
        add=add("saved", 119, f"--program '{ledger('saved', 8119)}' user=nobody --no-start")
        + "quorate resource checkpoints --add saved/server /srv/saved/data; quorate group start saved --wait",
        client=Web(address(119), 8119),
        may_lose_s=3.0,
    ),
    Service(
        name="rooted",
        covers=(),
        setup=f"install -d -o nobody /srv/rooted/data; {unit('rooted', 8120)}",
        add=add("rooted", 120, "--unit rooted"),
        client=Web(address(120), 8120),
        reasons={MOVE: "/srv/rooted/data/numbers", STALE_NODE: "/srv/rooted/data/numbers"},
    ),
    refused("local-unit", "--unit redis-server", ON_OWN_DISK),
    refused(
        "volatile",
        "--type ocf-replicated:heartbeat:redis config=/etc/redis/redis.conf port=6380",
        "redis_not_durable",
    ),
    refused("local-agent", "--agent heartbeat:mysql", ON_OWN_DISK),
    refused("local-box", "--container localhost/box:1.4 volumes=/srv/image:/data", ON_OWN_DISK, setup=IMAGE),
    refused(
        "local-guest",
        "--vm /etc/local-guest.xml",
        ON_OWN_DISK,
        setup=write("/etc/local-guest.xml", MACHINE.format(name="local-guest", file="/srv/local.img")),
    ),
    refused("local-exports", "--share /srv/local clients=10.77.9.0/24 port=2050", "disk", setup="mkdir -p /srv/local"),
    refused("local-office", "--smb /srv/local guests=true port=446", "disk", setup="mkdir -p /srv/local"),
)

SHOWN_ELSEWHERE: Final = {
    "test_acknowledged_changes.py::test_redis_loses_at_most_its_last_seconds": ("redis", "redis.md"),
    "test_acknowledged_changes.py::test_only_copy_of_commits_stays_until_a_person_discards_it": (
        "postgresql",
        "replicated-databases.md",
    ),
    "test_database_restores.py::test_replicas_follow_a_restore_also_one_that_was_down_with_newer_data": (
        "postgresql-backups.md",
    ),
    "test_second_site_recipe.py::test_south_takes_over_by_hand_and_gives_the_database_back": ("second-site.md",),
    "test_cluster_address.py::test_client_of_the_cluster_address_reaches_another_node_after_a_cut": (
        "cluster-address.md",
    ),
    "virtual/test_replicated_disk_failures.py::test_no_acknowledged_block_is_lost_and_nobody_has_to_act": (
        "replicated_disk",
    ),
    "virtual/test_replicated_disk_recipes.py::"
    "test_mariadb_and_the_nfs_server_lose_nothing_with_the_power_of_their_node": ("replicated-disk.md",),
    # The kernel of a test machine may have no device mapper.
    "virtual/test_storage_network.py::test_group_moves_after_a_power_loss_and_the_boot_activates_no_volume": (
        "lvm_volume_group",
    ),
}
"""The tests in tests/lab for what needs its own kernel, or its own history."""
