"""Mask secrets that programs print by mistake, in strings and in program output.

Only complete secrets are masked. If prefixes were masked too, a client that can get text into a log could guess a
secret letter by letter. Callers must therefore mask text before they truncate it, or cut it only between lines.

This module may import only the standard library, because the process helper loads it.
"""

from __future__ import annotations

import binascii
import json
import re
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

MASK_PLACEHOLDER: Final = b"***"
MIN_SUBSTRING_MASK_BYTES: Final = 4
"""Minimum length of secrets that are masked wherever they occur.

Shorter ones are masked only as whole words, and single characters never, because the gaps would reveal them."""


class SecretMask:
    """Replaces secrets with `***`, including their URL, JSON, shell and base64 encodings."""

    def __init__(self, parts: Iterable[str] = ()) -> None:
        """Create a mask for the secret strings in `parts`. Use `substrings_to_mask` to split secrets into parts."""
        self.parts = tuple(dict.fromkeys(parts))
        self._encodings = sorted({form for part in self.parts for form in _encodings(part) if len(form) > 1})
        self._longest = max(map(len, self._encodings), default=0)

    def mask(self, text: str) -> str:
        """Return the text with all secrets masked."""
        if not self._encodings or not text:
            return text
        return MaskedStream(self).feed(text.encode(errors="replace"), is_last=True).decode(errors="replace")

    def mask_and_truncate(self, text: str, limit: int) -> str:
        """Mask the secrets, then truncate the text to `limit` characters."""
        hidden = self.mask(text)
        return hidden if len(hidden) <= limit else hidden[: limit - 1] + "…"

    def partial_match_length(self, data: bytes) -> int:
        """Return the length of the longest suffix of the data that could be a prefix of a secret."""
        return _longest_prefix(data[max(data.rfind(b"\n") + 1, len(data) - self._longest) :], self._encodings)

    def match_spans(self, data: bytes) -> list[tuple[int, int]]:
        """Return the sorted start and end offsets of all secrets in the data. They can overlap."""
        found = []
        for form in self._encodings:
            begin = data.find(form)
            while begin >= 0:
                end = begin + len(form)
                is_in_word = data[max(begin - 1, 0) : begin].isalnum() or data[end : end + 1].isalnum()
                if len(form) >= MIN_SUBSTRING_MASK_BYTES or not is_in_word:
                    found.append((begin, end))
                begin = data.find(form, begin + 1)
        return sorted(found)


class MaskedStream:
    """Masks secrets in a stream, even if they span chunks."""

    def __init__(self, mask: SecretMask) -> None:
        self._mask = mask
        self._kept = b""
        self._passed = 0
        """Number of buffered bytes that were already emitted or masked. They are kept to find overlapping secrets."""

    def feed(self, data: bytes, *, is_last: bool = False) -> bytes:
        """Mask a chunk. A suffix that could start a secret is held back until the next call."""
        data, at, pieces = self._kept + data, self._passed, list[bytes]()
        until = len(data) if is_last else len(data) - self._mask.partial_match_length(data)
        for begin, end in self._mask.match_spans(data):
            if begin >= until:
                break
            if begin == 0 and self._passed:
                continue  # the previous call handled this match, with its left context
            if begin >= at:
                pieces += (data[at:begin], MASK_PLACEHOLDER)
            at = max(at, end)
        pieces.append(data[at:until])
        keep = max(until - 1, 0)  # one more byte shows if a word begins after it
        self._kept, self._passed = data[keep:], max(at, until) - keep
        return b"".join(pieces)


def decode_complete_lines(data: bytes, limit: int, *, keep_tail: bool = False) -> str:
    """Decode program output. If the output was truncated at `limit` bytes, drop the partial line.

    A partial line could hold part of a secret. Set `keep_tail` if the start of the output was cut off, not the end.
    """
    if len(data) < limit:
        return data.decode(errors="replace")
    kept = data.partition(b"\n")[2] if keep_tail else data[: data.rfind(b"\n") + 1]
    return ("…{}" if keep_tail else "{}…").format(kept.decode(errors="replace"))


def _longest_prefix(data: bytes, forms: Sequence[bytes]) -> int:
    for at in range(len(data)):
        end = data[at:]
        place = bisect_left(forms, end)
        if place < len(forms) and forms[place].startswith(end):
            return len(end)
    return 0


def _encodings(part: str) -> Iterator[bytes]:
    in_shells = (part.replace("'", "'\\''"), part.replace("'", "'\"'\"'"))
    spaced = (" ".join(part.split()), "".join(part.split()))
    for text in (part, *in_shells, *spaced, repr(part)[1:-1], json.dumps(part)[1:-1]):
        yield text.encode(errors="replace")
    plain = part.encode(errors="replace")
    for reserved in (rb"[^\w.~-]", rb"[^\w.~/-]"):
        quoted = re.sub(reserved, lambda found: b"%%%02X" % found[0][0], plain)
        yield from (quoted, quoted.replace(b"%20", b"+"))
    decoded = re.sub(rb"%([0-9A-Fa-f]{2})", lambda found: binascii.a2b_hex(found[1]), plain)
    yield decoded.partition(b"\n")[0]
    # The base64 encoding depends on the offset modulo 3, as with the password in HTTP basic authentication.
    for before in range(3 if len(plain) >= MIN_SUBSTRING_MASK_BYTES else 0):
        letters = binascii.b2a_base64(bytes(before) + plain, newline=False)
        own = letters[(before * 8 + 5) // 6 : (before + len(plain)) * 8 // 6]
        for form in (own, letters[(before * 8 + 5) // 6 :]):
            yield from (form, form.replace(b"+", b"-").replace(b"/", b"_"))
