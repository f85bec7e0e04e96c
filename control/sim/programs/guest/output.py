"""Standard output and standard error: each line goes to the log of the node, with its time."""

import io
import sys
from typing import Any

from labrys.control.sim.programs.guest import kernel

_rest = b""


def write(data: Any) -> int:
    """Write bytes; a line appears in the log when it is complete."""
    global _rest
    data = bytes(data)
    *lines, _rest = (_rest + data).split(b"\n")
    kernel.requests += [("log", line.decode(errors="replace")) for line in lines]
    return len(data)


class _Output(io.RawIOBase):
    def write(self, data: Any) -> int:
        return write(data)

    def writable(self) -> bool:
        return True

    def fileno(self) -> int:
        return 1


def install() -> None:
    """Replace `sys.stdout` and `sys.stderr`."""
    both = io.TextIOWrapper(
        io.BufferedWriter(_Output()), "utf-8", "backslashreplace", line_buffering=True
    )
    sys.stdout = sys.stderr = sys.__stdout__ = sys.__stderr__ = both  # type: ignore[misc]
