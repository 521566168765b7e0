"""Accesses a file on an NFS share through libnfs, without a mount.

The kernel's NFS client is unsuitable for tests: all lab machines run on one kernel, so the client and the server would
share a page cache.
"""

from __future__ import annotations

import ctypes
import ctypes.util
import errno
import functools
import os
import socket
from typing import Any, Final, Self

NFS_VERSION: Final = 4
CONNECTION_TIMEOUT_S: Final = 0.1
CONNECTION_ERROR_CODES: Final = (-errno.EIO, -errno.EINTR)


@functools.cache
def _library() -> ctypes.CDLL:
    return ctypes.CDLL(ctypes.util.find_library("nfs") or "libnfs.so")


class NfsFile:
    """An open file on an NFS share. Every method raises OSError on timeout."""

    def __init__(self, host: str, port: int, directory: str, name: str, *, timeout_s: float = 1.0) -> None:
        """Connect to the server and open `name` in the exported directory, creating it if necessary."""
        # libnfs waits a long time for an unreachable machine. Fail fast, so that the caller can retry.
        socket.create_connection((host, port), timeout=CONNECTION_TIMEOUT_S).close()
        self._has_responded = True
        self._library: Any = _library()
        self._library.nfs_init_context.restype = ctypes.c_void_p
        self._library.nfs_get_error.restype = ctypes.c_char_p
        self._context = ctypes.c_void_p(self._library.nfs_init_context())
        self._file = ctypes.c_void_p()
        try:
            url = f"nfs://{host}{directory}/{name}?version={NFS_VERSION}&nfsport={port}&auto-traverse-mounts=0"
            self._library.nfs_parse_url_full.restype = ctypes.c_void_p
            self._library.nfs_destroy_url(
                ctypes.c_void_p(self._library.nfs_parse_url_full(self._context, url.encode()))
            )
            self._library.nfs_set_autoreconnect(self._context, 0)
            self._library.nfs_set_timeout(self._context, int(timeout_s * 1000))
            self._call("mount", host.encode(), directory.encode())
            try:
                self._open(name, os.O_RDWR)
            except FileNotFoundError:
                self._open(name, os.O_RDWR | os.O_CREAT)
        except OSError:
            self.close()
            raise

    def write(self, offset: int, data: bytes) -> None:
        """Write data, and return once the server has confirmed that it is on disk."""
        self._call("pwrite", self._file, ctypes.c_uint64(offset), ctypes.c_uint64(len(data)), data)
        self._call("fsync", self._file)

    def read(self, size: int) -> bytes:
        """Return the first `size` bytes of the file."""
        data = ctypes.create_string_buffer(size)
        count = self._call("pread", self._file, ctypes.c_uint64(0), ctypes.c_uint64(size), data)
        return data.raw[:count]

    def close(self) -> None:
        """Close the connection. The server may still consider the file open."""
        if self._has_responded:
            self._library.nfs_destroy_context(self._context)
        else:  # libnfs would run the callback of the call that already returned, and crash
            os.close(self._library.nfs_get_fd(self._context))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _open(self, name: str, flags: int) -> None:
        self._call("open", f"/{name}".encode(), flags, ctypes.byref(self._file))

    def _call(self, name: str, *arguments: object) -> int:
        result: int = getattr(self._library, f"nfs_{name}")(self._context, *arguments)
        if result < 0:
            self._has_responded = result not in CONNECTION_ERROR_CODES
            message = self._library.nfs_get_error(self._context) or b""
            raise OSError(-result, f"{name}: {message.decode(errors='replace')}")
        return result
