"""The click parameter type for durations and sizes."""

from __future__ import annotations

from typing import override

import click

from quorate.model.problems import Refused, error, quote_name
from quorate.model.text.amounts import example_values_for_unit, format_amount, parse_amount


class QuantityType(click.ParamType[float]):
    """A click parameter type that converts a duration or size to `unit`. A bare duration is read as seconds."""

    def __init__(self, unit: str, maximum: float = 1 << 32, *, minimum: float = 0, is_whole: bool = True) -> None:
        self._unit, self._minimum, self._maximum, self._is_whole = unit, minimum, maximum, is_whole
        self._is_time = example_values_for_unit(unit) == example_values_for_unit("s")
        self.name = "time" if self._is_time else "size"

    @override
    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Parse a value such as `5min` into this type's unit. Raise Refused if it is invalid or out of range."""
        if isinstance(value, int | float):
            return value
        del ctx
        unit, found = self._unit, parse_amount(str(value), self._unit, bare="s" if self._is_time else "")
        option, given = param.opts[0] if param else "", quote_name(str(value))
        if found is None:
            raise Refused(
                [
                    error(
                        "amount_form", option=option, value=given, kind=self.name, example=example_values_for_unit(unit)
                    )
                ]
            )
        if not self._minimum <= found <= self._maximum:
            low, high = format_amount(self._minimum, unit), format_amount(self._maximum, unit)
            raise Refused([error("amount_range", option=option, value=given, minimum=low, maximum=high)])
        if self._is_whole and not isinstance(found, int):
            raise Refused([error("amount_too_fine", option=option, value=given, unit=unit)])
        return found
