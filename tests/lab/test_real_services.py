"""The promises with real units and real agents, on three machines with systemd.

Each test removes its group, and leaves all nodes up. Only the last one evicts a node.
"""

from __future__ import annotations

import contextlib
import os
import shlex
import signal
from collections.abc import Iterator
from functools import partial

import pytest
from in_soak import first, variant
from promises import check_one_owner
from real_nodes.made_labs import node_states, quorate, quorate_output, shown, voters_up, with_systemd
from real_nodes.process_watch import can_run
from real_nodes.silences import frozen_by_a_silence
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.scenario import Scenario

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.timeout(240),
    pytest.mark.needs("systemd", "ocf", "nginx", "postgresql", "procps", "psmisc"),
]

TIMEOUT_S = 60.0
NODES = (1, 2, 3)
SU_SCRIPT = """#!/bin/sh
case $1 in
  start) su - nobody -s /bin/sh -c 'setsid sleep 86431 >/dev/null 2>&1 &' ;;
  stop) pkill -xf 'sleep 86431'; true ;;
  status) pgrep -xf 'sleep 86431' || exit 3 ;;
esac
"""
"""Starts its service as many agents do. `su -` asks systemd for a login session, with a cgroup of its own."""


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    """Three nodes with systemd, which form a cluster."""
    with with_systemd("services", 3) as made:
        made.bootstrap(lambda _: None).bring_up()
        Scenario(made, print).allow_repeated_failures()  # the same nodes fail many times within minutes
        yield made


def shell(lab: Lab, node: int, command: str) -> str:
    """Run a command on a machine. Return all that it prints."""
    done = backends.run(lab.backend, lab.machine(node), ("sh", "-c", command), timeout_s=TIMEOUT_S, capture=True)
    return (done.stdout + done.stderr).strip()


def install(lab: Lab, files: dict[str, str]) -> None:
    """Write executable files on all machines. A name without a directory is a unit."""
    paths = {name if "/" in name else f"/etc/systemd/system/{name}": text for name, text in files.items()}
    writes = "; ".join(f"printf %s {shlex.quote(text)} >{path}; chmod +x {path}" for path, text in paths.items())
    for node in NODES:
        assert shell(lab, node, f"{writes}; sync -f /; systemctl daemon-reload") == ""


def where(lab: Lab, condition: str, nodes: tuple[int, ...] = NODES) -> list[int]:
    """Return the machines on which a command succeeds."""
    return [node for node in nodes if shell(lab, node, f"({condition}) >/dev/null 2>&1 && echo yes") == "yes"]


def check_only_on(lab: Lab, node: int, condition: str) -> None:
    """Check that something of a group is on its owner, and nowhere else."""
    found = where(lab, condition)
    check_one_owner([f"{condition}: on node{other}, beside node{node}" for other in found if other != node])
    assert found == [node]


def cluster(lab: Lab, words: str, on: int = 1) -> str:
    return quorate_output(lab, on, *shlex.split(words))


def problems(lab: Lab) -> dict[str, str]:
    return {one["code"]: one["what"] for one in shown(lab, "status")["problems"]}


def until_whole(lab: Lab) -> None:
    until(
        "all nodes are up and vote",
        lambda: len(voters_up(lab)) == 3 and set(node_states(lab).values()) == {"up"},
        TIMEOUT_S,
    )


@contextlib.contextmanager
def group(lab: Lab, *resources: str) -> Iterator[None]:
    """Run the group `g` on node3. Each resource is given as the words after `resource create`."""
    until_whole(lab)
    cluster(lab, "group create g --preferred node3")
    try:
        for words in resources:
            cluster(lab, f"resource create {words} --group g")
        cluster(lab, "group start g --wait")
        yield
    finally:
        lab.heal()
        if not lab.backend.is_on(lab.machine(3)):
            lab.power_on(3)
        cluster(lab, "group stop g --wait")
        cluster(lab, "group delete g --force")


# ---------------------------------------------------------------- units


