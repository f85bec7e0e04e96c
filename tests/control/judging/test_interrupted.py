"""A check that is interrupted ends, and does not claim that all was valid."""

import os
import signal
import time
from pathlib import Path

import pytest
from tests.control.judging.flags import reading

from labrys.checkers.checker import Evidence
from labrys.checkers.guarantees.sql import Sql
from labrys.checkers.history import History, encode_op
from labrys.checkers.long.stream import Stream
from labrys.checkers.op import Op, OpType
from labrys.control.judging.offline import follow
from labrys.control.judging.offline.check import check_paths


def followed(folder: Path, model: str, found: object) -> int:
    path = folder / "history.jsonl"
    ops = [Op(OpType.INVOKE, 0, "read"), Op(OpType.OK, 0, "read", value=found)]
    path.write_bytes(b"".join(encode_op(op) + b"\n" for op in ops))
    return check_paths([str(path)], folder, reading(model=model), as_json=False, follow=True)


@pytest.mark.parametrize(
    ("model", "found", "number", "verdict", "code"),
    [
        ("register", None, signal.SIGINT, "VALID", 130),
        ("set", [], signal.SIGTERM, "VALID", 130),
        ("set", [1], signal.SIGTERM, "INVALID", 1),
    ],
)
def test_followed_file_has_its_verdict_so_far(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    model: str,
    found: object,
    number: int,
    verdict: str,
    code: int,
) -> None:
    monkeypatch.setattr(follow, "_GRACE_S", 600)
    monkeypatch.setattr(follow, "_is_open_for_writing", lambda _: os.kill(os.getpid(), number))
    assert followed(tmp_path, model, found) == code
    assert f": {verdict} " in capsys.readouterr().out


def test_followed_file_is_not_read_to_a_distant_end(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def see(stream: Stream, op: Op) -> None:
        os.kill(os.getpid(), signal.SIGTERM)
        time.sleep(10)

    monkeypatch.setattr(follow, "_GRACE_S", 0.01)
    monkeypatch.setattr(Stream, "see", see)
    with pytest.raises(KeyboardInterrupt):
        followed(tmp_path, "register", None)


def test_signal_during_an_endless_query_is_not_lost() -> None:
    endless = "with recursive n(i) as (select 1 union all select i from n) select count(*) from n"
    history = History(
        [Op(OpType.INVOKE, 0, "query", value=endless), Op(OpType.OK, 0, "query", value=[])]
    )

    def check() -> None:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0.03)
        Sql().check(history, Evidence())

    before = signal.signal(signal.SIGVTALRM, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            check()
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, before)
