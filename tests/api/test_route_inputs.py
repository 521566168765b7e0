"""Each route reads the input that its command needs."""

from __future__ import annotations

from typing import get_type_hints

from quorate.api.routes import ROUTES


def test_each_input_of_a_command_is_the_body_of_its_route() -> None:
    """A route finds its input only under the name `request`. Otherwise it would refuse every field."""
    for route in ROUTES:
        for name, kind in get_type_hints(route.handler).items():
            if name != "return" and getattr(kind, "__module__", "").startswith("quorate.schema."):
                assert route.input_type is kind, f"{route.path}: {name}"
