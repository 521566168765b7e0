"""Issue a node's certificate, which is valid for all addresses and names of the node."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from quorate.model.cluster.nodes import NodeSpec

if TYPE_CHECKING:
    from quorate.adapters.pki import CertificateAndKey

LOCAL_NAMES: Final = ("127.0.0.1", "localhost")


def certificate_names(node: NodeSpec) -> tuple[str, ...]:
    """Return all addresses and names of the node. The node's certificate must be valid for each of them."""
    return (node.fabric_address, *node.addresses.values(), *LOCAL_NAMES, node.name)


def issue_node_certificate(ca: CertificateAndKey, request: bytes, node: NodeSpec) -> bytes:
    """Return a new certificate for the node, signed by `ca`."""
    from quorate.adapters import pki

    return pki.sign_node(ca, request, node.name, certificate_names(node))
