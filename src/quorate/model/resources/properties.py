"""Define the type-specific ("private") properties of resources, and validate values against these definitions."""

from __future__ import annotations

import enum
import ipaddress
import re
import shlex
from collections import Counter
from collections.abc import Callable, Sized
from typing import Final, assert_never

from quorate.model.base import Value, replace
from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, error, quote_name
from quorate.model.resources.health_check import parse_health_check, parse_port_range
from quorate.model.resources.path_use import PathUse
from quorate.model.text.amounts import example_values_for_unit, format_amount, parse_amount
from quorate.model.text.shell_words import join_continued_lines

MAX_PARSED_VALUE_LENGTH: Final = 32_768
"""Maximum length of a value that is parsed. Environments are exempt: they are not parsed, and can hold certificates."""

_WORD: Final = re.compile(r"[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?")
_DNS_LABEL: Final = re.compile(r"[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?")
_DISK_TAG: Final = re.compile(r"(UUID|LABEL)=[^\"'\n]+")
_NETWORK_SOURCE: Final = re.compile(r"[^\s/:]+:\S*")
"""SERVER:/DIRECTORY or USER@SERVER:/DIRECTORY. The server can be an IPv6 address in brackets."""
_PLAIN_PATH: Final = re.compile(r"(/[\w.+@=,-]+( +[\w.+@=,-]+)*)+")
_RESERVED_SHARES: Final = frozenset({"global", "homes", "printers"})
_VOLUME: Final = re.compile(r"(/[^:]*|[A-Za-z0-9][A-Za-z0-9_.-]*):/[^:]*(:[^:]*)?")
_BASE64: Final = re.compile(r"[A-Za-z0-9+/]+={0,2}")
_AMOUNT: Final = re.compile(r"[0-9]{1,15}")

_SHELL_COMMANDS: Final = frozenset({"cd", "exec", "export", "set", "source", "ulimit", "umask", "unset", "."})
_SHELL_WORD: Final = re.compile(r"&&?|\|\|?|[0-9]?>>?&?[^\s'\"]*|<[^\s'\"]*|[^\s'\"]*;")
"""Matches an unquoted word with which a shell joins commands or redirects their input or output."""

AnyIpAddress = ipaddress.IPv4Address | ipaddress.IPv6Address
PropertyValue = None | bool | int | float | str | list[str | int | float | bool]


class PropertyKind(enum.Enum):
    """The JSON type of a property value."""

    STRING = "string"
    STRINGS = "strings"
    INTEGER = "integer"
    NUMBER = "number"
    BOOLEAN = "boolean"


class PropertyForm(enum.Enum):
    """The format that a string property must have, such as an IP address or an absolute path."""

    ANY = "any"
    IPV4_ADDRESS = "ipv4_address"
    IP_ADDRESS = "ip_address"
    IPV4_MASK = "ipv4_mask"
    ABSOLUTE_PATH = "absolute_path"
    COMMAND_LINE = "command_line"
    ENVIRONMENT = "environment"
    SETTING = "setting"
    """NAME=value for one line of a configuration file."""
    HEALTH_CHECK = "health_check"
    NETWORK = "network"
    """A network or an address, such as 192.0.2.0/24 or 192.0.2.7."""
    PLAIN_PATH = "plain_path"
    """An absolute path without characters that have a meaning in configuration files."""
    SHARE_NAME = "share_name"
    FILE_SYSTEM_SOURCE = "file_system_source"
    """The path of a block device, the UUID or label of its file system, or the source of a network file system."""
    DNS_NAME = "dns_name"
    WORD = "word"
    """A name without spaces, commas or equals signs."""
    QUANTITY = "quantity"
    """NAME=NUMBER, with a non-negative integer. Each name may occur only once."""
    VOLUME = "volume"
    """SOURCE:PLACE or SOURCE:PLACE:OPTIONS. The source is an absolute path of the node, or the name of a volume."""
    BASE64 = "base64"
    PORT_RANGE = "port_range"
    """A port, or the first and the last port with a hyphen between them."""
    KEY_AND_CERTIFICATES = "key_and_certificates"
    """The lines of a PEM file with one unencrypted private key, and at least one certificate."""


