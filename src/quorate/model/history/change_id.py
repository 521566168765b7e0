"""Create and parse change IDs.

A change ID is a ULID: a millisecond timestamp and 80 random bits, so IDs sort by time.
"""

from __future__ import annotations

from typing import Final

ULID_RANDOM_BYTES: Final = 10
_DIGITS: Final = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
_LENGTH: Final = 26
CHANGE_ID_PATTERN: Final = f"^[0-7][{_DIGITS}]{{{_LENGTH - 1}}}$"
"""A regular expression for a change ID. The first character is at most 7, because a ULID has 128 bits."""


def create_change_id(time_s: float, random_bytes: bytes) -> str:
    """Return a new change ID for this Unix timestamp."""
    number = (int(time_s * 1000) & (1 << 48) - 1) << 80 | int.from_bytes(random_bytes, "big")
    return "".join(_DIGITS[number >> shift & 31] for shift in range(125, -5, -5))


def change_id_time_s(text: str) -> float | None:
    """Return the Unix timestamp in a change ID, or None if the ID is invalid."""
    if len(text) != _LENGTH or not set(text) <= set(_DIGITS) or text[0] > "7":
        return None
    number = 0
    for digit in text[:10]:
        number = number << 5 | _DIGITS.index(digit)
    return number / 1000
