"""Clients of the pytest fixture: what cannot be recorded is refused before it is sent."""

import os
from pathlib import Path
from typing import Any

import pytest

from labrys.control.errors import UsageError
from labrys.control.store.recorder import Recorder
from labrys.control.testing.recorded import RecordedClient, TestHistory


def never() -> Any:
    raise AssertionError("nothing may be sent")


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "history.jsonl"


@pytest.fixture
def client(path: Path) -> RecordedClient:
    history = TestHistory(Recorder(path), lambda: 0)
    return RecordedClient(never, "n1", history, has_no_effect=lambda _: False, sleep=lambda _: None)


@pytest.mark.parametrize(
    ("f", "value"), [(5, 1), ("write", float("nan")), ("write", b"x"), ("write", "\ud800")]
)
def test_what_no_history_can_hold_is_refused(
    client: RecordedClient, path: Path, f: Any, value: Any
) -> None:
    with pytest.raises(UsageError, match=r"recorded with|operation name must"):
        client.invoke(f, value, key="x")
    assert path.read_bytes() == b""


def test_another_process_cannot_record(
    client: RecordedClient, path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "getpid", lambda: 0)  # as after a fork
    with pytest.raises(UsageError, match="use threads, not processes"):
        client.get("x")
    assert path.read_bytes() == b""
