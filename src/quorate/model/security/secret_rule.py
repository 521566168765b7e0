"""Heuristics that recognize secrets, such as passwords, in names and values.

If the heuristics miss a secret, an administrator can mark it with `--secret-file`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

_SECRET_NAME: Final = re.compile(
    r"passw|secret"
    r"|((?<!by)pass|phrase|pwd|token|key(_?id)?|community|credentials?|(?<![a-z])(auth|kg|pin|pw|sas|sig))[0-9]*$"
)
_ABOUT_A_SECRET: Final = re.compile(r"(file|path|dir|folder|script|command|ssl_key|encryption|method|timeout|empty)$")
"""Suffixes of names whose values say where a secret is or how it is used, and are not secret themselves."""
_ASSIGNMENT: Final = re.compile(r"""(?<![\w-])([\w-]{1,80})=(?=("[^"]{1,999}"|'[^']{1,999}'|[^\s,;&"']{1,999}))""")
_URL_PASSWORD: Final = re.compile(r"://[^\s/:@]*:([^\s/]{1,999})@")
_AFTER_USER: Final = re.compile(r"[^%]+%(?!20|40|5[Cc])(.+)")
"""CIFS accepts `username=NAME%PASSWORD`. The exceptions are the blank, @ and \\ of a name in a URL."""
_URL_REST: Final = re.compile(r"https?://[^\s/]+/(\S{8,})")
_PASSWORD_NAME: Final = re.compile(r"passw(or)?d$|^the password in ", re.IGNORECASE)
_SWITCHES: Final = frozenset({"true", "false", "yes", "no", "on", "off", "none", "0", "1"})
URL_PASSWORD_LABEL: Final = "the password in a URL"  # noqa: S105


def is_secret_name(name: str) -> bool:
    """Return True if the name of a parameter, option or variable looks like that of a secret."""
    folded = name.lower().replace("-", "_")
    return _SECRET_NAME.search(folded) is not None and _ABOUT_A_SECRET.search(folded) is None


def secrets_in_text(text: str) -> Iterator[tuple[str, str]]:
    """Yield the name and value of each secret in a text such as `user=a,password=b` or `https://a:b@server`.

    A URL's password is named `URL_PASSWORD_LABEL`. Paths, `$VARIABLE` references and values such as `true` are skipped.
    """
    for found in _ASSIGNMENT.finditer(text):
        name, value = found[1].lstrip("-"), found[2].strip("\"'")
        if is_secret_name(name) and not value.startswith(("/", "$")) and value.lower() not in _SWITCHES:
            yield name, value
        elif name in {"user", "username"} and (password := _AFTER_USER.fullmatch(value)):
            yield f"the password in {name}", password[1]
    for found in _URL_PASSWORD.finditer(text):
        yield URL_PASSWORD_LABEL, found[1]


def passwords_in_text(text: str) -> Iterator[str]:
    """Yield the names of those secrets in a text that are certainly passwords, unlike `PASSWORD_MIN_LENGTH=8`."""
    for name, value in secrets_in_text(text):
        if _PASSWORD_NAME.search(name) and not value.startswith("$"):
            yield name


def substrings_to_mask(value: object, *, has_names: bool = False) -> list[str]:
    """Return the parts of a secret value that need masking, because a program might print one part alone.

    The parts are each line, each embedded password, and the path of each URL. If `has_names` is True, `value` holds
    NAME=VALUE entries, and only each VALUE is secret.
    """
    entries = value if isinstance(value, list | tuple) else () if value is None else (value,)
    parts: list[str] = []
    for entry in map(str, entries):
        text = entry.partition("=")[2] if has_names else entry
        if len(text) == 1:  # a single character is masked only together with its name
            text = entry
        parts += (line.strip() for line in text.splitlines())
        parts += (inner for _, inner in secrets_in_text(text))
        parts += _URL_REST.findall(text)
    return list(dict.fromkeys(filter(None, parts)))
