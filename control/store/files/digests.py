"""`digests.jsonl`: a digest of the system calls of each life of each node on the native kernel.

It shows that two runs differ long before their histories do, and where.
"""

from collections.abc import Iterator, Sequence
from itertools import zip_longest
from pathlib import Path
from typing import Final

import msgspec

from labrys.control.errors import MachineError, UsageError

DIGESTS: Final = "digests.jsonl"


class Mark(msgspec.Struct, frozen=True, array_like=True):
    """The digest of a life so far."""

    calls: int
    at_ns: int
    """On the clock of the run."""
    digest: str


class Life(msgspec.Struct, frozen=True):
    """One line of the file: one start of a node's program."""

    node: str
    life: int
    """From 1."""
    marks: Sequence[Mark]


def write_digests(run_dir: Path, lives: Sequence[Life]) -> None:
    """Store the digests of a run. Raises MachineError."""
    try:
        (run_dir / DIGESTS).write_bytes(msgspec.json.Encoder().encode_lines(lives))
    except OSError as error:
        raise MachineError(f"{run_dir / DIGESTS}: cannot write it: {error.strerror}") from error


def read_digests(run_dir: Path) -> list[Life]:
    """Return the digests of a run; none if it had no native programs. Raises UsageError."""
    path = run_dir / DIGESTS
    try:
        return msgspec.json.Decoder(Life).decode_lines(path.read_bytes())
    except FileNotFoundError:
        return []
    except (OSError, ValueError, RecursionError) as error:
        raise UsageError(
            f"{path}: cannot be read: {error}; remove it to compare only the histories"
        ) from error


def first_difference(before: Sequence[Life], after: Sequence[Life]) -> str | None:
    """Describe the earliest difference between the digests of two runs; None: there is none."""
    return min(_differences(before, after), default=(0, None))[1]


def _differences(before: Sequence[Life], after: Sequence[Life]) -> Iterator[tuple[float, str]]:
    """Yield for each life that differs by when it did, and the words for it."""
    old, new = ({(one.node, one.life): one.marks for one in run} for run in (before, after))
    for node, life in {**old, **new}:
        name = f"{node}, incarnation {life}"
        if (node, life) not in old or (node, life) not in new:
            marks = {**old, **new}[node, life]
            where = "this run" if (node, life) in new else "that run"
            yield marks[0].at_ns if marks else float("inf"), f"{name}, is only in {where}"
            continue
        since = "its start"
        for pair in zip_longest(old[node, life], new[node, life]):
            mark = min(filter(None, pair), key=lambda mark: (mark.at_ns, mark.calls))
            place = f"call {mark.calls} at {mark.at_ns / 1e9:.3f} s"
            if pair[0] != pair[1]:
                yield mark.at_ns, f"{name}, between {since} and {place}"
                break
            since = place
