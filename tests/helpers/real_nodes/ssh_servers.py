"""Let root on one lab machine log in to all machines of a lab with systemd."""

from __future__ import annotations

from real_nodes.built_packages import execute

from quorate.lab.cluster import Lab


def allow_logins(lab: Lab, source: int) -> None:
    """Name the machines n1, n2 and so on, and let root on the machine `source` log in to all without a prompt."""
    machines = lab.plan.node_machines
    hosts = "".join(f"{one.networks[0].address(one.host)} n{one.number}\n" for one in machines)
    execute(lab, source, "mkdir -p /root/.ssh; rm -f /root/.ssh/id_ed25519*")
    key = execute(lab, source, "cd /root/.ssh; ssh-keygen -qt ed25519 -N '' -f id_ed25519; cat id_ed25519.pub")
    execute(lab, source, "echo StrictHostKeyChecking accept-new >/root/.ssh/config; rm -f /root/.ssh/known_hosts")
    for number in (one.number for one in machines):
        execute(
            lab, number, f"hostname n{number}; hostname >/etc/hostname; echo '127.0.0.1 localhost\n{hosts}' >/etc/hosts"
        )
        execute(lab, number, f"mkdir -p /root/.ssh; echo '{key}' >/root/.ssh/authorized_keys")
        execute(lab, number, "systemctl enable --now ssh")
