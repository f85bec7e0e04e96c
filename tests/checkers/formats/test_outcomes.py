"""No field that may tell an outcome is dropped: it is understood, or refused by its name."""

import json
import re
from typing import Any

import pytest
from tests.checkers.recorded import edn, read_text

from labrys.checkers.formats.jepsen_edn import Keyword, edn_text
from labrys.checkers.history import HistoryError

Fields = dict[str, Any]
ASKED = {"put": {"value": "a"}, "get": {}, "cas": {"value": ["a", "b"]}, "delete": {}}


def forms(f: str, told: Fields) -> list[str]:
    """Return an operation that ends so, in each way to write it down."""
    asked = {"op": f, "key": "x", **ASKED[f]}
    whole = {"client": 0, **asked, "call": 1, "return": 2, **told}
    nested = {"Input": asked, "Call": 1, "Return": 2, "Output": told}
    events = [{"event": "call", "id": 7, **asked}, {"event": "return", "id": 7, **told}]
    cells = [one if isinstance(one, str) else json.dumps(one) for one in whole.values()]
    return [
        json.dumps(whole),
        json.dumps([nested]),
        "\n".join(map(json.dumps, events)),
        edn_text({Keyword(name): value for name, value in whole.items()}),
        "\t".join(whole) + "\n" + "\t".join(cells) + "\n",
    ]


def outcome(text: str, **how: Any) -> str:
    (one,) = read_text(text, **how).operations
    return "ok" if one.is_ok else "fail" if one.is_fail else "info"


@pytest.mark.parametrize(
    ("f", "told", "right"),
    [
        ("put", {"status": "OK"}, "ok"), ("put", {"status": "timeout"}, "info"),
        ("put", {"Outcome": "INDETERMINATE"}, "info"), ("put", {"outcome": "aborted"}, "fail"),
        ("put", {"err": "no leader"}, "info"), ("put", {"Err": "OK"}, "ok"),
        ("put", {"error": ""}, "ok"), ("put", {"Error": {}}, "info"),
        ("put", {"ok": False, "err": "deadline"}, "info"), ("put", {"is_timed_out": True}, "info"),
        ("put", {"timeout": False}, "ok"), ("put", {"timeout": 500}, "ok"),
        ("put", {"completed": False}, "info"), ("put", {"result": "unknown"}, "info"),
        ("put", {"status": "fail", "error": "not the leader"}, "fail"),
        ("put", {"status": 503}, "info"), ("put", {"swapped": False, "found": False}, "ok"),
        ("cas", {"ok": False}, "fail"), ("cas", {"status": "ok", "swapped": False}, "fail"),
        ("cas", {"ok": False, "unknown": True}, "info"), ("cas", {"err": "mismatch"}, "fail"),
        ("cas", {"ok": False, "error": "i/o timeout"}, "info"), ("cas", {"success": True}, "ok"),
        ("get", {"found": False}, "ok"), ("get", {"err": "ErrNoKey"}, "ok"),
        ("get", {"found": False, "err": "EOF"}, "info"), ("delete", {"status": 404}, "ok"),
    ],
)  # fmt: skip
def test_an_outcome_is_understood_however_it_is_written(f: str, told: Fields, right: str) -> None:
    assert [outcome(text) for text in forms(f, told)] == [right] * 5


@pytest.mark.parametrize(
    ("f", "told", "named", "how", "right"),
    [
        ("put", {"status": "gone"}, "status' is gone", {"outcomes": {"gone": "info"}}, "info"),
        ("put", {"ok": False}, "ok' is false", {"outcomes": {"put:false": "fail"}}, "fail"),
        ("get", {"ok": False}, "ok' is false", {"outcomes": {"get:false": "absent"}}, "ok"),
        ("put", {"failed": True}, "failed' is true", {"outcomes": {"failed": "info"}}, "info"),
        ("put", {"result": 3}, "result' is 3", {"outcomes": {3: "fail"}}, "fail"),
        ("put", {"ok": True, "err": "EOF"}, "is true, but", {"outcomes": {True: "return"}}, "info"),
        (
            "put", {"status": "fail", "err": "timeout"}, "is fail, but",
            {"outcomes": {"fail": "fail"}}, "fail",
        ),
    ],
)  # fmt: skip
def test_what_is_ambiguous_is_refused_until_it_is_explained(
    f: str, told: Fields, named: str, how: Fields, right: str
) -> None:
    for text in forms(f, told):
        with pytest.raises(HistoryError, match=f"(?s){named}.*add: --outcome"):
            read_text(text)
        assert outcome(text, **how) == right


@pytest.mark.parametrize(
    ("told", "path"),
    [({"lasterror": "EOF"}, "lasterror"), ({"state": "gone"}, "state"),
     ({"fate": "timeout"}, "fate"), ({"meta": {"err": "EOF"}}, "meta.err")],
)  # fmt: skip
def test_an_unknown_field_that_may_tell_an_outcome_is_refused(told: Fields, path: str) -> None:
    text = forms("put", told)[0]
    with pytest.raises(HistoryError, match=f"unknown field '{path}' is .*--field ignore={path}"):
        read_text(text)
    assert outcome(text, fields={"ignore": path}) == "ok"
    assert outcome(text, fields={"error": path}) == "info"


def ours(**told: Any) -> str:
    event = {"process": 0, "f": "write", "value": 1}
    ended = {"type": "ok", **event, **told}
    return f"{json.dumps({'type': 'invoke', **event})}\n{json.dumps(ended)}\n"


@pytest.mark.parametrize("name", ["status", "error", "err", "fate"])
def test_an_event_cannot_be_ok_and_have_timed_out(name: str) -> None:
    in_edn = edn("0 invoke write 1", f"0 ok write 1, :{name} :timeout", "1 invoke read")
    for text in (ours(**{name: "timeout"}), in_edn):
        with pytest.raises(HistoryError, match=f"history:2: .*'{name}' is timeout"):
            read_text(text)
    assert outcome(ours(**{name: "timeout"}, type="info")) == "info"
    assert outcome(ours(**{name: "timeout"}), fields={"ignore": name}) == "ok"


def test_jepsen_knows_best_what_its_errors_mean() -> None:
    assert outcome(edn("0 invoke write 1", "0 fail write 1, :error :timeout")) == "fail"
    assert outcome(edn("0 invoke release", "0 ok release nil, :error :timeout")) == "ok"
    assert outcome(edn("0 invoke write 1", "0 ok write 1, :debug {:succeeded false}")) == "ok"


def test_a_harmless_field_does_not_hide_a_later_one() -> None:
    """Lines are decoded many at a time, by the fields of the first ones."""
    start = ours(latency=3, note="fine") * 600
    assert read_text(start).ops == read_text(ours() * 600).ops
    for told in ({"note": "timeout"}, {"status": "timeout"}):
        with pytest.raises(HistoryError, match=r"history:1202: .*is timeout"):
            read_text(start + ours(**told))


def test_a_flag_that_is_left_out_where_it_is_false_is_no_success() -> None:
    text = "\n".join(forms("cas", told)[0] for told in ({"swapped": True}, {}))
    with pytest.raises(HistoryError, match=re.escape("add: --field swapped=swapped")):
        read_text(text)
    swapped, other = read_text(text, fields={"swapped": "swapped"}).operations
    assert swapped.is_ok
    assert other.is_fail
