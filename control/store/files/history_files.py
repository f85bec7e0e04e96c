"""A history file and the file of calls beside it, while they are written."""

from contextlib import suppress
from pathlib import Path
from typing import Final

from labrys.checkers.responses.calls_file import CALLS
from labrys.control.store.files.packing_file import PackingFile, remove

PLAIN_BYTES_MAX: Final = 32 << 20
"""A longer history is compressed, if its run allows that."""


class HistoryFiles:
    """The two files, and the lines that are not in them yet."""

    def __init__(self, path: Path, *, may_pack: bool = False) -> None:
        """Create the history. The other file is created with its first line. Raises OSError."""
        self._path = path
        self._may_pack = may_pack
        self.history = PackingFile(path)
        self.unwritten: list[bytes] = []
        self._calls: PackingFile | None = None
        self._unwritten_calls: list[bytes] = []

    def add(self, op: bytes, calls: bytes) -> None:
        """Keep the lines of an op for the next flush. `calls` is empty if it has none."""
        self.unwritten.append(op)
        if calls:
            self._unwritten_calls.append(calls)

    def flush(self) -> None:
        """Write the lines in memory. Raises OSError."""
        if self._unwritten_calls:  # first, so that no op on the disk lacks its calls
            self._calls_file().append(self._unwritten_calls)
        self.history.append(self.unwritten)
        if self._is_packed():
            self.history.pack()
            if self._calls is not None:
                self._calls.pack()

    def finish(self) -> None:
        """Complete the compressed files, unless lines are missing."""
        if self._is_packed() and not self.unwritten:
            with suppress(OSError):  # On a full disk the last lines stay in the tail.
                for file in filter(None, (self._calls, self.history)):
                    file.finish()

    def copied_to(self, path: Path) -> "HistoryFiles":
        """Return new files with the same lines. Raises OSError."""
        copy = HistoryFiles(path, may_pack=self._may_pack)
        try:
            copy.history.take_over(self.history)
            if self._calls is not None:
                copy._calls_file().take_over(self._calls)
        except OSError:
            copy.close()
            remove(path)  # half a history must not be judged
            raise
        copy.unwritten, copy._unwritten_calls = [*self.unwritten], [*self._unwritten_calls]
        return copy

    def close(self) -> None:
        """Close the files, without writing the lines in memory."""
        if self._calls is not None:
            self._calls.close()
        self.history.close()

    def _is_packed(self) -> bool:
        return self._may_pack and self.history.size_bytes > PLAIN_BYTES_MAX

    def _calls_file(self) -> PackingFile:
        self._calls = self._calls or PackingFile(self._path.with_name(CALLS))
        return self._calls
