"""With the defaults, a client finds all that its service has acknowledged, or the service is refused or waits.

All services go through one history together. To run it for only some of them, add `-k 'wiki or guest'`.
"""

from __future__ import annotations

import pytest
from histories.history import PHASES, REFUSED, SERVED, STALE_NODE, START, WAITS, History, Service, run_history
from histories.services import SERVICES
from promises import check_nothing_lost

pytestmark = [
    pytest.mark.root,
    pytest.mark.etcd,
    pytest.mark.soak,
    pytest.mark.needs("systemd", "ocf", "nginx", "haproxy", "postgresql", "mariadb", "redis", "podman", "compose"),
    pytest.mark.needs("libvirt", "nfs", "samba", "bind", "bird"),
]


@pytest.fixture(scope="module")
def history(request: pytest.FixtureRequest) -> History:
    return run_history([one.callspec.params["service"] for one in request.session.items if one.path == request.path])


@pytest.mark.parametrize("service", SERVICES, ids=lambda one: one.name)
def test_nothing_acknowledged_is_lost(history: History, service: Service) -> None:
    outcomes = history.outcomes[service.name]
    print(*outcomes.items(), sep="\n")
    check_nothing_lost([f"{service.name}, {phase}: {n}" for phase, one in outcomes.items() for n in sorted(one.lost)])
    expected = dict.fromkeys(PHASES if service.client else (START,), SERVED)
    expected |= {phase: WAITS if phase == STALE_NODE else REFUSED for phase in service.reasons}
    assert {phase: one.result for phase, one in outcomes.items()} == expected
    for claimed in (one for one in service.covers if not one.endswith(".md")):
        assert any(one.startswith(claimed) for one in history.types[service.name])
