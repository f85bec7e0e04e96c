"""A file that grows by whole lines, even when the disk is full."""

import contextlib
import os
from pathlib import Path


class LineFile:
    """A new file that never ends in half a line."""

    def __init__(self, path: Path) -> None:
        """Create the file. Raises OSError."""
        self.fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o644)
        self.size_bytes = 0

    def append(self, lines: list[bytes]) -> int:
        """Write all lines, empty the list and return their size, or write none: OSError."""
        pending = b"".join(lines)
        try:
            written = os.write(self.fd, pending) if pending else 0
            while written < len(pending):
                written += os.write(self.fd, pending[written:])
        except OSError:
            os.ftruncate(self.fd, self.size_bytes)
            os.lseek(self.fd, self.size_bytes, os.SEEK_SET)
            raise
        self.size_bytes += written
        lines.clear()
        return written

    def close(self) -> None:
        """Flush the file to the disk, if that is possible, and close it."""
        with contextlib.suppress(OSError):
            os.fsync(self.fd)
        os.close(self.fd)
