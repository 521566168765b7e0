"""The table of routes: each route passes what its command or query takes."""

from __future__ import annotations

import inspect

import pytest

from quorate.api.call import PAGINATION_PARAMETERS, WRITE_QUERY_PARAMETERS, NoInput
from quorate.api.routes import ROUTES, Route

OF_ONE_FUNCTION = [route for route in ROUTES if hasattr(route.handler, "__wrapped__")]
"""The routes whose handler only calls one command or query."""


@pytest.mark.parametrize("route", OF_ONE_FUNCTION, ids=lambda route: f"{route.method} {route.path}")
def test_command_or_query_takes_the_name_and_the_input_of_its_route(route: Route) -> None:
    name = ["str"] if "{name}" in route.path else []
    body = [route.input_type.__name__] if route.input_type is not NoInput else []
    part = ["PageRequest"] if set(PAGINATION_PARAMETERS) <= set(route.query) else []
    flags = dict.fromkeys(set(route.query) - {*WRITE_QUERY_PARAMETERS, *PAGINATION_PARAMETERS}, "bool")
    signature = inspect.signature(route.handler)
    taken = signature.bind(
        "view or context", *name, *body, *part, *(["ChangeContext"] if route.changes else []), **flags
    )
    wrong = {
        parameter: (given, signature.parameters[parameter].annotation)
        for parameter, given in list(taken.arguments.items())[1:]
        if given != signature.parameters[parameter].annotation
    }
    assert wrong == {}
