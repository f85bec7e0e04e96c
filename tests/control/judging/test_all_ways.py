"""One history gets one verdict, however it was recorded and however it is read."""

import gzip
import os
import random
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from tests.checkers.recorders import HABITS, Recorded, recorded
from tests.control.judging.flags import reading

from labrys.checkers.formats import event_lines
from labrys.checkers.formats.streaming import spool
from labrys.checkers.linearizability import kernel
from labrys.checkers.long import columns, portions, retiring
from labrys.checkers.long.register import Unfit
from labrys.checkers.verdict import Verdict
from labrys.control.judging.long import in_columns, in_pieces, strategies
from labrys.control.judging.offline import check, check_file

HOW = reading(model="cas-register", keyed=None)


def refuse(*_: Any) -> Any:
    raise Unfit("not this way")


WAYS: dict[str, list[tuple[Any, str, Any]]] = {
    "as it comes": [],
    "whole": [(strategies.InColumns, "judge", refuse)],
    "without compiled code": [(kernel, "native", None)],
    "as keys retire": [
        (strategies.InColumns, "judge", refuse),
        (strategies, "_RETIRING_MIB", 0),
        (retiring, "_IDLE_OPERATIONS", 2),
    ],
    "in portions": [
        (strategies.InColumns, "judge", refuse),
        (strategies._Whole, "judge", refuse),
        (strategies, "_PORTIONS_HELD", 3),
    ],
    "in pieces": [
        (strategies.InColumns, "judge", refuse),
        (strategies._Whole, "judge", refuse),
        (strategies._ByKey, "judge", refuse),
        (in_pieces, "_EXPLAINED_MAX", 14),
    ],
    "in columns": [
        (strategies._Whole, "judge", refuse),
        (strategies._ByKey, "judge", refuse),
        (strategies.InPieces, "judge", refuse),
        (in_columns, "_EXPLAINED_MAX", 7),
        (columns, "_PACKED_EVERY", 5),
    ],
}


@pytest.fixture(autouse=True)
def small_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(event_lines, "_PIECE_BYTES", 100)
    monkeypatch.setattr(spool, "_SORTED_AT_ONCE", 11)
    monkeypatch.setattr(portions, "_BUFFERED_OPERATIONS", 7)
    monkeypatch.setattr(portions, "gc", Mock(collect=lambda: 0))  # it would take most of the time


def verdicts(history: Recorded, path: Path) -> Iterator[tuple[str, Verdict]]:
    """Yield the verdict of each way that takes the history."""
    text = b"".join(history.lines())
    path.write_bytes(text)
    for name, patches in WAYS.items():
        with pytest.MonkeyPatch.context() as patched, suppress(Unfit):
            for patch in patches:
                patched.setattr(*patch)
            yield name, check_file.check_file(str(path), HOW).verdict
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(strategies, "_HELD_MIB_MAX", -1)
        patched.setattr(strategies._ByKey, "judge", refuse)
        reader, writer = os.pipe()
        os.write(writer, gzip.compress(text))
        os.close(writer)
        yield (
            "packed, from a pipe",
            check._check_path(f"/proc/self/fd/{reader}", path, HOW).verdict,
        )
        os.close(reader)
    with path.open("wb", buffering=0) as file, suppress(Unfit):
        lines = iter(history.lines())

        def more() -> bool:
            return file.write(b"".join(next(lines, b"") for _ in range(2))) > 0

        yield "followed", check_file.check_in_pieces(str(path), HOW, more).verdict


def agreed(seeds: range, path: Path) -> Counter[Any]:
    """Hold all ways against the oracle; count how often each decided, and for which habits."""
    decided: Counter[Any] = Counter()
    for seed in seeds:
        history = recorded(random.Random(seed))
        found = dict(verdicts(history, path))
        about = f"seed {seed}, {sorted(history.habits)}: {found}"
        assert set(found.values()) <= {history.verdict, Verdict.UNKNOWN}, about
        assert found["whole"] is history.verdict, about
        for way, verdict in found.items():
            decided.update([(way, verdict), *((way, habit) for habit in history.habits)])
        decided["all the same"] += set(found.values()) == {history.verdict}
    return decided


@pytest.mark.parametrize(
    "count",
    [100, pytest.param(3_000, marks=pytest.mark.nightly)],
)
@pytest.mark.timeout(1800)
def test_all_ways_agree_with_the_oracle(tmp_path: Path, count: int) -> None:
    decided = agreed(range(count), tmp_path / "history.jsonl")
    assert decided["all the same"] > 0.95 * count
    for way in WAYS:
        assert all(decided[way, what] for what in (Verdict.VALID, Verdict.INVALID, *HABITS)), way
    assert decided["followed", Verdict.VALID]
    assert decided["followed", Verdict.INVALID]