@variant
def test_failed_start_shows_its_error_and_a_running_unit_is_adopted(lab: Lab) -> None:
    prints = "sh -c 'echo version 1; echo path /bin; echo cannot open app.conf; echo version 1; sleep 0.3; exit 1'"
    install(
        lab,
        {
            "early.service": f"[Service]\nExecStartPre={prints}\nExecStart=sleep 86432\n",
            "late.service": f"[Service]\nExecStart={prints}\n",
            "absent.service": "[Service]\nUser=nobody-here\nExecStart=sleep 86432\n",
            "running.service": "[Service]\nExecStart=sleep 86433\n",
        },
    )
    until_whole(lab)
    for unit, error in (("early", "cannot open app"), ("late", "cannot open app"), ("absent", "Failed at step USER")):
        cluster(lab, f"add {unit} --unit {unit} --no-start")
        cluster(lab, f"group start {unit}")
        shows = partial(shows_error, lab, f"{unit}/server", error)
        until(f"the error of {unit} is shown", shows, TIMEOUT_S)
        cluster(lab, f"remove {unit} --yes")
    main_pid = "systemctl start running; systemctl show running --property MainPID"
    before = [shell(lab, node, main_pid) for node in NODES]
    cluster(lab, "add running --unit running --instances all")
    assert [shell(lab, node, main_pid) for node in NODES] == before
    cluster(lab, "remove running --yes")
    assert where(lab, "pgrep -xf 'sleep 86433'") == []
    assert lab.execute(1, ("sh", "-c", "kill -STOP $$; exit 7")) == 7, "systemd stops all processes at a reboot"
    policy = shell(lab, 1, "chrt --pid $(systemctl show quorate --property MainPID --value)")
    is_warned = "validation_no_realtime_priority at node.node1" in quorate(lab, 1, "validate").stdout
    assert is_warned == ("SCHED_OTHER" in policy), policy


def shows_error(lab: Lab, resource: str, error: str) -> bool:
    return error in str(shown(lab, "resource", "show", resource)).partition("it printed: ")[2]


@variant
def test_postgresql_of_debian_is_refused_as_umbrella_and_moves_as_its_real_unit(lab: Lab) -> None:
    version = shell(lab, 1, "ls /usr/lib/postgresql")
    for node in NODES:
        fresh = f"pg_dropcluster {version} main; pg_createcluster {version} main -- --no-sync"
        shell(
            lab,
            node,
            f"{fresh}; systemctl daemon-reload; systemctl start postgresql",
        )
    assert where(lab, "pg_isready") == [1, 2, 3]
    with group(lab, f"db --type systemd:postgresql@{version}-main disposable_paths=/var/lib/postgresql"):
        refused = quorate(lab, 1, "resource", "create", "pg", "--group", "g", "--type", "systemd:postgresql")
        assert f"only starts other units; use systemd:postgresql@{version}-main" in " ".join(refused.stderr.split())
        assert refused.returncode == 2
        cluster(lab, "group move g --to node2 --wait")
        shell(lab, 1, "systemctl restart postgresql")  # as an upgrade of the package does
        check_only_on(lab, 2, "pg_isready")


@variant
def test_unit_in_a_cgroup_with_an_escaped_name_is_killed_by_the_cluster(lab: Lab) -> None:
    unit = "[Service]\nSlice=io-heavy.slice\nKillMode=none\nExecStart=sleep 86434\n"
    install(lab, {"io.example.shop.service": unit})
    with group(lab, "shop --type systemd:io.example.shop"):
        cluster(lab, "group move g --to node2 --wait")
        check_only_on(lab, 2, "pgrep -xf 'sleep 86434'")


@variant
def test_one_time_unit_requires_a_proof_and_is_stopped_when_the_lease_ends(lab: Lab) -> None:
    unit = "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=touch /run/tunnel\nExecStop=rm /run/tunnel\n"
    install(lab, {"tunnel.service": unit})
    with group(lab, "tunnel --type systemd:tunnel"):
        assert "because it stays active without a process" in problems(lab)["unit_requires_proof"]
        lab.partition(3, "others")
        until(
            "the unit has stopped on the node that is cut off",
            lambda: where(lab, "test -e /run/tunnel") == [],
            TIMEOUT_S,
        )
        until("the group waits for a proof", lambda: "required_proof_missing" in problems(lab), TIMEOUT_S)
        lab.heal()
        until("the group runs again, without a reboot", lambda: len(where(lab, "test -e /run/tunnel")) == 1, TIMEOUT_S)

        (owner,) = where(lab, "test -e /run/tunnel")
        no_restart = "mkdir -p /run/systemd/system/quorate.service.d; printf '[Service]\\nRestart=no\\n'"
        settings = "/run/systemd/system/quorate.service.d/once.conf"
        shell(lab, owner, f"{no_restart} >{settings}; systemctl daemon-reload; systemctl kill -s KILL quorate")
        until("systemd alone has stopped the unit", lambda: where(lab, "test -e /run/tunnel") == [], TIMEOUT_S)
        shell(lab, owner, f"rm {settings}; systemctl daemon-reload; systemctl start quorate")
        until_whole(lab)


