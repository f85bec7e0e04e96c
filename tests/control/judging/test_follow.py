"""`labrys check --follow` gives the verdict of the file, and gives it early where that is safe."""

import json
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from tests.control.judging.flags import reading

from labrys.control.judging.long import in_pieces
from labrys.control.judging.offline import follow
from labrys.control.judging.offline.check import check_paths


def event(kind: str, process: Any, f: str, value: Any, **more: Any) -> str:
    return json.dumps({"type": kind, "process": process, "f": f, "value": value, **more}) + "\n"


def done(process: Any, f: str, value: Any, *times: int) -> str:
    call, ret = ({"time": time} for time in times) if times else ({}, {})
    asked = None if f == "read" else value
    return event("invoke", process, f, asked, **call) + event("ok", process, f, value, **ret)


STALE = done(0, "write", 1) + done(0, "write", 2) + done(1, "read", 1)
TIMED_STALE = done(0, "write", 1, 1, 2) + done(0, "write", 2, 3, 4) + done(1, "read", 1, 7, 8)


@pytest.fixture
def followed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., tuple[int, float]]:
    """Follow a file to which things happen at given seconds; return the exit code, and when."""
    path = tmp_path / "history.jsonl"

    def play(first: str, later: dict[int, Any], *, is_open: bool = False, **flags: Any) -> Any:
        now = 0

        def look(_: Path) -> bool:  # one for each second
            nonlocal now
            now += 1
            if isinstance(step := later.get(now, ""), str):
                with path.open("a") as file:
                    file.write(step)
            else:
                step(path)
            return is_open and now < 60

        clock = SimpleNamespace(monotonic=lambda: now, time=lambda: 0)
        monkeypatch.setattr(follow, "time", clock)
        monkeypatch.setattr(in_pieces, "time", clock)
        monkeypatch.setattr(follow, "_POLL_S", 0)
        monkeypatch.setattr(follow, "_is_open_for_writing", look)
        path.write_text(first)
        how = reading(model="register", keyed=None, **flags)
        return check_paths([str(path)], tmp_path, how, as_json=False, follow=True), now

    return play


def test_first_violation_ends_it_while_the_writer_is_there(followed: Any) -> None:
    code, second = followed(done(0, "write", 0), {3: STALE}, is_open=True)
    assert (code, second < 6) == (1, True)
    code, second = followed(TIMED_STALE, {}, is_open=True)
    assert (code, 5 < second < 10) == (1, True)


def test_all_keys_are_waited_for(followed: Any) -> None:
    code, second = followed(STALE, {}, is_open=True, all_keys=True)
    assert (code, second > 60) == (1, True)


@pytest.mark.parametrize(("found", "code"), [(2, 0), (1, 1)])
def test_writer_that_opens_the_file_for_each_event_is_outlasted(
    followed: Any, found: int, code: int
) -> None:
    later = {8: done(0, "write", 2), 16: done(1, "read", 2), 24: done(1, "read", found)}
    assert followed(done(0, "write", 1), later)[0] == code


@pytest.mark.parametrize(
    ("first", "second", "later"),
    [
        (done(1, "read", 1, 5, 6), 40, done(0, "write", 1, 1, 9)),
        (TIMED_STALE, 3, done(2, "write", 1, 5, 9)),
        (event("invoke", 0, "write", 1) + done(1, "read", 2), 40, event("ok", 0, "write", 2)),
    ],
    ids=["logged when done", "written again", "value in the ok"],
)
def test_violation_that_later_lines_excuse_is_none(
    followed: Any, first: str, second: int, later: str
) -> None:
    assert followed(first, {second: later}, is_open=True)[0] == 0
    assert followed(first, {}, is_open=True)[0] == 1


@pytest.mark.parametrize("by_rename", [False, True])
def test_file_that_is_replaced_is_judged_as_it_ends(
    followed: Any, capsys: pytest.CaptureFixture[str], by_rename: bool
) -> None:
    def replace(path: Path) -> None:
        if by_rename:
            path.unlink()
        path.write_text(STALE)

    assert followed(done(7, "write", 5) + done(7, "read", 5), {2: replace})[0] == 1
    assert "will be checked once it is complete" in capsys.readouterr().err


def test_writer_is_seen_while_it_has_the_file_open(tmp_path: Path) -> None:
    path = tmp_path / "history.jsonl"
    with path.open("w"):
        assert follow._is_open_for_writing(path)
    with path.open():
        assert not follow._is_open_for_writing(path)
