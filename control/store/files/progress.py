"""`progress.jsonl`: how far a run has come, so that nobody has to read its history to find out.

The run locks the file, and removes it at its end. Unlike the history's lock, this one also covers
the check, which can take minutes.
"""

from contextlib import suppress
from pathlib import Path
from typing import Final, Literal

import msgspec

from labrys.control.base.stored_file import is_locked
from labrys.control.store.files.samples import Amount, read_samples

PROGRESS: Final = "progress.jsonl"
_RECENT_BYTES: Final = 1 << 15


class Tally(msgspec.Struct, frozen=True):
    """One line of the file: the operations that have completed so far."""

    version: Literal[1]
    time: Amount
    """Nanoseconds on the clock of the history."""
    phase: str
    ok: Amount
    fail: Amount
    info: Amount

    @property
    def counts(self) -> dict[str, int]:
        """The operations by outcome."""
        return {"ok": self.ok, "fail": self.fail, "info": self.info}


def recent_tallies(run_dir: Path) -> list[Tally]:
    """Return the lines of the last few minutes, or none unless the run is still writing them."""
    path = run_dir / PROGRESS
    with suppress(OSError):
        if path.is_file() and is_locked(path):
            return [*read_samples(path, Tally, _RECENT_BYTES)]
    return []