@variant
def test_group_stays_if_the_stop_command_of_its_one_time_unit_fails(lab: Lab) -> None:
    install(
        lab,
        {"stuck.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=touch /run/stuck\nExecStop=false\n"},
    )
    with group(lab, "stuck --type systemd:stuck"):
        cluster(lab, "group move g --to node2")
        until("the status names the stop", lambda: "resource_does_not_stop" in problems(lab), TIMEOUT_S)
        assert "systemctl reset-failed stuck.service" in problems(lab)["resource_does_not_stop"]
        check_only_on(lab, 3, "test -e /run/stuck")
        shell(lab, 2, "sed -i s/false/true/ /etc/systemd/system/stuck.service; systemctl daemon-reload")
        shell(lab, 3, "rm /run/stuck; systemctl reset-failed stuck")
        until("the move ends", lambda: where(lab, "test -e /run/stuck") == [2], TIMEOUT_S)


@variant
def test_unit_that_does_not_stop_keeps_no_other_unit_from_being_controlled(lab: Lab) -> None:
    waits = "ExecStop=sh -c 'while test -e /run/hold; do sleep 0.2; done'\nTimeoutStopSec=infinity\n"
    unit = "[Service]\nExecStart=sleep 86426\n"
    install(lab, {"slow.service": unit + waits, "other.service": unit})
    shell(lab, 1, "touch /run/hold; systemctl start slow other")
    until_whole(lab)
    try:
        for words in ("group create s --preferred node3", "resource create slow --type systemd:slow --group s"):
            cluster(lab, words)
        cluster(lab, "group start s")
        until("node1 stops the unit", lambda: shell(lab, 1, "systemctl is-active slow") == "deactivating", TIMEOUT_S)
        with group(lab, "other --type systemd:other"):
            check_only_on(lab, 3, "systemctl is-active other")
            check_one_owner(where(lab, "systemctl is-active slow", (2, 3)))
    finally:
        shell(lab, 1, "rm /run/hold")
    until("the group starts after the stop", lambda: where(lab, "systemctl is-active slow") == [3], TIMEOUT_S)
    cluster(lab, "group stop s --wait")
    cluster(lab, "group delete s --force")


@pytest.mark.shows("systemd:")
def test_socket_and_companion_of_a_unit_move_with_it_and_start_nowhere_else(lab: Lab) -> None:
    enabled = "[Install]\nWantedBy=multi-user.target\n"
    units = {
        "shop.service": f"[Unit]\nWants=shop-worker.service\n[Service]\nExecStart=sleep 86421\n{enabled}",
        "shop-worker.service": "[Unit]\nPartOf=shop.service\n[Service]\nExecStart=sleep 86422\n",
        "shop.socket": f"[Socket]\nListenStream=8421\n{enabled}",
    }
    install(lab, units)
    for node in NODES:
        shell(lab, node, "systemctl enable --now shop.socket shop")
    with group(lab, "shop --type systemd:shop"):
        cluster(lab, "group move g --to node2 --wait")
        shell(lab, 1, "systemctl start shop.socket shop")  # as the next boot does
        for name in units:
            check_only_on(lab, 2, f"systemctl is-active {name}")
    for node in NODES:
        shell(lab, node, "systemctl disable shop.socket shop")


