"""Copying a container's output while the engine is in the middle of a long line."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from labrys.checkers.logs.marks import STARTED
from labrys.control.environments.docker.containers.output import Output


@pytest.mark.parametrize("batch_size", [1, 2, 9])
def test_equal_parts_of_a_long_line_are_each_copied_once(tmp_path, batch_size):
    parts = []
    lives = SimpleNamespace(current=lambda: (1, 5), endings=lambda within_s: ())
    output = Output(None, lives, 0, tmp_path / "log", lambda doing: nullcontext())
    output._lines = lambda **which: (
        parts[start : start + batch_size] for start in range(0, len(parts), batch_size)
    )
    for new in ([b"ab", b"ab"], [], [b"ab"], [b"ab", b"c\n"], []):
        parts.extend(b"2027-01-01T00:00:00.000000001Z " + text for text in new)
        output.catch_up()
    assert output.file.read_text() == f"{STARTED}\nababababc\n"
