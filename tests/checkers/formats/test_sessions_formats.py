"""Transactions as dbcop, PolySI and plume have them."""

import json
import random

import pytest
from tests.checkers.recorded import judge_text, read_text

from labrys.checkers.history import HistoryError
from labrys.checkers.verdict import Verdict

VALID, INVALID = Verdict.VALID, Verdict.INVALID

POLYSI = "r(4,0,0,0)\nw(5,1,0,0)\nr(5,0,1,1)\nw(4,1,1,1)\n"
DBCOP = "// write skew\n[x==? y:=1]\n---\n[y==? x:=1]\n"
TUPLES = (
    '[[{"events":[["r",4,null],["w",5,1]],"committed":true}],'
    '[{"events":[["r",5,null],["w",4,1]],"committed":true}]]'
)
TAGGED = (
    '{"params":{"id":7},"info":"","data":[[{"events":[{"Read":{"variable":4,"version":null}},'
    '{"Write":{"variable":5,"version":1}}],"committed":true}],'
    '[{"events":[["r",5,null],["w",4,1]],"committed":true}]]}'
)
OLDEST = json.dumps(
    {
        "params": {"id": 0},
        "data": [
            [
                {
                    "events": [
                        {"write": False, "variable": read, "value": 0, "success": True},
                        {"write": True, "variable": written, "value": 1, "success": True},
                        {"write": True, "variable": 6, "value": 1, "success": False},
                    ],
                    "success": True,
                }
            ]
            for read, written in ((4, 5), (5, 4))
        ],
    }
)


@pytest.mark.parametrize(
    "text", [POLYSI, DBCOP, DBCOP.replace("\n", "\r\n"), TUPLES, TAGGED, OLDEST]
)
def test_write_skew_is_found_in_every_format(text: str) -> None:
    assert judge_text(text, "rw-register", level="serializable").verdict is INVALID
    assert judge_text(text, "rw-register", level="snapshot-isolation").verdict is VALID


@pytest.mark.parametrize(
    ("aborted", "committed"),
    [
        ("w(4,9,0,-1)\nr(4,9,1,1)\n", "w(4,9,0,0)\nr(4,9,1,1)\n"),
        ("[x:=9]!\n---\n[x==9]\n", "[x:=9]\n---\n[x==9]\n"),
        (
            '[[{"events":[["w",4,9]],"committed":false}],[{"events":[["r",4,9]]}]]',
            '[[{"events":[["w",4,9]],"committed":true}],[{"events":[["r",4,9]]}]]',
        ),
    ],
)
def test_an_aborted_write_is_not_to_be_read(aborted: str, committed: str) -> None:
    assert judge_text(aborted, "rw-register", level="read-committed").verdict is INVALID
    assert judge_text(committed, "rw-register", level="read-committed").verdict is VALID


def test_a_transaction_stands_on_several_lines_and_a_session_goes_on() -> None:
    first, second, third = read_text("w(1,3,7,0)\nr(2,0,7,0)\nw(1,4,8,1)\nr(1,3,7,2)\n").operations
    assert (first.value, first.process) == ([["w", "1", 3], ["r", "2", None]], third.process)
    assert second.value == [["w", "1", 4]]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("w(1,3,7,0)\nw(1,3,7)\n", r"history:2: expected r\(KEY,VALUE,SESSION,TRANSACTION\)"),
        ("[x:=1]\n[x=1]\n", r"history:2: expected \[x:=1 y==2\], not '\[x=1\]'"),
        ('[[{"events":[["w",4]]}]]', "history:1: expected an array of sessions"),
    ],
)
def test_what_is_no_transaction_is_refused(text: str, message: str) -> None:
    with pytest.raises(HistoryError, match=message):
        read_text(text)


def test_transactions_get_one_verdict_in_every_format() -> None:
    rng = random.Random(7)
    verdicts = set()
    for _ in range(40):
        sessions = [[[] for _ in range(rng.randint(1, 2))] for _ in range(rng.randint(2, 3))]
        written: dict[str, list[int]] = {"x": [0], "y": [0]}
        steps = [(s, t, one) for s, ts in enumerate(sessions) for t, one in enumerate(ts)]
        for _, _, transaction in steps:
            for key in rng.sample("xy", rng.randint(1, 2)):
                if rng.random() < 0.5:
                    written[key].append(len(written["x"]) + len(written["y"]))
                    transaction.append(("w", key, written[key][-1]))
        for _, _, transaction in steps:
            mine = {key for _, key, _ in transaction}
            transaction[:0] = [
                ("r", key, rng.choice(written[key])) for key in "xy" if key not in mine
            ]
        polysi = "".join(
            f"{f}({key},{value},{session},{session}{number})\n"
            for session, number, transaction in steps
            for f, key, value in transaction
        )
        signs = {"w": ":=", "r": "=="}
        dbcop = "---\n".join(
            "".join(
                "[" + " ".join(f"{key}{signs[f]}{value}" for f, key, value in one) + "]\n"
                for one in session
            )
            for session in sessions
        )
        lines = "".join(
            json.dumps(
                {"type": "ok", "process": s, "value": [[f, k, v or None] for f, k, v in one]}
            )
            + "\n"
            for s, _, one in steps
        )
        for level in ("serializable", "snapshot-isolation", "strong-session-serializable"):
            found = {
                judge_text(text, "rw-register", level=level).verdict
                for text in (polysi, dbcop, lines)
            }
            assert len(found) == 1, (level, polysi)
            verdicts |= found
    assert verdicts >= {VALID, INVALID}
