"""Property definitions and factories that several built-in resource types share."""

from __future__ import annotations

from typing import Final

from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind

HOUR_MS: Final = 3_600_000

ENVIRONMENT_PROPERTY: Final = PropertyDefinition(
    name="environment",
    kind=PropertyKind.STRINGS,
    form=PropertyForm.ENVIRONMENT,
    default=[],
    words="additional environment variables, each NAME=value",
)
SECRET_ENVIRONMENT_PROPERTY: Final = PropertyDefinition(
    name="secret_environment",
    kind=PropertyKind.STRINGS,
    form=PropertyForm.ENVIRONMENT,
    secret=True,
    words="additional environment variables whose values are never shown, each NAME=value",
)
LISTEN_ADDRESSES_PROPERTY: Final = PropertyDefinition(
    name="listen_addresses",
    kind=PropertyKind.STRINGS,
    default=["*"],
    words="addresses at which the database waits for clients and replicas; *: all addresses of the node",
)


def number_property(
    name: str, words: str, *, unit: str = "", default: int, minimum: int = 0, maximum: int
) -> PropertyDefinition:
    """Return the definition of an integer property."""
    return PropertyDefinition(
        name=name, kind=PropertyKind.INTEGER, unit=unit, default=default, minimum=minimum, maximum=maximum, words=words
    )


def duration_property(
    name: str, words: str, *, default: int, minimum: int = 0, maximum: int = HOUR_MS
) -> PropertyDefinition:
    """Return the definition of a duration property in milliseconds."""
    return number_property(name, words, unit="ms", default=default, minimum=minimum, maximum=maximum)


DISK_TIMEOUT_PROPERTY: Final = duration_property(
    "disk_timeout_ms", "time without a response after which the disk counts as hanging; 0: never", default=180_000
)
"""The default exceeds iSCSI's 120 s timeout, because an I/O error stops a group more gracefully than a hang."""


def port_property(default: int, words: str = "TCP port of the server") -> PropertyDefinition:
    """Return the definition of the property `port`."""
    return number_property("port", words, default=default, minimum=1, maximum=65_535)


def process_limit_properties(what: str) -> tuple[PropertyDefinition, ...]:
    """Return the properties that limit privileges, processes and memory. `what` is a noun like "program"."""
    return (
        PropertyDefinition(
            name="allow_new_privileges",
            kind=PropertyKind.BOOLEAN,
            default=False,
            words=f"true if the {what} needs sudo or other setuid programs",
        ),
        number_property(
            "max_processes",
            f"how many processes and threads the {what} may have together; 0: no limit",
            unit="processes",
            default=0,
            maximum=4_194_304,
        ),
        number_property(
            "max_memory_mib",
            f"how much memory all processes of the {what} may use together, without swap; 0: no limit",
            unit="MiB",
            default=0,
            maximum=1_073_741_824,
        ),
    )
