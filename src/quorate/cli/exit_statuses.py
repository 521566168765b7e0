"""The exit statuses of all commands (docs/reference/exit-statuses.md).

Scripts depend on the exit statuses, so a number never changes its meaning.
"""

from __future__ import annotations

from enum import IntEnum


class ExitStatus(IntEnum):
    """The result of a command, as the exit status of its process."""

    OK = 0
    FAILED = 1
    """The command failed, or cannot be executed now."""
    REFUSED = 2
    """A usage error, or the cluster refused the command. Nothing was changed."""
    PENDING = 3
    """The operation did not finish within the timeout, and continues."""
    NO_CLUSTER = 4
    """No cluster could be reached, or this machine belongs to none. The command was not sent."""
    UNKNOWN = 5
    """The command was sent, but its result is not known."""
    DIFFERENT = 7
    """Only `quorate diff`: the cluster differs from the configuration file. Status 6 belongs to `quorate node run`."""