PATH_FORMS: Final = frozenset(
    {
        *(PropertyForm.ABSOLUTE_PATH, PropertyForm.PLAIN_PATH, PropertyForm.FILE_SYSTEM_SOURCE),
        *(PropertyForm.COMMAND_LINE, PropertyForm.HEALTH_CHECK, PropertyForm.VOLUME),
    }
)
"""The property formats whose values are or contain paths."""


class PropertyApplyMode(enum.Enum):
    """When a changed property takes effect: immediately, or when the resource is next started."""

    AT_ONCE = "at_once"
    NEXT_ONLINE = "next_online"


class PropertyDefinition(Value, frozen=True, kw_only=True):
    """The definition of one type-specific resource property, like a parameter in OCF metadata.

    `words` is the description for users. `minimum` and `maximum` limit numbers, and `choices` limits strings. `default`
    applies if an optional property is not set. `example` is shown if a required property is missing.
    """

    name: str
    kind: PropertyKind
    words: str
    unit: str = ""
    default: PropertyValue = None
    required: bool = False
    example: str = ""
    minimum: float | None = None
    maximum: float | None = None
    choices: tuple[str, ...] = ()
    form: PropertyForm = PropertyForm.ANY
    path_use: PathUse | None = None
    """Who uses the path in the value, and how. A type is refused if a path or a command does not declare this."""
    reference_alias: str = ""
    read_only: bool = False
    takes_effect: PropertyApplyMode = PropertyApplyMode.NEXT_ONLINE
    secret: bool = False
    """If true, the value is stored encrypted and never shown. The resource type reads it only with `Context.secret`."""
    may_be_secret: bool = False
    """If true, an administrator can make the value secret for one resource. So the type must call `Context.secret`
    first, and fall back to `Context.properties` if that returns None."""
    exclusive: bool = False
    """If true, only one resource of this type should have a certain value, for example an address. For a second
    resource with the same value, the cluster shows a warning. It refuses one in the same group, and does not let a
    second group start with the value. In a type of the class STORAGE, the value names a disk, and a second resource is
    always refused."""
    only_with: tuple[str, tuple[str, ...]] | None = None
    """The name of another property, and some of its values. With any other value, this property is refused, and is not
    required."""
    same_on_all_nodes: bool = False
    """If true, the property allows no per-node value (`NAME@NODE`). This always applies to secret and exclusive
    values, to data directories, and to types that have replicas, try values, or are of the class STORAGE."""
    names_own_disk: bool = False
    """If true, each node has its own disk for this value, so a node can always have a value of its own."""
    holds_data: bool = False
    """If true, the value is a directory with the resource's data. The cluster warns before its disk is full."""
    reserved_names: tuple[str, ...] = ()
    """Names that entries of the form NAME=value must not have, because the type sets them itself. Write them in lower
    case, and with _ instead of -."""
    named_numbers: tuple[tuple[int, str], ...] = ()
    """Numbers that users write and read as keywords, such as `never`."""


def parse_property_value(definition: PropertyDefinition, value: PropertyValue) -> PropertyValue:
    """Parse a string such as `5s`, `2GiB` or `never` into a number. Return any other value unchanged.

    The continued lines of a command are joined before it is stored, so that every reader splits it in the same way.
    """
    if not isinstance(value, str) or len(value) > MAX_PARSED_VALUE_LENGTH:
        return value
    if definition.form in {PropertyForm.COMMAND_LINE, PropertyForm.HEALTH_CHECK}:
        return join_continued_lines(value)
    if definition.kind not in {PropertyKind.INTEGER, PropertyKind.NUMBER}:
        return value
    words = re.findall(r"[a-z]+|[0-9]", value.casefold())
    for number, name in definition.named_numbers:
        if words == re.findall(r"[a-z]+", name):
            return number
    amount = parse_amount(value, definition.unit)
    return value if amount is None else amount