def test_neither_su_in_a_script_nor_a_later_settings_file_lets_a_unit_outlive_the_lease(lab: Lab) -> None:
    for node in NODES:
        shell(lab, node, "mkdir /etc/systemd/system/legacy.service.d")
    files = {
        "/usr/local/bin/legacy": "#!/bin/sh\nexec su - nobody -s /bin/sh -c 'exec sleep 86425'\n",
        "legacy.service": "[Service]\nExecStart=/usr/local/bin/legacy\n",
        "/etc/systemd/system/legacy.service.d/zz.conf": "[Unit]\nConditionPathExists=\n[Service]\nRestart=always\n",
    }
    install(lab, files)
    with group(lab, "legacy --type systemd:legacy"):
        shell(lab, 1, "systemctl start legacy")
        check_only_on(lab, 3, "systemctl is-active legacy")
        until("the program runs", lambda: where(lab, "pgrep -xf 'sleep 86425'") == [3], TIMEOUT_S)
        lab.partition(3, "others")
        until("another node runs it", lambda: bool(where(lab, "pgrep -xf 'sleep 86425'", (1, 2))), TIMEOUT_S)
        check_one_owner([pid for pid in processes(lab, b"sleep\x0086425") if can_run(pid)])
        lab.heal()
        until("it has stopped on node3", lambda: not processes(lab, b"sleep\x0086425"), TIMEOUT_S)
        check_one_owner(where(lab, "systemctl is-active legacy", (3,)))


@variant
def test_unit_agent_script_and_job_keep_their_processes_during_a_network_outage(lab: Lab) -> None:
    unit = "[Service]\nExecStart=sleep 86427\nRestart=always\n"
    install(lab, {"calm.service": unit, "/usr/local/bin/with-su": SU_SCRIPT})
    short = "--is-alive-poll-interval-ms 200"
    with group(
        lab,
        f"calm --type systemd:calm {short}",
        f"web --type ocf:heartbeat:nginx --set configfile=/etc/nginx/nginx.conf {short}",
        f"daemon --type generic_script --set script=/usr/local/bin/with-su --set user=root {short}",
        "job --type scheduled_job --set 'schedule=0 0 29 2 *' --set command_line=/bin/true --set user=nobody",
    ):
        kept = processes(lab, b"sleep\x0086427", b"nginx: ", b"sleep\x0086431")
        with frozen_by_a_silence(lab, kept, 5.0):
            shell(lab, 3, "systemctl daemon-reload")  # as an upgrade of any package does
        until(
            "the incident is recorded", lambda: "none was restarted" in str(shown(lab, "incident", "show")), TIMEOUT_S
        )
        assert all(map(can_run, kept))
        assert {(one["state"], one["restarts"]) for one in shown(lab, "resource", "list")["resources"]} == {
            ("online", 0)
        }
        left = "/sys/fs/cgroup/system.slice/calm.service"  # as after a kill during a suspension
        assert shell(lab, 2, f"mkdir -p {left}; echo 1 >{left}/cgroup.freeze") == ""
        cluster(lab, "group move g --to node2 --wait")
        assert not any(map(can_run, kept))
        until("the unit runs", lambda: where(lab, "pgrep -xf 'sleep 86427'") == [2], TIMEOUT_S)


CRASHED = {
    "unit": "--type systemd:nginx",
    "agent": "--type ocf:heartbeat:nginx --set configfile=/etc/nginx/nginx.conf",
    "script": "--type generic_script --set script=/usr/local/bin/with-su --set user=root",
}


@pytest.mark.parametrize("kind", first(1, list(CRASHED)))
def test_crash_drill_kills_the_program_and_the_resource_runs_again(lab: Lab, kind: str) -> None:
    install(lab, {"/usr/local/bin/with-su": SU_SCRIPT})
    find = "pgrep -xf 'nginx: master.*|sleep 86431'"
    with group(lab, f"server {CRASHED[kind]}"):
        before = shell(lab, 3, find)
        cluster(lab, "drill crash server --wait")
        assert shell(lab, 3, find) not in {"", before}


@pytest.mark.soak
def test_unit_with_a_systemd_watchdog_is_killed_in_a_network_outage_and_starts_again(lab: Lab) -> None:
    install(lab, {"watched.service": "[Service]\nExecStart=sleep 86428\nWatchdogSec=600\n"})
    with group(lab, "watched --type systemd:watched"):
        lab.partition_all()
        until("the unit is killed", lambda: not processes(lab, b"sleep\x0086428"), TIMEOUT_S)
        lab.heal()
        until("the unit runs again", lambda: len(where(lab, "systemctl is-active watched")) == 1, TIMEOUT_S)


