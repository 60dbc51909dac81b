"""Closes the ports that a library has left open."""

from __future__ import annotations

import contextlib
import os
import socket


def close_all() -> None:
    """Closes the TCP ports on which this process listens. Its connections stay.

    gloo needs its ports only to connect the workers, but it keeps them open, asks for no key, and has no
    function to close them. It would abort if it found them closed, so the process must end without
    destroying its process groups. Windows cannot list a process's sockets; there the ports stay open."""
    if os.name != "posix":
        return
    with open(os.devnull, "rb") as nothing:
        for fd in map(int, os.listdir("/dev/fd")):
            if _listens(fd):
                os.dup2(nothing.fileno(), fd, inheritable=False)  # its owner still knows the number, so no other file may get it


def _listens(fd: int) -> bool:
    try:
        s = socket.socket(fileno=fd)
    except OSError:
        return False
    try:
        if s.family not in (socket.AF_INET, socket.AF_INET6) or s.type != socket.SOCK_STREAM:
            return False
        with contextlib.suppress(OSError):  # macOS does not answer SO_ACCEPTCONN
            return not s.getpeername()
        return s.getsockname()[1] != 0
    finally:
        s.detach()
