"""The cgroup of a unit must be known before its start, so that the sentinel can kill it at any moment."""

from collections import defaultdict

import pytest

from quorate.adapters.systemd import _status

SINCE_254 = {"RestartSteps": "0"}


@pytest.mark.parametrize(
    ("unit", "shown", "cgroup"),
    [
        ("web.service", {"Slice": "shop-front.slice"}, "/shop.slice/shop-front.slice/web.service"),
        ("web.service", {"Slice": "-.slice"}, "/web.service"),
        ("web.service", {"Slice": "io-heavy.slice"}, "/_io.slice/io-heavy.slice/web.service"),
        ("bpf-firewall.service", {}, "/system.slice/_bpf-firewall.service"),
        ("io.example.shop.service", {}, "/system.slice/io.example.shop.service"),
        ("io.example.shop.service", SINCE_254, "/system.slice/_io.example.shop.service"),
        ("iot.service", SINCE_254, "/system.slice/iot.service"),
        ("web.service", {"ControlGroup": "/elsewhere/web.service"}, "/elsewhere/web.service"),
    ],
)
def test_cgroup_is_the_one_that_systemd_chooses(unit: str, shown: dict[str, str], cgroup: str) -> None:
    assert _status(unit, defaultdict(str, shown)).cgroup == cgroup