@pytest.mark.soak
def test_unit_runs_on_while_systemd_replaces_itself_and_fails_if_its_clean_up_hangs(lab: Lab) -> None:
    program = """sh -c '(trap "" TERM; exec sleep 86424) & exec sleep 86423'"""
    stop = "pkill -9 -xf 'sleep 86424' -P $MAINPID"
    install(lab, {"tough.service": f"[Service]\nExecStart={program}\nExecStop=-{stop}\nTimeoutStopSec=infinity\n"})
    with group(lab, "tough --type systemd:tough --is-alive-poll-interval-ms 20"):
        before = shell(lab, 3, "pgrep -xf 'sleep 86423'")
        shell(lab, 3, "for n in $(seq 15); do systemctl daemon-reexec; done")
        assert shell(lab, 3, "pgrep -xf 'sleep 86423'") == before
        shell(lab, 3, f"kill -9 {before}")
        until("the unit runs again", lambda: shell(lab, 3, "pgrep -xf 'sleep 86423'") not in {"", before}, TIMEOUT_S)
        assert shell(lab, 3, "pgrep -cxf 'sleep 86424'") == "1"


# ---------------------------------------------------------------- agents, scripts and checks


@variant
def test_agent_writes_a_true_pid_file_and_a_check_sees_the_machine(lab: Lab) -> None:
    check = "--health-check 'command:/usr/bin/killall -0 systemd-journald' --health-check-user root"
    with group(lab, f"web --type ocf:heartbeat:nginx --set configfile=/etc/nginx/nginx.conf {check}"):
        master = shell(lab, 3, "cat /run/nginx.pid")
        assert shell(lab, 3, "pgrep -f '^nginx: master'") == master
        shell(lab, 3, "mv /var/log/nginx/access.log /tmp; nginx -s reopen")  # as logrotate does
        until("nginx has a new log", lambda: where(lab, "test -e /var/log/nginx/access.log", (3,)) == [3], TIMEOUT_S)
        assert "signal process started" in shell(lab, 3, "nginx -s reload; tail /var/log/nginx/error.log")
        assert not [code for code in problems(lab) if "health" in code]


@variant
def test_pg_ctl_finds_the_server_of_the_type_postgresql(lab: Lab) -> None:
    values = "--set data_directory=/var/lib/postgresql/own --set port=5440"
    with group(lab, f"db --type postgresql {values} --possible-owner node3"):
        status = shell(
            lab, 3, "runuser -u postgres -- /usr/lib/postgresql/*/bin/pg_ctl status -D /var/lib/postgresql/own"
        )
        assert f"server is running (PID: {shell(lab, 3, 'pgrep -o -x postgres')})" in status


def processes(lab: Lab, *words: bytes) -> list[int]:
    """Return the processes of node3 whose command line begins with one of these words, as this computer sees them."""
    found = []
    for pid in lab.backend.processes(lab.machine(3)):
        with contextlib.suppress(OSError), open(f"/proc/{pid}/cmdline", "rb") as file:  # noqa: PTH123 - no path of ours
            line = file.read()
            found += [pid] if any(word in line for word in words) else []
    return found


SENTINEL, HOST, HELPER, GUARD = b"node.sentinel", b"quorate.resource_host", b"process.helper", b"quorate-sandbox"
KILL, STOP = signal.SIGKILL, signal.SIGSTOP


@variant
@pytest.mark.parametrize(
    "signals",
    [
        pytest.param({SENTINEL: KILL, HOST: KILL, HELPER: KILL, GUARD: KILL}, id="systemd"),
        pytest.param({SENTINEL: STOP, HELPER: KILL, HOST: KILL}, id="guard"),
        pytest.param({GUARD: KILL, HELPER: KILL, HOST: KILL}, id="sentinel"),
        pytest.param({SENTINEL: STOP, HOST: STOP, GUARD: STOP}, id="helper", marks=pytest.mark.soak),
        pytest.param({SENTINEL: STOP, HELPER: STOP, GUARD: STOP}, id="host", marks=pytest.mark.soak),
    ],
)
def test_service_that_was_started_with_su_is_stopped_by_one_survivor(lab: Lab, signals: dict[bytes, int]) -> None:
    install(lab, {"/usr/local/bin/with-su": SU_SCRIPT})
    assert "session-" in shell(lab, 3, "systemd-run -qP su - nobody -s /bin/sh -c 'cat /proc/self/cgroup'")
    with group(lab, "daemon --type generic_script --set script=/usr/local/bin/with-su --set user=root"):
        assert "/quorate.service/" in shell(lab, 3, "cat /proc/$(pgrep -xf 'sleep 86431')/cgroup")
        (daemon,) = processes(lab, b"sleep\x0086431")
        targets = {pid: number for word, number in signals.items() for pid in processes(lab, word)}
        assert all(processes(lab, word) for word in signals)
        for pid in targets:
            os.kill(pid, STOP)  # so that none of them reacts to the end of another one
        for pid, number in targets.items():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        try:
            until(
                "the daemon runs anew",
                lambda: (
                    bool(where(lab, "pgrep -xf 'sleep 86431'", (1, 2)))
                    or bool(set(processes(lab, b"sleep\x0086431")) - {daemon})
                ),
                TIMEOUT_S,
            )
            check_one_owner({daemon}.intersection(processes(lab, b"sleep\x0086431")))
        finally:
            for pid in targets:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGCONT)


