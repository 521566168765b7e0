"""What fails a demo, and what does not. The records of the client and the logs of the nodes are made up."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, field
from types import SimpleNamespace

import pytest

from quorate.demo.__main__ import ThreeNodeDemo
from quorate.demo.client import Client
from quorate.demo.services import NGINX_SERVICE, SERVICES, ServicesDemo
from quorate.demo.two_nodes import TwoNodeDemo
from quorate.lab.outages import Probe
from quorate.lab.plan import LabError
from quorate.lab.scenario import Scenario
from quorate.runtime.clock import boot_time_s

END_MS = 1_000_000
"""Each record reaches this far into the future, so nothing has to wait."""


def served(begin, end, node="node1", latency=1.0):
    return [Probe(sent, "ok", latency, node) for sent in range(begin, end, 10)]


def failed(begin, end, result="ECONNREFUSED"):
    return [Probe(sent, result, 1.0) for sent in range(begin, end, 10)]


def steady():
    return [*served(-100, 500), *served(END_MS, END_MS + 10)]


def failover(length_ms):
    after = served(length_ms, length_ms + 100, "node2") + served(END_MS, END_MS + 10, "node2")
    return served(-100, 10) + failed(10, length_ms) + after


@dataclass
class Effects:
    """What a step does. The times of the probes count from its beginning. Other groups than these are steady."""

    probes: dict[str, list[Probe]] = field(default_factory=dict)
    events: list[tuple[str, str]] = field(default_factory=list)
    servers: dict[str, set[int]] = field(default_factory=lambda: {"node1": {7}})


class FakeScenario(Scenario):
    """A cluster of which only files exist. What is not true at once never comes true."""

    def __init__(self, directory):
        plan = SimpleNamespace(node_machines=[SimpleNamespace(name="node1")], systemd=False)
        backend = SimpleNamespace(is_on=lambda _: True)
        self.lab = SimpleNamespace(directory=directory, plan=plan, backend=backend)

    def cli(self, *_):
        return ""

    def wait_until(self, what, predicate, timeout_s):
        if not predicate():
            raise LabError("lab_too_slow", limit_s=timeout_s, event=what)


@pytest.fixture
def play(tmp_path, capsys):
    """Run a demo that has one step. Return its exit status and its output."""

    def run(kind, step, effects):
        class OneStep(kind):
            running = Effects().servers

            def start(self, _stack):
                groups = [service.group for service in SERVICES] if kind.systemd else ["web"]
                return [Client(group, group, tmp_path / f"{group}.jsonl") for group in groups]

            def steps(self):
                step(self, self.act)

            def act(self):
                began_s = boot_time_s()
                for client in self.clients:
                    probes = effects.probes.get(client.group, steady())
                    write(client.record, ({**asdict(p), "sent_ms": began_s * 1000 + p.sent_ms} for p in probes))
                entries = ({"at_s": began_s, "event": event, "group_name": group} for group, event in effects.events)
                write(tmp_path / "node1/log/service.log", entries)
                self.running = effects.servers
                return began_s

            def servers(self):
                return self.running

            def _check_writes(self):
                """These services have no data."""

        scenario = FakeScenario(tmp_path)
        demo = OneStep(scenario.lab)
        demo.scenario = scenario
        return demo.run(), capsys.readouterr().out

    return run


def write(path, lines):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("".join(f"{json.dumps(line)}\n" for line in lines))


def harmless(demo, act):
    demo.step("the daemon is killed", act, bound_ms=None)


def suspension(demo, act):
    demo.step("the switch is off", act, bound_ms=1000, restarts=False)


def power_loss(demo, act):
    demo.step("the owner loses power", act, bound_ms=1000)


def nginx_crash(demo, act):
    demo._step("nginx crashes", act, [NGINX_SERVICE], 0)


ONLINE = [("web", "group online")]
WEB_DEMOS = pytest.mark.parametrize("kind", [ThreeNodeDemo, TwoNodeDemo])
SECOND_OWNER = Probe(-55, "ok", 1, "node3")


@WEB_DEMOS
@pytest.mark.parametrize(
    ("step", "effects", "reason"),
    [
        (power_loss, Effects({"web": [*failover(500), SECOND_OWNER]}, ONLINE), "two nodes never responded"),
        (power_loss, Effects({"web": failover(500)}, ONLINE, {"node1": {7}, "node2": {8}}), "no process of the group"),
        (harmless, Effects(events=[("web", "group changing")]), "web was not stopped or started"),
        (harmless, Effects(servers={"node1": {8}}), "the web server has kept its process"),
        (suspension, Effects(events=[("web", "assignment")]), "web was not stopped or started"),
        (suspension, Effects(servers={"node1": {8}}), "the web server has kept its process"),
        (harmless, Effects({"web": steady() + failed(205, 206)}), "no request to web failed; 1 with ECONNREFUSED"),
        (harmless, Effects({"web": [*steady(), Probe(500, "limit", 3000)]}), "no request to web failed; 1 with limit"),
        (power_loss, Effects({"web": failover(500)}), "web is online again"),
        (power_loss, Effects({"web": served(-100, 0) + failed(0, 500)}, ONLINE), "web responds again"),
        (power_loss, Effects({"web": failover(500) + failed(END_MS + 10, END_MS + 20)}, ONLINE), "web responds again"),
        (suspension, Effects({"web": served(-100, 0)}), "web responds again"),
    ],
)
def test_demo_fails_for_what_must_not_happen(play, kind, step, effects, reason):
    status, screen = play(kind, step, effects)
    assert status == 1
    assert reason in screen.partition("FAILED: ")[2]


@pytest.mark.parametrize(
    ("effects", "reason"),
    [
        (Effects({"site": [*steady(), SECOND_OWNER]}, ONLINE), "two nodes never responded"),
        (Effects(events=[*ONLINE, ("db", "group changing")]), "db was not stopped or started"),
        (Effects({"files": steady() + failed(205, 206, "error")}, ONLINE), "no request to files failed"),
        (Effects({"web": served(-100, 0) + failed(0, 500)}, ONLINE), "web responds again"),
    ],
)
def test_demo_with_services_fails_for_what_must_not_happen(play, effects, reason):
    status, screen = play(ServicesDemo, nginx_crash, effects)
    assert status == 1
    assert reason in screen.partition("FAILED: ")[2]


SLOW_RESPONSES = [*served(-100, 10), *(Probe(sent, "ok", 900 - sent, "node1") for sent in range(10, 900, 10))]
SLOW = [*SLOW_RESPONSES, *served(900, 1000), *served(END_MS, END_MS + 10)]


@pytest.mark.parametrize(
    ("kind", "step", "effects", "line"),
    [
        *(
            (kind, step, effects, line)
            for kind in (ThreeNodeDemo, TwoNodeDemo)
            for step, effects, line in (
                (
                    power_loss,
                    Effects({"web": failover(500)}, ONLINE),
                    "501 ms (node1 → node2), within the bound of 1000",
                ),
                (
                    power_loss,
                    Effects({"web": failover(9000)}, ONLINE),
                    "9001 ms (node1 → node2), over the bound of 1000",
                ),
                (harmless, Effects({"web": [*steady(), Probe(205, "limit", 3000)]}), "0 ms (node1 → node1), within"),
                (harmless, Effects({"web": SLOW}), "900 ms (node1 → node1), over the bound of 0"),
                (
                    harmless,
                    Effects({"web": failed(-205, -105) + steady()}),
                    "0 ms (node1 → node1), within the bound of 0",
                ),
            )
        ),
        (
            ServicesDemo,
            nginx_crash,
            Effects({"web": failover(9000), "db": SLOW}, ONLINE),
            "9001 ms (node1 → node2), over",
        ),
    ],
)
def test_demo_prints_times_beside_their_bounds_and_passes(play, kind, step, effects, line):
    status, screen = play(kind, step, effects)
    assert (status, screen.splitlines()[-1]) == (0, "All checks passed.")
    assert f"interrupted for {line}" in screen
