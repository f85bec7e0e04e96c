"""Logs that say how far their check has come, so that a long one leaves no run silent."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import chain, islice
from typing import Any, Final

from labrys.control.store.run_directory import RunDirectory

LONG_BYTES: Final = 20_000_000
SAY_EVERY_S: Final = 5.0
_LINES_AT_ONCE: Final = 2_000


def logs_with_progress(
    run: RunDirectory, say: Callable[[str], None], clock: Callable[[], float] = time.monotonic
) -> dict[str, Sequence[str]]:
    """Return the log lines of every node. If they are long, say so, and again as they are read."""
    size_bytes = 0
    with suppress(OSError):  # reading them reports it
        size_bytes = sum(file.stat().st_size for file in run.path.glob("nodes/*/*"))
    if size_bytes < LONG_BYTES:
        return run.node_logs()
    say(f"check: reading {size_bytes / 1e6:.0f} MB of node logs")
    said_s = clock()

    def now_and_then(line: str) -> None:
        nonlocal said_s
        if clock() - said_s >= SAY_EVERY_S:
            said_s = clock()
            say(line)

    return {node: _Followed(node, lines, now_and_then) for node, lines in run.node_logs().items()}


class _Followed(Sequence[str]):
    """The lines of one log. Each checker goes through them anew."""

    def __init__(self, node: str, lines: Sequence[str], say: Callable[[str], None]) -> None:
        self._node = node
        self._lines = lines
        self._say = say
        self._passes = 0

    def __len__(self) -> int:
        return len(self._lines)

    def __getitem__(self, place: Any) -> Any:
        return self._lines[place]

    def __iter__(self) -> Iterator[str]:
        return chain.from_iterable(self._batches())

    def _batches(self) -> Iterator[list[str]]:
        lines, done = iter(self._lines), 0
        number = self._passes + 1
        while some := [*islice(lines, _LINES_AT_ONCE)]:
            yield some
            done += len(some)
            self._say(f"check: the log of {self._node}, pass {number}: {done / len(self):.0%}")
        self._passes = number
