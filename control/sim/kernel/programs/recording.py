"""Starts a program on the Python guest again, and brings it to the state that it had.

That guest has no snapshots. But the same frames always give the same run, so they are recorded
during a set-up, and sent once more in each branch.
"""

import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from labrys.control.sim.kernel.programs.process import GuestProcess


class _Frame(NamedTuple):
    is_from_labrys: bool
    data: bytes


class RecordedProcess(GuestProcess):
    """A process whose frames are recorded. It comes after the guest's own class in the bases."""

    _machine: Any
    _recording: list[_Frame] | None = None

    def record(self, wish: dict[str, Any]) -> None:
        """Begin the recording, before the program is started with this wish."""
        self._recording, self._wish, self._files_before = [], wish, [*self._file_stamps()]
        self._was_first = not self._where_file().exists()

    def can_start_again(self) -> bool:
        """Whether the program would find its files as it did the first time."""
        return self._is_waiting and self._files_before == [*self._file_stamps()]

    def start_again(self) -> bool:
        """Replace the real process; return whether the new one has given the same answers."""
        assert self._recording is not None, "it was recorded"
        frames, self._recording = self._recording, None
        os.close(self._file)
        if self._was_first:  # The guest reports whether it has created this file or emptied it.
            self._where_file().unlink(missing_ok=True)
        self._pid, self._file = self._spawn(self._wish)
        for frame in frames:
            if frame.is_from_labrys:
                GuestProcess._tell(self, frame.data)
            elif GuestProcess._receive(self) != frame.data:
                return False
        return True

    def _tell(self, frame: bytes) -> None:
        if self._recording is not None:
            self._recording.append(_Frame(True, frame))
        super()._tell(frame)

    def _receive(self) -> memoryview:
        frame = super()._receive()
        if self._recording is not None:
            self._recording.append(_Frame(False, bytes(frame)))
        return frame

    def _where_file(self) -> Path:
        path: Path = self._machine.home.with_suffix(".where")
        return path

    def _file_stamps(self) -> Iterator[tuple[Path, int, int]]:
        for folder in (self._machine.home, self._machine.temporary, self._machine.logs):
            for path in (folder, *sorted(folder.rglob("*"))):
                facts = path.lstat()
                yield path, facts.st_size, facts.st_mtime_ns
