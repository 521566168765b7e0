"""Classifies the paths in resource properties by the privileges with which they are accessed."""

from __future__ import annotations

import enum


class PathUse(enum.Enum):
    """How a path in a resource property is accessed, which determines the safety check for that path.

    The checks (`files.path_uses`) prevent symlink attacks by unprivileged users who own a directory in the path.
    """

    USER_ONLY = "user_only"
    """Only programs with the rights of the resource's user use the path. Nothing is refused."""
    PROGRAM = "program"
    """The path or command is started with `context.processes`. A program is refused if it runs as root, and others
    can change it or a parent directory."""
    ROOT_OBEYS = "root_obeys"
    """Root executes the file, or acts on its content. The host calls neither `prepare` nor `online` if others can
    change the file or a parent directory."""
    ROOT_PASSES_ON = "root_passes_on"
    """Root opens the path and follows symlinks, or passes it to a program that runs as root. The resource does not
    start if another user can change a parent directory. Files inside may belong to anybody."""
    ROOT_OPENS = "root_opens"
    """Root reads or writes there, but follows no symlink of an unprivileged user. `context.mounts` opens devices
    this way. Python's `open` does not: for it, declare ROOT_PASSES_ON."""
    ROOT_MOUNTS_ON = "root_mounts_on"
    """`context.mounts` mounts a file system on the directory. It refuses symlinks of unprivileged users."""
    NOT_ON_NODE = "not_on_node"
    """The path is in a container, or on another machine."""
