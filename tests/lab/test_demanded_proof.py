"""A group that requires fencing, on real nodes without a fence device: it waits for an operator."""

from __future__ import annotations

import pytest
from real_nodes.made_labs import A_PROGRAM, on_loopback, quorate, quorate_output, shown, voters_up
from real_nodes.under_watch import until

from quorate.lab.scenario import CLI_ARGV

pytestmark = pytest.mark.etcd

TIMEOUT_S = 60.0


@pytest.mark.soak
def test_group_that_requires_fencing_waits_until_an_operator_confirms_its_node_off() -> None:
    with on_loopback("d-proof", 3) as lab:
        lab.bootstrap(lambda _: None, CLI_ARGV).bring_up()
        until("all vote", lambda: voters_up(lab) == ["node1", "node2", "node3"], TIMEOUT_S)
        for name, level in (("bold", "lease"), ("careful", "fenced")):
            quorate_output(lab, 1, "group", "create", name, "--preferred", "node3", "--set", f"required_proof={level}")
            command = "command_line=/bin/sleep 86395.5"
            kind = (*A_PROGRAM, "--set", command)
            quorate_output(lab, 1, "resource", "create", f"{name}-app", "--group", name, *kind)
            quorate_output(lab, 1, "group", "start", name, "--wait")
        assert "fence_device_missing" in quorate(lab, 1, "status").stdout

        lab.power_off(3)
        until("the other one has left", lambda: shown(lab, "group", "show", "bold").get("owner") != "node3", TIMEOUT_S)
        group = shown(lab, "group", "show", "careful")
        assert (group["owner"], shown(lab, "node", "show", "node3")["proof"]) == ("node3", "lease_over")
        assert "the proof 'fenced'" in quorate_output(lab, 1, "explain", "group", "careful")
        assert "required_proof_missing" in quorate_output(lab, 1, "status")
        assert quorate(lab, 1, "group", "set", "careful", "required_proof=lease").returncode == 2

        quorate_output(lab, 1, "node", "confirm-off", "node3", "--yes", "--reason", "looked")
        until(
            "the careful one is online elsewhere",
            lambda: (
                (now := shown(lab, "group", "show", "careful")).get("owner") != "node3" and now.get("state") == "online"
            ),
            TIMEOUT_S,
        )