def format_property_value(definition: PropertyDefinition, value: PropertyValue) -> PropertyValue:
    """Format a number as its keyword, or with a suitable unit. Return any other value unchanged."""
    if isinstance(value, bool) or not isinstance(value, int | float):
        return value
    named = (name for number, name in definition.named_numbers if number == value)
    return next(named, "") or format_amount(value, definition.unit)


def check_property_value(definition: PropertyDefinition, value: PropertyValue, place: str) -> list[Problem]:
    """Validate a property value other than None, and return all problems. `place` is its dotted path for messages."""
    name, kind = definition.name, _KIND_WORDS[definition.kind]
    if definition.secret:  # a precise error message would reveal the value
        if not check_property_value(replace(definition, secret=False), value, place):
            return []
        return [error("secret_property_form", where=place, property=name, kind=kind, words=definition.words)]
    named = dict(definition.named_numbers)
    is_enumeration = len(named) == (definition.maximum or 0) - (definition.minimum or 0) + 1 > 1
    if is_enumeration and not _is_of_kind(definition.kind, value):
        choices = ", ".join(map(quote_name, named.values()))
        return [error("property_choice", where=place, property=name, value=repr(value), choices=choices)]
    if not _is_of_kind(definition.kind, value):
        if example := example_values_for_unit(definition.unit):
            kind = f"{kind} of {definition.unit}, or an amount such as {example}"
        kind += "".join(f", or {quote_name(word)}" for _, word in definition.named_numbers)
        return [error("property_kind", where=place, property=name, kind=kind, value=repr(value))]
    problems: list[Problem] = []
    if isinstance(value, int | float) and not isinstance(value, bool):
        low, high = definition.minimum, definition.maximum
        if (low is not None and value < low) or (high is not None and value > high):
            bounds = f"between {_bound(low)} and {_bound(high)} {definition.unit}".rstrip()
            bounds += f" ({'; '.join(f'{number}: {word}' for number, word in named.items())})" if is_enumeration else ""
            problems.append(error("property_range", where=place, property=name, bounds=bounds, value=value))
    if definition.choices and value not in definition.choices:
        choices = ", ".join(definition.choices)
        problems.append(error("property_choice", where=place, property=name, value=repr(value), choices=choices))
    return problems + _form_problems(definition, value, place)


def check_property_count(given: Sized, known: int, owner: str, where: str) -> Problem | None:
    """Return an error if `given` has far more than `known` properties, as validating them would be slow."""
    if len(given) <= known + MAX_REPORTED_PROBLEMS:
        return None
    return error("too_many_properties", where=where, given=len(given), owner=owner, known=known)


