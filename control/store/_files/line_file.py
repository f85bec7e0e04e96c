"""A file that grows by whole lines, even when the disk is full."""

import contextlib
import os
from pathlib import Path


class LineFile:
    """A new file that never ends in half a line."""

    def __init__(self, path: Path) -> None:
        """Create the file. Raises OSError."""
        self.fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o644)
        self._size = 0

    def append(self, lines: list[bytes]) -> None:
        """Write the lines and empty the list, or raise OSError and leave both as they were."""
        pending = b"".join(lines)
        written = 0
        try:
            while written < len(pending):
                written += os.write(self.fd, pending[written:])
        except OSError:
            os.ftruncate(self.fd, self._size)
            os.lseek(self.fd, self._size, os.SEEK_SET)
            raise
        self._size += len(pending)
        lines.clear()

    def close(self) -> None:
        """Flush the file to the disk, if that is possible, and close it."""
        with contextlib.suppress(OSError):
            os.fsync(self.fd)
        os.close(self.fd)
