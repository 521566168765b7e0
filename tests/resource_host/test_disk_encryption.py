"""The keys and the IPsec policies of a Replicated Disk. tests/lab/virtual shows them with ESP and DRBD."""

import socket
import subprocess

import pytest
from real_nodes.cable import cable, six

from quorate.resources.replicated_disk.encryption import Encryption, KeyExchange
from quorate.sdk.replicated_type import Replica

__all__ = ["cable"]
PORT = 7788


def keys(own, peer) -> tuple[bytes, bytes]:
    return own.receiving_key(peer.public_key), own.sending_key(peer.public_key)


def test_each_direction_has_a_key_that_both_replicas_derive() -> None:
    one, other = KeyExchange(), KeyExchange()

    inbound, outbound = keys(one, other)

    assert keys(other, one) == (outbound, inbound)
    assert inbound != outbound


def test_no_key_is_given_out_twice_even_if_an_earlier_public_key_returns() -> None:
    own, first, second = KeyExchange(), KeyExchange(), KeyExchange()

    given = [keys(own, peer) for peer in (first, first, second, first)]

    assert len({key for pair in given for key in pair}) == 8
    assert keys(first, own) == given[-1][::-1]


def test_key_pair_stays_while_the_kernel_refuses_the_first_key() -> None:
    """Otherwise a node without ESP would write a new status every second."""
    own, peer = KeyExchange(), KeyExchange()

    assert own.receiving_key(peer.public_key) == own.receiving_key(peer.public_key)


@pytest.mark.root
@pytest.mark.needs("namespaces")
@pytest.mark.parametrize("addresses", [("192.0.2.1", "192.0.2.2"), ("fd00:77::1", "fd00:77::2")])
def test_port_is_closed_to_clear_packets_unless_the_peer_says_that_it_has_no_key(cable, addresses) -> None:
    (own, other), encryption = six(cable), Encryption("disk")

    def apply(key) -> str:
        return own.inside(lambda: encryption.apply(addresses[0], Replica("other", addresses[1], key), {PORT}))

    def counter(end, name) -> int:
        text = subprocess.check_output(("ip", "netns", "exec", end.name, "cat", "/proc/net/xfrm_stat"), text=True)
        return int(dict(map(str.split, text.splitlines()))[name])

    def connect(end, address, port, timeout_s) -> type[OSError]:
        with pytest.raises(OSError) as failure:  # noqa: PT011 - nothing listens
            end.inside(lambda: socket.create_connection((address, port), timeout_s))
        return failure.type

    assert apply(None) == ""
    assert connect(other, addresses[0], PORT + 1, 60.0) is ConnectionRefusedError
    assert connect(own, addresses[1], PORT + 1, 60.0) is ConnectionRefusedError
    assert connect(own, addresses[1], PORT, 0.05) is not ConnectionRefusedError
    assert connect(other, addresses[0], PORT, 0.05) is TimeoutError
    assert counter(own, "XfrmOutNoStates")
    assert counter(own, "XfrmInTmplMismatch")

    assert apply("") == ""
    assert connect(own, addresses[1], PORT, 60.0) is ConnectionRefusedError
    assert connect(other, addresses[0], PORT, 60.0) is ConnectionRefusedError

    problem = apply(KeyExchange().public_key)
    assert not problem or "modprobe --all xfrm_user esp4" in problem  # some kernels have no ESP
    assert connect(own, addresses[1], PORT, 0.05) is not ConnectionRefusedError
