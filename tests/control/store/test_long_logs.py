"""The check of long logs says how far it has come."""

import itertools
from pathlib import Path

import pytest

from labrys.control.store.files import long_logs
from labrys.control.store.run_directory import RunDirectory


@pytest.mark.parametrize(
    ("long_bytes", "progress"),
    [(10**9, []), (1, ["reading 0 MB of node logs", "pass 1: 100%", "pass 2: 100%"])],
)
def test_only_long_logs_say_every_few_seconds_how_far_they_are_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, long_bytes: int, progress: list[str]
) -> None:
    monkeypatch.setattr(long_logs, "LONG_BYTES", long_bytes)
    lines = [f"line {number}" for number in range(4_000)]
    (tmp_path / "nodes" / "n1").mkdir(parents=True)
    (tmp_path / "nodes" / "n1" / "log").write_text("\n".join(lines))
    said: list[str] = []
    clock = itertools.count(step=3).__next__
    log = long_logs.logs_with_progress(RunDirectory(tmp_path), said.append, clock)["n1"]
    assert [*log] == [*log] == lines
    assert (len(log), log[7], log[1:3]) == (4_000, lines[7], lines[1:3])
    assert [line.removeprefix("check: ").split(", ")[-1] for line in said] == progress
