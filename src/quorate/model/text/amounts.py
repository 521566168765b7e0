"""Parse and format human-readable durations and sizes: `5s`, `15min`, `2GiB`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

_TIMES: Final = {"d": 86_400_000, "h": 3_600_000, "min": 60_000, "s": 1000, "ms": 1}
_SIZES: Final = {"TiB": 1 << 40, "GiB": 1 << 30, "MiB": 1 << 20, "KiB": 1 << 10, "bytes": 1}
_OTHER_NAMES: Final = {"m": "min", "B": "bytes", **{name[0] + end: name for name in _SIZES for end in ("", "B")}}
"""`2G` and `2GB` mean 2 GiB, as in the settings of PostgreSQL."""
_AMOUNT: Final = re.compile(r"([0-9]{1,15}(?:\.[0-9]{1,9})?) ?([A-Za-z]*)")


def _scale(unit: str) -> Mapping[str, int]:
    return _TIMES if unit in _TIMES else _SIZES if unit in _SIZES else {}


def example_values_for_unit(unit: str) -> str:
    """Return example values for a unit, or "" if it is neither a duration nor a size."""
    return "90s, 15min or 2h" if unit in _TIMES else "500MiB or 2GiB" if unit in _SIZES else ""


def parse_amount(text: str, unit: str, *, bare: str = "") -> int | float | None:
    """Parse a duration or size such as `5s` or `2GiB`, and convert it to `unit`. Return None if it is invalid.

    A number without a suffix is read in the unit `bare`, which defaults to `unit`. A whole result is an int.
    """
    found, scale = _AMOUNT.fullmatch(text.strip()), _scale(unit)
    if found is None or (given := _OTHER_NAMES.get(found[2], found[2]) or bare or unit) not in scale:
        return None
    whole, _, decimals = found[1].partition(".")
    parts, size = int(whole + decimals) * scale[given], int("1" + "0" * len(decimals)) * scale[unit]
    return parts / size if parts % size else parts // size


def format_size(size_bytes: int) -> str:
    """Format a measured size, rounded, such as `1.5 GiB`."""
    name, size = next((one for one in _SIZES.items() if size_bytes >= one[1]), ("bytes", 1))
    return f"{size_bytes / size:.{int(size_bytes < 10 * size)}f}".removesuffix(".0") + f" {name}"


def format_amount(amount: float, unit: str) -> str:
    """Format an amount in the largest unit that keeps it exact, such as `1 h` for 3,600,000 ms."""
    scale = _scale(unit)
    for name, size in scale.items():
        if amount and not amount * scale[unit] % size:
            return f"{amount * scale[unit] // size:.0f} {name}"
    return f"{amount:.15g} {unit}".rstrip()