_KIND_WORDS: Final = {
    PropertyKind.STRING: "a string",
    PropertyKind.STRINGS: "a list of strings",
    PropertyKind.INTEGER: "a whole number",
    PropertyKind.NUMBER: "a number",
    PropertyKind.BOOLEAN: "true or false",
}
_FORM_WORDS: Final = {
    PropertyForm.ANY: "text",
    PropertyForm.IPV4_ADDRESS: "the IPv4 address of a host",
    PropertyForm.IP_ADDRESS: "the IPv4 or IPv6 address of a host",
    PropertyForm.IPV4_MASK: "the subnet mask of a network, such as 255.255.255.0",
    PropertyForm.ABSOLUTE_PATH: "an absolute path",
    PropertyForm.COMMAND_LINE: "a command in which every quotation mark is closed",
    PropertyForm.ENVIRONMENT: "text of the form NAME=value",
    PropertyForm.SETTING: "one line of the form NAME=value (commas separate several settings)",
    PropertyForm.HEALTH_CHECK: "http://ADDRESS:PORT/PATH, https://…, tcp://ADDRESS:PORT or command:/PATH ARGUMENTS",
    PropertyForm.DNS_NAME: "a DNS name, such as www.example.com (letters, digits and . _ -)",
    PropertyForm.NETWORK: "an address or a network, such as 192.0.2.7 or 192.0.2.0/24",
    PropertyForm.PLAIN_PATH: "an absolute path without .. (letters, digits, blanks and . _ - + @ = ,)",
    PropertyForm.SHARE_NAME: "a word of at most 63 characters, but not global, homes or printers",
    PropertyForm.FILE_SYSTEM_SOURCE: "the absolute path of a device, UUID=…, LABEL=…, SERVER:/DIRECTORY or "
    "//SERVER/SHARE",
    PropertyForm.WORD: "a word of at most 63 characters (letters, digits and . _ -)",
    PropertyForm.QUANTITY: "text of the form NAME=NUMBER (a whole number with at most 15 digits)",
    PropertyForm.VOLUME: "/DIRECTORY:/DIRECTORY_IN_CONTAINER or NAME:/DIRECTORY_IN_CONTAINER, with options such as :ro",
    PropertyForm.BASE64: "text in base64",
    PropertyForm.PORT_RANGE: "a port or a range of ports, such as 8080 or 600-1023",
    PropertyForm.KEY_AND_CERTIFICATES: "a PEM file with one unencrypted private key and the chain of certificates",
}


def _bound(bound: float | None) -> str:
    return "any" if bound is None else f"{bound:.15g}"


def _is_of_kind(kind: PropertyKind, value: PropertyValue) -> bool:
    match kind:
        case PropertyKind.STRING:
            return isinstance(value, str)
        case PropertyKind.STRINGS:
            return isinstance(value, list) and all(isinstance(item, str) for item in value)
        case PropertyKind.INTEGER:
            return isinstance(value, int) and not isinstance(value, bool)
        case PropertyKind.NUMBER:
            return isinstance(value, int | float) and not isinstance(value, bool)
        case PropertyKind.BOOLEAN:
            return isinstance(value, bool)
        case _ as unreachable:
            assert_never(unreachable)


def _form_problems(definition: PropertyDefinition, value: PropertyValue, place: str) -> list[Problem]:
    name, form = definition.name, definition.form
    texts = [str(item) for item in value] if isinstance(value, list) else [str(value)]
    if any("\0" in text for text in texts):
        return [error("property_zero_byte", where=place, property=name)]
    if form is PropertyForm.ANY or value in ("", []):
        return []
    if form is not PropertyForm.ENVIRONMENT and sum(map(len, texts)) + len(texts) - 1 > MAX_PARSED_VALUE_LENGTH:
        return [error("property_too_long", where=place, property=name, maximum=MAX_PARSED_VALUE_LENGTH)]
    if form is PropertyForm.KEY_AND_CERTIFICATES:  # the lines are one file, and none of them may be shown
        problem = error("property_form", where=place, property=name, value="this text", form=_FORM_WORDS[form])
        return [] if _has_form(form, "\n".join(texts)) else [problem]
    wrong = [text for text in texts if not _has_form(form, text)]
    if wrong:
        return [error("property_form", where=place, property=name, value=quote_name(wrong[0]), form=_FORM_WORDS[form])]
    given = (text.partition("=")[0].strip() for text in texts)
    if reserved := [one for one in given if one.casefold().replace("-", "_") in definition.reserved_names]:
        return [error("property_name_reserved", where=place, property=name, names=", ".join(reserved))]
    if form is PropertyForm.COMMAND_LINE:
        words = [word for text in texts if (word := _first_shell_syntax(text))]
        return [error("command_needs_shell", where=place, property=name, word=quote_name(word)) for word in words]
    if form is PropertyForm.QUANTITY:
        names = Counter(text.partition("=")[0].strip() for text in texts)
        twice = ", ".join(quantity for quantity, times in names.items() if times > 1)
        return [error("quantity_given_twice", where=place, property=name, quantity=twice)] if twice else []
    return []


