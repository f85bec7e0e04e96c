"""Logs that are too long for the memory: the same lines."""

from pathlib import Path

import pytest

from labrys.control.store.files import log_lines


@pytest.mark.parametrize("step", [1, 3, 1000])
def test_lines_of_long_logs_are_those_of_short_ones(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: int
) -> None:
    files = [tmp_path / name for name in ("a", "b", "c")]
    files[0].write_bytes(b"one\ntwo \xff\r\n\nfour")
    files[1].write_bytes(b"")
    files[2].write_bytes(b"five\nsix\n")
    short = log_lines.log_lines(files)
    monkeypatch.setattr(log_lines, "LONG_BYTES", 5)
    monkeypatch.setattr(log_lines, "_STEP", step)
    long = log_lines.log_lines(files)
    assert isinstance(short, list)
    assert isinstance(long, log_lines.LogLines)
    assert list(long) == short == ["one", "two \ufffd", "", "four", "five", "six"]
    assert [long[place] for place in range(-6, 6)] == short + short
    for part in (slice(1), slice(2, 5), slice(-2, None), slice(0, 6, 2), slice(9, 12)):
        assert long[part] == short[part]
    with pytest.raises(IndexError):
        long[6]
