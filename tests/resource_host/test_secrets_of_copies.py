"""An instance has the secrets of its stored resource, and both of its ids mask them."""

from __future__ import annotations

from quorate.model.security.secret import resource_associated_data
from quorate.resource_host.secret_registry import SecretRegistry


def test_secret_of_an_instance_is_masked_under_the_id_that_its_type_knows() -> None:
    known = SecretRegistry()
    known.add("r@2", "password", ["nobody guesses this"])
    for own in ("r", "r@2"):
        assert "guesses" not in known.mask_of(own).mask("it is nobody guesses this")
    assert (
        resource_associated_data("r@2", "password")
        == resource_associated_data("r", "password")
        != resource_associated_data("s", "password")
    )
