"""The rules of a Replicated Disk that a run can leave out on purpose, to show that the checks notice it."""

from __future__ import annotations

from enum import Enum


class Broken(Enum):
    """Names one such rule. docs/internals/replication.md gives the reason for each."""

    NO_FREEZE = "the handler lets every primary go on that has lost its peer"
    NO_FREEZE_WITHOUT_DISK = "a primary that has lost its disk and its peer does not freeze, as by the default of DRBD"
    PLAIN_DISCONNECT = "a connection is closed in agreement with the peer"
    CONNECTS_AGAIN = "a standby connects again with its former secret, also after a restart"
    NO_SEAL = "a sealed standby stays connected"
    SAME_POSITION = "a primary does not raise its position before it starts"
    FAILURE_FORGOTTEN = "a disk that has failed counts again when it works"
    CRASH_FORGOTTEN = "a replica does not say that its node has crashed"
    NOT_OUTLASTING = "a standby does not count the writes that it got after the disk of its primary had failed"
    USERS_SURVIVE = "the writes of an ended primary go on before their programs are killed"
    ALONE_WITHOUT_DISK = "a primary without a disk reports that it has lost its standby"
