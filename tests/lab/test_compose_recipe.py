"""Real containers in a cluster: the page about a Compose application, and a cloned container.

They go through a crash, a move, a power loss and a restart policy.
"""

from __future__ import annotations

import re
import shlex

import pytest
from real_nodes.built_packages import execute
from real_nodes.day_two import PAGES, TIMEOUT_S, WEB, of_page, power_switch, run
from real_nodes.made_labs import shown, sync_disk, voters_up, with_systemd
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.power_switch import FENCE_AGENT_NAME

pytestmark = [
    pytest.mark.soak,
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.needs("systemd", "podman", "compose", "curl"),
]

NODES = (1, 2, 3)
COMPOSE, UNIT = re.findall(r"```\w+\n(.*?)```", (PAGES / "compose.md").read_text(), re.DOTALL)
PREPARATION = f"""set -e; mkdir -p /srv/shop /srv/image/bin /etc/containers; cd /srv/image
printf '[storage]\\ndriver="vfs"\\nrunroot="/run/podman"\\ngraphroot="/srv/images"\\n' >/etc/containers/storage.conf
printf '[containers]\\ncgroups="disabled"\\ndefault_ulimits=["nofile=1024:1024", "nproc=1024:1024"]\\n' \
  >/etc/containers/containers.conf
cp /bin/busybox bin; echo NODE >index.html
import() {{ tar -c . | podman import -q --change "CMD /bin/busybox $2" --change STOPSIGNAL=9 - example.com/$1:1.4; }}
ln -sf busybox bin/sh; import shop 'httpd -f -p 8080'; import worker 'sleep 86395'
printf %s {shlex.quote(COMPOSE)} >/srv/shop/compose.yaml
printf %s {shlex.quote(UNIT)} >/etc/systemd/system/shop.service
systemctl daemon-reload"""
"""A machine of the lab may lack the rights to raise limits and to load BPF programs, which Podman does by default."""


def responding(lab: Lab) -> int:
    """Return the number of the node that responds to the client, or 0."""
    words = ("curl", "-sfm", "2", f"http://{WEB}:8080/")
    return int(backends.run(lab.backend, lab.machine("client"), words, capture=True).stdout or 0)


def with_containers(lab: Lab) -> list[int]:
    running = (node for node in NODES if lab.backend.is_on(lab.machine(node)))
    return [node for node in running if execute(lab, node, "pgrep -x busybox || :")]


def form_cluster(lab: Lab) -> None:
    for node in NODES:
        execute(lab, node, PREPARATION.replace("NODE", str(node)))
        sync_disk(lab, node)
    lab.bootstrap(lambda _: None).bring_up()
    until("all nodes vote", lambda: len(voters_up(lab)) == 3, TIMEOUT_S)


def test_cloned_container_has_two_instances_after_a_crash_and_after_a_power_loss() -> None:
    with with_systemd("containers", 3) as lab:
        form_cluster(lab)
        run(lab, f"quorate add shop --container example.com/shop:1.4 --instances 2 --address {WEB}/24")
        until("two instances run, and one responds", lambda: len(with_containers(lab)) == 2 and responding(lab) > 0)
        execute(lab, responding(lab), "pkill -KILL -x busybox")
        until("two run again", lambda: len(with_containers(lab)) == 2 and responding(lab) > 0, TIMEOUT_S)

        lab.power_off(lost := responding(lab))
        others = [node for node in NODES if node != lost]
        until("the others serve", lambda: with_containers(lab) == others and responding(lab) in others, TIMEOUT_S)


def test_application_runs_on_one_node_at_a_time() -> None:
    with with_systemd("compose", 3) as lab, power_switch(lab):
        form_cluster(lab)
        plugs = " ".join(f"--node node{node}=node{node}" for node in NODES)
        run(lab, f"quorate fence create power --agent {FENCE_AGENT_NAME} {plugs}")
        run(lab, of_page("compose.md", "add shop").replace("192.0.2.84", WEB))
        run(lab, of_page("compose.md", "resource set"))
        first = responding(lab)
        assert with_containers(lab) == [first]

        execute(lab, first, "pkill -KILL -f '^/bin/busybox httpd'")
        until("it has restarted", lambda: shown(lab, "resource", "show", "shop/server")["restarts"] == 1, TIMEOUT_S)
        until("it responds again", lambda: responding(lab) == first, TIMEOUT_S)

        run(lab, of_page("compose.md", "group move"))
        until("another node responds", lambda: responding(lab) not in {0, first}, TIMEOUT_S)
        second = responding(lab)
        assert with_containers(lab) == [second]

        sync_disk(lab, second)  # so that Podman still knows the containers after the power loss
        lab.power_off(second)
        until("it has failed over", lambda: responding(lab) not in {0, second}, TIMEOUT_S)
        if not lab.backend.is_on(lab.machine(second)):
            lab.power_on(second)
        until("the node is back", lambda: len(voters_up(lab)) == 3, TIMEOUT_S)
        assert with_containers(lab) == [responding(lab)]
        run(lab, f"quorate group move shop --to node{second} --wait --force")
        assert with_containers(lab) == [second]

        execute(lab, second, "echo '    restart: always' >>/srv/shop/compose.yaml")
        assert f"could not start on node{second}" in run(lab, "quorate group restart shop --wait", status=1)
        assert "restart: always" in execute(lab, second, "journalctl -u shop")