def _has_form(form: PropertyForm, text: str) -> bool:  # noqa: C901 - one flat case for each form; mypy misses none
    match form:
        case PropertyForm.ANY:
            return True
        case PropertyForm.IPV4_ADDRESS:
            return _is_host_address(text, ipaddress.IPv4Address)
        case PropertyForm.IP_ADDRESS:
            return _is_host_address(text, ipaddress.ip_address)
        case PropertyForm.IPV4_MASK:
            return _is_mask(text)
        case PropertyForm.ABSOLUTE_PATH:
            return text.startswith("/")
        case PropertyForm.COMMAND_LINE:
            return _is_command_line(text)
        case PropertyForm.ENVIRONMENT:
            return text.find("=") > 0
        case PropertyForm.SETTING:
            return text.find("=") > 0 and text.splitlines() == [text]
        case PropertyForm.HEALTH_CHECK:
            return parse_health_check(text) is not None
        case PropertyForm.DNS_NAME:
            name = text.removesuffix(".")
            return len(name) < 254 and all(_DNS_LABEL.fullmatch(label) for label in name.split("."))
        case PropertyForm.NETWORK:
            return _is_network(text)
        case PropertyForm.PLAIN_PATH:
            return bool(_PLAIN_PATH.fullmatch(text)) and not {".", ".."}.intersection(text.split("/"))
        case PropertyForm.FILE_SYSTEM_SOURCE:
            return text.startswith("/") or bool(_DISK_TAG.fullmatch(text) or _NETWORK_SOURCE.fullmatch(text))
        case PropertyForm.SHARE_NAME:
            return bool(_WORD.fullmatch(text)) and text.casefold() not in _RESERVED_SHARES
        case PropertyForm.WORD:
            return bool(_WORD.fullmatch(text))
        case PropertyForm.VOLUME:
            return bool(_VOLUME.fullmatch(text))
        case PropertyForm.BASE64:
            return bool(_BASE64.fullmatch("".join(text.split())))
        case PropertyForm.PORT_RANGE:
            return bool(parse_port_range(text))
        case PropertyForm.KEY_AND_CERTIFICATES:
            is_plain = "ENCRYPTED" not in text and text.count("PRIVATE KEY-----") == 2
            return is_plain and "-----BEGIN CERTIFICATE-----" in text
        case PropertyForm.QUANTITY:
            name, _, amount = text.partition("=")
            return bool(_WORD.fullmatch(name.strip()) and _AMOUNT.fullmatch(amount.strip()))
        case _ as unreachable:
            assert_never(unreachable)


def _first_shell_syntax(text: str) -> str:
    lexer = shlex.shlex(text, posix=False)  # keeps the quotes, so that quoted words can be recognised
    lexer.whitespace_split, lexer.commenters = True, ""
    try:
        words = list(lexer)
    except ValueError:
        return ""
    return (
        words[0] if words[0] in _SHELL_COMMANDS else next((word for word in words if _SHELL_WORD.fullmatch(word)), "")
    )


def _is_mask(text: str) -> bool:
    try:
        return "." in text and ipaddress.IPv4Network(f"0.0.0.0/{text}").prefixlen < 32
    except ValueError:
        return False


def _is_command_line(text: str) -> bool:
    try:
        return bool(shlex.split(text))
    except ValueError:
        return False


def _is_network(text: str) -> bool:
    try:
        ipaddress.ip_network(text)
    except ValueError:
        return False
    return "%" not in text


def _is_host_address(text: str, read: Callable[[str], AnyIpAddress]) -> bool:
    try:
        address = read(text)
    except ValueError:
        return False
    return not ("%" in text or address.is_unspecified or address.is_multicast or text == "255.255.255.255")
