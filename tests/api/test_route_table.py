"""The table of routes: each operation has one route, which passes what its command or query takes."""

from __future__ import annotations

import inspect
from collections import Counter
from typing import get_origin, get_type_hints

import pytest
from api_operations import operations_of

from quorate.api.query_parameters import QUERY_PARAMETERS
from quorate.api.routes import ROUTES, Route
from quorate.control.execution.change import Transaction
from quorate.schema import api, internal_api
from quorate.schema.api_operation import PAGINATION_PARAMETERS, WRITE_QUERY_PARAMETERS, NoInput, Query
from quorate.schema.changes import ChangeResponse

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


@pytest.mark.parametrize("route", ROUTES, ids=lambda route: f"{route.method} {route.path}")
def test_handler_returns_the_response_of_its_operation(route: Route) -> None:
    returned = get_type_hints(route.handler)["return"]
    assert (ChangeResponse if get_origin(returned) is Transaction else returned) is route.response_type


def test_each_operation_has_exactly_one_route() -> None:
    declared = operations_of(api, internal_api).values()
    served_by_the_app = (api.WATCH_EVENTS, internal_api.SIGN_IN, internal_api.SIGN_OUT)
    assert Counter(declared) == Counter((*(route.operation for route in ROUTES), *served_by_the_app))
    assert max(Counter((one.method, one.path) for one in declared).values()) == 1


def test_each_query_parameter_has_a_type_a_meaning_and_an_operation() -> None:
    used = {name for one in operations_of(api, internal_api).values() for name in one.query}
    assert used == set(Query.__annotations__) == set(QUERY_PARAMETERS)