@variant
def test_node_that_returns_stops_what_its_agents_have_left_and_reports_the_rest(lab: Lab) -> None:
    link = "test -L /etc/expire"
    with group(lab, "link --type ocf:heartbeat:symlink --set link=/etc/expire --set target=/etc/hostname"):
        shell(lab, 3, "sync /etc")  # the agent does not, and the link must survive
        lab.power_off(3)
        until("node3 is down", lambda: node_states(lab).get("node3") == "down", TIMEOUT_S)
        cluster(lab, "group set g preferred_owners=node1")  # so that the group does not return
        cluster(lab, "node confirm-off node3 --yes")
        until("the group has moved", lambda: len(where(lab, link, (1, 2))) == 1, TIMEOUT_S)
        cluster(lab, "group maintenance g --reason repair")
        lab.power_on(3)
        until(
            "the link is reported", lambda: "on node3" in problems(lab).get("resource_found_elsewhere", ""), TIMEOUT_S
        )
        assert where(lab, link, (3,)) == [3], "nothing is stopped during maintenance"
        cluster(lab, "group maintenance g --off")
        until("the link is removed", lambda: where(lab, link, (3,)) == [], TIMEOUT_S)
        until("the report ends", lambda: "resource_found_elsewhere" not in problems(lab), TIMEOUT_S)

        shell(lab, 3, "ln -s /etc/hostname /etc/by-hand")
        values = "--set link=/etc/by-hand --set target=/etc/hostname"
        cluster(lab, f"resource create other --group g --type ocf:heartbeat:symlink {values}")
        until("the link is reported", lambda: "other" in problems(lab).get("resource_found_elsewhere", ""), TIMEOUT_S)
        assert where(lab, "test -L /etc/by-hand", (3,)) == [3], "the cluster has not made this link"


@pytest.mark.parametrize("is_upgraded", [False, True])
def test_group_of_an_agent_moves_only_after_its_stop_if_its_resource_host_dies(lab: Lab, *, is_upgraded: bool) -> None:
    words = "link --type ocf:heartbeat:symlink --set link=/etc/crash --set target=/etc/hostname --restart-threshold 0"
    with group(lab, words):
        if is_upgraded:  # the host then restarts under another name
            cluster(lab, "node upgrade node3 --wait")
            assert shell(lab, 3, "kill -KILL $(cat /run/quorate/hosts/own-former-1.pid) && echo done") == "done"
        else:
            lab.kill(3, ["host"])
        until("the group has moved", lambda: bool(where(lab, "test -L /etc/crash", (1, 2))), TIMEOUT_S)
        check_one_owner(where(lab, "test -L /etc/crash", (3,)))


def test_evicted_machine_does_not_start_the_service_of_the_cluster_at_boot(lab: Lab) -> None:
    install(lab, {"queue.service": "[Service]\nExecStart=sleep 86441\n[Install]\nWantedBy=multi-user.target\n"})
    shell(lab, 2, "systemctl enable queue; sync -f /")
    with group(lab, "queue --type systemd:queue"):
        evicted = quorate(lab, 1, "node", "evict", "node2", "--wait")
        assert "node2 will not start queue.service" in evicted.stdout + evicted.stderr
        until("node2 has left", lambda: where(lab, "test -e /var/lib/quorate/identity.json", (2,)) == [], TIMEOUT_S)
        lab.power_off(2)
        lab.power_on(2, None)
        check_only_on(lab, 3, "systemctl is-active queue")
        state = " ".join(shell(lab, 2, "quorate node state").split())
        shell(lab, 2, f"{state.partition('should run here:')[2].replace('sudo', '')}; systemctl start queue")
        assert shell(lab, 2, "systemctl is-active queue") == "active"
